// GET /v1/topics/{topic}/causes: a topic's dead letters, counted by source and cause.
#include <algorithm>
#include <map>

#include "internal/frontend/api/queues/queue_routes.h"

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

std::string causes_body(Context& context, const http::Request& /*request*/, const Topic& topic,
                        const PeekQuery& /*query*/, const messages::PeekedMessages& found) {
  json::Writer w;
  w.begin_object().member("topic", topic.name).key("causes").begin_array();
  for (const auto& [id, cause] : by_size(*context.broker.view(), found.counts)) {
    const std::string pattern = pattern_of(cause.detail, Grouping::values);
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
  return serve_page(context, std::move(request), "count causes", kCausesPageTime, causes_body);
}

}  // namespace narad::api
