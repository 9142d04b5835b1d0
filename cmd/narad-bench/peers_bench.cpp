// Compares this build with Redis, NATS and another Narad binary, in interleaved runs.
// peers.md describes the method.
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <stdexcept>
#include <thread>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/nats/runs.h"
#include "cmd/narad-bench/peers_report.h"
#include "cmd/narad-bench/peers_rows.h"
#include "cmd/narad-bench/peers_runs.h"
#include "cmd/narad-bench/peers_storage.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

namespace fs = std::filesystem;

constexpr const char* kPage = "docs/benchmarks.md";
constexpr const char* kChart = "docs/benchmarks.svg";
constexpr const char* kTargetsPage = "cmd/narad-bench/peers.md";

// Set by SIGINT, SIGTERM and SIGHUP. The benchmark then stops with an exception, which releases its
// storage.
volatile std::sig_atomic_t interrupted = 0;

struct Options {
  std::vector<Case> cases;
  std::vector<std::string> only;
  Disks disks = Disks::local;
  NaradServer narad{narad_binary(), {}};
  NaradServer baseline;
  std::uint64_t pairs = 5;
  RunOptions run;
  bool redis = true, nats = true, verbose = false, write = false;

  std::string_view section() const {
    return disks == Disks::cloud ? kCloudSectionBegin : kSectionBegin;
  }
};

// Returns the exit status if the program must end.
std::optional<int> parse_options(int argc, char** argv, Options& options) {
  std::vector<std::string>& only = options.only;
  std::string env, baseline_env;
  bool cloud_disks = false, no_redis = false, no_nats = false, no_verify = false;
  if (const char* baseline = std::getenv("NARAD_BASELINE")) options.baseline.binary = baseline;
  Flags flags("./dev bench peers",
              "Compares this build with Redis, NATS and another Narad binary.");
  flags.program("--baseline", options.baseline.binary,
                "the other binary; by default, $NARAD_BASELINE");
  flags.program("--binary", options.narad.binary,
                "the narad binary to measure; by default, this build");
  flags.text("--env", env, "settings for its nodes, as 'NARAD_A=1 NARAD_B=2'");
  flags.text("--baseline-env", baseline_env, "the same for the nodes of the baseline");
  flags.flag("--cloud-disks", cloud_disks,
             "give each server a volume like a cloud's default one; needs root");
  flags.choices("--only", only,
                "the rows to run; by default, all, or those that have a target for cloud disks",
                default_rows(Disks::local));
  flags.number("--pairs", options.pairs, "runs of each server for each row", 1, 100);
  flags.fraction("--seconds", options.run.seconds, "length of each measurement", 0.1, 10);
  flags.flag("--no-redis", no_redis, "do not run Redis");
  flags.flag("--no-nats", no_nats, "do not run NATS");
  flags.flag("--no-verify", no_verify, "do not read the messages back");
  flags.flag("--verbose", options.verbose, "print every run, with its CPU time for each message");
  flags.flag("--write", options.write,
             "update docs/benchmarks.md, its chart, and cmd/narad-bench/peers.md");
  if (const auto status = flags.parse(argc, argv)) return status;
  if (cloud_disks) options.disks = Disks::cloud;
  options.cases = all_cases(options.disks);
  const Rows selected{only.empty() ? default_rows(options.disks) : only};
  std::erase_if(options.cases, [&](const Case& row) { return !selected.names(row.name); });
  options.narad.env = parse_variables(env);
  options.baseline.env = parse_variables(baseline_env);
  if (!baseline_env.empty() && options.baseline.binary.empty())
    throw std::runtime_error("--baseline-env needs --baseline");
  options.redis = !no_redis;
  options.nats = !no_nats;
  options.run.verify = !no_verify;
  if (options.write && (!only.empty() || no_redis || no_nats || no_verify)) {
    throw std::runtime_error(
        "--write needs a full run: give no --only, --no-redis, --no-nats or --no-verify");
  }
  for (const char* page : {kPage, kTargetsPage}) {
    if (options.write && !replace_section(read_text(page), options.section(), "")) {
      throw std::runtime_error(
          cat(page, " is missing or has no generated section; run from the repository's root"));
    }
  }
  return std::nullopt;
}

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

// Returns the option that gives these variables, or nothing if there are none.
std::string variables_option(const char* flag,
                             const std::map<std::string, std::string>& variables) {
  std::string words;
  for (const auto& [name, value] : variables)
    words += cat(words.empty() ? "" : " ", name, "=", value);
  return words.empty() ? "" : cat(" ", flag, " '", words, "'");
}

// Returns a command that repeats the run.
std::string command_of(const Options& options) {
  char seconds[32];
  std::snprintf(seconds, sizeof seconds, "%g", options.run.seconds);
  std::string only;
  for (const std::string& name : options.only) only += cat(only.empty() ? " --only " : ",", name);
  return cat("./dev bench peers", options.disks == Disks::cloud ? " --cloud-disks" : "",
             variables_option("--env", options.narad.env),
             options.baseline.binary.empty() ? "" : " --baseline PATH",
             variables_option("--baseline-env", options.baseline.env), " --pairs ", options.pairs,
             " --seconds ", seconds, only, options.redis ? "" : " --no-redis",
             options.nats ? "" : " --no-nats", options.run.verify ? "" : " --no-verify");
}

class Benchmark {
 public:
  explicit Benchmark(Options options) : options_(std::move(options)), scratch_(options_.disks) {
    const auto needs = [&](Side side) {
      return std::ranges::any_of(options_.cases, [&](const Case& row) {
        return row.comparisons.front().reference == side;
      });
    };
    if (options_.redis && needs(kRedis)) redis_ = find_redis(own_);
    if (options_.nats && needs(kNats)) nats_ = find_nats();
    rivals_ = {.redis = !redis_.empty(), .nats = !nats_.empty()};
    if (!options_.baseline.binary.empty())
      rivals_.baseline_version = version_of(options_.baseline.binary);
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
        for (const Comparison& line : compare(row)) {
          const auto ratio = ratio_of(line);
          missed = missed || (ratio && !ratio->met);
          results.push_back(line);
          by_nodes[row.workload.nodes].push_back(line);
        }
      }
    } catch (const std::runtime_error&) {
      std::printf("\n%s", tables().c_str());  // the rows that have finished
      throw;
    }
    std::printf("\n%s%s", tables().c_str(), setup.c_str());
    if (options_.write) write_pages(results, tables(), setup);
    return missed ? 1 : 0;
  }

 private:
  Sample run_side(const Case& row, Side side, const Storage& storage) const {
    if (side == kRedis) return run_redis(redis_, storage, row.workload, options_.run);
    if (side == kNats) return run_nats(nats_, storage, row.workload, options_.run);
    NaradServer narad = side == kBaseline ? options_.baseline : options_.narad;
    const char* io_threads = side == kNoIoThreads ? "0" : row.io_threads;
    if (io_threads != nullptr) narad.env["NARAD_HTTP_IO_THREADS"] = io_threads;
    Workload workload = row.workload;
    if (side == kSixPartitions) workload.partitions = 6;
    if (side == kOrdinaryTopic) workload.promise = Workload::Promise::none;
    if (side == kNoTls) workload.transport.tls = false;
    RunOptions run = options_.run;
    // Earlier releases reroute some first messages, and so store them twice.
    if (side == kBaseline && workload.kind == Workload::Kind::first_messages) run.verify = false;
    return run_narad(narad, storage, workload, run);
  }

  Sample measure(const Case& row, Side side) {
    if (interrupted != 0) throw std::runtime_error("interrupted");
    try {
      Sample sample;
      scratch_.with_storage(row.workload.nodes,
                            [&](const Storage& storage) { sample = run_side(row, side, storage); });
      return sample;
    } catch (const std::runtime_error& error) {
      throw std::runtime_error(cat("row ", row.name, ", ", kSideNames[side], ": ", error.what()));
    }
  }

  std::vector<Comparison> compare(const Case& row) {
    std::printf("%s: %s\n", row.name.c_str(), row.comparisons.front().label.c_str());
    std::vector<Side> sides = sides_of(row, rivals_);
    Samples samples;
    for (std::uint64_t pair = 0; pair < std::min(options_.pairs, row.pairs_max); ++pair) {
      for (const Side side : sides) {
        samples[side].push_back(measure(row, side));
        if (options_.verbose) print_run(side, samples[side].back());
      }
      std::rotate(sides.begin(), sides.begin() + 1, sides.end());
    }
    return results_of(row, samples);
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
    if (sample.disk_writes) std::printf("  disk writes/message: %.3f", *sample.disk_writes);
    if (sample.p50_ms > 0) std::printf("  p50 %.3f ms", sample.p50_ms);
    if (sample.p99_ms > 0) {
      std::printf(", p99 %.3f ms; a produce %.3f and %.3f ms", sample.p99_ms, sample.produce_p50_ms,
                  sample.produce_p99_ms);
    }
    std::printf("\n");
  }

  std::string describe_setup() {
    std::string text = "- Versions: Narad " + version_of(options_.narad.binary);
    if (rivals_.baseline_version) text += ", baseline " + *rivals_.baseline_version;
    if (!redis_.empty()) text += ", Redis " + text_after(run({redis_, "--version"}).out, "v=", " ");
    if (!nats_.empty()) text += ", NATS " + text_after(run({nats_, "--version"}).out, ": v", "\n");
    text += cat(".\n- Machine: ", std::thread::hardware_concurrency(), " cores of ",
                text_after(read_text("/proc/cpuinfo"), "model name\t: ", "\n"), ", ");
    scratch_.with_storage(1, [&](const Storage& storage) {
      const std::string& directory = storage.directories.front();
      text +=
          cat(text_after(run({"df", "--output=fstype", directory}).out, "\n", "\n"),
              options_.disks == Disks::cloud ? " on simulated cloud volumes" : "",
              " (`fdatasync`: ", format_value(sync_baseline(directory) / 1000, Unit::p50_ms), ")");
    });
    return cat(text, ".\n- Command: `", command_of(options_), "`.\n");
  }

  // Only the results on the local disk have a chart.
  void write_pages(const std::vector<Comparison>& results, const std::string& with_targets,
                   const std::string& setup) const {
    const auto write = [](const char* path, const std::string& content) {
      write_text(path, content);
      if (read_text(path) != content) throw std::runtime_error(cat("cannot write ", path));
      std::printf("Wrote %s.\n", path);
    };
    write(
        kTargetsPage,
        replace_section(read_text(kTargetsPage), options_.section(), with_targets + setup).value());
    std::string text = render_manual_tables(results) + setup;
    if (options_.disks == Disks::local) {
      write(kChart, render_chart(results));
      text = cat("![A bar chart of the comparisons with Redis and NATS](",
                 fs::path(kChart).filename().string(), ")\n\n", text);
    }
    write(kPage, replace_section(read_text(kPage), options_.section(), text).value());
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
  for (const int number : {SIGINT, SIGTERM, SIGHUP})
    std::signal(number, [](int) { interrupted = 1; });
  try {
    Options options;
    if (const auto status = parse_options(argc, argv, options)) return *status;
    return Benchmark(options).run_all();
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s\n", interrupted != 0 ? "interrupted" : error.what());
    return 2;
  }
}
