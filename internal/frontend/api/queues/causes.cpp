// GET /v1/topics/{topic}/causes: a topic's dead letters, counted by source and cause.
#include <algorithm>
#include <map>

#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/queues/queue_routes.h"
#include "internal/frontend/api/status.h"

namespace narad::api {
namespace {

constexpr std::chrono::seconds kCausesPageTime{2};

// Joins the incarnations of each source. Only the present one counts as `ready`.
std::vector<std::pair<std::uint64_t, Cause>> by_size(const metastore::State& state,
                                                     const CauseCounts& counts) {
  std::map<std::uint64_t, Cause> joined;
  for (const auto& [name, found] : counts.causes) {
    Cause cause = found;
    const metastore::TopicRow* source = state.topics.find(cause.source);
    if (source == nullptr || source->topic.incarnation != name.second) cause.ready = 0;
    joined[name.first].add(cause);
  }
  std::vector<std::pair<std::uint64_t, Cause>> causes(joined.begin(), joined.end());
  std::ranges::sort(causes, std::greater(),
                    [](const auto& one) { return std::pair(one.second.messages, ~one.first); });
  return causes;
}

std::string causes_body(const metastore::State& state, const Topic& topic,
                        const messages::PeekedMessages& found) {
  json::Writer w;
  w.begin_object().member("topic", topic.name).key("causes").begin_array();
  for (const auto& [id, cause] : by_size(state, found.counts)) {
    const std::string pattern = pattern_of(cause.detail);
    const std::string_view reason = cause.source.empty() ? ""
                                    : cause.rejected     ? "rejected"
                                                         : "max_deliveries";
    w.begin_object()
        .member("id", to_hex16(id))
        .member("source", cause.source)
        .member("reason", reason);
    w.member("detail", cause.varies ? pattern : cause.detail).member("pattern", pattern);
    w.member("messages", cause.messages).member("returnable", cause.ready);
    w.member("first_at_ms", cause.first_at).member("last_at_ms", cause.last_at).end_object();
  }
  std::uint64_t others = 0;
  for (const auto& [source, cause] : found.counts.others) others += cause.messages;
  w.end_array().member("other_messages", others).member("examined", found.examined);
  write_page_end(w, found);
  return w.end_object().take() + '\n';
}

}  // namespace

Task<http::Response> list_causes(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  const auto parsed = parse_peek_query(http::Query(request.query()));
  if (!parsed) co_return fail(log, "count causes", parsed.error());
  const PeekQuery& query = parsed.value();
  const auto row = find_queue(context, request);
  if (!row) co_return fail(log, "count causes", row.error());
  const auto partition = partition_in(row.value()->topic, query.partition);
  if (!partition) co_return fail(log, "count causes", partition.error());

  const InFlightLimit::Permit permit(context.consumes, request, query.limit);
  if (!permit.granted()) co_return context.consumes.refusal();
  const messages::PeekRequest wanted{{partition.value(), query.offset},
                                     query.one_partition,
                                     query.limit,
                                     query.state,
                                     query.filter,
                                     kCausesPageTime};
  const auto found = co_await context.options.queues->peek(row.value(), wanted);
  if (!found) co_return fail(log, "count causes", found.error());
  http::Response response = http::json_response(
      200, causes_body(*context.broker.view(), row.value()->topic, found.value()));
  response.no_store = true;
  co_return response;
}

}  // namespace narad::api
