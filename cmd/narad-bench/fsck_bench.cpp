// The speed of a full `narad fsck` from the page cache, against `xxhsum -H3` over the same files in
// the same run, and its peak memory.
//
//   fsck_bench [--check]
//
// --check: exit 1 if a target is missed.
#include <fcntl.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "cmd/narad/e2e/broker.h"
#include "pkg/base/assert.h"
#include "pkg/env/real/real_fs.h"
#include "pkg/seglog/log.h"

namespace narad::e2e {
namespace {

constexpr std::uint64_t kDataBytes = 512u << 20;
constexpr int kRounds = 7;
constexpr double kRatioMin = 0.5;
constexpr double kPeakMibMax = 64;

struct Shape {
  std::size_t records_per_frame = 0;
  std::size_t payload_bytes = 0;
  bool has_speed_target = true;
};
// Batched commits, and the small frames of producers that send one message at a time. The last
// shape is only reported: two checksums per 330 bytes take longer than reading the bytes.
constexpr Shape kShapes[] = {{100, 256}, {1, 1024}, {1, 256, false}};

struct Cost {
  double wall_s = 1e9;
  double cpu_s = 1e9;
  double peak_mib = 0;
};

// Runs a program, and keeps in `best` the lowest times and the highest peak. A busy machine only
// ever makes a run slower.
void measure(std::vector<std::string> words, Cost& best) {
  std::vector<char*> argv;
  for (std::string& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  for (const int fd : {STDOUT_FILENO, STDERR_FILENO}) {
    posix_spawn_file_actions_addopen(&actions, fd, "/dev/null", O_WRONLY, 0);
  }
  const Clock::time_point start = Clock::now();
  pid_t pid = 0;
  const int error = posix_spawnp(&pid, argv[0], &actions, nullptr, argv.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  NARAD_ASSERT(error == 0, "cannot start " + words[0]);
  int status = 0;
  rusage usage{};
  const pid_t ended = ::wait4(pid, &status, 0, &usage);
  NARAD_ASSERT(ended == pid && status == 0, words[0] + " failed");
  const auto seconds = [](timeval t) {
    return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6;
  };
  best.wall_s = std::min(best.wall_s, std::chrono::duration<double>(Clock::now() - start).count());
  best.cpu_s = std::min(best.cpu_s, seconds(usage.ru_utime) + seconds(usage.ru_stime));
  best.peak_mib = std::max(best.peak_mib, static_cast<double>(usage.ru_maxrss) / 1024);
}

// Lets a real node create the data directory, and then extends its partition's log directly.
void make_data(const std::string& directory, Shape shape) {
  Broker broker(directory);
  const bool started = broker.start();
  NARAD_ASSERT(started, broker.why());
  broker.create_topic("t", 1);
  broker.client().post("/v1/topics/t/produce", "first");
  broker.client().get("/v1/topics/t/consume?wait=10s");
  broker.terminate();

  RealFs fs;
  seglog::SegmentedLog::OpenOptions options;
  options.directory = directory + "/topics/t/p00000";
  auto log = seglog::SegmentedLog::open(fs, options).value();
  const std::string payload(shape.payload_bytes, 'x');
  seglog::AppendBatch frame;
  frame.records.assign(shape.records_per_frame, {Sequence(0), {"key", payload}});
  const std::uint64_t frame_bytes = shape.records_per_frame * shape.payload_bytes;
  const std::vector<seglog::AppendBatch> commit((2u << 20) / frame_bytes, frame);
  for (std::uint64_t bytes = 0; bytes < kDataBytes; bytes += commit.size() * frame_bytes) {
    const auto staged = log->stage(commit, UnixMillis(0));
    NARAD_ASSERT(staged.has_value(), staged ? "" : staged.error().text());
    log->publish();
  }
  const auto closed = log->close();
  NARAD_ASSERT(closed.has_value());
}

bool run_shape(Shape shape) {
  const TempDir directory;
  make_data(directory / "data", shape);
  std::vector<std::string> xxhsum{"xxhsum", "-H3"};
  double bytes = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory / "data")) {
    // The space reserve holds no data, and a check does not read it.
    if (!entry.is_regular_file() || entry.path().string().find(".reserve") != std::string::npos)
      continue;
    xxhsum.push_back(entry.path());
    bytes += static_cast<double>(entry.file_size());
  }
  Cost hash, check;
  for (int round = 0; round < kRounds; ++round) {
    measure(xxhsum, hash);
    measure({narad_binary(), "fsck", directory / "data"}, check);
  }
  const double ratio = hash.wall_s / check.wall_s;
  const double cpu_ratio = hash.cpu_s / check.cpu_s;
  // CPU time is the fairer measure when other processes compete for the cores.
  const bool fast = std::max(ratio, cpu_ratio) >= kRatioMin;
  const bool met = (fast || !shape.has_speed_target) && check.peak_mib < kPeakMibMax;
  std::printf(
      "%3zu x %4zu B per frame: fsck %.2f GB/s, xxhsum %.2f GB/s, ratio %.2f (CPU time %.2f), peak "
      "%.1f MiB%s\n",
      shape.records_per_frame, shape.payload_bytes, bytes / check.wall_s / 1e9,
      bytes / hash.wall_s / 1e9, ratio, cpu_ratio, check.peak_mib,
      !met                     ? "  MISSED"
      : shape.has_speed_target ? ""
                               : "  (no speed target)");
  return met;
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  ::setenv("NARAD_BUILD_DIR", "build/release", 0);
  const bool check = argc > 1 && std::string_view(argv[1]) == "--check";
  std::printf("targets: ratio at least %.1f, peak below %.0f MiB\n", narad::e2e::kRatioMin,
              narad::e2e::kPeakMibMax);
  bool met = true;
  for (const auto shape : narad::e2e::kShapes) met = narad::e2e::run_shape(shape) && met;
  return check && !met ? 1 : 0;
}
