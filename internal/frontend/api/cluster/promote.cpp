// The handler that promotes the incomplete copy of a move whose source is dead.
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/operations/interface/replica_verdicts.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

using wire::PromoteOutcome;

std::string promotion_body(const TopicPartition& partition, const wire::Promotion& p) {
  json::Writer w;
  w.begin_object()
      .member("topic", partition.topic)
      .member("partition", partition.partition)
      .member("id", p.move_id)
      .member("from", p.source)
      .member("to", p.target)
      .member("outcome", to_string(p.outcome))
      .member("dead_mark", p.dead_mark)
      .member("wait_ms", p.wait_ms)
      .member("records", p.copy.records)
      .member("first_offset", p.copy.first)
      .member("end_offset", p.copy.end)
      .member("source_high_watermark", p.copy.source_hwm)
      .member("acked_below", p.copy.acked_below)
      .member("missing_records", p.copy.missing_records);
  if (p.copy.older_lost_below > Offset(0)) w.member("older_lost_below", p.copy.older_lost_below);
  w.key("missing").begin_array();
  for (const OffsetRange& range : p.copy.missing) {
    w.begin_object().member("first_offset", range.from).member("end_offset", range.to).end_object();
  }
  w.end_array().end_object();
  return w.take() + "\n";
}

std::string loss_summary(const wire::Promotion& p) {
  return cat("records kept: ", p.copy.records, "; known to be missing: ", p.copy.missing_records,
             operations::and_older_messages(p.copy.older_lost_below));
}

http::Response refuse_promotion(const wire::Promotion& p, std::string rule, std::string detail) {
  return refuse({detail, rule, {{rule, detail}}, {{"owner", p.source}, {"target", p.target}}});
}

}  // namespace

Task<http::Response> promote_move(Context& context, http::Request request) {
  constexpr std::string_view kOperation = "promote move";
  const Call& call = call_of(request);
  const std::string topic(request.match.param("topic"));
  call.target = cat(topic, '/', request.match.param("partition"));
  const auto index = parse_number<std::uint32_t>(request.match.param("partition"));
  if (!index) co_return http::error_response(400, "invalid partition");
  const auto query = parse_promote_query(http::Query(request.query()));
  if (!query) co_return fail(context.env.log, kOperation, query.error());
  const bool dry_run = query.value().dry_run;
  if (dry_run) call.target += " (dry run)";
  const TopicPartition partition{topic, PartitionId(*index)};
  wire::PromoteRequest params = query.value().request;
  params.partition = partition;
  params.accept_loss = params.accept_loss && !dry_run;
  params.by = security::name_of(call.caller);

  const auto answer = co_await context.admin.promote_move(std::move(params));
  if (!answer) co_return fail_operation(context, call, kOperation, answer.error());
  const wire::Promotion& p = answer.value();
  if (p.outcome == PromoteOutcome::refused) co_return refuse_promotion(p, p.rule, p.detail);
  if (p.outcome == PromoteOutcome::planned && !dry_run) {
    co_return refuse_promotion(
        p, "loss_not_accepted",
        cat("promoting the copy gives up records (", loss_summary(p),
            "; later commits are unknown). See the details with dry_run=true, and confirm with "
            "accept_loss=true"));
  }
  if (!dry_run)
    call.target = cat(to_string(partition), " to ", p.target, " (", loss_summary(p), ')');
  const int status = p.outcome == PromoteOutcome::promoting ? 202 : 200;
  co_return http::json_response(status, promotion_body(partition, p));
}

}  // namespace narad::api
