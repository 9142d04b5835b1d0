// Benchmarks fair topics on three nodes with three copies, and their table of keys by itself.
// results.md has the method.
#include <malloc.h>

#include <atomic>
#include <boost/json.hpp>
#include <functional>
#include <future>
#include <random>
#include <thread>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/move_steps.h"
#include "cmd/narad-bench/peers_measure.h"
#include "internal/storage/delivery/fair/fair_table.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kKeyForEachMessage = 65'536;  // far more than are unsettled at once
constexpr auto kFairJob = 5ms;

void start_fair(Cluster& cluster, bool fair, int partitions = 6) {
  start_replicated_queue(cluster,
                         cat(R"("partitions":)", partitions, fair ? R"(,"fair":true)" : ""));
}

// Stores that many messages, which go round the keys of `traffic`.
void fill_backlog(Cluster& cluster, peers::Traffic& traffic, std::uint64_t messages) {
  traffic.sent_max = messages;
  peers::Generator generator(ports_of(cluster));
  for (int i = 0; i < 3; ++i) generator.add(peers::narad_producer(traffic, {}, peers::kBulkBatch));
  generator.run_until([&] { return traffic.accepted >= messages; });
  await_handed_over(cluster, "t", static_cast<std::int64_t>(messages));
}

// Consumes and acks one message, and returns its key. Calls `work` in between.
std::string run_one_job(Http& http, const std::function<void(const std::string&)>& work) {
  const std::optional<Answer> got = http.get("/v1/topics/t/consume?wait=200ms&encoding=base64");
  if (!got || got->status != 200) return "";
  const boost::json::object message = boost::json::parse(got->body).as_object();
  std::string key(message.at("key").as_string());
  work(key);
  (void)http.post(
      cat("/v1/topics/t/ack?receipt_handle=", message.at("receipt_handle").as_string().c_str()));
  return key;
}

// Returns the p99 of the time from sending a message with a new key until a worker has it.
double quiet_p99_ms(Cluster& cluster, const std::string& prefix) {
  std::atomic<bool> done = false;
  std::atomic<Clock::time_point> received_at{Clock::time_point()};
  std::vector<std::future<void>> workers;
  for (std::size_t i = 0; i < 6; ++i) {
    workers.push_back(std::async(std::launch::async, [&, i] {
      for (Http http(cluster.node(i % cluster.size()).port()); !done;) {
        (void)run_one_job(http, [&](const std::string& key) {
          if (key.starts_with(prefix)) received_at = Clock::now();
          std::this_thread::sleep_for(kFairJob);
        });
      }
    }));
  }
  std::vector<double> times;
  Http http(cluster.node(0).port());
  for (int i = 0; i < 330; ++i) {
    const Clock::time_point sent_at = Clock::now();
    const auto sent = http.post(cat("/v1/topics/t/produce?key=", prefix, i), "job");
    if (!sent || !soon([&] { return received_at.load() > sent_at; }, 5s, 10ms)) break;
    const std::chrono::duration<double, std::milli> took = received_at.load() - sent_at;
    if (i >= 30) times.push_back(took.count());  // each partition has its files by then
  }
  done = true;
  if (times.size() < 300) fail("a quiet key's message is not delivered");
  return percentile(times, 0.99);
}

void measure_quiet_key(const std::string& name, const std::string& binary) {
  Cluster cluster(ClusterOptions{.testing = false, .binary = binary});
  start_fair(cluster, true);
  const double alone = quiet_p99_ms(cluster, "alone");
  peers::Traffic flood;
  flood.keys = 1;
  fill_backlog(cluster, flood, 100'000);
  state(name, alone, "ms");
  report("  beside a flood, p99", quiet_p99_ms(cluster, "beside"), "ms",
         2 * alone + static_cast<double>(kFairJob.count()), true);
}

struct FairFlow {
  std::uint64_t keys = 0;
  int batch = 1;
  bool from_backlog = false;  // the consumers begin with 300,000 messages, and nobody produces
};

struct FairSide {
  bool fair = false;
  std::string binary = {};  // empty: this build
};

double flow_rate(const FairFlow& flow, const FairSide& side) {
  Cluster cluster(ClusterOptions{.testing = false, .binary = side.binary});
  start_fair(cluster, side.fair);
  peers::Traffic traffic;
  traffic.keys = flow.keys;
  peers::Generator generator(ports_of(cluster));
  const int connections = flow.batch == 1 ? 48 : 6;
  if (flow.from_backlog) fill_backlog(cluster, traffic, 300'000);
  for (int i = 0; i < connections; ++i) {
    if (!flow.from_backlog) generator.add(peers::narad_producer(traffic, {}, flow.batch));
  }
  for (int i = 0; i < connections; ++i)
    generator.add(
        peers::narad_consumer(traffic, {.authorization = {}, .carries_acks = true}, flow.batch));
  if (flow.from_backlog) {
    const peers::Meter meter({.pids = pids_of(cluster)});
    peers::read_back(generator, traffic);
    return meter.sample(traffic.acked).messages_per_second;
  }
  traffic.ahead_max = 5'000;
  const double rate =
      peers::measure_flow(generator, traffic, {.pids = pids_of(cluster)}, 2).messages_per_second;
  peers::read_back(generator, traffic);
  return rate;
}

void compare_flows(const std::string& name, const FairFlow& flow, const FairSide& ours,
                   const FairSide& theirs, double target, std::size_t pairs) {
  std::vector<double> ratios;
  for (std::size_t pair = 0; pair < pairs; ++pair) {
    const double first = flow_rate(flow, pair % 2 == 0 ? ours : theirs);
    const double second = flow_rate(flow, pair % 2 == 0 ? theirs : ours);
    ratios.push_back(pair % 2 == 0 ? first / second : second / first);
  }
  if (target > 0) {
    report(name, percentile(ratios, 0.5), "x", target);
  } else {
    state(name, percentile(ratios, 0.5), "x");
  }
  state("  lowest", percentile(ratios, 0), "x");
  state("  highest", percentile(ratios, 1), "x");
}

void measure_fair_failover() {
  Cluster cluster(ClusterOptions{.testing = false});
  start_fair(cluster, true, 1);
  peers::Traffic flood;
  flood.keys = 1;
  fill_backlog(cluster, flood, 5'000'000);
  const std::size_t owner = owners(cluster, "t").at(0);
  Http http(cluster.node((owner + 1) % cluster.size()).port());
  must(http.post("/v1/topics/t/produce?key=quiet", "job"), 202, "produce");
  await_handed_over(cluster, "t", 5'000'001);
  const auto begin = Clock::now();
  cluster.node(owner).kill9();
  if (!soon([&] { return run_one_job(http, [](const std::string&) {}) == "quiet"; }, 60s, 10ms))
    fail("the quiet key is not served");
  report("fair again after a failover", seconds_since(begin), "s", 5, true);
}

// A partition's tables with that many waiting messages, whose keys are random.
struct FilledTable {
  FilledTable(std::uint64_t messages, std::uint64_t key_count) {
    table.report_to(&changes);
    std::mt19937_64 random(messages);
    for (Offset end(0); end < Offset(messages);) {
      KeyScan scan(end);
      for (int i = 0; i < 10'000; ++i)
        scan.extend_to(scan.end().next(), {2 + random() % key_count});
      keys.add(scan);
      end = scan.end();
    }
  }
  // Returns the time for a lease and its ack, while 64 are held.
  double lease_ns() {
    constexpr int kLeases = 500'000;
    std::vector<delivery::Lease> leases;
    const auto begin = Clock::now();
    for (std::size_t i = 0; i < kLeases; ++i) {
      auto choice = keys.leader(kDefaultPriority);
      if (i % kSpareEvery == 0) {
        keys.count_spare_turn(kDefaultPriority);
        choice = keys.due(kDefaultPriority);
      }
      keys.lease(choice.value(), {}, 1h, leases);
      if (i >= 64) (void)table.ack(0s, leases[i - 64]);
      keys.follow(changes);
      changes.clear();
    }
    return seconds_since(begin) * 1e9 / kLeases;
  }

  delivery::LeaseTable table{{}, delivery::LeaseNonce(1)};
  std::vector<delivery::TableChange> changes;
  delivery::FairTable keys{table, {true}, {}};
};

void measure_table_memory() {
  const auto heap_mib = [] {
    return static_cast<double>(mallinfo2().arena + mallinfo2().hblkhd) / (1 << 20);
  };
  const double before = heap_mib();
  const FilledTable filled(10'000'000, 10'000);
  report("memory for 10 million messages of 10,000 keys", heap_mib() - before, "MiB", 64, true);
  state("  as the node counts it", static_cast<double>(filled.keys.bytes()) / (1 << 20), "MiB");
}

void measure_table_cpu(std::size_t rounds) {
  std::vector<double> base, by_keys, by_backlog;
  for (std::size_t round = 0; round < rounds; ++round) {
    base.push_back(FilledTable(1'000'000, 1'000).lease_ns());
    by_keys.push_back(FilledTable(1'000'000, 10'000).lease_ns() / base.back());
    by_backlog.push_back(FilledTable(10'000'000, 1'000).lease_ns() / base.back());
  }
  state("table's CPU for a lease and its ack", percentile(base, 0.5), "ns");
  report("  with ten times the keys", percentile(by_keys, 0.5), "x", 1.3, true);
  report("  with ten times the backlog", percentile(by_backlog, 0.5), "x", 1.3, true);
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  using namespace narad::e2e;
  std::size_t rounds = 3;
  std::string baseline;
  narad::Flags flags("./dev bench fair", "Measures what fair topics give and cost.");
  flags.number("--rounds", rounds, "pairs of runs for each ratio");
  flags.program("--baseline", baseline,
                "the narad binary that the rows plain and baseline compare with");
  const std::vector<std::string> names{"memory",  "cpu",   "quiet",    "flow",
                                       "batches", "plain", "baseline", "failover"};
  return run_rows(flags, argc, argv, names, [&](const Rows& rows) {
    if (rows.selects("memory")) measure_table_memory();
    if (rows.selects("cpu")) measure_table_cpu(rounds);
    if (rows.selects("quiet")) measure_quiet_key("quiet key without a flood, p99", "");
    if (rows.selects("flow")) {
      compare_flows("flow with 1,000 keys", {1'000}, {true}, {}, 0.8, rounds);
      compare_flows("flow with a key for each message", {kKeyForEachMessage}, {true}, {}, 0.8,
                    rounds);
    }
    if (rows.selects("batches")) {
      compare_flows("batches with 1,000 keys", {1'000, 100}, {true}, {}, 0, rounds);
      compare_flows("the same from a backlog", {1'000, 100, true}, {true}, {}, 0, rounds);
    }
    if (rows.selects("plain")) {
      compare_flows("fair flow without keys", {0}, {true}, {false, baseline}, 0.97, rounds);
      if (!baseline.empty())
        compare_flows("flow without fair", {1'000}, {}, {false, baseline}, 0.97, rounds);
    }
    if (rows.selects("baseline") && !baseline.empty()) {
      const FairSide before{true, baseline};
      measure_quiet_key("baseline's quiet key without a flood, p99", baseline);
      compare_flows("fair flow, ratio to the baseline", {1'000}, {true}, before, 0.95, rounds);
      compare_flows("the same in batches", {1'000, 100}, {true}, before, 0.95, rounds);
      compare_flows("the same from a backlog", {1'000, 100, true}, {true}, before, 0.95, rounds);
    }
    if (rows.selects("failover")) measure_fair_failover();
  });
}
