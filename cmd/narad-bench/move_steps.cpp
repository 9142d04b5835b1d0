#include "cmd/narad-bench/move_steps.h"

#include <unistd.h>

#include <boost/json.hpp>
#include <random>
#include <stdexcept>

#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/bytes.h"
#include "pkg/base/text.h"

namespace narad::e2e {

namespace json = boost::json;
using namespace std::chrono_literals;

namespace {

// Returns a binary batch whose records do not compress.
std::string batch_of(std::size_t records, std::size_t bytes) {
  std::mt19937_64 random(7);
  Bytes out;
  ByteWriter w(out);
  w.bytes(as_bytes("NRB1"));
  w.u32(static_cast<std::uint32_t>(records));
  for (std::size_t r = 0; r < records; ++r) {
    w.u32(0);
    w.u32(static_cast<std::uint32_t>(bytes));
    std::string value(bytes, '\0');
    for (char& c : value) c = static_cast<char>(random());
    w.bytes(as_bytes(value));
  }
  return to_text(out);
}

}  // namespace

void fail(const std::string& what) { throw std::runtime_error(what); }

Answer must(std::optional<Answer> answer, int status, const std::string& what) {
  if (!answer) fail(what + ": no answer");
  if (answer->status != status) fail(cat(what, ": ", answer->status, " ", answer->body));
  return std::move(*answer);
}

void start_replicated_queue(Cluster& cluster, const std::string& fields) {
  ::sync();  // the files of the previous run
  if (!cluster.start()) fail("the cluster does not start: " + cluster.why());
  if (const auto created = create_with_copies(cluster, "t", 3, fields); !created)
    fail(created.error().text());
  if (!soon([&] { return can_lose_a_node(cluster, "t"); }, 60s, 50ms)) fail("copies are missing");
}

void drain_output(Cluster& cluster) {
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    cluster.node(i).child().out();
    cluster.node(i).child().err();
  }
}

std::vector<std::uint16_t> ports_of(Cluster& cluster) {
  std::vector<std::uint16_t> ports(cluster.size());
  for (std::size_t i = 0; i < ports.size(); ++i) ports[i] = cluster.node(i).port();
  return ports;
}

std::vector<pid_t> pids_of(Cluster& cluster) {
  std::vector<pid_t> pids(cluster.size());
  for (std::size_t i = 0; i < pids.size(); ++i) pids[i] = cluster.node(i).child().pid();
  return pids;
}

std::size_t index_of(const Cluster& cluster, std::string_view id) {
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    if (Cluster::id(i) == id) return i;
  }
  fail(cat("no node ", id));
}

std::vector<std::size_t> owners(Cluster& cluster, const std::string& topic, std::size_t asked) {
  Http http(cluster.node(asked).port());
  const json::value body = json::parse(must(http.get("/v1/topics/" + topic), 200, "describe").body);
  std::vector<std::size_t> out;
  for (const auto& stat : body.at("partition_stats").as_array()) {
    out.push_back(index_of(cluster, stat.at("owner_node").as_string()));
  }
  return out;
}

std::int64_t order(Http& http, const std::string& topic, std::size_t partition, std::size_t to) {
  std::optional<Answer> answer;
  // Without a leader for a moment it is refused.
  soon([&] {
    answer =
        http.post("/v1/cluster/moves", cat("{\"topic\":\"", topic, "\",\"partition\":", partition,
                                           ",\"to\":\"", Cluster::id(to), "\"}"));
    return answer && answer->status == 202;
  });
  return json::parse(must(std::move(answer), 202, "order").body).at("id").as_int64();
}

bool moved(Http& http, std::int64_t id) {
  auto answer = http.get(cat("/v1/cluster/moves/", id));
  if (!answer || answer->status != 200) return false;
  const json::value body = json::parse(answer->body);
  const json::value* outcome = body.as_object().if_contains("outcome");
  if (outcome == nullptr || outcome->as_string() == "running") return false;
  if (outcome->as_string() != "moved") fail("a move did not end as it should: " + answer->body);
  return true;
}

void await_moved(Cluster& cluster, Http& http, std::int64_t id, Duration limit,
                 Duration look_every) {
  const auto ended = [&] {
    drain_output(cluster);
    return moved(http, id);
  };
  if (!soon(ended, limit, look_every)) fail(cat("move ", id, " does not end"));
}

std::int64_t stored(std::uint16_t port, const std::string& topic) {
  std::int64_t sum = 0;
  for (const auto& [p, hwm] : high_watermarks(port, topic)) sum += hwm;
  return sum;
}

void await_handed_over(Cluster& cluster, const std::string& topic, std::int64_t records) {
  const bool there = soon(
      [&] {
        drain_output(cluster);
        return stored(cluster.node(0).port(), topic) >= records;
      },
      600s);
  if (!there) fail("what was produced does not arrive in " + topic);
}

void put(Cluster& cluster, const std::string& topic, std::uint64_t mib, std::size_t through) {
  Http http(cluster.node(through).port());
  constexpr std::size_t kRecords = 240;  // of 64 KiB: 15 MiB
  const std::string batch = batch_of(kRecords, 64u << 10);
  std::int64_t records = 0;
  for (std::uint64_t done = 0; done < mib; done += 15) {
    must(http.request("POST", cat("/v1/topics/", topic, "/produce:batch"), batch,
                      {{"Content-Type", "application/vnd.narad.batch"}}),
         202, "produce");
    records += kRecords;
    // Not faster than it is handed over, so that what waits in the log stays small.
    if (done % 240 == 0) await_handed_over(cluster, topic, records - 16 * 240);
  }
  await_handed_over(cluster, topic, records);
}

}  // namespace narad::e2e
