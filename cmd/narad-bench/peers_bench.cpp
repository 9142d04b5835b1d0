// Compares this build with Redis, NATS and another Narad binary, in interleaved runs.
// docs/benchmarks.md describes the method, and kUsage the options.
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
constexpr const char* kUsage = R"(usage: ./dev bench peers [OPTION...]
  --baseline PATH   another narad binary to compare with (default: $NARAD_BASELINE, or none);
                    it runs in the rows cluster-* only if it is release 0.8.0 or later
  --binary PATH     the narad binary to measure (default: this build)
  --only ROW,...    run only these rows: produce, latency, batch, consume, flow, loop, threads,
                    cluster-produce, cluster-latency, cluster-batch, cluster-flow,
                    cluster-failover, cluster-partitions
  --pairs N         runs of each server for each row, from 1 to 100 (default: 5)
  --seconds S       length of each measurement, from 0.1 to 10 (default: 2)
  --no-redis        do not run Redis
  --no-nats         do not run NATS
  --no-verify       do not read the messages back
  --verbose         print every run, with its CPU time for each message
  --check           exit with 1 if a row that was compared misses its target
  --write           update the tables and the chart of docs/benchmarks.md
Data goes to $TMPDIR. An error or a failed verification exits with 2.
)";

// Set by SIGINT and SIGTERM. The benchmark then stops with an exception, which deletes its data.
volatile std::sig_atomic_t interrupted = 0;

struct Options {
  std::vector<Case> cases = all_cases();
  std::string binary = narad_binary();
  std::string baseline;
  int pairs = 5;
  RunOptions run;
  bool redis = true, nats = true, verbose = false, check = false, write = false, help = false;
};

[[noreturn]] void refuse(const std::string& why) {
  throw std::runtime_error(why + "\nRun ./dev bench peers --help for the options.");
}

std::string names_of(const std::vector<Case>& cases) {
  std::string names;
  for (const Case& row : cases) names += cat(names.empty() ? "" : ",", row.name);
  return names;
}

std::vector<Case> cases_named(const std::string& list) {
  const std::vector<Case> known = all_cases();
  std::vector<Case> cases;
  for (std::size_t at = 0, end = 0; at <= list.size(); at = end + 1) {
    end = std::min(list.find(',', at), list.size());
    const std::string name = list.substr(at, end - at);
    const auto found = std::ranges::find(known, name, &Case::name);
    if (found == known.end())
      refuse(cat("there is no row named \"", name, "\"; the rows are ", names_of(known)));
    cases.push_back(*found);
  }
  return cases;
}

void validate(const Options& options) {
  if (options.pairs < 1 || options.pairs > 100) refuse("--pairs must be from 1 to 100");
  if (!(options.run.seconds >= 0.1 && options.run.seconds <= 10)) {
    refuse("--seconds must be a number from 0.1 to 10, without a unit");
  }
  for (const std::string& path : {options.binary, options.baseline}) {
    if (!path.empty() && (::access(path.c_str(), X_OK) != 0 || !fs::is_regular_file(path))) {
      refuse(path + " is not an executable file");
    }
  }
  if (!options.write) return;
  if (options.cases.size() != all_cases().size() || options.baseline.empty() || !options.redis ||
      !options.nats || !options.run.verify) {
    refuse(
        "--write needs a full run: give --baseline, and no --only, --no-redis, --no-nats or "
        "--no-verify");
  }
  if (!replace_section(read_text(kPage), "")) {
    refuse(cat(kPage, " is missing or has no generated section; run from the repository's root"));
  }
}

// Splits each "--name=value" into two words.
std::vector<std::string> split_values(const std::vector<std::string>& words) {
  std::vector<std::string> split;
  for (const std::string& word : words) {
    const std::size_t equals = word.starts_with("--") ? word.find('=') : std::string::npos;
    split.push_back(word.substr(0, equals));
    if (equals != std::string::npos) split.push_back(word.substr(equals + 1));
  }
  return split;
}

Options parse_options(const std::vector<std::string>& args) {
  Options options;
  if (const char* baseline = std::getenv("NARAD_BASELINE")) options.baseline = baseline;
  const std::map<std::string, std::pair<bool*, bool>> switches = {
      {"--no-redis", {&options.redis, false}},
      {"--no-nats", {&options.nats, false}},
      {"--no-verify", {&options.run.verify, false}},
      {"--verbose", {&options.verbose, true}},
      {"--check", {&options.check, true}},
      {"--write", {&options.write, true}},
      {"--help", {&options.help, true}},
      {"-h", {&options.help, true}}};
  for (std::size_t i = 0; i < args.size(); ++i) {
    const std::string& flag = args[i];
    const auto value = [&] {
      if (++i == args.size() || args[i].empty()) refuse(flag + " needs a value");
      return args[i];
    };
    if (const auto found = switches.find(flag); found != switches.end()) {
      *found->second.first = found->second.second;
    } else if (flag == "--baseline") {
      options.baseline = fs::absolute(value());
    } else if (flag == "--binary") {
      options.binary = fs::absolute(value());
    } else if (flag == "--only") {
      options.cases = cases_named(value());
    } else if (flag == "--pairs") {
      options.pairs = parse_number<int>(value()).value_or(0);
    } else if (flag == "--seconds") {
      options.run.seconds = parse_number<double>(value()).value_or(0);
    } else {
      refuse("unknown option " + flag);
    }
  }
  if (!options.help) validate(options);
  return options;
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
    return options_.check && missed ? 1 : 0;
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
    return run_narad(narad, directory, workload, options_.run);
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
    for (int pair = 0; pair < options_.pairs; ++pair) {
      for (const Side side : sides) {
        const Sample sample = measure(row, side);
        const double value = result.unit == Unit::p50_ms           ? sample.p50_ms
                             : result.unit == Unit::failover_ms    ? sample.failover_ms
                             : result.unit == Unit::main_thread_us ? sample.main_thread_us
                                                                   : sample.messages_per_second;
        if (value <= 0)
          throw std::runtime_error("this kernel does not provide /proc/PID/schedstat");
        result.runs[side].push_back(value);
        if (options_.verbose) print_run(side, sample);
      }
      std::rotate(sides.begin(), sides.begin() + 1, sides.end());
    }
    return result;
  }

  static void print_run(Side side, const Sample& sample) {
    std::printf("  %-14s ", kSideNames[side]);
    if (sample.failover_ms > 0) {
      std::printf("%12s\n", format_value(sample.failover_ms, Unit::failover_ms).c_str());
      return;
    }
    std::printf("%12s  CPU µs/message: server %.2f",
                format_value(sample.messages_per_second, Unit::messages_per_second).c_str(),
                sample.server_us);
    // The main thread of a Go program has no special role.
    if (side != kNats) std::printf(", broker's thread %.2f", sample.main_thread_us);
    std::printf(", generator %.2f", sample.generator_us);
    if (sample.p50_ms > 0) std::printf("  p50 %.3f ms", sample.p50_ms);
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
    const Options options = parse_options(split_values({argv + 1, argv + argc}));
    if (!options.help) return Benchmark(options).run_all();
    std::printf("%s", kUsage);
    return 0;
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s\n", interrupted != 0 ? "interrupted" : error.what());
    return 2;
  }
}
