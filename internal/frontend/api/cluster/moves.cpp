// Handlers that list, start, abort, pause and resume partition moves.
#include "internal/core/model/topics/replica_moves.h"
#include "internal/frontend/api/cluster/convergence.h"
#include "internal/frontend/api/cluster/move_json.h"
#include "internal/frontend/api/gate.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::api {
namespace {

// A destination that takes longer to report is shown as not responding.
constexpr Nanos kReportDeadline = std::chrono::milliseconds(1500);

// Returns a 409 that includes the partition's current owner and destination.
http::Response refuse_move_request(const metastore::MoveRefusal& why, const Assignment& now) {
  Refusal refusal;
  refusal.text = why.detail;
  refusal.code = why.rule;
  refusal.reasons.push_back({why.rule, why.detail});
  refusal.more = {{"owner", now.owner_node}, {"target", ends_of(now).to.node}};
  return refuse(refusal);
}

std::string aborted_by(const security::Caller& caller) {
  const std::string_view name = security::name_of(caller);
  return cat(metastore::kAbortedBy, name.empty() ? std::string_view("an operator") : name);
}

Task<http::Response> pause_or_resume(Context& context, const Call& call,
                                     metastore::PauseRequest params) {
  const std::string_view op = params.pause ? "pause moves" : "resume moves";
  auto answer = co_await context.admin.pause_moves(params);
  if (!answer) co_return fail_operation(context, call, op, answer.error());
  const metastore::PauseAnswer& a = answer.value();
  if (a.refusal) co_return refuse_move_request(*a.refusal, a.now);
  co_return http::json_response(200, pause_body(*context.broker.view(), params, a));
}

Task<http::Response> pause_one(Context& context, http::Request request, bool pause) {
  const Call& call = call_of(request);
  metastore::PauseRequest params;
  params.pause = pause;
  params.partition.emplace().topic = std::string(request.match.param("topic"));
  call.target = cat(params.partition->topic, '/', request.match.param("partition"));
  const auto index = parse_number<std::uint32_t>(request.match.param("partition"));
  if (!index) co_return http::error_response(400, "invalid partition");
  params.partition->partition = PartitionId(*index);
  co_return co_await pause_or_resume(context, call, std::move(params));
}

Task<http::Response> pause_many(Context& context, http::Request request, bool pause) {
  const Call& call = call_of(request);
  auto node = parse_pause_query(http::Query(request.query()));
  if (!node) co_return fail(context.env.log, "pause moves", node.error());
  metastore::PauseRequest params;
  params.pause = pause;
  params.node = std::move(node.value());
  call.target = params.node.empty() ? std::string("all") : params.node;
  co_return co_await pause_or_resume(context, call, std::move(params));
}

}  // namespace

Task<http::Response> list_moves(Context& context, http::Request request) {
  auto query = parse_moves_query(http::Query(request.query()));
  if (!query) co_return fail(context.env.log, "list moves", query.error());
  const metastore::ViewPtr view = context.broker.view();
  MovesShown shown;
  shown.topic = query.value().topic;
  shown.node = query.value().node;
  if (query.value().history) shown.history = query.value().limit;
  operations::ReportsByNode reports;
  if (query.value().detail) {
    const auto nodes = destinations(*view, shown);
    std::vector<std::string> asked(nodes.begin(), nodes.end());
    reports = co_await context.admin.move_reports(std::move(asked), kReportDeadline);
    shown.reports = &reports;
  }
  co_return http::json_response(200, moves_body(*view, shown));
}

Task<http::Response> get_move(Context& context, http::Request request) {
  const auto id = parse_number<std::uint64_t>(request.match.param("id"));
  if (!id) co_return http::error_response(400, "the move id must be a number");
  const metastore::ViewPtr view = context.broker.view();
  const RaftIndex move_id(*id);
  operations::ReportsByNode reports;
  if (std::string node = destination_of(*view, move_id); !node.empty()) {
    std::vector<std::string> asked{std::move(node)};
    reports = co_await context.admin.move_reports(std::move(asked), kReportDeadline);
  }
  const auto body = move_body(*view, move_id, reports);
  if (body) co_return http::json_response(200, *body);
  co_return http::error_response(
      404, cat("no move ", move_id, " is known: the history keeps the last ", metastore::kMovesKept,
               " moves"));
}

Task<http::Response> start_move(Context& context, http::Request request) {
  const Call& call = call_of(request);
  auto params = parse_move_request(std::move(request.body));
  if (!params) co_return fail(context.env.log, "start move", params.error());
  const TopicPartition partition = params.value().partition;
  const metastore::MoveRequest& asked = params.value();
  call.target = cat(to_string(partition), " to ",
                    !asked.replicas.empty() ? joined(asked.replicas)
                    : asked.to.empty()      ? "its node"
                                            : asked.to,
                    asked.disk.empty() ? "" : ", disk ", asked.disk);
  const std::uint64_t rate = asked.max_bytes_per_second;
  auto answer = co_await context.admin.start_move(std::move(params.value()));
  if (!answer) co_return fail_operation(context, call, "start move", answer.error());
  using metastore::StartOutcome;
  const metastore::StartAnswer& a = answer.value();
  if (a.outcome == StartOutcome::refused) co_return refuse_move_request(a.refusal, a.now);
  if (a.outcome == StartOutcome::on_its_way && rate != 0 && rate != a.now.move_rate) {
    const metastore::MoveRefusal refusal{
        Errc::conflict, "rate_differs",
        cat("move ", a.move_id,
            " is already taking the partition there, and its rate limit cannot "
            "be changed: abort it and start it again, or set the cluster throttle")};
    co_return refuse_move_request(refusal, a.now);
  }
  const bool changed = a.outcome == StartOutcome::started || a.outcome == StartOutcome::given;
  std::optional<TooSlow> slow;
  if (a.outcome == StartOutcome::started && (!a.now.replicated() || copies_a_replica(a.now)))
    slow = co_await too_slow(context, partition, a.now);
  co_return http::json_response(changed ? 202 : 200, start_body(partition, a, slow));
}

Task<http::Response> abort_move(Context& context, http::Request request) {
  const Call& call = call_of(request);
  metastore::AbortRequest params;
  params.partition.topic = std::string(request.match.param("topic"));
  call.target = cat(params.partition.topic, '/', request.match.param("partition"));
  const auto index = parse_number<std::uint32_t>(request.match.param("partition"));
  if (!index) co_return http::error_response(400, "invalid partition");
  params.partition.partition = PartitionId(*index);
  auto target = parse_abort_query(http::Query(request.query()));
  if (!target) co_return fail(context.env.log, "abort move", target.error());
  params.target = std::move(target.value());
  const TopicPartition partition = params.partition;
  auto answer = co_await context.admin.abort_move(std::move(params), aborted_by(call.caller));
  if (!answer) co_return fail_operation(context, call, "abort move", answer.error());
  const metastore::AbortAnswer& a = answer.value();
  if (a.read.moving()) {
    call.target = cat(to_string(partition), " to ", ends_of(a.read).to.node);
  }
  if (!a.aborted) co_return refuse_move_request(a.refusal, a.now);
  co_return http::json_response(202, abort_body(*context.broker.view(), partition, a));
}

Task<http::Response> pause_move(Context& context, http::Request request) {
  return pause_one(context, std::move(request), true);
}
Task<http::Response> resume_move(Context& context, http::Request request) {
  return pause_one(context, std::move(request), false);
}
Task<http::Response> pause_moves(Context& context, http::Request request) {
  return pause_many(context, std::move(request), true);
}
Task<http::Response> resume_moves(Context& context, http::Request request) {
  return pause_many(context, std::move(request), false);
}

}  // namespace narad::api
