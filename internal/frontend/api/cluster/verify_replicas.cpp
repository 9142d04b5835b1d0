// Handler that compares the replicas of a partition.
#include <array>
#include <map>
#include <utility>

#include "internal/frontend/api/cluster/replica_json.h"
#include "internal/frontend/api/gate.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/operations/interface/replicas.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

constexpr std::string_view kVerifyReplicasOp = "verify replicas";

void write_node_reasons(json::Writer& w, std::string_view name,
                        const std::map<std::string, std::string>& reasons) {
  w.key(name).begin_array();
  for (const auto& [node, reason] : reasons)
    w.begin_object().member("node", node).member("reason", reason).end_object();
  w.end_array();
}

std::string replica_comparison_body(const TopicPartition& id, const wire::ReplicaComparison& page) {
  const char* const if_no_difference = page.unchecked.empty() ? "equal" : "incomplete";
  json::Writer w;
  w.begin_object().member("topic", id.topic).member("partition", id.partition);
  w.member("result", page.differences.empty() ? if_no_difference : "different");
  w.member("bytes", page.bytes).key("differences").begin_array();
  for (const wire::ReplicaDifference& found : page.differences) {
    constexpr std::array kKinds{"damaged", "diverged", "consumer_state"};
    w.begin_object().member("kind", kKinds.at(static_cast<std::size_t>(found.kind)));
    write_nodes(w, "nodes", found.nodes);
    w.member("segment", found.segment).member("from_offset", found.from);
    w.member("to_offset", found.to).end_object();
  }
  w.end_array();
  write_node_reasons(w, "skipped", page.skipped);
  write_node_reasons(w, "unchecked", page.unchecked);
  w.member("next_page_token", page.next_page_token).end_object();
  return w.take() + "\n";
}

}  // namespace

Task<http::Response> verify_replicas(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const std::string topic(request.match.param("topic"));
  call.target = cat(topic, '/', request.match.param("partition"));
  const auto index = parse_number<std::uint32_t>(request.match.param("partition"));
  if (!index) co_return http::error_response(400, "invalid partition");
  auto token = parse_verify_replicas_query(http::Query(request.query()));
  if (!token) co_return fail(context.env.log, kVerifyReplicasOp, token.error());
  operations::Replicas* replicas = context.options.replicas;
  if (replicas == nullptr) {
    co_return http::error_response(409, "this node is not in a cluster, so it has no replicas");
  }
  const TopicPartition id{topic, PartitionId(*index)};
  const auto page = co_await replicas->compare(id, std::move(token).value());
  if (!page) co_return fail(context.env.log, kVerifyReplicasOp, page.error());
  co_return http::json_response(200, replica_comparison_body(id, page.value()));
}

}  // namespace narad::api
