// Handler for an operator's promotion of a replica.
#include <utility>

#include "internal/frontend/api/cluster/replica_json.h"
#include "internal/frontend/api/gate.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/operations/interface/replica_verdicts.h"
#include "internal/operations/interface/replicas.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

constexpr std::string_view kPromoteOp = "promote replica";
constexpr std::string_view kReplicasChanged =
    "the partition's replicas have changed since the check, so nothing was promoted; check again";

http::Response refuse_promotion(std::string_view rule, std::string_view detail) {
  Refusal refusal;
  refusal.code = rule;
  refusal.text = detail;
  refusal.reasons.push_back({refusal.code, refusal.text});
  return refuse(refusal);
}

// The replicas are shown as they were before the promotion.
std::string replica_promotion_body(const metastore::State& state, const TopicPartition& id,
                                   const Assignment& row, const operations::ReplicaSurvey& survey,
                                   const operations::PromotionVerdict& verdict, bool promoted) {
  json::Writer w;
  w.begin_object().member("topic", id.topic).member("partition", id.partition);
  w.member("owner", row.owner_node).member("version", row.changed_at);
  w.member("allowed", verdict.allowed()).member("promoted", promoted);
  if (verdict.allowed()) {
    w.member("to", verdict.to).member("next_offset", verdict.end);
    w.member("lost_at_least", verdict.lost_at_least).key("unchecked").begin_array();
    for (const std::string& node : verdict.unchecked) w.value(node);
    w.end_array();
    if (verdict.older_lost_below > Offset(0))
      w.member("older_lost_below", verdict.older_lost_below);
  } else {
    w.member("rule", verdict.rule).member("detail", verdict.detail);
  }
  write_replica_logs(w, state, row, survey);
  w.end_object();
  return w.take() + "\n";
}

}  // namespace

Task<http::Response> promote_replica(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const std::string topic(request.match.param("topic"));
  call.target = cat(topic, '/', request.match.param("partition"));
  const auto index = parse_number<std::uint32_t>(request.match.param("partition"));
  if (!index) co_return http::error_response(400, "invalid partition");
  const auto parsed = parse_promote_replica_query(http::Query(request.query()));
  if (!parsed) co_return fail(context.env.log, kPromoteOp, parsed.error());
  const PromoteReplicaQuery& query = parsed.value();
  if (query.dry_run) call.target += " (dry run)";
  if (!query.dry_run && !query.accept_loss) {
    co_return refuse_promotion("loss_not_accepted",
                               "a promotion can give up messages: see which with dry_run=1, and "
                               "confirm with accept_loss=1");
  }
  if (const auto current = co_await context.broker.catch_up(); !current) {
    co_return fail_write(context, call, kPromoteOp, current.error());
  }
  const TopicPartition id{topic, PartitionId(*index)};
  const metastore::ViewPtr view = context.broker.view();
  const Assignment* row = view->assignment(id.topic, id.partition);
  if (row == nullptr) {
    co_return view->topics.contains(topic) ? http::error_response(404, "partition not found")
                                           : topic_not_found_response();
  }
  if (query.version && *query.version != row->changed_at) {
    co_return refuse_promotion("changed", kReplicasChanged);
  }
  operations::Replicas* replicas = context.options.replicas;
  operations::ReplicaSurvey survey;
  if (replicas != nullptr && row->replicated()) survey = co_await replicas->survey(id, *row);
  operations::PromotionVerdict verdict = operations::judge_promotion(*row, survey, query.to);
  // A replica of a tiered log removes segments as the metastore says, without its owner's marks.
  if (verdict.lost_at_least > 0 || !verdict.unchecked.empty()) {
    verdict.older_lost_below = std::max(verdict.older_lost_below, row->remote.start);
  }
  if (!query.dry_run) {
    if (replicas == nullptr || !verdict.allowed()) {
      co_return refuse_promotion(verdict.rule, verdict.detail);
    }
    call.target +=
        cat(" from ", row->owner_node, " to ", verdict.to, ", giving up any messages from offset ",
            verdict.end, operations::and_older_messages(verdict.older_lost_below));
    metastore::PromoteReplica entry{id.topic, row->incarnation, id.partition, row->changed_at,
                                    verdict.to};
    const Result<> done = co_await replicas->promote(std::move(entry));
    if (!done && done.error().code() == Errc::conflict) {
      co_return refuse_promotion("changed", cat(kReplicasChanged, " (", done.error().text(), ')'));
    }
    if (!done) co_return fail_operation(context, call, kPromoteOp, done.error());
  }
  co_return http::json_response(
      200, replica_promotion_body(*view, id, *row, survey, verdict, !query.dry_run));
}

}  // namespace narad::api
