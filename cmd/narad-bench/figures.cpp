#include "cmd/narad-bench/figures.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <fstream>

#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

std::vector<Row> rows;

}  // namespace

double seconds_since(Clock::time_point start) {
  return std::chrono::duration<double>(Clock::now() - start).count();
}

void report(const std::string& name, double value, const char* unit, double target, bool at_most) {
  rows.push_back({name, value, target, at_most});
  std::printf("%-52s %12.2f %-10s %s %.2f  %s\n", name.c_str(), value, unit,
              at_most ? "<=" : ">=", target, rows.back().good() ? "ok" : "MISSED");
  std::fflush(stdout);
}

double percentile(std::vector<double>& values, double p) {
  std::sort(values.begin(), values.end());
  return values[std::min(values.size() - 1,
                         static_cast<std::size_t>(p * static_cast<double>(values.size())))];
}

void state(const std::string& name, double value, const char* unit) {
  std::printf("%-52s %12.2f %-10s\n", name.c_str(), value, unit);
  std::fflush(stdout);
}

bool all_good() {
  return std::all_of(rows.begin(), rows.end(), [](const Row& r) { return r.good(); });
}

double sync_baseline(const std::string& directory) {
  const std::string path = directory + "/baseline";
  const int fd = ::open(path.c_str(), O_CREAT | O_WRONLY | O_TRUNC, 0600);
  char block[400] = {};
  std::vector<double> took;
  for (int i = 0; i < 1000; ++i) {
    if (::write(fd, block, sizeof block) != sizeof block) std::abort();
    const auto start = Clock::now();
    if (::fdatasync(fd) != 0) std::abort();
    took.push_back(seconds_since(start) * 1e6);
  }
  ::close(fd);
  return percentile(took, 0.5);
}

std::optional<double> most_syncs_during(const std::vector<Broker*>& nodes,
                                        const std::function<void()>& work,
                                        const std::string& file) {
  TempDir dir;
  std::deque<Child> traces;
  for (Broker* node : nodes) {
    Child& trace = traces.emplace_back(std::vector<std::string>{
        "strace", "-fy", "-e", "trace=fsync,fdatasync", "-e", "signal=none", "-o",
        dir / cat(traces.size()), "-p", cat(node->child().pid())});
    if (!soon([&] { return trace.err().find("attached") != std::string::npos; }))
      return std::nullopt;
  }
  work();
  double most = 0;
  for (std::size_t i = 0; i < traces.size(); ++i) {
    traces[i].signal(SIGINT);
    traces[i].wait(std::chrono::seconds(10));
    std::ifstream log(dir / cat(i));
    double count = 0;
    for (std::string line; std::getline(log, line);) count += line.find(file) != std::string::npos;
    most = std::max(most, count);
  }
  return most;
}

}  // namespace narad::e2e
