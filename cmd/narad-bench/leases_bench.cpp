// Benchmarks what stored leases cost on three nodes with three copies. results.md has the method.
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <thread>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/move_steps.h"
#include "cmd/narad-bench/peers_measure.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "pkg/base/bytes.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

using Handles = std::vector<std::string>;

void start_queue(Cluster& cluster, int partitions) {
  start_replicated_queue(
      cluster,
      cat(R"("partitions":)", partitions, R"(,"visibility_timeout_ms":900000,)",
          R"("max_in_flight_per_partition":200000,"max_acked_ahead_per_partition":200000)"));
}

// Returns the number of leases in the journals of all replicas together.
std::size_t leases_in_journals(const Cluster& cluster) {
  namespace fs = std::filesystem;
  std::size_t count = 0;
  std::error_code gone;  // a file may be replaced at any moment
  for (fs::recursive_directory_iterator at(cluster.directory(), gone), end; at != end;
       at.increment(gone)) {
    if (at->path().filename() != delivery::kLeasesFileName) continue;
    std::ostringstream journal;
    journal << std::ifstream(at->path()).rdbuf();
    count += delivery::decode_leases(as_bytes(journal.view()), 0).state.leases.size();
  }
  return count;
}

// Produces and leases that many jobs, waits until the leases are stored, and returns the handles of
// each consume. REQUIRES: a multiple of 1,000.
std::vector<Handles> hold_jobs(Cluster& cluster, std::size_t jobs, int batch) {
  peers::Traffic traffic;
  traffic.sent_max = jobs;
  peers::Generator generator(ports_of(cluster));
  generator.add(peers::narad_producer(traffic, {}, peers::kBulkBatch));
  generator.run_until([&] { return traffic.accepted >= jobs; });
  await_handed_over(cluster, "t", static_cast<std::int64_t>(jobs));
  Http http(cluster.node(0).port());
  std::vector<Handles> batches;
  constexpr std::string_view kField = R"("receipt_handle":")";
  for (std::size_t held = 0; held < jobs; held += batches.back().size()) {
    const std::string body =
        must(http.get(cat("/v1/topics/t/consume?wait=5s&max=", batch)), 200, "consume").body;
    Handles& handles = batches.emplace_back();
    for (std::size_t at = body.find(kField); at != body.npos; at = body.find(kField, at)) {
      at += kField.size();
      handles.push_back(body.substr(at, body.find('"', at) - at));
    }
  }
  const auto all_are_stored = [&] { return leases_in_journals(cluster) >= jobs * cluster.size(); };
  if (!soon(all_are_stored, 60s, 100ms)) fail("the leases are not stored");
  drain_output(cluster);
  return batches;
}

// Returns how many of the leases were not extended.
std::size_t extend_all(Http& http, const Handles& handles) {
  std::string list;
  for (const std::string& handle : handles) list += cat(list.empty() ? "" : ",", '"', handle, '"');
  const std::string body =
      http.post("/v1/topics/t/ack:batch", cat(R"({"mode":"extend","handles":[)", list, "]}"))
          .value_or(Answer{})
          .body;
  constexpr std::string_view kDone = R"("status":204)";
  std::size_t failed = handles.size();
  for (std::size_t at = body.find(kDone); at != body.npos; at = body.find(kDone, at + 1)) --failed;
  return failed;
}

// Returns the bytes that the processes have passed to write calls. Sends on sockets do not count.
double bytes_written(const std::vector<pid_t>& servers) {
  double sum = 0;
  for (const pid_t pid : servers) {
    std::ifstream io(cat("/proc/", pid, "/io"));
    std::string name;
    double bytes = 0;
    while (name != "wchar:") {
      if (!(io >> name >> bytes)) fail("this kernel does not count the writes of a process");
    }
    sum += bytes;
  }
  return sum;
}

// Returns the CPU time and the bytes written for each message.
std::vector<double> quick_jobs(Cluster& cluster) {
  const std::vector<pid_t> servers = pids_of(cluster);
  peers::Traffic traffic;
  peers::Generator generator(ports_of(cluster));
  for (int i = 0; i < 12; ++i) generator.add(peers::narad_producer(traffic, {}, 10));
  for (int i = 0; i < 12; ++i) generator.add(peers::narad_consumer(traffic, {}, 10));
  // Both binaries get the same number of messages, so that they create the same files.
  const auto work_until = [&](std::uint64_t messages) {
    traffic.sent_max = messages;
    generator.run_until([&] { return traffic.accepted >= messages; });
    peers::read_back(generator, traffic);
    return traffic.acked;
  };
  traffic.ahead_max = 5'000;
  const std::uint64_t warm_up = work_until(5'000);
  const double before = bytes_written(servers);
  const peers::Meter meter({.pids = servers});
  const std::uint64_t messages = work_until(105'000) - warm_up;
  return {meter.sample(messages).server_us,
          (bytes_written(servers) - before) / static_cast<double>(messages)};
}

// Returns the p99 of a produce, while each of 10,000 leases is extended once.
std::vector<double> slow_jobs(Cluster& cluster) {
  const std::vector<Handles> batches = hold_jobs(cluster, 10'000, 20);
  Http http(cluster.node(0).port());
  peers::SteadyLoad load(ports_of(cluster), "t", 1'000);
  auto next = Clock::now();
  for (const Handles& handles : batches) {
    if (extend_all(http, handles) != 0) fail("a lease was not extended");
    next += 4'000'000us / std::ssize(batches);
    std::this_thread::sleep_until(next);
  }
  std::vector<double> latencies_ms = load.stop();
  return {percentile(latencies_ms, 0.99)};
}

struct LeaseFigure {
  const char* name;
  const char* unit;
  double ratio_max;
};

void compare_figures(std::vector<double> (*measure)(Cluster&),
                     const std::vector<LeaseFigure>& figures, const std::string& baseline,
                     std::size_t pairs) {
  using Series = std::vector<std::vector<double>>;
  Series ours(figures.size()), theirs(figures.size());
  const auto add_run = [&](Series& series, const std::string& binary) {
    Cluster cluster(ClusterOptions{.testing = false, .binary = binary});
    start_queue(cluster, 3);
    const std::vector<double> values = measure(cluster);
    for (std::size_t i = 0; i < series.size(); ++i) series[i].push_back(values.at(i));
  };
  for (std::size_t pair = 0; pair < pairs; ++pair) {
    if (pair % 2 == 0) add_run(ours, "");
    if (!baseline.empty()) add_run(theirs, baseline);
    if (pair % 2 == 1) add_run(ours, "");
  }
  for (std::size_t i = 0; i < figures.size(); ++i) {
    std::vector<double> ratios(theirs[i].size());
    std::ranges::transform(ours[i], theirs[i], ratios.begin(), std::divides<>());
    state(figures[i].name, percentile(ours[i], 0.5), figures[i].unit);
    if (ratios.empty()) continue;
    state("  baseline", percentile(theirs[i], 0.5), figures[i].unit);
    report("  ratio, p50", percentile(ratios, 0.5), "x", figures[i].ratio_max, true);
    state("  ratio, lowest", percentile(ratios, 0), "x");
    state("  ratio, highest", percentile(ratios, 1), "x");
  }
  if (baseline.empty()) std::printf("  the ratio is left out: it needs --baseline PATH\n");
}

void failover_with_leases() {
  Cluster cluster(ClusterOptions{.testing = false});
  start_queue(cluster, 1);
  const std::vector<Handles> batches = hold_jobs(cluster, 120'000, 1'000);
  const std::size_t owner = owners(cluster, "t").at(0);
  Http http(cluster.node((owner + 1) % cluster.size()).port());
  must(http.post("/v1/topics/t/produce", "next-job"), 202, "produce");
  await_handed_over(cluster, "t", 120'001);
  const auto begin = Clock::now();
  cluster.node(owner).kill9();
  const auto delivers = [&] {
    return http.get("/v1/topics/t/consume").value_or(Answer{}).status == 200;
  };
  if (!soon(delivers)) fail("the partition does not deliver again");
  if (!soon([&] { return extend_all(http, {batches.back().back()}) == 0; }))
    fail("the newest lease is lost");
  report("failover with 120,000 leases", seconds_since(begin), "s", 1, true);
  std::size_t lost = 0;
  for (const Handles& handles : batches) lost += extend_all(http, handles);
  report("  leases lost", static_cast<double>(lost), "", 0, true);
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  using namespace narad::e2e;
  std::size_t rounds = 3;
  std::string baseline;
  narad::Flags flags("./dev bench leases", "Measures what stored leases cost.");
  flags.number("--rounds", rounds, "pairs of runs in the rows quick and slow");
  flags.program("--baseline", baseline, "the narad binary to compare with");
  return run_rows(flags, argc, argv, {"quick", "slow", "failover"}, [&](const Rows& rows) {
    if (rows.selects("quick")) {
      compare_figures(quick_jobs,
                      {{"CPU for a quick job", "us", 1.03}, {"written for a quick job", "B", 1.03}},
                      baseline, rounds);
    }
    if (rows.selects("slow"))
      compare_figures(slow_jobs, {{"produce p99 beside slow jobs", "ms", 1.1}}, baseline, rounds);
    if (rows.selects("failover")) failover_with_leases();
  });
}
