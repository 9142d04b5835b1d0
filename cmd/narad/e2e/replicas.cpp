#include "cmd/narad/e2e/replicas.h"

#include <algorithm>
#include <boost/json.hpp>

#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

// Returns an array in the response's object; empty if the request fails.
boost::json::array listed(Broker& node, const std::string& target, const char* field) {
  const auto answer = node.client().get(target);
  if (!answer || answer->status != 200) return {};
  return boost::json::parse(answer->body).at(field).as_array();
}

}  // namespace

std::vector<PartitionCopies> copies_of(Broker& node, const std::string& topic) {
  std::vector<PartitionCopies> partitions;
  for (const auto& stats : listed(node, "/v1/topics/" + topic, "partition_stats")) {
    if (stats.at("status") != "ok") return {};
    PartitionCopies& copies = partitions.emplace_back();
    copies.owner = std::string(stats.at("owner_node").as_string());
    copies.owner_epoch = stats.at("owner_epoch").to_number<std::uint64_t>();
    for (const auto& id : stats.at("in_sync_nodes").as_array()) {
      copies.in_sync.emplace_back(id.as_string());
    }
  }
  return partitions;
}

Result<void> create_with_copies(Cluster& cluster, const std::string& topic, std::size_t copies,
                                const std::string& fields) {
  const std::string request =
      cat(R"({"name":")", topic, R"(","replication_factor":)", copies, ',', fields, "}");
  Answer answer;
  const auto created = [&] {
    answer = cluster.node(0).client().post("/v1/topics", request).value_or(Answer{});
    return answer.status == 201;
  };
  if (!soon(created, std::chrono::seconds(60), Duration(100))) {
    return Error(Errc::unavailable,
                 cat("cannot create ", topic, ": ", answer.status, " ", answer.body));
  }
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    if (soon([&] { return knows_topic(cluster.node(i), topic); })) continue;
    return Error(Errc::unavailable, cat(Cluster::id(i), " does not know the topic ", topic));
  }
  return ok();
}

bool has_in_sync(Broker& node, const std::string& topic, std::size_t count) {
  const std::vector<PartitionCopies> partitions = copies_of(node, topic);
  return !partitions.empty() && std::ranges::all_of(partitions, [&](const PartitionCopies& p) {
    return p.in_sync.size() == count;
  });
}

bool can_lose_a_node(Cluster& cluster, const std::string& topic) {
  const auto votes = [](const boost::json::value& member) { return member.at("voter").as_bool(); };
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    const boost::json::array members = listed(cluster.node(i), "/v1/cluster/members", "members");
    if (members.empty() || !std::ranges::all_of(members, votes)) return false;
    if (!has_in_sync(cluster.node(i), topic, cluster.size())) return false;
  }
  return true;
}

}  // namespace narad::e2e
