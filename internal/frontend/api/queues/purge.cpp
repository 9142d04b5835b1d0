// POST /v1/topics/{topic}/purge and …/discard: settle all messages of a topic, or those that meet
// some conditions.
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/queues/queue_routes.h"
#include "internal/frontend/api/queues/redrive_request.h"
#include "internal/frontend/api/status.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

http::Response purge_response(std::string_view topic, bool dry_run,
                              const messages::PurgeReport& report) {
  json::Writer w;
  w.begin_object().member("topic", topic).member("dry_run", dry_run);
  w.member("messages", report.messages).member("complete", report.obstacles.empty());
  w.key("obstacles").begin_array();
  for (const std::string& obstacle : report.obstacles) w.value(obstacle);
  return http::json_response(200, w.end_array().end_object().take() + '\n');
}

}  // namespace

Task<http::Response> purge(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  const auto query = parse_purge_query(http::Query(request.query()));
  if (!query) co_return fail(log, "purge", query.error());
  const auto row = find_queue(context, request);
  if (!row) co_return fail(log, "purge", row.error());
  const std::string& name = row.value()->topic.name;
  const messages::PurgeRequest wanted{query.value().dry_run, query.value().partial,
                                      query.value().forget_ids};
  call_of(request).target = cat(name, wanted.forgets_ids ? " (with its deduplication ids)" : "");
  if (wanted.dry_run || wanted.partial)
    call_of(request).target += wanted.dry_run ? " (dry run)" : " (partial)";

  const auto report = co_await context.options.queues->purge(row.value(), wanted);
  if (!report) co_return fail(log, "purge", report.error());
  co_return purge_response(name, wanted.dry_run, report.value());
}

Task<http::Response> discard(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  const Call& call = call_of(request);
  // The count of the matches reveals what the messages contain.
  if (auto denied = check_right(Right::consume, request, call.caller, *context.broker.view()))
    co_return std::move(*denied);
  const auto parsed = parse_discard_query(http::Query(request.query()));
  if (!parsed) co_return fail(log, "discard", parsed.error());
  const DiscardQuery& query = parsed.value();
  const auto row = find_queue(context, request);
  if (!row) co_return fail(log, "discard", row.error());
  const Topic& topic = row.value()->topic;
  messages::DiscardRequest wanted{query.filter, query.state, std::nullopt, query.dry_run};
  call.target = cat(topic.name, query.dry_run ? " (dry run)" : "");
  call.details = {cat("filter ", filter_json(query.filter))};
  if (query.state) call.details.push_back(cat("state ", to_string(*query.state)));
  if (query.partition) {
    const auto partition = partition_in(topic, *query.partition);
    if (!partition) co_return fail(log, "discard", partition.error());
    wanted.partition = partition.value();
    call.details.push_back(cat("partition ", partition.value()));
  }
  const auto report = co_await context.options.queues->discard(row.value(), std::move(wanted));
  if (!report) co_return fail(log, "discard", report.error());
  co_return purge_response(topic.name, query.dry_run, report.value());
}

}  // namespace narad::api
