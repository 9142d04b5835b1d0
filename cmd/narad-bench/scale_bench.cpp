// Benchmarks three nodes with many partitions, of which few hold data: creating them, what they
// cost while idle, the requests that read all of them, a restart, a failover and a join.
// results.md has the method.
#include <algorithm>
#include <boost/json.hpp>
#include <cstdio>
#include <future>
#include <stdexcept>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/move_steps.h"
#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;

// What the status page reads while no topic is opened (internal/frontend/ui/static/sources.js).
constexpr const char* kPageRequests[] = {
    "/v1/cluster/moves?detail=1",   "/v1/cluster/members",
    "/v1/cluster/members?detail=1", "/v1/cluster/disks",
    "/v1/cluster/layout?stale=1",   "/v1/cluster/plans",
    "/v1/cluster/quarantine",       "/v1/cluster/moves?history=1&limit=200",
    "/v1/topics?limit=1000",        "/v1/backlog?limit=1000",
    "/v1/cluster/findings"};

struct Options {
  std::vector<std::size_t> sizes;
  std::size_t per_topic = 100;
  std::size_t used = 1000;
  std::size_t idle_seconds = 90;
  std::size_t join_seconds = 600;
  std::string binary;
};

std::int64_t count_in(const json::value& member, const char* field) {
  const json::value* count = member.as_object().if_contains(field);
  return count != nullptr ? count->to_number<std::int64_t>() : 0;
}

// One cluster of one size. The rows run on it in turn.
class Run {
 public:
  Run(const Options& options, std::size_t partitions)
      : options_(options),
        partitions_(partitions),
        used_(std::min(options.used, partitions)),
        // By default a node waits a minute before it hands partitions back.
        cluster_(ClusterOptions{.env = {{"NARAD_REPLICATION_RETURN_AFTER", "1s"}},
                                .testing = false,
                                .binary = options.binary}) {
    if (!cluster_.start()) fail("the cluster does not start: " + cluster_.why());
  }

  void create() {
    // The first topic waits until the new cluster accepts replicated topics.
    const auto first =
        create_with_copies(cluster_, topic_of(0), 3, cat(R"("partitions":)", size_from(0)));
    if (!first) fail(first.error().text());
    Http http(cluster_.node(0).port());
    const auto begin = Clock::now();
    for (std::size_t p = options_.per_topic; p < partitions_; p += options_.per_topic) {
      must(http.post("/v1/topics",
                     cat(R"({"name":")", topic_of(p), R"(","replication_factor":3,"partitions":)",
                         size_from(p), "}")),
           201, "create");
      drain_output(cluster_);
    }
    state("create: the topics, one after the other", seconds_since(begin), "s");
    state("create: first message in each used partition", commit_everywhere(0), "s");
    await("all replicas in sync", [&] { return total(0, "out_of_sync_partitions") == 0; });
  }

  void idle() {
    pause(25s);  // the work that follows the last change
    const std::vector<Usage> before = usages();
    const auto begin = Clock::now();
    pause(std::chrono::seconds(options_.idle_seconds));
    const std::vector<Usage> after = usages();
    double cpu_seconds = 0;
    for (std::size_t i = 0; i < after.size(); ++i) {
      cpu_seconds = std::max(cpu_seconds, after[i].cpu_seconds - before[i].cpu_seconds);
    }
    report("idle: CPU of the busiest node", cpu_seconds / seconds_since(begin) * 100, "% core", 2,
           true);
    memory("idle: memory of the largest node");
  }

  void read(const char* row, const std::string& target) {
    Http http(cluster_.node(0).port());
    std::vector<double> took_ms;
    std::size_t bytes = 0;
    for (int round = 0; round < 3; ++round) {
      pause(1100ms);  // some responses are cached for a second
      const auto begin = Clock::now();
      bytes = 0;
      std::string token;
      do {
        const std::string next = token.empty() ? "" : "&page_token=" + url_encode(token);
        const std::string body = must(http.get(target + next), 200, target).body;
        bytes += body.size();
        token = text_field(body, "next_page_token");
      } while (!token.empty());
      took_ms.push_back(seconds_since(begin) * 1e3);
    }
    state(cat(row, ": ", target, ", ", (bytes + 999) / 1000, " kB"), percentile(took_ms, 0.5),
          "ms");
  }

  void restart() {
    const std::size_t node = (leader() + 1) % 3;
    const auto begin = Clock::now();
    if (!cluster_.node(node).terminate(120s)) fail("a node does not stop");
    state("restart: stop on SIGTERM", seconds_since(begin), "s");
    start_again(node, "restart");
  }

  void failover() {
    const std::size_t victim = leader(), survivor = (victim + 1) % 3;
    const auto begin = Clock::now();
    cluster_.node(victim).kill9();
    commit_everywhere(survivor);
    state("failover: every used partition has committed", seconds_since(begin), "s");
    await("new owners",
          [&] { return count_in(member(survivor, victim), "owned_partitions") == 0; });
    state("failover: every partition has a live owner", seconds_since(begin), "s");
    start_again(victim, "failover");
  }

  void join() {
    const auto begin = Clock::now();
    if (!cluster_.add()) fail("a node does not join: " + cluster_.why());
    state("join: ready", seconds_since(begin), "s");
    const auto share = static_cast<std::int64_t>(partitions_ * 3 / 4);
    std::int64_t replicas = 0;
    const auto has_its_share = [&] {
      drain_output(cluster_);
      const json::value joined = member(0, 3);
      replicas = count_in(joined, "owned_partitions") + count_in(joined, "followed_partitions");
      return replicas >= share;
    };
    if (soon(has_its_share, std::chrono::seconds(options_.join_seconds), poll_interval())) {
      state("join: has its share of the replicas", seconds_since(begin), "s");
    }
    state(cat("join: ", replicas, " of ", share, " replicas moved"),
          static_cast<double>(replicas) / seconds_since(begin), "/s");
    memory("join: memory of the largest node");
  }

 private:
  // Partitions are numbered across all topics.
  std::string topic_of(std::size_t p) const { return cat("t", p / options_.per_topic); }
  std::size_t size_from(std::size_t p) const {
    return std::min(options_.per_topic, partitions_ - p);
  }

  // A list of the members reads every partition, so frequent polls would slow a large cluster.
  Duration poll_interval() const { return std::max(Duration(100), Duration(partitions_ / 200)); }

  void await(const char* what, const std::function<bool()>& holds) {
    const auto look = [&] {
      drain_output(cluster_);
      return holds();
    };
    if (!soon(look, 600s, poll_interval())) fail(cat("timed out waiting for ", what));
  }

  void pause(Duration time) {
    const auto end = Clock::now() + time;
    await("the clock", [&] { return Clock::now() >= end; });
  }

  std::size_t leader() {
    const auto found = cluster_.leader();
    if (!found) fail("the cluster has no leader");
    return *found;
  }

  json::array members(std::size_t asked) {
    const Answer answer =
        must(cluster_.node(asked).client().get("/v1/cluster/members"), 200, "members");
    return json::parse(answer.body).at("members").as_array();
  }

  json::value member(std::size_t asked, std::size_t node) {
    for (const json::value& one : members(asked)) {
      if (one.at("id").as_string() == Cluster::id(node)) return one;
    }
    return json::object();
  }

  std::int64_t total(std::size_t asked, const char* field) {
    std::int64_t sum = 0;
    for (const json::value& one : members(asked)) sum += count_in(one, field);
    return sum;
  }

  std::vector<Usage> usages() {
    std::vector<Usage> all;
    for (std::size_t i = 0; i < cluster_.size(); ++i) {
      all.push_back(usage(cluster_.node(i).child().pid()));
    }
    return all;
  }

  void memory(const char* name) {
    state(name, std::ranges::max(usages(), {}, &Usage::rss_mib).rss_mib, "MiB");
  }

  // Produces one message for each used partition, and returns the seconds until all are committed.
  double commit_everywhere(std::size_t through) {
    const std::uint16_t port = cluster_.node(through).port();
    constexpr std::size_t kProducers = 100;
    const auto produce_from = [&](std::size_t first) {
      Http http(port);
      for (std::size_t p = first; p < used_; p += kProducers) {
        const std::string target =
            cat("/v1/topics/", topic_of(p), "/produce?partition=", p % options_.per_topic);
        must(http.post(target, "m"), 202, "produce");
      }
    };
    const auto begin = Clock::now();
    std::vector<std::future<void>> producers;
    producers.reserve(kProducers);
    for (std::size_t i = 0; i < kProducers; ++i) {
      producers.push_back(std::async(std::launch::async, produce_from, i));
    }
    for (auto& producer : producers) producer.get();
    ++messages_each_;
    for (std::size_t p = 0; p < used_; p += options_.per_topic) {
      const std::size_t wanted = messages_each_ * std::min(options_.per_topic, used_ - p);
      await("commits", [&] { return std::cmp_greater_equal(stored(port, topic_of(p)), wanted); });
    }
    return seconds_since(begin);
  }

  void start_again(std::size_t node, const char* row) {
    const std::size_t other = (node + 1) % 3;
    const auto begin = Clock::now();
    if (!cluster_.node(node).start()) fail("a node does not start: " + cluster_.why());
    state(cat(row, ": from the start until ready"), seconds_since(begin), "s");
    await("all replicas in sync", [&] { return total(other, "out_of_sync_partitions") == 0; });
    state(cat(row, ": until all replicas are in sync"), seconds_since(begin), "s");
    await("the return of the partitions", [&] {
      return std::cmp_greater_equal(count_in(member(other, node), "owned_partitions") + 1,
                                    partitions_ / 3);
    });
    state(cat(row, ": until it owns its share again"), seconds_since(begin), "s");
  }

  const Options& options_;
  const std::size_t partitions_;
  const std::size_t used_;
  Cluster cluster_;
  std::size_t messages_each_ = 0;
};

void bench(const Rows& rows, const Options& options, std::size_t partitions) {
  std::printf("%zu partitions in topics of %zu, with data in %zu\n", partitions,
              std::min(options.per_topic, partitions), std::min(options.used, partitions));
  Run run(options, partitions);
  run.create();
  if (rows.selects("idle")) run.idle();
  if (rows.selects("metrics")) run.read("metrics", "/metrics");
  for (const char* target : kPageRequests) {
    if (rows.selects("page")) run.read("page", target);
  }
  if (rows.selects("restart")) run.restart();
  if (rows.selects("failover")) run.failover();
  if (rows.selects("join")) run.join();
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  using namespace narad::e2e;
  Options options;
  narad::Flags flags("./dev bench scale", "Measures many partitions. The row create always runs.");
  flags.numbers("--partitions", options.sizes,
                "with three copies; may be repeated (10000, 100000)");
  flags.number("--per-topic", options.per_topic, "partitions of each topic");
  flags.number("--used", options.used, "partitions that hold data, at most");
  flags.number("--idle-seconds", options.idle_seconds,
               "how long the row idle measures, after 25 s");
  flags.number("--join-seconds", options.join_seconds, "how long the row join waits for the moves");
  flags.program("--binary", options.binary, "the narad binary to measure; by default, this build");
  return run_rows(flags, argc, argv,
                  {"create", "idle", "metrics", "page", "restart", "failover", "join"},
                  [&](const Rows& rows) {
                    if (options.sizes.empty()) options.sizes = {10'000, 100'000};
                    for (const std::size_t size : options.sizes) bench(rows, options, size);
                  });
}
