// Benchmarks fan-out on one node: what children cost the parent's producers, how soon a copy is
// committed, the memory of pending delayed messages, and the cost of idle cursors. With --check,
// exits 1 if a target is missed.
#include <atomic>
#include <boost/json.hpp>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <stdexcept>
#include <thread>

#include "cmd/narad-bench/batches.h"
#include "cmd/narad-bench/figures.h"
#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

namespace fs = std::filesystem;
namespace json = boost::json;
using namespace std::chrono_literals;

constexpr int kBatch = 100;
constexpr std::size_t kPayloadBytes = 256;
constexpr int kLingerMs = 25;  // the default of fanout.linger_ms

Answer must(std::optional<Answer> answer, int status, const std::string& what) {
  if (!answer) throw std::runtime_error(what + ": no response");
  if (answer->status != status) {
    throw std::runtime_error(cat(what, ": ", answer->status, " ", answer->body));
  }
  return std::move(*answer);
}

// A node with its own empty directory.
struct FreshNode {
  FreshNode() { start(); }
  void start() {
    if (!broker.start()) throw std::runtime_error("the node does not start: " + broker.why());
  }
  // `fields` are further JSON fields, each with a leading comma.
  void create(const std::string& topic, const std::string& fields) const {
    must(broker.client().post("/v1/topics", cat(R"({"name":")", topic, "\"", fields, "}")), 201,
         "create " + topic);
  }
  void await_stored(const std::string& topic, std::int64_t records) const {
    if (!soon([&] { return stored(broker.port(), topic) >= records; }, 120s, 20ms)) {
      throw std::runtime_error(cat(topic, " did not reach ", records, " records"));
    }
  }
  std::int64_t lag(const std::string& parent) const {
    const Answer list =
        must(broker.client().get(cat("/v1/topics/", parent, "/children")), 200, "lag");
    const json::value body = json::parse(list.body);
    std::int64_t sum = 0;
    for (const auto& child : body.at("children").as_array()) {
      sum += child.at("lag_messages").to_number<std::int64_t>();
      if (!child.at("lag_complete").as_bool()) ++sum;
    }
    return sum;
  }
  void await_no_lag(const std::string& parent) const {
    if (!soon([&] { return lag(parent) == 0; }, 120s, 20ms)) {
      throw std::runtime_error("the lag of " + parent + " did not return to zero");
    }
  }

  TempDir dir;
  Broker broker{dir.path()};
};

std::int64_t produce_batch(Http& http, const std::string& topic) {
  static const std::string body = binary_batch(kBatch, kPayloadBytes);
  const auto answer = http.request("POST", cat("/v1/topics/", topic, "/produce:batch"), body,
                                   {{"Content-Type", kBinaryBatch}});
  return answer && answer->status == 202 ? kBatch : 0;
}

struct Throughput {
  double per_second = 0;
  double catch_up_seconds = 0;  // from the last produce until every child has every message
};

Throughput produce_with_children(int children) {
  const FreshNode node;
  node.create("parent", R"(,"partitions":3)");
  for (int c = 0; c < children; ++c) node.create(cat("child", c), R"(,"parent":"parent")");
  std::atomic<std::int64_t> accepted{0};
  Throughput result;
  result.per_second = rate(node.broker.port(), 8, 3s, [&](Http& http) {
    const std::int64_t count = produce_batch(http, "parent");
    accepted += count;
    return count;
  });
  const auto end = Clock::now();
  node.await_stored("parent", accepted);
  node.await_no_lag("parent");
  result.catch_up_seconds = seconds_since(end);
  for (int c = 0; c < children; ++c) node.await_stored(cat("child", c), accepted);
  return result;
}

void throughput() {
  std::vector<double> alone, with_children, ratios, catch_up;
  for (int round = 0; round < 5; ++round) {
    alone.push_back(produce_with_children(0).per_second);
    const Throughput three = produce_with_children(3);
    with_children.push_back(three.per_second);
    ratios.push_back(three.per_second / alone.back());
    catch_up.push_back(three.catch_up_seconds);
  }
  state("produce, batches of 100, no children", percentile(alone, 0.5), "msg/s");
  state("produce, batches of 100, three children", percentile(with_children, 0.5), "msg/s");
  report("  ratio, median of five pairs", percentile(ratios, 0.5), "x", 0.4);
  state("  lag is zero after 3 s of that load within", percentile(catch_up, 0.5), "s");
}

// Long-polls a topic whose payloads are 0, 1, 2, ..., and records when each one arrives.
void record_arrivals(std::uint16_t port, const std::string& topic,
                     std::vector<Clock::time_point>& arrivals) {
  Http http(port);
  for (std::size_t seen = 0; seen < arrivals.size();) {
    const auto answer = http.get(cat("/v1/topics/", topic, "/consume?max=1000&wait=10s"));
    const auto now = Clock::now();
    if (!answer || answer->status != 200) return;
    const json::value messages = json::parse(answer->body);
    for (const auto& message : messages.as_array()) {
      arrivals.at(message.at("payload").to_number<std::size_t>()) = now;
      ++seen;
    }
  }
}

// A long poll returns as soon as a record is committed, so the difference between the arrivals at
// a consumer of each topic is the difference between the commits.
void latency() {
  constexpr std::size_t kMessages = 10'000, kWarmUp = 500;
  const std::string no_acks = R"(,"partitions":3,"max_in_flight_per_partition":100000)";
  const FreshNode node;
  node.create("parent", no_acks);
  node.create("child", no_acks + R"(,"parent":"parent")");
  std::vector<Clock::time_point> at_parent(kMessages), at_child(kMessages);
  {
    const std::jthread parent([&] { record_arrivals(node.broker.port(), "parent", at_parent); });
    const std::jthread child([&] { record_arrivals(node.broker.port(), "child", at_child); });
    node.await_no_lag("parent");
    Http http(node.broker.port());
    const auto start = Clock::now();
    for (std::size_t i = 0; i < kMessages; ++i) {
      std::this_thread::sleep_until(start + i * 1ms);
      must(http.post(cat("/v1/topics/parent/produce?key=k", i % 100), cat(i)), 202, "produce");
    }
    state("single messages produced", static_cast<double>(kMessages) / seconds_since(start),
          "msg/s");
  }
  std::vector<double> took;
  for (std::size_t i = kWarmUp; i < kMessages; ++i) {
    if (at_parent[i] == Clock::time_point() || at_child[i] == Clock::time_point()) {
      throw std::runtime_error(cat("message ", i, " did not arrive"));
    }
    took.push_back(std::chrono::duration<double, std::milli>(at_child[i] - at_parent[i]).count());
  }
  state("from the parent's commit to the child's, p50", percentile(took, 0.5), "ms");
  state("from the parent's commit to the child's, p99", percentile(took, 0.99), "ms");
  report("  p99 / fanout.linger_ms", percentile(took, 0.99) / kLingerMs, "x", 2, true);
}

// Returns a node's memory after a million messages, which all wait for a delay child or have none.
double memory_after_a_million(bool delay_child) {
  constexpr std::int64_t kMessages = 1'000'000;
  FreshNode node;
  node.create("parent", R"(,"partitions":3)");
  if (delay_child) node.create("later", R"(,"parent":"parent","fanout_delay_ms":3600000)");
  Http http(node.broker.port());
  for (std::int64_t sent = 0; sent < kMessages; sent += kBatch) {
    if (produce_batch(http, "parent") == 0) throw std::runtime_error("a batch was refused");
  }
  node.await_stored("parent", kMessages);
  if (delay_child && !soon([&] { return node.lag("parent") == kMessages; })) {
    throw std::runtime_error("not all messages are pending");
  }
  return usage(node.broker.child().pid()).rss_mib;
}

void pending_memory() {
  const double without = memory_after_a_million(false), with = memory_after_a_million(true);
  state("memory after a million messages, no child", without, "MiB");
  state("memory with a million delayed messages pending", with, "MiB");
  report("  ratio", with / without, "x", 1.1, true);
}

// Counts the process's open files in partition directories.
double open_partition_files(pid_t pid) {
  double count = 0;
  for (const auto& entry : fs::directory_iterator(cat("/proc/", pid, "/fd"))) {
    std::error_code closed;
    if (fs::read_symlink(entry, closed).string().find("/topics/") != std::string::npos) ++count;
  }
  return count;
}

// Every cursor has copied a record. The restart closes all logs.
void idle_cursors() {
  constexpr int kTopics = 10, kPartitions = 100;
  FreshNode node;
  Http http(node.broker.port());
  for (int t = 0; t < kTopics; ++t) {
    node.create(cat("parent", t), cat(R"(,"partitions":)", kPartitions));
    node.create(cat("child", t), cat(R"(,"parent":"parent)", t, "\""));
    for (int p = 0; p < kPartitions; ++p) {
      must(http.post(cat("/v1/topics/parent", t, "/produce?partition=", p), "1"), 202, "produce");
    }
    node.await_stored(cat("child", t), kPartitions);
    node.await_no_lag(cat("parent", t));
  }
  if (!node.broker.terminate(60s)) throw std::runtime_error("the node does not stop");
  node.start();
  for (int t = 0; t < kTopics; ++t) node.await_no_lag(cat("parent", t));
  const pid_t pid = node.broker.child().pid();
  const double cpu_before = usage(pid).cpu_seconds;
  const auto start = Clock::now();
  std::this_thread::sleep_for(10s);
  report("1,000 idle cursors, open partition files", open_partition_files(pid), "", 0, true);
  state("  CPU of the node", 100 * (usage(pid).cpu_seconds - cpu_before) / seconds_since(start),
        "%");
}

}  // namespace
}  // namespace narad::e2e

// fanout_bench [--check] [throughput | latency | memory | idle]
int main(int argc, char** argv) {
  using namespace narad::e2e;
  ::setenv("NARAD_BUILD_DIR", "build/release", 0);
  bool check = false;
  std::string only;
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    if (word == "--check") {
      check = true;
    } else {
      only = word;
    }
  }
  const auto wanted = [&](std::string_view part) { return only.empty() || only == part; };
  try {
    if (wanted("throughput")) throughput();
    if (wanted("latency")) latency();
    if (wanted("memory")) pending_memory();
    if (wanted("idle")) idle_cursors();
  } catch (const std::exception& error) {
    std::printf("%s\n", error.what());
    return 2;
  }
  return check && !all_good() ? 1 : 0;
}
