// Handlers for decommission, forget, safe-to-stop, rebalance and explain.
#include "internal/core/model/topics/replica_moves.h"
#include "internal/frontend/api/cluster/convergence.h"
#include "internal/frontend/api/cluster/operation_json.h"
#include "internal/frontend/api/cluster/replica_json.h"
#include "internal/frontend/api/gate.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/frontend/responses/placement.h"
#include "internal/operations/interface/replicas.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

// Converts a conflict error into a 409 refusal that names `rule`.
http::Response refuse_with(std::string_view rule, const Error& why) {
  Refusal refusal;
  refusal.text = std::string(why.text());
  refusal.code = std::string(rule);
  refusal.reasons.push_back({refusal.code, refusal.text, refusal.code});
  return refuse(refusal);
}

Task<http::Response> show_verdict(Context& context, const Call& call, std::string node,
                                  DrainQuery query) {
  auto verdict = co_await context.admin.drain_verdict(std::move(node), query.wal_lost);
  if (!verdict && verdict.error().code() == Errc::conflict) {
    co_return refuse_with("alive", verdict.error());  // same as without dry_run
  }
  if (!verdict) co_return fail_operation(context, call, "check member", verdict.error());
  std::vector<std::string> asked{verdict.value().node};
  const operations::QuarantineByNode kept =
      co_await context.admin.quarantine(std::move(asked), kQuarantineDeadline);
  co_return http::json_response(200,
                                verdict_body(verdict.value(), context.admin.cluster_info(), kept));
}

}  // namespace

Task<http::Response> decommission(Context& context, http::Request request) {
  const Call& call = call_of(request);
  std::string node(request.match.param("id"));
  auto query = parse_drain_query(http::Query(request.query()));
  if (!query) co_return fail(context.env.log, "decommission member", query.error());
  const bool wal_lost = query.value().wal_lost;
  if (query.value().dry_run) {
    call.target = cat(node, " (dry run)");
    co_return co_await show_verdict(context, call, std::move(node), query.value());
  }
  if (wal_lost) call.target = cat(node, ", giving up its ingress WAL");
  auto outcome = co_await context.admin.decommission(std::move(node), wal_lost);
  if (!outcome && outcome.error().code() == Errc::conflict) {
    co_return refuse_with("alive", outcome.error());
  }
  if (!outcome) co_return fail_operation(context, call, "decommission member", outcome.error());
  if (!outcome.value().accepted) co_return refuse(hopeless_drain(outcome.value().verdict));
  co_return http::empty_response(204);
}

Task<http::Response> cancel_decommission(Context& context, http::Request request) {
  const Call& call = call_of(request);
  std::string node(request.match.param("id"));
  std::string asked = node;
  auto cancelled = co_await context.admin.cancel_decommission(std::move(asked));
  if (!cancelled && cancelled.error().code() == Errc::conflict) {
    const bool there = context.broker.view()->members.contains(node);
    co_return refuse_with(there ? "leaving" : "left", cancelled.error());
  }
  if (!cancelled) co_return fail_operation(context, call, "cancel decommission", cancelled.error());
  co_return http::empty_response(204);
}

Task<http::Response> forget_server(Context& context, http::Request request) {
  std::string node(request.match.param("id"));
  const auto server = co_await context.admin.forget_server(std::move(node));
  if (!server) co_return fail_operation(context, call_of(request), "forget server", server.error());
  json::Writer w;
  w.begin_object().member("id", server.value().id).member("voter", server.value().voter);
  w.end_object();
  co_return http::json_response(200, w.take() + "\n");
}

Task<http::Response> safe_to_stop(Context& context, http::Request request) {
  std::string node(request.match.param("id"));
  auto verdict = co_await context.admin.safe_to_stop(std::move(node));
  if (!verdict) co_return fail_write(context, call_of(request), "check member", verdict.error());
  co_return http::json_response(200, stop_body(verdict.value()));
}

Task<http::Response> hold_for_stop(Context& context, http::Request request) {
  const Call& call = call_of(request);
  std::string node(request.match.param("id"));
  const auto hold_ms = parse_hold_query(http::Query(request.query()));
  if (!hold_ms) co_return fail(context.env.log, "hold member", hold_ms.error());
  call.target = cat(node, " for ", hold_ms.value(), " ms");
  auto verdict = co_await context.admin.hold_for_stop(std::move(node), hold_ms.value());
  if (!verdict) co_return fail_operation(context, call, "hold member", verdict.error());
  co_return http::json_response(200, stop_body(verdict.value()));
}

Task<http::Response> release_member(Context& context, http::Request request) {
  const Call& call = call_of(request);
  std::string node(request.match.param("id"));
  auto released = co_await context.admin.release(std::move(node));
  if (!released) co_return fail_operation(context, call, "release member", released.error());
  co_return http::empty_response(204);
}

Task<http::Response> rebalance(Context& context, http::Request request) {
  const Call& call = call_of(request);
  auto dry_run = parse_rebalance_query(http::Query(request.query()));
  if (!dry_run) co_return fail(context.env.log, "rebalance", dry_run.error());
  call.target = dry_run.value() ? "all partitions (dry run)" : "all partitions";
  auto outcome = co_await context.admin.rebalance(dry_run.value());
  if (!outcome) co_return fail_operation(context, call, "rebalance", outcome.error());
  co_return http::json_response(
      200, to_body(responses::RebalanceBody{outcome.value(), dry_run.value()}));
}

Task<http::Response> explain(Context& context, http::Request request) {
  const auto index = parse_number<std::uint32_t>(request.match.param("partition"));
  if (!index) co_return http::error_response(400, "invalid partition");
  TopicPartition partition{std::string(request.match.param("topic")), PartitionId(*index)};
  auto explanation = co_await context.admin.explain(partition);
  if (!explanation) co_return fail_write(context, call_of(request), "explain", explanation.error());
  const Explanation& e = explanation.value();
  // Check the convergence of the running move, or of the move that the next pass would start.
  Assignment move;
  if (const auto view = context.broker.view(); e.used) {
    const Assignment* row = view->assignment(partition.topic, partition.partition);
    if (row != nullptr) move = *row;
  }
  if (move.target_node.empty()) move.target_node = e.would_go_to;
  std::optional<TooSlow> slow;
  if (!move.owner_node.empty() && (!move.target_node.empty() || copies_a_replica(move))) {
    slow = co_await too_slow(context, partition, std::move(move));
  }
  json::Writer w;
  json::append(w.begin_object(), responses::ExplanationBody{e, slow}, responses::describe);
  const metastore::ViewPtr view = context.broker.view();
  const Assignment* row = view->assignment(partition.topic, partition.partition);
  if (row != nullptr && row->replicated() && context.options.replicas != nullptr) {
    const operations::ReplicaSurvey survey =
        co_await context.options.replicas->survey(partition, *row);
    write_replication(w, *view, partition, survey);
  }
  w.end_object();
  co_return http::json_response(200, w.take() + "\n");
}

}  // namespace narad::api
