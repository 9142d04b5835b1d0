// Compares this build with Redis, NATS and another Narad binary, in interleaved runs.
// docs/benchmarks.md describes the method.
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <stdexcept>
#include <thread>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/nats/runs.h"
#include "cmd/narad-bench/peers_report.h"
#include "cmd/narad-bench/peers_rows.h"
#include "cmd/narad-bench/peers_runs.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

namespace fs = std::filesystem;

constexpr const char* kPage = "docs/benchmarks.md";
constexpr const char* kChart = "docs/benchmarks.svg";

// Set by SIGINT and SIGTERM. The benchmark then stops with an exception, which deletes its data.
volatile std::sig_atomic_t interrupted = 0;

struct Options {
  std::vector<Case> cases = all_cases();
  std::string binary = narad_binary();
  std::string baseline;
  std::uint64_t pairs = 5;
  RunOptions run;
  bool redis = true, nats = true, verbose = false, write = false;
};

std::string names_of(const std::vector<Case>& cases) {
  std::string names;
  for (const Case& row : cases) names += cat(names.empty() ? "" : ",", row.name);
  return names;
}

// Returns the exit status if the program must end.
std::optional<int> parse_options(int argc, char** argv, Options& options) {
  std::vector<std::string> known, only;
  known.reserve(options.cases.size());
  for (const Case& row : options.cases) known.push_back(row.name);
  bool no_redis = false, no_nats = false, no_verify = false;
  if (const char* baseline = std::getenv("NARAD_BASELINE")) options.baseline = baseline;
  Flags flags("./dev bench peers",
              "Compares this build with Redis, NATS and another Narad binary.");
  flags.program("--baseline", options.baseline, "the other binary; by default, $NARAD_BASELINE");
  flags.program("--binary", options.binary, "the narad binary to measure; by default, this build");
  flags.choices("--only", only, "the rows to run; by default, all", known);
  flags.number("--pairs", options.pairs, "runs of each server for each row", 1, 100);
  flags.fraction("--seconds", options.run.seconds, "length of each measurement", 0.1, 10);
  flags.flag("--no-redis", no_redis, "do not run Redis");
  flags.flag("--no-nats", no_nats, "do not run NATS");
  flags.flag("--no-verify", no_verify, "do not read the messages back");
  flags.flag("--verbose", options.verbose, "print every run, with its CPU time for each message");
  flags.flag("--write", options.write, "update the tables and the chart of docs/benchmarks.md");
  if (const auto status = flags.parse(argc, argv)) return status;
  std::erase_if(options.cases, [&](const Case& row) { return !Rows{only}.selects(row.name); });
  options.redis = !no_redis;
  options.nats = !no_nats;
  options.run.verify = !no_verify;
  if (options.write && (!only.empty() || no_redis || no_nats || no_verify)) {
    throw std::runtime_error(
        "--write needs a full run: give no --only, --no-redis, --no-nats or --no-verify");
  }
  if (options.write && !replace_section(read_text(kPage), "")) {
    throw std::runtime_error(
        cat(kPage, " is missing or has no generated section; run from the repository's root"));
  }
  return std::nullopt;
}

// Provides the runs with empty directories, and keeps each run's disk work out of the next run.
// Deleting large files slows a disk that is mounted with `discard` for some seconds, so
// directories are deleted in groups, with a pause afterwards.
class Scratch {
 public:
  std::string next_directory() {
    if (bytes_ > kKeptBytesMax) {
      directories_.clear();
      bytes_ = 0;
      ::sync();
      std::this_thread::sleep_for(std::chrono::seconds(5));
    }
    return directories_.emplace_back().path();
  }

  // Writes out the last run's files, and drops them from the page cache.
  void finish_run() {
    ::sync();
    for (const auto& entry : fs::recursive_directory_iterator(directories_.back().path())) {
      if (!entry.is_regular_file()) continue;
      bytes_ += entry.file_size();
      const int fd = ::open(entry.path().c_str(), O_RDONLY | O_CLOEXEC);
      ::posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
      ::close(fd);
    }
  }

 private:
  static constexpr std::uintmax_t kKeptBytesMax = std::uintmax_t{4} << 30;
  std::deque<TempDir> directories_;
  std::uintmax_t bytes_ = 0;
};

// Returns the path of a program on $PATH, or an empty string.
std::string find_program(const std::string& name) {
  ChildOptions shell;
  if (const char* path = std::getenv("PATH")) shell.env["PATH"] = path;
  const Ran found = run({"sh", "-c", "command -v " + name}, shell);
  if (found.exit.code != 0) return "";
  return fs::absolute(found.out.substr(0, found.out.find('\n')));
}

std::string find_nats() {
  std::string found = find_program("nats-server");
  if (found.empty()) {
    throw std::runtime_error(
        "nats-server is not on PATH. Put it there, install Go so that ./dev can build it, or pass "
        "--no-nats.");
  }
  return found;
}

// Returns the path of redis-server. Debian's package of that name adds only a system service and a
// link to redis-check-rdb, which is in redis-tools and acts as the server under the link's name.
// With only redis-tools installed, this function makes such a link in `links`.
std::string find_redis(const TempDir& links) {
  std::string found = find_program("redis-server");
  if (found.empty()) found = find_program("redis-check-rdb");
  if (found.empty()) {
    throw std::runtime_error(
        "Redis is not installed. Install the package redis-tools, which starts no service, or "
        "pass --no-redis.");
  }
  fs::create_symlink(found, links / "redis-server");
  return links / "redis-server";
}

// Returns the text between `opening` and the next of the characters in `closing`.
std::string text_after(const std::string& text, std::string_view opening, const char* closing) {
  const std::size_t at = text.find(opening);
  if (at == std::string::npos) return "unknown";
  const std::size_t start = at + opening.size();
  return text.substr(start, text.find_first_of(closing, start) - start);
}

std::string version_of(const std::string& narad) {
  return text_after(run({narad, "version"}).out, "narad ", " \n");
}

double value_of(const Sample& sample, Unit unit) {
  switch (unit) {
    case Unit::messages_per_second:
      return sample.messages_per_second;
    case Unit::p50_ms:
      return sample.p50_ms;
    case Unit::p99_ms:
      return sample.p99_ms;
    case Unit::elapsed_ms:
      return sample.elapsed_ms;
    case Unit::main_thread_us:
      return sample.main_thread_us;
  }
  return 0;
}

class Benchmark {
 public:
  explicit Benchmark(Options options) : options_(std::move(options)) {
    struct statfs disk{};
    if (::statfs(own_.path().c_str(), &disk) == 0 && disk.f_type == TMPFS_MAGIC) {
      throw std::runtime_error(
          "the temporary directory is in memory, where a sync does nothing. Set TMPDIR to a "
          "directory on a disk.");
    }
    const auto needs = [&](Side side) {
      return std::ranges::any_of(options_.cases,
                                 [&](const Case& row) { return row.comparison.reference == side; });
    };
    if (options_.redis && needs(kRedis)) redis_ = find_redis(own_);
    if (options_.nats && needs(kNats)) nats_ = find_nats();
    const auto slows_syncs = [](const Case& row) { return row.workload.sync_delay_ms > 0; };
    if (std::ranges::any_of(options_.cases, slows_syncs) && find_program("strace").empty())
      throw std::runtime_error("the row with slow syncs needs strace. Install that package.");
    rivals_ = {.redis = !redis_.empty(), .nats = !nats_.empty()};
    if (!options_.baseline.empty()) rivals_.baseline_version = version_of(options_.baseline);
  }

  int run_all() {
    const std::string setup = describe_setup();
    std::vector<Comparison> results;
    std::map<std::size_t, std::vector<Comparison>> by_nodes;  // each is a table
    const auto tables = [&] {
      std::string text;
      for (const auto& [nodes, rows] : by_nodes) text += render_table(rows) + "\n";
      return text;
    };
    bool missed = false;
    try {
      for (const Case& row : options_.cases) {
        const auto ratio = ratio_of(results.emplace_back(compare(row)));
        missed = missed || (ratio && !ratio->met);
        by_nodes[row.workload.nodes].push_back(results.back());
      }
    } catch (const std::runtime_error&) {
      std::printf("\n%s", tables().c_str());  // the rows that have finished
      throw;
    }
    const std::string text = tables() + setup;
    std::printf("\n%s", text.c_str());
    if (options_.write) write_page(text, render_chart(results));
    return missed ? 1 : 0;
  }

 private:
  Sample run_side(const Case& row, Side side, const std::string& directory) const {
    if (side == kRedis) return run_redis(redis_, directory, row.workload, options_.run);
    if (side == kNats) return run_nats(nats_, directory, row.workload, options_.run);
    NaradServer narad{side == kBaseline ? options_.baseline : options_.binary, {}};
    const char* io_threads = side == kNoIoThreads ? "0" : row.io_threads;
    if (io_threads != nullptr) narad.env["NARAD_HTTP_IO_THREADS"] = io_threads;
    Workload workload = row.workload;
    if (side == kSixPartitions) workload.partitions = 6;
    if (side == kOrdinaryTopic) workload.promise = Workload::Promise::none;
    RunOptions run = options_.run;
    // Earlier releases reroute some first messages, and so store them twice.
    if (side == kBaseline && workload.kind == Workload::Kind::first_messages) run.verify = false;
    return run_narad(narad, directory, workload, run);
  }

  Sample measure(const Case& row, Side side) {
    if (interrupted != 0) throw std::runtime_error("interrupted");
    try {
      const Sample sample = run_side(row, side, scratch_.next_directory());
      scratch_.finish_run();
      return sample;
    } catch (const std::runtime_error& error) {
      throw std::runtime_error(cat("row ", row.name, ", ", kSideNames[side], ": ", error.what()));
    }
  }

  Comparison compare(const Case& row) {
    Comparison result = row.comparison;
    std::printf("%s: %s\n", row.name.c_str(), result.label.c_str());
    std::vector<Side> sides = sides_of(row, rivals_);
    for (std::uint64_t pair = 0; pair < std::min(options_.pairs, row.pairs_max); ++pair) {
      for (const Side side : sides) {
        const Sample sample = measure(row, side);
        const double value = value_of(sample, result.unit);
        if (value <= 0)
          throw std::runtime_error("this kernel does not provide /proc/PID/schedstat");
        result.runs[side].push_back(value);
        if (side == kThisBuild && result.reference == kProduce) {
          result.runs[kProduce].push_back(result.unit == Unit::p50_ms ? sample.produce_p50_ms
                                                                      : sample.produce_p99_ms);
        }
        if (options_.verbose) print_run(side, sample);
      }
      std::rotate(sides.begin(), sides.begin() + 1, sides.end());
    }
    return result;
  }

  static void print_run(Side side, const Sample& sample) {
    std::printf("  %-14s ", kSideNames[side]);
    if (sample.elapsed_ms > 0) {
      std::printf("%12s\n", format_value(sample.elapsed_ms, Unit::elapsed_ms).c_str());
      return;
    }
    std::printf("%12s  CPU µs/message: server %.2f",
                format_value(sample.messages_per_second, Unit::messages_per_second).c_str(),
                sample.server_us);
    // The main thread of a Go program has no special role.
    if (side != kNats) std::printf(", broker's thread %.2f", sample.main_thread_us);
    std::printf(", generator %.2f", sample.generator_us);
    if (sample.p50_ms > 0) std::printf("  p50 %.3f ms", sample.p50_ms);
    if (sample.p99_ms > 0) {
      std::printf(", p99 %.3f ms; a produce %.3f and %.3f ms", sample.p99_ms, sample.produce_p50_ms,
                  sample.produce_p99_ms);
    }
    std::printf("\n");
  }

  std::string describe_setup() const {
    std::string text = "- Versions: Narad " + version_of(options_.binary);
    if (rivals_.baseline_version) text += ", baseline " + *rivals_.baseline_version;
    if (!redis_.empty()) text += ", Redis " + text_after(run({redis_, "--version"}).out, "v=", " ");
    if (!nats_.empty()) text += ", NATS " + text_after(run({nats_, "--version"}).out, ": v", "\n");
    const std::string file_system = run({"df", "--output=fstype", own_.path()}).out;
    char seconds[32];
    std::snprintf(seconds, sizeof seconds, "%g", options_.run.seconds);
    return cat(
        text, ".\n- Machine: ", std::thread::hardware_concurrency(), " cores of ",
        text_after(read_text("/proc/cpuinfo"), "model name\t: ", "\n"), ", ",
        text_after(file_system, "\n", "\n"),
        " (`fdatasync`: ", format_value(sync_baseline(own_.path()) / 1000, Unit::p50_ms),
        ").\n- Command: `./dev bench peers", options_.baseline.empty() ? "" : " --baseline PATH",
        " --pairs ", options_.pairs, " --seconds ", seconds,
        options_.cases.size() == all_cases().size() ? "" : " --only " + names_of(options_.cases),
        options_.redis ? "" : " --no-redis", options_.nats ? "" : " --no-nats",
        options_.run.verify ? "" : " --no-verify", "`.\n");
  }

  static void write_page(const std::string& text, const std::string& chart) {
    const std::string page =
        replace_section(read_text(kPage), cat("![A bar chart of the tables below](",
                                              fs::path(kChart).filename().string(), ")\n\n", text))
            .value();
    write_text(kPage, page);
    write_text(kChart, chart);
    if (read_text(kPage) != page || read_text(kChart) != chart) {
      throw std::runtime_error(cat("cannot write ", kPage, " and ", kChart));
    }
    std::printf("\nWrote %s and %s.\n", kPage, kChart);
  }

  const Options options_;
  const TempDir own_;
  Scratch scratch_;
  std::string redis_;  // empty if Redis does not run
  std::string nats_;   // likewise
  Rivals rivals_;
};

}  // namespace
}  // namespace narad::e2e::peers

int main(int argc, char** argv) {
  using namespace narad::e2e::peers;
  ::setenv("NARAD_BUILD_DIR", "build/release", 0);
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  for (const int number : {SIGINT, SIGTERM}) std::signal(number, [](int) { interrupted = 1; });
  try {
    Options options;
    if (const auto status = parse_options(argc, argv, options)) return *status;
    return Benchmark(options).run_all();
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s\n", interrupted != 0 ? "interrupted" : error.what());
    return 2;
  }
}
