// POST /v1/topics/{topic}/purge: settles every message that the topic has accepted.
#include "internal/core/model/feature_level.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/queues/queue_routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/json/writer.h"

namespace narad::api {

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
  if (wanted.forgets_ids) {
    if (auto refusal = co_await refuse_below_level(context, kWindowMarksFeatureLevel))
      co_return std::move(*refusal);
  }

  const auto report = co_await context.options.queues->purge(row.value(), wanted);
  if (!report) co_return fail(log, "purge", report.error());
  json::Writer w;
  w.begin_object().member("topic", name).member("dry_run", wanted.dry_run);
  w.member("messages", report.value().messages)
      .member("complete", report.value().obstacles.empty());
  w.key("obstacles").begin_array();
  for (const std::string& obstacle : report.value().obstacles) w.value(obstacle);
  co_return http::json_response(200, w.end_array().end_object().take() + '\n');
}

}  // namespace narad::api
