// Benchmarks moves between real nodes on one machine, relative to baselines from the same run:
// copying on an idle cluster and under load, freezes, the effect on other partitions, the throttle,
// memory, and draining unused partitions.
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json.hpp>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <thread>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/load.h"
#include "cmd/narad-bench/move_steps.h"
#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;

struct Sizes {
  std::uint64_t copy_mib = 5120;
  std::size_t freezes = 60;
  std::size_t runs = 5;        // of the parts `copy` and `load`
  std::string latency_target;  // moves.commit_latency_target for `load`; empty for the default
};

void begin(Cluster& cluster) {
  if (!cluster.start()) fail("the cluster does not start: " + cluster.why());
}

void create(Cluster& cluster, const std::string& topic, int partitions) {
  Http http(cluster.node(0).port());
  must(http.post("/v1/topics", cat("{\"name\":\"", topic, "\",\"partitions\":", partitions, "}")),
       201, "create");
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    if (!soon([&] { return knows_topic(cluster.node(i), topic); })) fail("a topic is not known");
  }
}

// ---- copying -----------------------------------------------------------------------------------

std::vector<std::filesystem::path> segments_of(Cluster& cluster, std::size_t node,
                                               const std::string& topic, std::size_t partition) {
  std::vector<std::filesystem::path> out;
  const std::string name = cat("p0000", partition);
  const auto directory =
      std::filesystem::path(cluster.directory()) / Cluster::id(node) / "topics" / topic / name;
  for (const auto& entry : std::filesystem::directory_iterator(directory)) {
    if (entry.path().extension() == ".log") out.push_back(entry.path());
  }
  std::sort(out.begin(), out.end());
  return out;
}

std::uint64_t size_of(const std::vector<std::filesystem::path>& files) {
  std::uint64_t sum = 0;
  for (const auto& file : files) sum += std::filesystem::file_size(file);
  return sum;
}

constexpr std::size_t kBlock = 1u << 20;

bool write_fully(int fd, const char* data, std::size_t size) {
  while (size > 0) {
    const ssize_t n = ::write(fd, data, size);
    if (n <= 0) return false;
    data += n;
    size -= static_cast<std::size_t>(n);
  }
  return true;
}

void send_files(const std::vector<std::filesystem::path>& files, int to) {
  std::string block(kBlock, '\0');
  for (const auto& file : files) {
    const int fd = ::open(file.c_str(), O_RDONLY);
    for (ssize_t n; (n = ::read(fd, block.data(), block.size())) > 0;) {
      if (!write_fully(to, block.data(), static_cast<std::size_t>(n))) std::abort();
    }
    ::close(fd);
  }
  ::shutdown(to, SHUT_WR);
}

// Seconds for the bytes of those files through a pair of sockets into one new file, synced: what no
// copy can beat by much.
double plain_copy(const std::vector<std::filesystem::path>& files, const std::string& to) {
  int pair[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) std::abort();
  const auto start = Clock::now();
  std::thread sender([&] { send_files(files, pair[0]); });
  const int out = ::open(to.c_str(), O_CREAT | O_WRONLY | O_TRUNC, 0600);
  std::string block(kBlock, '\0');
  for (ssize_t n; (n = ::read(pair[1], block.data(), block.size())) > 0;) {
    if (!write_fully(out, block.data(), static_cast<std::size_t>(n))) std::abort();
  }
  if (::fsync(out) != 0) std::abort();
  const double seconds = seconds_since(start);
  sender.join();
  ::close(out);
  ::close(pair[0]);
  ::close(pair[1]);
  std::filesystem::remove(to);
  return seconds;
}

// From here on VmHWM is the most from here on.
void forget_peak(pid_t pid) { std::ofstream(cat("/proc/", pid, "/clear_refs")) << 5; }
double peak_mib(pid_t pid) {
  std::ifstream in(cat("/proc/", pid, "/status"));
  for (std::string line; std::getline(in, line);) {
    if (line.starts_with("VmHWM:")) return std::atof(line.c_str() + 6) / 1024;
  }
  fail("a process without VmHWM");
}

struct Copied {
  double seconds = 0;
  double source_mib = 0, destination_mib = 0;  // over idle
};
// Orders the move, and waits for its end.
Copied copy_once(Cluster& cluster, std::size_t from, std::size_t to) {
  Copied out;
  const pid_t pids[2] = {cluster.node(from).child().pid(), cluster.node(to).child().pid()};
  const double idle[2] = {usage(pids[0]).rss_mib, usage(pids[1]).rss_mib};
  for (const pid_t pid : pids) forget_peak(pid);
  Http http(cluster.node(to).port());
  const auto start = Clock::now();
  await_moved(cluster, http, order(http, "big", 0, to), 600s);
  out.seconds = seconds_since(start);
  out.source_mib = peak_mib(pids[0]) - idle[0];
  out.destination_mib = peak_mib(pids[1]) - idle[1];
  return out;
}

// Waits until the old copies of "big" are gone, so that checking them disturbs no measurement.
void await_swept(Cluster& cluster, std::size_t owner) {
  const auto swept = [&] {
    drain_output(cluster);
    for (std::size_t i = 0; i < cluster.size(); ++i) {
      const auto data = std::filesystem::path(cluster.directory()) / Cluster::id(i);
      if (std::filesystem::exists(data / ".moves/big-0")) return false;
      if (i != owner && std::filesystem::exists(data / "topics/big/p00000")) return false;
    }
    return true;
  };
  if (!soon(swept, 600s, 50ms)) fail("an old copy is not deleted");
  ::sync();
}

// One that has done nothing yet: memory is measured over that.
void restart(Cluster& cluster) {
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    if (!cluster.node(i).terminate(30s)) fail("a node does not end");
  }
  begin(cluster);
  if (!cluster.leader()) fail("nobody leads");
}

void copying(const Sizes& sizes) {
  Cluster cluster(3);
  begin(cluster);
  create(cluster, "big", 1);
  const std::size_t from = owners(cluster, "big").at(0);
  put(cluster, "big", sizes.copy_mib, from);
  restart(cluster);
  std::vector<double> ratios;
  double memory[2] = {0, 0};
  std::size_t at = from;
  const std::string plain = cluster.directory() + "/plain";
  for (std::size_t round = 0; round < sizes.runs; ++round) {
    const auto files = segments_of(cluster, at, "big", 0);
    const double mib = static_cast<double>(size_of(files)) / (1 << 20);
    if (round == 0) state("partition", mib, "MiB");
    ::sync();
    const double before = plain_copy(files, plain);
    ::sync();
    const std::size_t to = (at + 1) % cluster.size();
    const Copied copied = copy_once(cluster, at, to);
    await_swept(cluster, to);
    const double after = plain_copy(segments_of(cluster, to, "big", 0), plain);
    const double rate = mib / copied.seconds;
    state("  copied and synced through sockets", 2 * mib / (before + after), "MiB/s");
    state("  moved", rate, "MiB/s");
    ratios.push_back(rate * (before + after) / 2 / mib);
    memory[0] = std::max(memory[0], copied.source_mib);
    memory[1] = std::max(memory[1], copied.destination_mib);
    at = to;
  }
  report(cat("moving / copying through sockets, median of ", sizes.runs), percentile(ratios, 0.5),
         "x", 0.7);
  report("memory of the source over idle", memory[0], "MiB", 64, true);
  report("memory of the destination over idle", memory[1], "MiB", 64, true);
}

// ---- freezes -----------------------------------------------------------------------------------

// What the node says its last freeze took, after `seen` of them.
std::vector<double> freezes_said(Broker& node) {
  std::vector<double> out;
  const std::string text = node.child().err() + node.child().out();
  const std::string field = "\"took_no_commits_us\":";
  for (std::size_t at = 0; (at = text.find(field, at)) != std::string::npos;) {
    at += field.size();
    out.push_back(std::atof(text.c_str() + at) / 1000);
  }
  return out;
}

void freezes_on(const std::string& where, const Sizes& sizes, double p99_max) {
  ClusterOptions options;  // with a rate, or each of the copies would take its time beside the load
  options.env["NARAD_MOVES_MAX_BYTES_PER_SECOND"] = cat(1u << 30);
  Cluster cluster(std::move(options));
  begin(cluster);
  create(cluster, "flow", 1);
  const std::size_t from = owners(cluster, "flow").at(0);
  put(cluster, "flow", 90, from);
  const double sync_ms = sync_baseline(cluster.directory()) / 1000;
  std::vector<double> took;
  {
    peers::SteadyLoad load({cluster.node(from).port()}, "flow", 5000, 50);
    const auto start = Clock::now();
    std::size_t at = from;
    for (std::size_t n = 0; n < sizes.freezes; ++n) {
      const std::size_t to = (at + 1) % cluster.size();
      Http http(cluster.node(to).port());
      await_moved(cluster, http, order(http, "flow", 0, to), 60s, 100ms);
      at = to;
    }
    const double rate = 50 * static_cast<double>(load.stop().size()) / seconds_since(start);
    state(cat("records a second into the partition, ", where), rate, "");
  }
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    for (const double ms : freezes_said(cluster.node(i))) took.push_back(ms);
  }
  if (took.size() < sizes.freezes) fail(cat("only ", took.size(), " freezes were seen"));
  state(cat("  an fdatasync there, p50, ", where), sync_ms, "ms");
  state(cat("freeze, p50, ", where), percentile(took, 0.5), "ms");
  report(cat("freeze, p99, ", where), percentile(took, 0.99), "ms", p99_max, true);
  state("  in syncs of that disk, p50", percentile(took, 0.5) / std::max(sync_ms, 1e-3), "");
}

void freezing(const Sizes& sizes) { freezes_on("disk", sizes, 20); }
void freezing_in_memory(const Sizes& sizes) {
  const char* before = std::getenv("TMPDIR");
  const std::string kept = before == nullptr ? "" : before;
  ::setenv("TMPDIR", "/dev/shm", 1);
  freezes_on("memory", sizes, 20);
  if (kept.empty()) {
    ::unsetenv("TMPDIR");
  } else {
    ::setenv("TMPDIR", kept.c_str(), 1);
  }
}

// ---- others ------------------------------------------------------------------------------------

// Starts 1,000 single messages a second into "others", a third through each node.
peers::SteadyLoad load_on_others(Cluster& cluster) { return {ports_of(cluster), "others", 1000}; }

// Returns the times of the requests of that load, while nothing else happens.
std::vector<double> quiet_latencies(Cluster& cluster, Duration time) {
  peers::SteadyLoad load = load_on_others(cluster);
  std::this_thread::sleep_for(time);
  return load.stop();
}

void others(const Sizes& sizes) {
  Cluster cluster(3);
  begin(cluster);
  create(cluster, "others", 6);
  create(cluster, "loads", 8);
  put(cluster, "loads", std::min<std::uint64_t>(sizes.copy_mib, 1024), 0);
  quiet_latencies(cluster, 1s);  // creates the first segments
  std::vector<double> quiet = quiet_latencies(cluster, 10s);

  Http http(cluster.node(0).port());
  const std::vector<std::size_t> home = owners(cluster, "loads");
  std::vector<std::int64_t> ids;
  const auto start = Clock::now();
  for (std::size_t p = 0; p < home.size(); ++p) {
    ids.push_back(order(http, "loads", p, (home[p] + 1) % cluster.size()));
  }
  peers::SteadyLoad load = load_on_others(cluster);
  for (const std::int64_t id : ids) await_moved(cluster, http, id, 300s, 100ms);
  std::vector<double> busy = load.stop();
  state("eight moves took", seconds_since(start), "s");
  state("calls meanwhile", static_cast<double>(busy.size()), "");
  const double before = percentile(quiet, 0.99), during = percentile(busy, 0.99);
  state("produce on other partitions, quiet, p50", percentile(quiet, 0.5), "ms");
  state("produce on other partitions, during moves, p50", percentile(busy, 0.5), "ms");
  state("produce on other partitions, quiet, p99", before, "ms");
  state("produce on other partitions, during moves, p99", during, "ms");
}

// ---- under load --------------------------------------------------------------------------------

double p99_of(std::vector<double> latencies_ms) { return percentile(latencies_ms, 0.99); }

constexpr auto kDiscardTime = 5s;

struct Mode {
  std::string name;
  std::string throttle;  // the request body; empty for none
  Duration limit;        // after this the move is aborted, and its rate so far counts
  std::vector<double> mib_per_second = {}, p99_ms = {};
};

// Moves "big" to the next node under load, and adds the figures to `mode`. Returns the owner.
std::size_t move_under_load(Cluster& cluster, std::size_t from, Mode& mode) {
  const std::size_t to = (from + 1) % cluster.size();
  Http http(cluster.node(to).port());
  const Http::Headers headers{{"Content-Type", "application/json"}};
  must(http.request(mode.throttle.empty() ? "DELETE" : "PUT", "/v1/cluster/throttle", mode.throttle,
                    headers),
       200, "throttle");
  peers::SteadyLoad load = load_on_others(cluster);
  std::this_thread::sleep_for(50ms);
  const auto start = Clock::now();
  const std::int64_t id = order(http, "big", 0, to);
  json::object move;
  double looks = 0, slowed = 0;
  const auto ended = [&] {
    drain_output(cluster);
    move = json::parse(must(http.get(cat("/v1/cluster/moves/", id)), 200, "move").body).as_object();
    ++looks;
    if (move.contains("report") && move.at("report").as_object().contains("slowed_by")) ++slowed;
    return move.at("outcome").as_string() != "running";
  };
  const bool done = soon(ended, mode.limit, 100ms) && moved(http, id);
  const double seconds =
      done ? move.at("took_ms").to_number<double>() / 1000 : seconds_since(start);
  if (!done && !move.contains("report")) fail("a move has no report");
  const json::value& bytes =
      done ? move.at("receipt").at("bytes") : move.at("report").at("bytes_done");
  mode.mib_per_second.push_back(bytes.to_number<double>() / (1 << 20) / seconds);
  mode.p99_ms.push_back(p99_of(load.stop()));
  std::printf("  %-8s %7.1f MiB/s, produce p99 %6.2f ms, backed off %3.0f %% of the time\n",
              mode.name.c_str(), mode.mib_per_second.back(), mode.p99_ms.back(),
              100 * slowed / looks);
  if (!done) (void)http.post("/v1/cluster/moves/big/0/abort");  // 409 if it has just ended
  const std::size_t owner = owners(cluster, "big", to).at(0);
  await_swept(cluster, owner);
  // A file system that discards freed blocks does so in the background, and that delays syncs. It
  // must not count towards the next measurement.
  if (done) std::this_thread::sleep_for(kDiscardTime);
  return owner;
}

// Compares the default with `throttle set off` and `gentle`. The runs are interleaved, and their
// order rotates, so that a machine whose speed drifts favours none of them.
void under_load(const Sizes& sizes) {
  ClusterOptions options;
  if (!sizes.latency_target.empty())
    options.env["NARAD_MOVES_COMMIT_LATENCY_TARGET"] = sizes.latency_target;
  Cluster cluster(std::move(options));
  begin(cluster);
  create(cluster, "others", 6);
  create(cluster, "big", 1);
  std::size_t at = owners(cluster, "big").at(0);
  put(cluster, "big", std::min<std::uint64_t>(sizes.copy_mib, 1024), at);
  quiet_latencies(cluster, 1s);  // creates the first segments
  ::sync();
  std::vector<Mode> modes{{"default", "", 120s},
                          {"off", R"({"max_bytes_per_second":0})", 120s},
                          {"gentle", R"({"gentle":true})", 4s}};
  std::vector<double> quiet;
  for (std::size_t run = 0; run < sizes.runs; ++run) {
    quiet.push_back(p99_of(quiet_latencies(cluster, 4s)));
    std::printf("  no move                 produce p99 %6.2f ms\n", quiet.back());
    for (std::size_t i = 0; i < modes.size(); ++i) {
      at = move_under_load(cluster, at, modes[(run + i) % modes.size()]);
    }
  }
  const double quiet_p99 = percentile(quiet, 0.5);
  state(cat("medians of ", sizes.runs, ": produce p99 without a move"), quiet_p99, "ms");
  for (Mode& mode : modes) {
    state(cat("copy rate, ", mode.name), percentile(mode.mib_per_second, 0.5), "MiB/s");
    state("  produce p99 on other partitions", percentile(mode.p99_ms, 0.5), "ms");
  }
  report("copy rate, default / off",
         percentile(modes[0].mib_per_second, 0.5) / percentile(modes[1].mib_per_second, 0.5), "x",
         0.7);
  report("produce p99 during a default move", percentile(modes[0].p99_ms, 0.5), "ms",
         std::max(3 * quiet_p99, quiet_p99 + 5), true);
}

// ---- throttle ----------------------------------------------------------------------------------

// Bytes that have arrived of all moves that copy; nothing while fewer than `count` do.
std::optional<double> arrived(Http& http, std::size_t count) {
  auto answer = http.get("/v1/cluster/moves?detail=1");
  if (!answer || answer->status != 200) return std::nullopt;
  const json::value body = json::parse(answer->body);
  double sum = 0;
  std::size_t found = 0;
  for (const auto& move : body.at("moves").as_array()) {
    const json::value* report = move.as_object().if_contains("report");
    if (report == nullptr || report->at("phase").as_string() != "copying") continue;
    ++found;
    sum += report->at("bytes_done").to_number<double>();
  }
  if (found < count) return std::nullopt;
  return sum;
}

// Two moves at once to one node, which has a budget for both together.
void throttled() {
  constexpr double kRate = 16 << 20;
  ClusterOptions options;
  options.env["NARAD_MOVES_MAX_BYTES_PER_SECOND"] = cat(static_cast<std::uint64_t>(kRate));
  Cluster cluster(std::move(options));
  begin(cluster);
  create(cluster, "loads", 2);
  put(cluster, "loads", 180, 0);
  const std::vector<std::size_t> home = owners(cluster, "loads");
  std::size_t to = 0;
  while (std::find(home.begin(), home.end(), to) != home.end()) ++to;
  Http http(cluster.node(to).port());
  std::vector<std::int64_t> ids;
  for (std::size_t p = 0; p < home.size(); ++p) ids.push_back(order(http, "loads", p, to));
  std::vector<std::pair<double, double>> seen;  // seconds and bytes, whenever more were there
  const auto start = Clock::now();
  const bool done = soon(
      [&] {
        drain_output(cluster);
        const auto bytes = arrived(http, home.size());
        if (bytes && *bytes > 0 && (seen.empty() || *bytes > seen.back().second)) {
          seen.emplace_back(seconds_since(start), *bytes);
        }
        while (!ids.empty() && moved(http, ids.back())) ids.pop_back();
        return ids.empty();
      },
      120s);
  if (!done || seen.size() < 10) fail("the throttled moves do not end");
  // Whole chunks arrive: from one arrival to another.
  const auto& first = seen.front();
  const auto& last = seen.back();
  const double rate = (last.second - first.second) / (last.first - first.first);
  state("throttled moves took", seconds_since(start), "s");
  state("  bytes a second", rate / (1 << 20), "MiB/s");
  report("throttle, off by", std::abs(rate / kRate - 1) * 100, "%", 5, true);
}

// ---- empty partitions --------------------------------------------------------------------------

std::map<std::string, int> owned(Cluster& cluster, std::size_t asked) {
  std::map<std::string, int> out;
  auto answer = Http(cluster.node(asked).port()).get("/v1/cluster/members");
  if (!answer || answer->status != 200) return out;
  const json::value body = json::parse(answer->body);
  for (const auto& member : body.at("members").as_array()) {
    out[std::string(member.at("id").as_string())] = member.at("owned_partitions").to_number<int>();
  }
  return out;
}

void draining() {
  Cluster cluster(4);
  begin(cluster);
  Http http(cluster.node(0).port());
  for (int t = 0; t < 120; ++t) {
    must(http.post("/v1/topics", cat("{\"name\":\"t", t, "\",\"partitions\":100}")), 201, "create");
    drain_output(cluster);
  }
  const auto leader = cluster.leader();
  if (!leader) fail("nobody leads");
  const std::size_t leaving = (*leader + 1) % 4, witness = (leaving + 1) % 4;
  const std::string id = Cluster::id(leaving);
  state("never-used partitions on the node that drains", owned(cluster, witness)[id], "");
  Http asked(cluster.node(witness).port());
  const auto start = Clock::now();
  auto drained = asked.post(cat("/v1/cluster/members/", id, "/decommission"));
  if (!drained || drained->status / 100 != 2)
    fail("decommission: " + (drained ? drained->body : ""));
  const auto left = [&] {
    drain_output(cluster);
    const auto now = owned(cluster, witness);
    const auto at = now.find(id);
    return !now.empty() && (at == now.end() || at->second == 0);
  };
  if (!soon(left, 300s)) fail("the node does not drain");
  report("they have left it after", seconds_since(start), "s", 60, true);
  const auto gone = [&] {
    drain_output(cluster);
    const auto now = owned(cluster, witness);
    return !now.empty() && !now.contains(id);
  };
  if (!soon(gone, 120s)) fail("the node does not leave");
  state("the node has left after", seconds_since(start), "s");
}

void bench(const Rows& rows, const Sizes& sizes) {
  if (rows.selects("copy")) copying(sizes);
  if (rows.selects("load")) under_load(sizes);
  if (rows.selects("freeze")) freezing(sizes);
  if (rows.selects("freeze")) freezing_in_memory(sizes);
  if (rows.selects("others")) others(sizes);
  if (rows.selects("throttle")) throttled();
  if (rows.selects("drain")) draining();
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  using namespace narad::e2e;
  Sizes sizes;
  narad::Flags flags("./dev bench moves", "Measures moves of partitions with one copy.");
  flags.number("--mib", sizes.copy_mib, "size of the partition; at most 1024 in load and others");
  flags.number("--freezes", sizes.freezes, "moves in the row freeze");
  flags.number("--runs", sizes.runs, "runs of the rows copy and load");
  flags.text("--latency-target", sizes.latency_target,
             "moves.commit_latency_target in the row load");
  return run_rows(flags, argc, argv, {"copy", "load", "freeze", "others", "throttle", "drain"},
                  [&](const Rows& rows) { bench(rows, sizes); });
}
