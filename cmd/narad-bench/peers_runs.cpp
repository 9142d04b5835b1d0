#include "cmd/narad-bench/peers_runs.h"

#include <poll.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <stdexcept>
#include <utility>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/load.h"
#include "cmd/narad-bench/move_steps.h"
#include "cmd/narad-bench/outage.h"
#include "cmd/narad-bench/peers_report.h"
#include "cmd/narad-bench/secure_cluster.h"
#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

constexpr double kBacklogPerSecond = 750'000;  // of measurement
constexpr int kBulkConsumers = 3;
constexpr std::uint64_t kFirstMessagesPerPartition = 10;
// Where they are not timed, because a baseline reroutes those that wait too long.
constexpr std::uint64_t kFirstMessagesAtOnce = 200;
constexpr double kTopicsSettledPerSecond = 200;
// Creating the files of hundreds of partitions is slow on a busy machine.
constexpr double kFirstMessageSecondsMax = 180;
constexpr const char* kPassword = "peers-benchmark";

std::string basic_authorization() {
  return "Basic " + to_base64(as_bytes(cat("admin:", kPassword)));
}

// Runs a workload on nodes that already have the topic.
class NaradRun {
 public:
  NaradRun(const std::vector<std::uint16_t>& ports, Servers servers, const Workload& workload,
           const RunOptions& options, const std::string& authorization = "")
      : workload_(workload),
        options_(options),
        servers_(std::move(servers)),
        http_(ports.front()),
        generator_(ports, workload.transport) {
    calls_.authorization = workload.authenticated ? basic_authorization() : authorization;
    if (!calls_.authorization.empty()) http_.set_headers({{"Authorization", calls_.authorization}});
    if (workload.transport.tls) http_.use_tls();
    calls_.topics = workload.topics;
    traffic_.keys = workload.keys;
    traffic_.deduplicated = workload.promise != Workload::Promise::none;
    calls_.carries_acks = true;
  }

  Sample run() {
    const Sample sample = measure();
    if (options_.verify) verify();
    return sample;
  }

 private:
  Sample measure() {
    switch (workload_.kind) {
      case Workload::Kind::consume:
        return consume();
      case Workload::Kind::flow:
        return flow();
      case Workload::Kind::delivery:
      case Workload::Kind::single_delivery:
        return delivery();
      case Workload::Kind::first_messages:
        return first_messages();
      default:
        return produce();
    }
  }

  void add_producers(const Workload& load) {
    for (int i = 0; i < load.connections; ++i) {
      generator_.add(narad_producer(traffic_, calls_, load.batch));
    }
  }

  void add_consumers(const Workload& load) {
    for (int i = 0; i < load.connections; ++i) {
      generator_.add(narad_consumer(traffic_, calls_, load.batch));
    }
  }

  // Returns the sum of a field of the partition statistics.
  std::uint64_t total(std::string_view field) {
    // An owner that is creating hundreds of partitions may respond too late, which gives 503.
    const auto start = Clock::now();
    auto info = http_.get(kTopicPath);
    while (info && (info->status == 200 || info->status == 503) && !describes_whole_topic(info) &&
           seconds_since(start) < kStallSecondsMax) {
      ::poll(nullptr, 0, 100);
      info = http_.get(kTopicPath);
    }
    if (!describes_whole_topic(info)) {
      throw std::runtime_error("cannot read the topic: " + (info ? info->body : "no response"));
    }
    const std::string name = cat('"', field, "\":");
    std::uint64_t sum = 0;
    for (std::size_t at = 0; (at = info->body.find(name, at)) != std::string::npos; ++at) {
      sum += std::strtoull(info->body.c_str() + at + name.size(), nullptr, 10);
    }
    return sum;
  }

  // Waits until the partitions hold the accepted messages. A run that verifies allows no others.
  void await_visible(double stall_seconds = kStallSecondsMax) {
    auto progress_at = Clock::now();
    std::uint64_t visible = 0, earlier = 0;
    while ((visible = total("high_watermark")) < traffic_.accepted) {
      if (std::exchange(earlier, visible) != visible) progress_at = Clock::now();
      if (seconds_since(progress_at) > stall_seconds) {
        throw std::runtime_error(cat(visible, " of ", traffic_.accepted,
                                     " accepted messages are visible, and no more came in ",
                                     static_cast<int>(stall_seconds),
                                     " s. If the machine is busy, run again when it is idle."));
      }
      ::poll(nullptr, 0, 1 + workload_.partitions / 30);  // leaves the CPU to the server
    }
    if (visible > traffic_.accepted && options_.verify) {
      throw std::runtime_error(
          cat(traffic_.accepted, " messages were accepted, but the topic has ", visible));
    }
  }

  // Lets the producers store at least `count` messages.
  void fill(std::uint64_t count) {
    traffic_.sent_max = count;
    generator_.run_until([&] { return traffic_.accepted >= count; });
    stop_producers(generator_, traffic_);
    await_visible(kFirstMessageSecondsMax);
  }

  Sample produce() {
    add_producers(workload_);
    // A partition creates its files with its first message, which the warm-up alone may not send.
    for (std::uint64_t count = kFirstMessagesAtOnce; std::cmp_less(count, 2 * workload_.partitions);
         count += kFirstMessagesAtOnce)
      fill(count);
    fill(kFirstMessagesPerPartition * workload_.partitions);
    const Sample sample = measure_producers(generator_, traffic_, servers_, workload_,
                                            options_.seconds, [this] { await_visible(); });
    if (options_.verify) add_consumers({.connections = kBulkConsumers, .batch = kBulkBatch});
    return sample;
  }

  Sample consume() {
    const auto backlog =
        static_cast<std::uint64_t>(kBacklogPerSecond * std::max(options_.seconds, 0.5));
    add_producers({.connections = 4, .batch = kBulkBatch});
    fill(backlog);

    add_consumers(workload_);
    const auto consume_for = [&](double seconds, std::uint64_t acked_max) {
      const auto start = Clock::now();
      generator_.run_until(
          [&] { return traffic_.acked >= acked_max || seconds_since(start) >= seconds; });
    };
    consume_for(kWarmUpSeconds, backlog / 10);
    const std::uint64_t before = traffic_.acked;
    const Meter meter(servers_);
    // Stops before the backlog ends, because the last consumes wait for messages.
    consume_for(options_.seconds, backlog - backlog / 20);
    return meter.sample(traffic_.acked - before);
  }

  Sample flow() {
    add_clients();
    // The producers' head start takes seconds to reach the consumers of many topics.
    const double least_s = static_cast<double>(workload_.topics) / kTopicsSettledPerSecond;
    return measure_flow(
        generator_, traffic_, servers_,
        workload_.topics == 1 ? options_.seconds : std::max(options_.seconds, least_s));
  }

  // Adds producers and consumers. With many topics, it also sends their first messages.
  void add_clients() {
    add_producers(workload_);
    if (workload_.topics == 1) return add_consumers(workload_);
    NaradCalls calls = calls_;
    calls.wait = "5s";  // or the empty responses would be a load of their own
    for (std::size_t i = 0; i < workload_.topics; ++i) {
      calls.topic_path = numbered_topic_path(i);
      generator_.add(narad_consumer(traffic_, calls, 1));
    }
    // Nearly every partition has its files after this.
    const std::uint64_t first =
        workload_.topics * (workload_.partitions == 1 ? 1 : 4 * workload_.partitions);
    std::uint64_t received = 0;
    traffic_.ledger.on_receive = [&](std::uint64_t) { ++received; };
    generator_.run_until([&] {
      traffic_.sent_max = std::min(first, received + kFirstMessagesAtOnce);
      return received == first;
    });
    traffic_.ledger.on_receive = nullptr;
    // The nodes then create the files of the first acks, which is no part of a steady flow.
    const auto received_at = Clock::now();
    const double pause_s = static_cast<double>(workload_.topics) / kTopicsSettledPerSecond;
    generator_.run_until([&] { return seconds_since(received_at) > pause_s; });
    traffic_.sent_max = kUnlimited;
  }

  Sample delivery() {
    add_clients();
    if (!workload_.new_topic)
      measure_delivery(generator_, traffic_, servers_, workload_, workload_.topics > 1 ? 3 : 1);
    return measure_delivery(generator_, traffic_, servers_, workload_, options_.seconds);
  }

  Sample first_messages() {
    add_producers(workload_);
    const auto start = Clock::now();
    const Meter meter(servers_);
    fill(kFirstMessagesPerPartition * workload_.partitions);
    Sample sample = meter.sample(traffic_.accepted);
    sample.elapsed_ms = seconds_since(start) * 1e3;
    if (options_.verify) add_consumers({.connections = kBulkConsumers, .batch = kBulkBatch});
    return sample;
  }

  void verify() {
    read_back(generator_, traffic_);
    if (workload_.topics > 1) return;
    await_visible();
    if (total("backlog") != 0) {
      throw std::runtime_error("the topic still has messages that are not acked");
    }
  }

  const Workload workload_;
  const RunOptions options_;
  const Servers servers_;
  Http http_;
  NaradCalls calls_;
  Traffic traffic_;
  Generator generator_;
};

Sample run_node(const NaradServer& server, const Storage& storage, const Workload& workload,
                const RunOptions& options) {
  BrokerOptions settings;
  settings.binary = server.binary;
  settings.env = server.env;
  settings.testing = false;
  if (workload.authenticated) {
    settings.env["NARAD_SECURITY_ENABLED"] = "true";
    settings.env["NARAD_ADMIN_PASSWORD"] = kPassword;
  }
  Broker broker(storage.directories.front(), settings);
  if (!broker.start()) throw std::runtime_error("Narad did not start: " + broker.why());
  try {
    Http http(broker.port());
    if (workload.authenticated) http.set_headers({{"Authorization", basic_authorization()}});
    const auto created =
        http.post("/v1/topics", cat("{\"name\":\"t\",\"partitions\":", workload.partitions, "}"));
    if (!created || created->status != 201) {
      throw std::runtime_error("cannot create the topic: " + (created ? created->body : ""));
    }
    return NaradRun({broker.port()}, {{broker.child().pid()}, storage.writes}, workload, options)
        .run();
  } catch (const std::runtime_error& error) {
    throw std::runtime_error(error.what() + end_of_log("the node", broker.log()));
  }
}

// The topic `t` exists even beside numbered ones.
void create_replicated_topics(Cluster& cluster, const Workload& workload) {
  std::string fields = cat("\"partitions\":", workload.partitions);
  if (workload.promise != Workload::Promise::none) fields += R"(,"deduplication_window_ms":300000)";
  if (workload.promise == Workload::Promise::order) fields += R"(,"ordered":true)";
  const Result<void> created = create_with_copies(cluster, "t", cluster.size(), fields);
  if (!created) throw std::runtime_error(created.error().text());
  for (std::size_t i = 0; workload.topics > 1 && i < workload.topics; ++i) {
    const std::string name = std::filesystem::path(numbered_topic_path(i)).filename();
    const Result<void> next = create_with_copies(cluster, name, cluster.size(), fields);
    if (!next) throw std::runtime_error(next.error().text());
  }
  if (!soon([&] { return can_lose_a_node(cluster, "t"); }, std::chrono::seconds(60),
            Duration(50))) {
    throw std::runtime_error("the copies of the topic are not in sync");
  }
}

// Returns the time from the kill until the partition has a message that was sent after it.
Sample lose_owner(Cluster& cluster) {
  constexpr std::uint64_t kMessages = 100'000;
  const std::string owner = copies_of(cluster.node(0), "t").at(0).owner;
  std::size_t victim = 0;
  while (Cluster::id(victim) != owner) ++victim;
  const std::uint16_t port = cluster.node((victim + 1) % cluster.size()).port();
  const auto holds = [port](std::uint64_t count) {
    return soon([&] { return std::cmp_greater_equal(stored(port, "t"), count); });
  };
  Traffic traffic;
  traffic.sent_max = kMessages;
  Generator generator(port);
  generator.add(narad_producer(traffic, {}, kBulkBatch));
  generator.run_until([&] { return traffic.accepted == kMessages; });
  if (!holds(kMessages)) throw std::runtime_error("the partition was not filled");

  Http http(port);
  const auto killed_at = Clock::now();
  cluster.node(victim).kill9();
  const auto answer = http.post(cat(kTopicPath, "/produce"), "after");
  if (!answer || answer->status != 202 || !holds(kMessages + 1))
    throw std::runtime_error("the partition did not fail over");
  const Sample sample{.elapsed_ms = seconds_since(killed_at) * 1e3};
  if (!cluster.node(victim).start()) throw std::runtime_error(cluster.node(victim).why());
  return sample;
}

Sample run_cluster(const NaradServer& server, const Storage& storage, const Workload& workload,
                   const RunOptions& options) {
  ClusterOptions settings{.nodes = workload.nodes,
                          .env = server.env,
                          .testing = false,
                          .binary = server.binary,
                          .directories = storage.directories};
  settings.env["NARAD_TOPIC_MAX_PARTITIONS"] = cat(std::max(workload.partitions, 100));
  Cluster cluster(settings);
  if (!cluster.start()) throw std::runtime_error("the cluster did not start: " + cluster.why());
  const Servers servers{.pids = pids_of(cluster), .writes = storage.writes};
  try {
    create_replicated_topics(cluster, workload);
    return workload.kind == Workload::Kind::owner_lost
               ? lose_owner(cluster)
               : NaradRun(ports_of(cluster), servers, workload, options).run();
  } catch (const std::runtime_error& error) {
    std::string text = error.what();
    for (std::size_t i = 0; i < cluster.size(); ++i) {
      text += end_of_log(Cluster::id(i), cluster.node(i).log());
    }
    throw std::runtime_error(text);
  }
}

Sample run_secure_cluster(const NaradServer& server, const Storage& storage,
                          const Workload& workload, const RunOptions& options) {
  const SecureCluster cluster(server, storage.directories);
  cluster.create_topic("t", workload.partitions);
  return NaradRun(cluster.ports(), {cluster.pids(), storage.writes}, workload, options,
                  cluster.authorization())
      .run();
}

Sample run_narad_failover(const NaradServer& server, const Storage& storage,
                          const RunOptions& options) {
  const Result<Outage> outage = measure_outage({.fault = Fault::kill,
                                                .of_leader = true,
                                                .binary = server.binary,
                                                .count_messages = options.verify,
                                                .env = server.env,
                                                .directories = storage.directories});
  if (!outage) throw std::runtime_error(outage.error().text());
  return {.elapsed_ms =
              1e3 * std::max(outage.value().accepts_again_s, outage.value().delivers_again_s)};
}

}  // namespace

Sample run_narad(const NaradServer& server, const Storage& storage, const Workload& workload,
                 const RunOptions& options) {
  if (workload.kind == Workload::Kind::failover)
    return run_narad_failover(server, storage, options);
  if (workload.transport.tls) return run_secure_cluster(server, storage, workload, options);
  return workload.nodes == 1 ? run_node(server, storage, workload, options)
                             : run_cluster(server, storage, workload, options);
}

Sample run_redis(const std::string& binary, const Storage& storage, const Workload& workload,
                 const RunOptions& options) {
  const std::uint16_t port = free_ports(1).front();
  Child redis({binary, "--bind", "127.0.0.1", "--port", cat(port), "--dir",
               storage.directories.front(), "--appendonly", "yes", "--appendfsync", "always",
               "--save", "", "--auto-aof-rewrite-percentage", "0"});
  // Redis exits if the port is taken, so this line proves that the port belongs to this child.
  if (!redis.line_with("Ready to accept connections", std::chrono::seconds(30))) {
    throw std::runtime_error("Redis did not start: " + redis.out() + redis.err());
  }
  Traffic traffic;
  bool finished = false;
  Generator generator(port);
  for (int i = 0; i < workload.connections; ++i) {
    generator.add(redis_producer(traffic, workload.batch));
  }
  // An entry is readable as soon as XADD has replied, so there is nothing to wait for.
  const Sample sample = measure_producers(generator, traffic, {{redis.pid()}, storage.writes},
                                          workload, options.seconds, [] {});
  if (options.verify) {
    generator.add(redis_reader(traffic.ledger, finished));
    generator.run_until([&] { return finished; });
    traffic.ledger.require_complete();
  }
  return sample;
}

}  // namespace narad::e2e::peers
