// Benchmarks three nodes with three copies of each partition: what clients notice when a node
// fails, whether load alone causes failovers, and what the copies cost. README.md has the
// method.
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <stdexcept>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/move_steps.h"
#include "cmd/narad-bench/outage.h"
#include "cmd/narad-bench/peers_measure.h"
#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

struct Options {
  std::size_t rounds = 5;
  std::size_t idle = 10'000;
  std::size_t steady_seconds = 600;
  std::string baseline;
};

template <typename T>
void require(const Result<T>& result) {
  if (!result) throw std::runtime_error(result.error().text());
}

void start(Cluster& cluster, std::size_t copies, const std::string& fields) {
  if (!cluster.start()) throw std::runtime_error("the cluster does not start: " + cluster.why());
  require(create_with_copies(cluster, "t", copies, fields));
}

void outages(Fault fault, std::size_t rounds, std::size_t idle) {
  const double allowance_s = idle > 0 ? 1 : 0;
  for (const bool of_leader : {false, true}) {
    std::vector<double> produce_ms, delivers_s;
    int errors = 0;
    for (std::size_t round = 0; round < rounds; ++round) {
      const Result<Outage> outage = measure_outage({fault, of_leader, idle});
      require(outage);
      produce_ms.push_back(outage.value().longest_produce_ms);
      delivers_s.push_back(outage.value().delivers_again_s);
      errors += outage.value().produce_errors;
    }
    const char* what = fault == Fault::hang ? "hangs" : "is cut off";
    double target_s = 3;
    if (fault == Fault::kill) {
      what = "is killed";
      target_s = of_leader ? 0.5 : 0.2;
    }
    std::printf("%s %s, beside %zu idle partitions\n", of_leader ? "the leader" : "another node",
                what, idle);
    if (rounds > 1) state("  delivers again, p50", percentile(delivers_s, 0.5), "s");
    report("  delivers again, longest", percentile(delivers_s, 1), "s", target_s + allowance_s,
           true);
    const double longest_ms = percentile(produce_ms, 1);
    if (fault == Fault::kill) {
      report("  wait for a 202, longest", longest_ms, "ms", 250 + allowance_s * 1e3, true);
    } else {
      state("  wait for a 202, longest", longest_ms, "ms");
    }
    report("  failed produce requests", errors, "", 0, true);
  }
}

void planned_stops(std::size_t rounds) {
  std::vector<double> pauses_ms;
  int errors = 0;
  for (std::size_t round = 0; round < 2 * rounds; ++round) {
    const Result<Outage> outage = measure_outage({Fault::stop, round % 2 == 1});
    require(outage);
    pauses_ms.insert(pauses_ms.end(), outage.value().pauses_ms.begin(),
                     outage.value().pauses_ms.end());
    errors += outage.value().produce_errors + outage.value().consume_errors;
  }
  std::printf("a node is stopped with SIGTERM\n");
  state("  pause in delivery, p50", percentile(pauses_ms, 0.5), "ms");
  report("  pause in delivery, p99", percentile(pauses_ms, 0.99), "ms", 20, true);
  report("  failed requests at the other nodes", errors, "", 0, true);
}

void steady_load(std::size_t seconds) {
  Cluster cluster(ClusterOptions{.testing = false});
  start(cluster, 3,
        R"("partitions":12,"max_in_flight_per_partition":100000,)"
        R"("max_acked_ahead_per_partition":100000)");
  std::vector<PartitionCopies> before = copies_of(cluster.node(0), "t");
  std::vector<double> rates;
  int failovers = 0;
  const auto begin = Clock::now();
  do {
    peers::Traffic traffic;
    peers::Generator generator(ports_of(cluster));
    for (int i = 0; i < 192; ++i) generator.add(peers::narad_producer(traffic, {}, 1));
    for (int i = 0; i < 128; ++i) generator.add(peers::narad_consumer(traffic, {}, 1));
    rates.push_back(peers::measure_flow(generator, traffic, {}, 10).messages_per_second);
    peers::read_back(generator, traffic);
    const std::vector<PartitionCopies> now = copies_of(cluster.node(0), "t");
    if (now.empty() || now.size() != before.size()) throw std::runtime_error("no statistics");
    for (std::size_t p = 0; p < now.size(); ++p) {
      // An owner may begin an epoch of its own when it first opens the partition.
      const bool new_epoch = rates.size() > 1 && now[p].owner_epoch != before[p].owner_epoch;
      if (new_epoch || now[p].owner != before[p].owner) ++failovers;
    }
    before = now;
  } while (seconds_since(begin) < static_cast<double>(seconds));
  state("produce, consume, ack with three copies, p50", percentile(rates, 0.5), "msg/s");
  report(cat("  failovers in ", seconds, " s without a fault"), failovers, "", 0, true);
}

struct Setup {
  std::string name;
  std::size_t copies = 1;
  std::string binary{};
};

// Returns messages per second. The clock stops when consumers can see every accepted message.
double produce_rate(const Setup& setup, int batch) {
  ::sync();  // the files of the previous run
  Cluster cluster(ClusterOptions{.testing = false, .binary = setup.binary});
  start(cluster, setup.copies, R"("partitions":6)");
  peers::Traffic traffic;
  peers::Generator generator(ports_of(cluster));
  for (std::size_t i = 0; i < cluster.size() * (batch == 1 ? 64 : 8); ++i)
    generator.add(peers::narad_producer(traffic, {}, batch));
  const auto await_visible = [&] {
    await_handed_over(cluster, "t", static_cast<std::int64_t>(traffic.accepted));
  };
  return peers::measure_producers(generator, traffic, {}, {}, 2, await_visible).messages_per_second;
}

void compare(const Setup& measured, const Setup& reference, int batch, std::size_t pairs,
             double target) {
  std::vector<double> ours, theirs, ratios;
  for (std::size_t pair = 0; pair < pairs; ++pair) {
    if (pair % 2 == 0) theirs.push_back(produce_rate(reference, batch));
    ours.push_back(produce_rate(measured, batch));
    if (pair % 2 == 1) theirs.push_back(produce_rate(reference, batch));
    ratios.push_back(ours.back() / theirs.back());
  }
  const char* what = batch == 1 ? "produce, single, " : "produce, batches of 100, ";
  state(what + reference.name, percentile(theirs, 0.5), "msg/s");
  state(what + measured.name, percentile(ours, 0.5), "msg/s");
  report("  ratio, p50", percentile(ratios, 0.5), "x", target);
  state("  ratio, lowest", percentile(ratios, 0), "x");
  state("  ratio, highest", percentile(ratios, 1), "x");
}

// Moves the owner's copy of partition 0 to a node that has none, and returns the seconds it took.
// Returns once the old copy is deleted, so that its check disturbs no later move.
double move_owners_copy(Cluster& cluster, const std::string& topic) {
  const auto has_copy = [&](std::size_t node) {
    return std::filesystem::exists(
        cat(cluster.directory(), "/", Cluster::id(node), "/topics/", topic, "/p00000"));
  };
  const std::size_t from = owners(cluster, topic).at(0);
  std::size_t to = 0;
  while (has_copy(to)) ++to;
  Http http(cluster.node(to).port());
  ::sync();
  const auto begin = Clock::now();
  await_moved(cluster, http, order(http, topic, 0, to), 600s);
  const double seconds = seconds_since(begin);
  if (!soon([&] { return !has_copy(from); }, 600s, 50ms)) fail("an old copy is not deleted");
  return seconds;
}

void copy_rates(std::size_t pairs) {
  constexpr std::uint64_t kMib = 1020;
  Cluster cluster(4);
  start(cluster, 3, R"("partitions":1)");
  require(create_with_copies(cluster, "one", 1, R"("partitions":1)"));
  for (const char* topic : {"t", "one"}) put(cluster, topic, kMib, owners(cluster, topic).at(0));
  std::vector<double> single, replica, ratios;
  for (std::size_t pair = 0; pair < pairs; ++pair) {
    if (pair % 2 == 0) single.push_back(kMib / move_owners_copy(cluster, "one"));
    replica.push_back(kMib / move_owners_copy(cluster, "t"));
    if (pair % 2 == 1) single.push_back(kMib / move_owners_copy(cluster, "one"));
    ratios.push_back(replica.back() / single.back());
  }
  state("move of one copy", percentile(single, 0.5), "MiB/s");
  state("move of a replica", percentile(replica, 0.5), "MiB/s");
  report("  ratio, p50", percentile(ratios, 0.5), "x", 0.9);
}

void bench(const Rows& rows, const Options& options) {
  if (rows.names("baseline") && options.baseline.empty()) {
    throw std::runtime_error("the row baseline needs --baseline PATH");
  }
  if (rows.selects("kill")) outages(Fault::kill, options.rounds, 0);
  if (rows.selects("hang")) outages(Fault::hang, options.rounds, 0);
  if (rows.selects("cut")) outages(Fault::cut, options.rounds, 0);
  if (rows.selects("stop")) planned_stops(options.rounds);
  for (const Fault fault : {Fault::kill, Fault::hang, Fault::cut}) {
    if (rows.selects("idle")) outages(fault, 1, options.idle);
  }
  if (rows.selects("steady")) steady_load(options.steady_seconds);
  const Setup one{"one copy"}, three{"three copies", 3}, old{"baseline", 1, options.baseline};
  if (rows.selects("produce")) {
    compare(three, one, 1, options.rounds, 0.6);
    compare(three, one, 100, options.rounds, 0.35);
  }
  if (rows.selects("copy")) copy_rates(options.rounds);
  if (!rows.selects("baseline")) return;
  if (options.baseline.empty()) {
    std::printf("the row baseline is left out: it needs --baseline PATH\n");
    return;
  }
  for (const int batch : {1, 100}) compare(one, old, batch, options.rounds, 0.97);
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  using namespace narad::e2e;
  Options options;
  narad::Flags flags("./dev bench replication", "Measures three nodes with three copies.");
  flags.number("--rounds", options.rounds, "runs of each fault, and pairs of runs of each rate");
  flags.number("--idle", options.idle, "idle partitions in the row idle");
  flags.number("--steady-seconds", options.steady_seconds, "duration of the row steady");
  flags.program("--baseline", options.baseline, "the narad binary of the row baseline");
  return run_rows(flags, argc, argv,
                  {"kill", "hang", "cut", "stop", "idle", "steady", "produce", "copy", "baseline"},
                  [&](const Rows& rows) { bench(rows, options); });
}
