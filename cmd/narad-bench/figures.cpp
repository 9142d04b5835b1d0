#include "cmd/narad-bench/figures.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>

namespace narad::e2e {
namespace {

bool any_missed = false;

}  // namespace

double seconds_since(Clock::time_point start) {
  return std::chrono::duration<double>(Clock::now() - start).count();
}

void report(const std::string& name, double value, const char* unit, double target, bool at_most) {
  const bool met = at_most ? value <= target : value >= target;
  any_missed = any_missed || !met;
  std::printf("%-52s %12.2f %-10s %s %.2f  %s\n", name.c_str(), value, unit,
              at_most ? "<=" : ">=", target, met ? "ok" : "MISSED");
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

double sync_baseline(const std::string& directory) {
  const std::string path = directory + "/baseline";
  const int fd = ::open(path.c_str(), O_CREAT | O_WRONLY | O_TRUNC, 0600);
  char block[400] = {};
  std::vector<double> took;
  for (int i = 0; i < 200; ++i) {
    if (::write(fd, block, sizeof block) != sizeof block) std::abort();
    const auto start = Clock::now();
    if (::fdatasync(fd) != 0) std::abort();
    took.push_back(seconds_since(start) * 1e6);
  }
  ::close(fd);
  return percentile(took, 0.5);
}

int run_rows(Flags& flags, int argc, char** argv, const std::vector<std::string>& rows,
             const std::function<void(const Rows&)>& bench) {
  ::setenv("NARAD_BUILD_DIR", "build/release", 0);
  Rows wanted;
  flags.choices("row", wanted.named, "the rows to run; by default, all", rows);
  if (const auto status = flags.parse(argc, argv)) return *status;
  try {
    bench(wanted);
  } catch (const std::exception& trouble) {
    std::fprintf(stderr, "%s\n", trouble.what());
    return 2;
  }
  return any_missed ? 1 : 0;
}

}  // namespace narad::e2e
