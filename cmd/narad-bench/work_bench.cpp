// Benchmarks `narad work` with /bin/true: its rate beside xargs, its idle CPU time and its memory.
// results.md has the method.
#include <stdexcept>
#include <thread>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

constexpr int kWorkConcurrency = 8;

class WorkBench {
 public:
  WorkBench() {
    if (!cluster_.start()) throw std::runtime_error("the node does not start: " + cluster_.why());
    options_.env = {{"NARAD_ADDR", cat("http://127.0.0.1:", cluster_.node(0).port())},
                    {"PATH", build_directory() + "/cmd/narad:/usr/bin:/bin"}};
    seconds_of("until narad topic add jobs --jobs; do sleep 0.2; done");
  }

  void rate(std::size_t jobs) {
    std::vector<double> ratios, rates;
    for (int pair = 0; pair < 5; ++pair) {
      fill(jobs);
      const double xargs =
          seconds_of(cat("seq ", jobs, " | xargs -n 1 -P ", kWorkConcurrency, " /bin/true"));
      const double work = seconds_of(worker_command(cat("--count ", jobs)));
      ratios.push_back(xargs / work);
      rates.push_back(static_cast<double>(jobs) / work);
    }
    state("jobs", percentile(rates, 0.5), "/s");
    report("as a ratio to xargs -P", percentile(ratios, 0.5), "x", 0.7);
  }

  void idle() {
    const Child worker({"/bin/sh", "-c", worker_command("")}, options_);
    std::this_thread::sleep_for(std::chrono::seconds(1));
    const double before = usage(worker.pid()).cpu_seconds;
    std::this_thread::sleep_for(std::chrono::seconds(20));
    report("CPU time while idle", (usage(worker.pid()).cpu_seconds - before) / 20 * 100, "%", 0.1,
           true);
  }

  void memory(std::size_t jobs) {
    const Child worker({"/bin/sh", "-c", worker_command("")}, options_);
    const auto memory_after = [&](std::size_t more) {
      fill(more);
      seconds_of("while narad topic peek jobs --limit 1 -o jsonl | grep -q .; do sleep 1; done");
      return usage(worker.pid()).rss_mib;
    };
    const double early = memory_after(jobs / 10);
    state("memory after a tenth of the jobs", early, "MiB");
    report("its growth until the last job", memory_after(jobs - jobs / 10) - early, "MiB", 1, true);
  }

 private:
  static std::string worker_command(const std::string& flags) {
    return cat("exec narad work jobs --concurrency ", kWorkConcurrency, ' ', flags,
               " -- /bin/true 2>/dev/null");
  }
  void fill(std::size_t jobs) {
    seconds_of(cat("seq ", jobs, " | narad pub jobs --lines; sleep 1"));
  }
  double seconds_of(const std::string& script) {
    const auto begin = Clock::now();
    const Ran ran = run({"/bin/sh", "-ec", script}, options_, std::chrono::minutes(20));
    if (ran.exit.code != 0) throw std::runtime_error(cat(script, ": ", ran.err));
    return seconds_since(begin);
  }

  Cluster cluster_{ClusterOptions{.nodes = 1, .testing = false}};
  ChildOptions options_;
};

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  using namespace narad::e2e;
  narad::Flags flags("./dev bench work", "Measures the cost of narad work.");
  return run_rows(flags, argc, argv, {"rate", "idle", "memory"}, [](const Rows& rows) {
    WorkBench bench;
    if (rows.selects("rate")) bench.rate(10'000);
    if (rows.selects("idle")) bench.idle();
    if (rows.selects("memory")) bench.memory(100'000);
  });
}
