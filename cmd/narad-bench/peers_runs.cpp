#include "cmd/narad-bench/peers_runs.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <stdexcept>
#include <utility>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/peers_load.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

constexpr double kWarmUpSeconds = 0.3;
constexpr double kStallSecondsMax = 20;
constexpr int kPartitions = 3;
constexpr std::uint64_t kFlowAheadMax = 5000;
constexpr double kBacklogPerSecond = 750'000;  // of measurement
constexpr int kBulkBatch = 500;                // for filling and reading back, which are not timed
constexpr const char* kPassword = "peers-benchmark";

double seconds_on(clockid_t clock) {
  timespec time{};
  if (::clock_gettime(clock, &time) != 0) throw std::runtime_error("cannot read a CPU clock");
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

// Measures elapsed time and CPU time from its construction.
class Meter {
 public:
  explicit Meter(pid_t server) : server_(server), start_(read()) {}

  Sample sample(std::uint64_t messages) const {
    const Times end = read();
    if (messages == 0) throw std::runtime_error("no message was completed; raise --seconds");
    const auto count = static_cast<double>(messages);
    return {.messages_per_second = count / (end.elapsed - start_.elapsed),
            .server_us = (end.server - start_.server) / count * 1e6,
            .main_thread_us = (end.main_thread - start_.main_thread) / count * 1e6,
            .generator_us = (end.generator - start_.generator) / count * 1e6};
  }

 private:
  struct Times {
    double elapsed, server, main_thread, generator;
  };

  Times read() const {
    clockid_t server_clock{};
    if (::clock_getcpuclockid(server_, &server_clock) != 0) {
      throw std::runtime_error("the server has exited");
    }
    const std::string schedstat =
        read_text(cat("/proc/", server_, "/task/", server_, "/schedstat"));
    return {seconds_on(CLOCK_MONOTONIC), seconds_on(server_clock),
            std::atof(schedstat.c_str()) / 1e9, seconds_on(CLOCK_THREAD_CPUTIME_ID)};
  }

  pid_t server_;
  Times start_;
};

void run_for(Generator& generator, double seconds) {
  const auto start = Clock::now();
  generator.run_until([&] { return seconds_since(start) >= seconds; });
}

void stop_producers(Generator& generator, Traffic& traffic) {
  traffic.sent_max = 0;
  generator.run_until([&] { return traffic.accepted == traffic.ledger.issued(); });
}

// Times the generator's producers. The clock starts and stops with no request in progress, after
// `await_visible` has returned.
Sample measure_producers(Generator& generator, Traffic& traffic, pid_t server,
                         const Workload& workload, double seconds,
                         const std::function<void()>& await_visible) {
  const auto produce_for = [&](double time) {
    traffic.sent_max = kUnlimited;
    run_for(generator, time);
    stop_producers(generator, traffic);
    await_visible();
  };
  produce_for(kWarmUpSeconds);
  std::vector<double> latencies_ms;
  if (workload.kind == Workload::Kind::latency) traffic.latencies_ms = &latencies_ms;
  const std::uint64_t before = traffic.accepted;
  const Meter meter(server);
  produce_for(seconds);
  Sample sample = meter.sample(traffic.accepted - before);
  traffic.latencies_ms = nullptr;
  if (!latencies_ms.empty()) sample.p50_ms = percentile(latencies_ms, 0.5);
  return sample;
}

class NaradRun {
 public:
  NaradRun(Broker& broker, const Workload& workload, const RunOptions& options)
      : workload_(workload),
        options_(options),
        pid_(broker.child().pid()),
        http_(broker.port()),
        generator_(broker.port()) {
    if (workload.authenticated) {
      calls_.authorization = "Basic " + to_base64(as_bytes(cat("admin:", kPassword)));
      http_.set_headers({{"Authorization", calls_.authorization}});
    }
    const auto created =
        http_.post("/v1/topics", cat("{\"name\":\"t\",\"partitions\":", kPartitions, "}"));
    if (!created || created->status != 201) {
      throw std::runtime_error("cannot create the topic: " + (created ? created->body : ""));
    }
    const auto probe = http_.post(cat(kTopicPath, "/consume"), "{\"ack\":[]}");
    calls_.carries_acks = probe && probe->status != 405;
  }

  Sample run() {
    const Sample sample = workload_.kind == Workload::Kind::consume ? consume()
                          : workload_.kind == Workload::Kind::flow  ? flow()
                                                                    : produce();
    if (options_.verify) verify();
    return sample;
  }

 private:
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
    const auto info = http_.get(kTopicPath);
    if (!info || info->status != 200) throw std::runtime_error("cannot read the topic");
    const std::string name = cat('"', field, "\":");
    std::uint64_t sum = 0;
    for (std::size_t at = 0; (at = info->body.find(name, at)) != std::string::npos; ++at) {
      sum += std::strtoull(info->body.c_str() + at + name.size(), nullptr, 10);
    }
    return sum;
  }

  // Waits until the partitions hold exactly the accepted messages.
  void await_visible() {
    const auto start = Clock::now();
    std::uint64_t visible = 0;
    while ((visible = total("high_watermark")) != traffic_.accepted) {
      if (visible > traffic_.accepted || seconds_since(start) > kStallSecondsMax) {
        throw std::runtime_error(
            cat(traffic_.accepted, " messages were accepted, but the topic has ", visible));
      }
      ::poll(nullptr, 0, 1);  // leaves the CPU to the server
    }
  }

  Sample produce() {
    add_producers(workload_);
    const Sample sample = measure_producers(generator_, traffic_, pid_, workload_, options_.seconds,
                                            [this] { await_visible(); });
    if (options_.verify) add_consumers({.connections = kPartitions, .batch = kBulkBatch});
    return sample;
  }

  Sample consume() {
    const auto backlog =
        static_cast<std::uint64_t>(kBacklogPerSecond * std::max(options_.seconds, 0.5));
    traffic_.sent_max = backlog;
    add_producers({.connections = 4, .batch = kBulkBatch});
    generator_.run_until([&] { return traffic_.accepted >= backlog; });
    stop_producers(generator_, traffic_);
    await_visible();

    add_consumers(workload_);
    const auto consume_for = [&](double seconds, std::uint64_t acked_max) {
      const auto start = Clock::now();
      generator_.run_until(
          [&] { return traffic_.acked >= acked_max || seconds_since(start) >= seconds; });
    };
    consume_for(kWarmUpSeconds, backlog / 10);
    const std::uint64_t before = traffic_.acked;
    const Meter meter(pid_);
    // Stops before the backlog ends, because the last consumes wait for messages.
    consume_for(options_.seconds, backlog - backlog / 20);
    return meter.sample(traffic_.acked - before);
  }

  Sample flow() {
    traffic_.ahead_max = kFlowAheadMax;
    add_producers(workload_);
    add_consumers(workload_);
    run_for(generator_, kWarmUpSeconds);
    const std::uint64_t accepted = traffic_.accepted;
    const std::uint64_t acked = traffic_.acked;
    const Meter meter(pid_);
    run_for(generator_, options_.seconds);
    return meter.sample(std::min(traffic_.accepted - accepted, traffic_.acked - acked));
  }

  // Lets the consumers finish, and compares what they received with what was accepted.
  void verify() {
    stop_producers(generator_, traffic_);
    std::uint64_t acked = traffic_.acked;
    auto progress_at = Clock::now();
    generator_.run_until([&] {
      if (std::exchange(acked, traffic_.acked) != traffic_.acked) progress_at = Clock::now();
      return acked == traffic_.accepted || seconds_since(progress_at) > kStallSecondsMax;
    });
    traffic_.ledger.require_complete();
    await_visible();
    if (acked != traffic_.accepted || total("backlog") != 0) {
      throw std::runtime_error("the topic still has messages that are not acked");
    }
  }

  const Workload workload_;
  const RunOptions options_;
  const pid_t pid_;
  Http http_;
  NaradCalls calls_;
  Traffic traffic_;
  Generator generator_;
};

std::uint16_t unused_port() {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  const bool found = ::bind(fd, generic, size) == 0 && ::getsockname(fd, generic, &size) == 0;
  ::close(fd);
  if (!found) throw std::runtime_error("cannot find a free port on 127.0.0.1");
  return ntohs(address.sin_port);
}

}  // namespace

Sample run_narad(const NaradServer& server, const std::string& directory, const Workload& workload,
                 const RunOptions& options) {
  BrokerOptions settings;
  settings.binary = server.binary;
  settings.env = server.env;
  settings.testing = false;
  if (workload.authenticated) {
    settings.env["NARAD_SECURITY_ENABLED"] = "true";
    settings.env["NARAD_ADMIN_PASSWORD"] = kPassword;
  }
  Broker broker(directory + "/data", settings);
  if (!broker.start()) {
    throw std::runtime_error("Narad did not start: " +
                             (broker.why().empty() ? "it printed nothing" : broker.why()));
  }
  try {
    return NaradRun(broker, workload, options).run();
  } catch (const std::runtime_error& error) {
    throw std::runtime_error(cat(error.what(), "\nThe node's log:\n", broker.log()));
  }
}

Sample run_redis(const std::string& binary, const std::string& directory, const Workload& workload,
                 const RunOptions& options) {
  const std::uint16_t port = unused_port();
  Child redis({binary, "--bind", "127.0.0.1", "--port", cat(port), "--dir", directory,
               "--appendonly", "yes", "--appendfsync", "always", "--save", "",
               "--auto-aof-rewrite-percentage", "0"});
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
  const Sample sample =
      measure_producers(generator, traffic, redis.pid(), workload, options.seconds, [] {});
  if (options.verify) {
    generator.add(redis_reader(traffic.ledger, finished));
    generator.run_until([&] { return finished; });
    traffic.ledger.require_complete();
  }
  return sample;
}

}  // namespace narad::e2e::peers
