// GET /v1/backlog: the backlog of a page of topics.
#include "internal/messages/interface/backlogs.h"

#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

std::string backlog_body(const std::vector<metastore::TopicRowPtr>& rows,
                         const messages::BacklogSummary& summary,
                         std::string_view next_page_token) {
  json::Writer w;
  w.begin_object().member("next_page_token", next_page_token).key("topics").begin_array();
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const messages::TopicBacklog& backlog = summary.topics[i];
    w.begin_object()
        .member("name", rows[i]->topic.name)
        .member("id", to_hex16(rows[i]->topic.incarnation.value()))
        .member("partitions", std::uint64_t{rows[i]->assignments.size()})
        .member("partitions_unavailable", backlog.partitions_unavailable)
        .member("backlog", backlog.messages)
        .member("in_flight", backlog.in_flight)
        .member("size_bytes", backlog.size_bytes)
        .member("oldest_age_seconds", backlog.oldest_age_ms / 1000)
        .member("ready", backlog.ready())
        .member("delayed", backlog.delayed)
        .member("exhausted", backlog.exhausted)
        .member("complete", backlog.partitions_unavailable == 0)
        .end_object();
  }
  w.end_array().key("unavailable_nodes").begin_array();
  for (const auto& [node, error] : summary.unavailable_nodes) {
    w.begin_object().member("node", node).member("error", error).end_object();
  }
  w.end_array().end_object();
  return w.take() + '\n';
}

}  // namespace

Task<http::Response> list_backlog(Context& context, http::Request request) {
  auto query = parse_list_query(http::Query(request.query()));
  if (!query) co_return fail(context.env.log, "list backlog", query.error());
  if (context.options.backlogs == nullptr) {
    co_return http::error_response(503, "this node does not track the backlog of topics");
  }
  // Fetch one extra row to find out whether there is another page.
  auto rows =
      context.broker.view()->topics.after(query.value().page_token, query.value().limit + 1);
  std::string next;
  if (rows.size() > query.value().limit) {
    rows.pop_back();
    next = rows.back()->topic.name;
  }
  std::erase_if(rows, [&](const metastore::TopicRowPtr& row) {
    return !may_read(context.options, call_of(request).caller, row->topic);
  });
  const messages::BacklogSummary summary = co_await context.options.backlogs->summarize(rows);
  co_return http::json_response(200, backlog_body(rows, summary, next));
}

}  // namespace narad::api
