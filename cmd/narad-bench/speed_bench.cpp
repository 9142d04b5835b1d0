// How fast the whole broker is, beside its load generator, as ratios to baselines measured in the
// same run: raw fdatasync, and a bare HTTP server under the same client. Verifies its own premises
// (every message that was answered 202 is stored at the end). With --check, exits 1 below a
// threshold.
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <thread>

#include "cmd/narad-bench/batches.h"
#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/flow.h"
#include "cmd/narad/e2e/broker.h"
#include "pkg/base/bytes.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using std::chrono::seconds;

struct Wrk {
  double per_second = 0;
  std::int64_t answers = 0;
  bool clean = false;  // no socket errors, no answer but 2xx
};
Wrk wrk(const std::string& url, const std::string& script, int connections, int time) {
  Ran ran = run({"wrk", "-t1", cat("-c", connections), cat("-d", time), "-s", script, url}, {},
                seconds(60));
  Wrk result;
  const std::size_t at = ran.out.find("Requests/sec:");
  if (at != std::string::npos) result.per_second = std::atof(ran.out.c_str() + at + 13);
  if (const std::size_t in = ran.out.find(" requests in "); in != std::string::npos) {
    result.answers = std::atoll(ran.out.c_str() + (ran.out.rfind('\n', in) + 1));
  }
  result.clean = ran.exit.code == 0 && result.answers > 0 &&
                 ran.out.find("Non-2xx") == std::string::npos &&
                 ran.out.find("Socket errors") == std::string::npos;
  return result;
}

// Waits until the topic holds what was answered 202, and reports how it differs from that.
// `unanswered`: how many more may have been under way when the client stopped listening.
void account_for(std::uint16_t port, const std::string& topic, std::int64_t accepted,
                 std::int64_t unanswered = 0) {
  const auto start = Clock::now();
  std::int64_t there = 0;
  while ((there = stored(port, topic)) < accepted && seconds_since(start) < 60) {
    std::this_thread::yield();
  }
  const auto beyond = [](std::int64_t n) { return n > 0 ? static_cast<double>(n) : 0; };
  report("  backlog at the end", seconds_since(start), "s", 1.0, true);
  report("  answered 202 and not stored", beyond(accepted - there), "msg", 0, true);
  report("  stored and not answered 202", beyond(there - accepted - unanswered), "msg", 0, true);
}

std::string ndjson_batch(int records, std::size_t bytes) {
  std::string out;
  const std::string value(bytes, 'v');
  for (int i = 0; i < records; ++i)
    out += cat("{\"key\":\"k", i, "\",\"value\":\"", value, "\"}\n");
  return out;
}

struct Trouble {
  std::string what;
};

// Requests a second of a server that answers 202 and does nothing else.
double bare_server(const std::string& script) {
  Child echo({build_directory() + "/pkg/http/pkg_http_server_bench", "--listen", "0"});
  const auto listening = echo.line_with("listening on ", seconds(10));
  if (!listening) throw Trouble{"the bare server does not start"};
  const std::string url = "http://" + listening->substr(listening->find("127.0.0.1"));
  const double bare = wrk(url + "/accept", script, 64, 5).per_second;
  state("baseline: bare server under wrk, 64 connections", bare, "req/s");

  constexpr int kCount = 200'000;
  const auto start = Clock::now();
  const Ran ran = run({narad_binary(), "bench", "bare", "--server", url, "--workers", "64",
                       "--count", cat(kCount), "-o", "json"},
                      {}, seconds(120));
  const double ours = kCount / seconds_since(start);
  if (ran.out.find("\"failed\":0") == std::string::npos) throw Trouble{ran.out + ran.err};
  report("  narad bench against it, of wrk", ours / bare, "x", 0.6);
  return bare;
}

void single_produce(Broker& broker, const std::string& script, double bare) {
  broker.create_topic("single", 3);
  const auto url = cat("http://127.0.0.1:", broker.port(), "/v1/topics/single/produce?key=a");
  const Wrk single = wrk(url, script, 64, 6);
  report("produce, single, 64 connections", single.per_second, "req/s", 40'000);
  report("  of the bare server", single.per_second / bare, "x", 0.3);
  report("  answered 202 without exception", single.clean ? 1 : 0, "", 1);
  account_for(broker.port(), "single", single.answers, 64);

  // Counted apart, for counting is slow. No sync can serve more than one request of a connection.
  Wrk traced;
  const auto syncs =
      most_syncs_during({&broker}, [&] { traced = wrk(url, script, 64, 2); }, ".wal>");
  if (!syncs) throw Trouble{"strace does not attach"};
  report("  answers for each sync of the WAL", static_cast<double>(traced.answers) / *syncs, "", 64,
         true);
}

void produce_latency(Broker& broker, double sync_us) {
  broker.create_topic("latency", 3);
  Http http(broker.port());
  std::vector<double> took;
  const std::string body(256, 'x');
  for (int i = 0; i < 3000; ++i) {
    const auto start = Clock::now();
    auto answer = http.post("/v1/topics/latency/produce?key=a", body);
    if (!answer || answer->status != 202) throw Trouble{"a produce was refused"};
    took.push_back(seconds_since(start) * 1e6);
  }
  report("produce, 1 connection, p50 / fdatasync p50", percentile(took, 0.5) / sync_us, "x", 2.2,
         true);
  report("produce, 1 connection, p99 / fdatasync p50", percentile(took, 0.99) / sync_us, "x", 4,
         true);
  account_for(broker.port(), "latency", std::ssize(took));
}

constexpr int kBatch = 1000;

// Each answers how many messages it moved.
std::int64_t produce_batch(Http& http, const std::string& topic, const std::string& body,
                           const char* type) {
  auto answer = http.request("POST", cat("/v1/topics/", topic, "/produce:batch"), body,
                             {{"Content-Type", type}});
  return answer && answer->status == 202 ? kBatch : 0;
}

void batch_produce(Broker& broker, const std::string& kind, const std::string& body,
                   const char* type, double target) {
  broker.create_topic(kind, 3);
  std::atomic<std::int64_t> accepted{0};
  const double per_second = rate(broker.port(), 2, seconds(5), [&](Http& http) {
    const std::int64_t n = produce_batch(http, kind, body, type);
    accepted += n;
    return n;
  });
  report(cat("produce, ", kind, " batches of 1,000 x 256 B"), per_second, "msg/s", target);
  account_for(broker.port(), kind, accepted);
}

void all_the_way(Broker& broker) {
  broker.create_topic("flow", 3);
  const auto single = run_flow({&broker}, "flow", {64, 64});
  if (!single) throw Trouble{single.error().text()};
  report("produce, consume, ack, single, 128 clients", single.value().messages_per_second, "msg/s",
         15'000);

  broker.create_topic("batched", 3);
  const std::string body = binary_batch(kBatch, 256);
  std::atomic<std::int64_t> waiting{0};
  const double batched = rate(broker.port(), 3, seconds(5), [&](Http& http) {
    if (waiting < 20'000) waiting += produce_batch(http, "batched", body, kBinaryBatch);
    const std::int64_t acked = consume_and_ack_batch(http, "batched", kBatch);
    waiting -= acked;
    return acked;
  });
  report("produce, consume, ack, batches of 1,000", batched, "msg/s", 200'000);
  Http http(broker.port());
  while (const std::int64_t acked = consume_and_ack_batch(http, "batched", kBatch))
    waiting -= acked;
  report("  accepted and acked differ by", static_cast<double>(std::abs(waiting)), "msg", 0, true);
}

// Each holds a message and is still open: it would be closed after half an hour.
void idle_partitions(const std::string& directory) {
  Broker idle(directory);
  if (!idle.start()) throw Trouble{idle.why()};
  Http http(idle.port());
  for (int t = 0; t < 100; ++t) {
    idle.create_topic(cat("t", t), 100);
    for (int p = 0; p < 100; ++p) http.post(cat("/v1/topics/t", t, "/produce?partition=", p), "m");
    if (!await_records(idle.port(), cat("t", t), 100, seconds(60))) throw Trouble{idle.log()};
  }
  idle.child().wait(seconds(10));  // it does not end; what follows a commit is over by then
  const Usage start = usage(idle.child().pid());
  idle.child().wait(seconds(60));  // the longest period of its chores
  const Usage end = usage(idle.child().pid());
  report("10,000 idle partitions, memory", end.rss_mib * (1 << 20) / 1e6, "MB", 200, true);
  report("10,000 idle partitions, of a core", (end.cpu_seconds - start.cpu_seconds) / 60 * 100, "%",
         1, true);
}

int bench(bool check) {
  try {
    TempDir dir;
    const std::string script = dir / "post.lua";
    write_text(script, "wrk.method = \"POST\"\nwrk.body = string.rep(\"x\", 256)\n");
    const double sync_us = sync_baseline(dir.path());
    state("baseline: fdatasync after a 400-byte append, p50", sync_us, "us");
    const double bare = bare_server(script);
    Broker broker(dir / "data");
    if (!broker.start()) throw Trouble{"the broker does not start: " + broker.why()};
    single_produce(broker, script, bare);
    produce_latency(broker, sync_us);
    batch_produce(broker, "binary", binary_batch(kBatch, 256), kBinaryBatch, 400'000);
    batch_produce(broker, "NDJSON", ndjson_batch(kBatch, 256), "application/x-ndjson", 100'000);
    all_the_way(broker);
    idle_partitions(dir / "idle");
  } catch (const Trouble& trouble) {
    std::printf("%s\n", trouble.what.c_str());
    return 2;
  }
  return check && !all_good() ? 1 : 0;
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  ::setenv("NARAD_BUILD_DIR", "build/release", 0);
  return narad::e2e::bench(argc > 1 && std::string(argv[1]) == "--check");
}
