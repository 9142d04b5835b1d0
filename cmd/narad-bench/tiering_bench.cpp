// Benchmarks tiered topics against untiered ones in the same run, with MinIO on the same machine.
// With
// --check, exits 1 if a target is missed.
#include <algorithm>
#include <boost/json.hpp>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <set>
#include <thread>

#include "cmd/narad-bench/batches.h"
#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/move_steps.h"
#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"
#include "pkg/objstore/minio_for_test.h"

namespace narad::e2e {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;
using Variables = std::map<std::string, std::string>;

constexpr int kBatchRecords = 100;
constexpr int kConnections = 8;
constexpr int kRounds = 3;
constexpr double kMiB = 1 << 20;
constexpr std::uint64_t kCacheMiB = 64;

class TieredCluster : public Cluster {
 public:
  TieredCluster(std::size_t nodes, Variables env)
      : Cluster(ClusterOptions{.nodes = nodes, .env = std::move(env)}) {
    if (nodes == 1) node(0).env().erase("NARAD_CLUSTER_PEERS");
    if (!start()) fail("the cluster does not start: " + why());
  }
  std::uint16_t port() { return node(0).port(); }

  void create(const std::string& topic, int partitions) {
    must(node(0).client().post("/v1/topics",
                               cat(R"({"name":")", topic, R"(","partitions":)", partitions, "}")),
         201, "create");
  }
  void remove(const std::string& topic) {
    must(node(0).client().request("DELETE", "/v1/topics/" + topic, "", {}), 204, "delete");
  }
  void tier(const std::string& topic) {
    const auto tiered = [&] {
      const auto answer =
          node(0).client().request("PATCH", "/v1/topics/" + topic, R"({"local_retention_ms":1000})",
                                   {{"Content-Type", "application/json"}});
      return answer && answer->status == 200;
    };
    if (!soon(tiered, 30s, 200ms)) fail("the topic cannot be tiered");
  }
  // Waits until no partition has more than that on its owner's disk.
  void await_local_bytes(const std::string& topic, std::int64_t most) {
    const auto small = [&] {
      drain_output(*this);
      const json::value info =
          json::parse(must(node(0).client().get("/v1/topics/" + topic), 200, "describe").body);
      return std::ranges::all_of(info.at("partition_stats").as_array(), [&](const json::value& p) {
        return p.at("size_bytes").as_int64() <= most;
      });
    };
    if (!soon(small, 20min, 250ms)) fail("the segments are not uploaded");
  }
  // Returns the sum of the series whose names begin like that.
  double metric(std::size_t at, const std::string& name) {
    const std::string text = must(node(at).client().get("/metrics"), 200, "metrics").body;
    double sum = 0;
    for (std::size_t line = 0; (line = text.find("\n" + name, line)) != std::string::npos; ++line) {
      sum += std::strtod(text.c_str() + text.find(' ', line), nullptr);
    }
    return sum;
  }
  // Returns messages per second, until the partitions have them all.
  double produce(const std::string& topic, Duration time) {
    const std::string batch = binary_batch(kBatchRecords, 256);
    std::atomic<std::int64_t> sent = 0;
    const auto began = Clock::now();
    rate(port(), kConnections, time, [&](Http& http) {
      const auto answer =
          http.request("POST", cat("/v1/topics/", topic, "/produce:batch"), batch, kBatch);
      sent += answer && answer->status == 202 ? kBatchRecords : 0;
      return 0;
    });
    await_handed_over(*this, topic, sent);
    return static_cast<double>(sent) / seconds_since(began);
  }
  double consume(const std::string& topic, Duration time) {
    return rate(port(), kConnections, time,
                [&](Http& http) { return consume_and_ack_batch(http, topic, kBatchRecords); });
  }
};

double seconds_to_move(TieredCluster& cluster) {
  Http http(cluster.port());
  const std::size_t to = (owners(cluster, "t")[0] + 1) % cluster.size();
  const auto began = Clock::now();
  await_moved(cluster, http, order(http, "t", 0, to), 20min);
  return seconds_since(began);
}

void moves(const Variables& env, std::uint64_t mib) {
  TieredCluster cluster(3, env);
  cluster.create("t", 1);
  put(cluster, "t", mib, 0);
  const double untiered = seconds_to_move(cluster);
  cluster.tier("t");
  cluster.await_local_bytes("t", 64 << 20);
  std::this_thread::sleep_for(10s);  // a file system may be slow after large deletions
  const double tiered = seconds_to_move(cluster);
  state(cat("moving ", mib, " MiB, untiered"), untiered, "s");
  state("  with one local segment", tiered, "s");
  report("  ratio", tiered / untiered, "", 0.05, true);

  std::this_thread::sleep_for(5s);
  const std::size_t owner = owners(cluster, "t")[0];
  cluster.node(owner).terminate();
  if (!cluster.node(owner).start()) fail("the node does not start again");
  (void)owners(cluster, "t", owner);  // opens the partition
  std::this_thread::sleep_for(3s);
  report("requests to the store after a restart",
         cluster.metric(owner, "narad_tiering_requests_total"), "", 0, true);
}

void produces(const Variables& env) {
  TieredCluster cluster(1, env);
  std::vector<double> ratios;
  for (int round = 0; round < kRounds; ++round) {
    std::array<double, 2> rates{};
    for (const bool tiered : {false, true}) {
      cluster.create("t", 1);
      if (tiered) cluster.tier("t");
      rates.at(tiered ? 1 : 0) = cluster.produce("t", 8s);
      cluster.remove("t");
      std::this_thread::sleep_for(5s);
    }
    state("batched produce, untiered", rates[0], "/s");
    state("  while uploading", rates[1], "/s");
    ratios.push_back(rates[1] / rates[0]);
  }
  report("  median ratio", percentile(ratios, 0.5), "", 0.8);
}

void consumes(Variables env) {
  env["NARAD_TIERING_ROLL_AFTER"] = "2s";
  TieredCluster cluster(1, std::move(env));
  for (const char* topic : {"local", "remote"}) {
    cluster.create(topic, 1);
    cluster.produce(topic, 10s);
  }
  cluster.tier("remote");
  cluster.await_local_bytes("remote", 4096);
  std::vector<double> ratios;
  for (int round = 0; round < kRounds; ++round) {
    const double local = cluster.consume("local", 2s);
    const double remote = cluster.consume("remote", 2s);
    state("batched consume and ack, local", local, "/s");
    state("  from the store", remote, "/s");
    ratios.push_back(remote / local);
  }
  report("  median ratio", percentile(ratios, 0.5), "", 0.5);
}

void memory(Variables env) {
  env["NARAD_TIERING_ROLL_AFTER"] = "2s";
  env["NARAD_TIERING_CACHE_BYTES"] = cat(kCacheMiB << 20);
  TieredCluster cluster(1, std::move(env));
  cluster.create("t", 100);
  cluster.produce("t", 10s);
  cluster.tier("t");
  cluster.await_local_bytes("t", 4096);
  cluster.node(0).terminate();
  if (!cluster.node(0).start()) fail("the node does not start again");
  const double idle = usage(cluster.node(0).child().pid()).rss_mib;
  auto consumed = std::async(std::launch::async, [&] { return cluster.consume("t", 6s); });
  double cache = 0, process = 0;
  while (consumed.wait_for(200ms) != std::future_status::ready) {
    cache = std::max(cache, cluster.metric(0, "narad_tiering_cache_bytes") / kMiB);
    process = std::max(process, usage(cluster.node(0).child().pid()).rss_mib);
  }
  state("consuming 100 remote partitions", consumed.get(), "/s");
  report("  most memory in the cache of fetched records", cache, "MiB", kCacheMiB, true);
  state("  growth of the process, with the caches for all reads", process - idle, "MiB");
}

int bench(const std::set<std::string>& only, std::uint64_t mib, bool in_directory) {
  const TempDir directory;
  Variables env{{"NARAD_TIERING_STORE", directory.path()}};
  std::unique_ptr<objstore::Minio> minio;
  if (!in_directory) {
    if (objstore::Minio::program().empty())
      fail(cat(objstore::Minio::kHowToGet, ", or pass --directory"));
    auto started = objstore::Minio::start();
    if (!started) fail(started.error().text());
    minio = std::move(started).value();
    const objstore::Settings s3 = minio->settings();
    env = {{"NARAD_TIERING_STORE", s3.store},
           {"NARAD_TIERING_ENDPOINT", s3.endpoint},
           {"AWS_REGION", s3.region},
           {"AWS_ACCESS_KEY_ID", s3.access_key_id},
           {"AWS_SECRET_ACCESS_KEY", s3.secret_access_key}};
  }
  const auto wanted = [&](const char* part) { return only.empty() || only.contains(part); };
  if (wanted("move")) moves(env, mib);
  if (wanted("produce")) produces(env);
  if (wanted("consume")) consumes(env);
  if (wanted("memory")) memory(env);
  return all_good() ? 0 : 1;
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  ::setenv("NARAD_BUILD_DIR", "build/release", 0);
  const std::set<std::string> parts{"move", "produce", "consume", "memory"};
  std::set<std::string> only;
  bool check = false, in_directory = false;
  std::uint64_t mib = 4096;
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    if (word == "--check") {
      check = true;
    } else if (word == "--directory") {
      in_directory = true;
    } else if (word == "--mib" && i + 1 < argc) {
      mib = std::strtoull(argv[++i], nullptr, 10);
    } else if (parts.contains(word)) {
      only.insert(word);
    } else {
      std::printf("unknown argument %s; the parts are move, produce, consume, memory\n",
                  word.c_str());
      return 2;
    }
  }
  try {
    const int missed = narad::e2e::bench(only, mib, in_directory);
    return check ? missed : 0;
  } catch (const std::exception& failure) {
    std::printf("%s\n", failure.what());
    return 2;
  }
}
