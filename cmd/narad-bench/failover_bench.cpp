// How long metadata cannot be written after the leader of three nodes is killed or terminated, and
// how soon that node is ready again. With --check, exits 1 where a target is missed.
#include <cstdio>
#include <cstdlib>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad/e2e/cluster.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

struct Samples {
  std::vector<double> gaps_ms;
  std::vector<double> starts_s;
};

std::optional<Samples> stop_leaders(Cluster& cluster, std::size_t rounds, bool killed) {
  Samples samples;
  for (std::size_t round = 0; round < rounds; ++round) {
    const auto leader = cluster.leader();
    if (!leader) return std::nullopt;
    {
      Prober prober(cluster.node((*leader + 1 + round % 2) % 3).port());
      const auto begin = Clock::now();
      if (killed) {
        cluster.node(*leader).kill9();
      } else if (!cluster.node(*leader).terminate()) {
        return std::nullopt;
      }
      // A leader that is terminated may still serve the first write after the signal.
      const auto watch = std::chrono::duration_cast<Duration>(Clock::now() - begin) + 1s;
      samples.gaps_ms.push_back(static_cast<double>(prober.longest_gap(begin, watch).count()));
    }
    const auto begin = Clock::now();
    if (!cluster.node(*leader).start()) return std::nullopt;
    samples.starts_s.push_back(seconds_since(begin));
  }
  return samples;
}

int bench(bool check) {
  Cluster cluster(3);
  auto killed = cluster.start() ? stop_leaders(cluster, 20, true) : std::nullopt;
  auto terminated = killed ? stop_leaders(cluster, 6, false) : std::nullopt;
  if (!terminated) {
    std::printf("the cluster did not recover: %s\n", cluster.why().c_str());
    return 2;
  }
  state("no metadata writes after a kill, p50", percentile(killed->gaps_ms, 0.5), "ms");
  report("no metadata writes after a kill, p95", percentile(killed->gaps_ms, 0.95), "ms", 2000,
         true);
  report("ready again after a kill, longest", percentile(killed->starts_s, 1), "s", 20, true);
  report("no metadata writes after SIGTERM, longest", percentile(terminated->gaps_ms, 1), "ms", 500,
         true);
  return check && !all_good() ? 1 : 0;
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  ::setenv("NARAD_BUILD_DIR", "build/release", 0);
  return narad::e2e::bench(argc > 1 && std::string(argv[1]) == "--check");
}
