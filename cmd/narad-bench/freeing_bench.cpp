// Benchmarks the freeing of finished work on three nodes with three copies. README.md has the
// method.
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <thread>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/move_steps.h"
#include "cmd/narad-bench/peers_measure.h"
#include "internal/storage/partition_log/stand_in_index.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

constexpr double kBytesOfMiB = 1 << 20;
constexpr double kSegmentMiB = 64;
constexpr std::uint64_t kFreedJobs = 1'000'000, kJobsForEachReminder = 10'000;

void start_freeing(Cluster& cluster, std::string_view keep_acked_ms) {
  start_replicated_queue(cluster,
                         cat(R"("partitions":1,"max_in_flight_per_partition":200000,)",
                             R"("visibility_timeout_ms":3600000,"keep_acked_ms":)", keep_acked_ms));
}

// Returns the size of the partition's largest replica.
double replica_mib(const Cluster& cluster) {
  namespace fs = std::filesystem;
  std::map<fs::path, double> bytes;
  std::error_code gone;  // a file may be freed at any moment
  for (fs::recursive_directory_iterator at(cluster.directory(), gone), end; at != end;
       at.increment(gone)) {
    const std::uintmax_t size = at->file_size(gone);
    if (!gone && at->path().parent_path().filename() == "p00000")
      bytes[at->path().parent_path()] += static_cast<double>(size);
  }
  double most = 0;
  for (const auto& [directory, sum] : bytes) most = std::max(most, sum);
  return most / kBytesOfMiB;
}

// Produces, consumes and acks the jobs, and calls `between` after each kJobsForEachReminder.
peers::Sample run_jobs(
    Cluster& cluster, peers::Traffic& traffic, const std::function<void()>& between = [] {}) {
  traffic.ahead_max = 20'000;
  traffic.sent_max = kFreedJobs;
  peers::Generator generator(ports_of(cluster));
  for (int i = 0; i < 6; ++i) generator.add(peers::narad_producer(traffic, {}, 100));
  for (int i = 0; i < 6; ++i) generator.add(peers::narad_consumer(traffic, {}, 100));
  const peers::Meter meter({.pids = pids_of(cluster)});
  for (std::uint64_t end = 0; end < kFreedJobs; between()) {
    end += kJobsForEachReminder;
    generator.run_until([&] { return traffic.accepted >= end; });
  }
  peers::read_back(generator, traffic);
  return meter.sample(traffic.acked);
}

// What stays unsettled among each kJobsForEachReminder jobs.
enum class Unsettled : std::uint8_t { nothing, reminder, job };

std::uint64_t leave_one_in(Unsettled unsettled) {
  return unsettled == Unsettled::job ? kJobsForEachReminder : peers::kUnlimited;
}

void measure_space(const char* name, Unsettled unsettled) {
  Cluster cluster(ClusterOptions{.testing = false});
  start_freeing(cluster, "0");
  Http http(cluster.node(0).port());
  double peak = 0;
  peers::Traffic traffic;
  traffic.leave_one_in = leave_one_in(unsettled);
  (void)run_jobs(cluster, traffic, [&] {
    if (unsettled == Unsettled::reminder)
      must(http.post("/v1/topics/t/produce?delay=24h", "reminder"), 202, "produce");
    peak = std::max(peak, replica_mib(cluster));
  });
  const double factor = unsettled == Unsettled::nothing ? 1 : 2;
  report(name, peak, "MiB", factor * 2 * kSegmentMiB, true);
  std::this_thread::sleep_for(1min);
  report("  a minute after the traffic", replica_mib(cluster), "MiB", factor, true);
}

struct FreeingRun {
  std::string_view keep_acked_ms = "0";
  Unsettled unsettled = Unsettled::nothing;
  std::string binary = {};
};

void compare_rates(const char* name, const FreeingRun& ours, const FreeingRun& theirs,
                   std::size_t pairs, double target) {
  const auto sample_of = [](const FreeingRun& run) {
    Cluster cluster(ClusterOptions{.testing = false, .binary = run.binary});
    start_freeing(cluster, run.keep_acked_ms);
    peers::Traffic traffic;
    traffic.leave_one_in = leave_one_in(run.unsettled);
    return run_jobs(cluster, traffic);
  };
  std::vector<double> rates, cpu;
  for (std::size_t pair = 0; pair < pairs; ++pair) {
    const bool ours_first = pair % 2 == 0;
    peers::Sample our = sample_of(ours_first ? ours : theirs);
    peers::Sample their = sample_of(ours_first ? theirs : ours);
    if (!ours_first) std::swap(our, their);
    rates.push_back(our.messages_per_second / their.messages_per_second);
    cpu.push_back(our.server_us / their.server_us);
  }
  report(name, percentile(rates, 0.5), "x", target, false);
  state("  lowest", percentile(rates, 0), "x");
  state("  highest", percentile(rates, 1), "x");
  state("  CPU for a job, ratio, p50", percentile(cpu, 0.5), "x");
}

// Returns the seconds from the owner's death to the delivery of the oldest of 100,000 jobs.
double failover_seconds(std::string_view keep_acked_ms) {
  Cluster cluster(ClusterOptions{.testing = false});
  start_freeing(cluster, keep_acked_ms);
  peers::Traffic traffic;
  traffic.leave_one_in = 10;
  (void)run_jobs(cluster, traffic);
  if (keep_acked_ms == "0" && !soon([&] { return replica_mib(cluster) < kSegmentMiB; }, 2min, 1s))
    fail("the finished jobs were not freed");
  const std::size_t owner = owners(cluster, "t").at(0);
  Http http(cluster.node((owner + 1) % cluster.size()).port());
  must(
      http.post("/v1/topics/t/ack?extend=0&receipt_handle=" + url_encode(traffic.left.front()), ""),
      204, "nack");
  std::this_thread::sleep_for(5s);
  const auto begin = std::chrono::steady_clock::now();
  cluster.node(owner).kill9();
  if (!soon([&] { return http.get("/v1/topics/t/consume").value_or(Answer{}).status == 200; }))
    fail("the partition does not deliver again");
  return seconds_since(begin);
}

void measure_failover() {
  const double without = failover_seconds("null");
  state("failover with 100,000 jobs in their places", without, "s");
  report("  as stragglers", failover_seconds("0"), "s", without + 1, true);
}

void measure_index() {
  const auto resident_bytes = [] {
    std::ifstream pages("/proc/self/statm");
    double all = 0, resident = 0;
    pages >> all >> resident;
    return resident * static_cast<double>(::sysconf(_SC_PAGESIZE));
  };
  const double before = resident_bytes();
  StandInIndex index;
  for (std::uint64_t n = 0; n < kFreedJobs; ++n) {
    seglog::StandInFrame frame{{Offset(0), 0, Offset(10 * kFreedJobs + n)}, {}};
    frame.table.originals.push_back({Offset(10 * n)});
    index.add(frame);
  }
  report("memory for a straggler", (resident_bytes() - before) / kFreedJobs, "B", 64, true);
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  using namespace narad::e2e;
  std::size_t rounds = 5;
  narad::Flags flags("./dev bench freeing",
                     "Measures the disk use of a queue that frees its jobs.");
  std::string baseline;
  flags.number("--rounds", rounds, "pairs of runs for each rate");
  flags.program("--baseline", baseline, "the binary of an earlier release, for the row baseline");
  const auto run = [&](const Rows& rows) {
    if (rows.selects("memory")) measure_index();
    if (rows.selects("space")) measure_space("largest replica", Unsettled::nothing);
    if (rows.selects("reminders"))
      measure_space("with reminders, largest replica", Unsettled::reminder);
    if (rows.selects("stuck")) measure_space("with stuck jobs, largest replica", Unsettled::job);
    if (rows.selects("rate"))
      compare_rates("rate while freeing, ratio, p50", {}, {.keep_acked_ms = "null"}, rounds, 0.97);
    if (rows.selects("baseline") && !baseline.empty()) {
      compare_rates("rate, ratio to the baseline, p50", {}, {.binary = baseline}, rounds, 0.97);
      compare_rates("the same beside stuck jobs", {.unsettled = Unsettled::job},
                    {.binary = baseline}, rounds, 0.95);
    }
    if (rows.selects("failover")) measure_failover();
  };
  return run_rows(flags, argc, argv,
                  {"memory", "space", "reminders", "stuck", "rate", "baseline", "failover"}, run);
}
