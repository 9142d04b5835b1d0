// Benchmarks the freeing of finished work on three nodes with three copies. README.md has the
// method.
#include <algorithm>
#include <filesystem>
#include <functional>
#include <map>
#include <thread>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/move_steps.h"
#include "cmd/narad-bench/peers_measure.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

constexpr double kBytesOfMiB = 1 << 20;
constexpr double kSegmentMiB = 64;
constexpr std::uint64_t kFreedJobs = 1'000'000, kJobsForEachReminder = 10'000;

void start_freeing(Cluster& cluster, std::string_view keep_acked_ms) {
  start_replicated_queue(
      cluster,
      cat(R"("partitions":1,"max_in_flight_per_partition":20000,"keep_acked_ms":)", keep_acked_ms));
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
peers::Sample run_jobs(Cluster& cluster, const std::function<void()>& between) {
  peers::Traffic traffic;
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

void measure_space(bool reminders) {
  Cluster cluster(ClusterOptions{.testing = false});
  start_freeing(cluster, "0");
  Http http(cluster.node(0).port());
  double peak = 0;
  (void)run_jobs(cluster, [&] {
    if (reminders) must(http.post("/v1/topics/t/produce?delay=24h", "reminder"), 202, "produce");
    peak = std::max(peak, replica_mib(cluster));
  });
  const double factor = reminders ? 2 : 1;
  report(reminders ? "with reminders, largest replica" : "largest replica", peak, "MiB",
         factor * 2 * kSegmentMiB, true);
  std::this_thread::sleep_for(1min);
  report("  a minute after the traffic", replica_mib(cluster), "MiB", factor, true);
}

void measure_rates(std::size_t pairs) {
  const auto sample_with = [](std::string_view keep_acked_ms) {
    Cluster cluster(ClusterOptions{.testing = false});
    start_freeing(cluster, keep_acked_ms);
    return run_jobs(cluster, [] {});
  };
  std::vector<double> rates, cpu;
  for (std::size_t pair = 0; pair < pairs; ++pair) {
    const bool frees_first = pair % 2 == 0;
    peers::Sample freeing = sample_with(frees_first ? "0" : "null");
    peers::Sample keeping = sample_with(frees_first ? "null" : "0");
    if (!frees_first) std::swap(freeing, keeping);
    rates.push_back(freeing.messages_per_second / keeping.messages_per_second);
    cpu.push_back(freeing.server_us / keeping.server_us);
  }
  report("rate while freeing, ratio, p50", percentile(rates, 0.5), "x", 0.97, false);
  state("  lowest", percentile(rates, 0), "x");
  state("  highest", percentile(rates, 1), "x");
  state("  CPU for a job, ratio, p50", percentile(cpu, 0.5), "x");
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  using namespace narad::e2e;
  std::size_t rounds = 5;
  narad::Flags flags("./dev bench freeing",
                     "Measures the disk use of a queue that frees its jobs.");
  flags.number("--rounds", rounds, "pairs of runs in the row rate");
  return run_rows(flags, argc, argv, {"space", "reminders", "rate"}, [&](const Rows& rows) {
    if (rows.selects("space")) measure_space(false);
    if (rows.selects("reminders")) measure_space(true);
    if (rows.selects("rate")) measure_rates(rounds);
  });
}
