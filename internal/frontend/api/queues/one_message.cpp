// Handlers that show, delete and reschedule the message with a given id.
#include "internal/core/model/messages/attributes.h"
#include "internal/frontend/api/messages/batch.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/queues/queue_routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/base/rfc3339.h"
#include "pkg/json/decode.h"

namespace narad::api {
namespace {

struct NamedMessage {
  metastore::TopicRowPtr row;
  messages::MessageName name;
  bool base64 = false;
};

Result<NamedMessage> named_message(Context& context, const http::Request& request) {
  const std::optional<MessageId> id = parse_message_id(request.match.param("id"));
  if (!id) return bad_input("the id of a message is a UUID other than all zeros");
  NARAD_TRY(const MessageQuery query, parse_message_query(http::Query(request.query())));
  NamedMessage out{nullptr, {*id, std::nullopt, query.offset}, query.base64};
  NARAD_TRY(out.row, find_queue(context, request));
  if (query.partition) {
    NARAD_TRY(out.name.partition, partition_in(out.row->topic, *query.partition));
  }
  return out;
}

Result<std::chrono::milliseconds> parse_new_delay(std::string body, UnixMillis now,
                                                  std::optional<bool>& force) {
  std::optional<std::int64_t> delay_ms;
  std::optional<std::string> deliver_at;
  NARAD_TRY(const auto document, json::parse_body(body.empty() ? "{}" : std::move(body)));
  json::Decoder d(document.root());
  d.field("delay_ms", delay_ms).field("deliver_at", deliver_at).field("force", force);
  NARAD_TRY(d.finish());
  if (delay_ms.has_value() == deliver_at.has_value())
    return bad_input(R"(give either delay_ms or deliver_at; {"delay_ms":0} means now)");
  if (deliver_at) {
    const Result<UnixMillis> due = parse_rfc3339(*deliver_at);
    if (!due) return due.error().with_context("deliver_at");
    return delay_until(due.value(), now);
  }
  if (*delay_ms >= 0 && *delay_ms <= kMessageDelayMax.count())
    return std::chrono::milliseconds(*delay_ms);
  return delay_out_of_range();
}

// Without a `delay`, the message is deleted. REQUIRES: `request` outlives the task.
Task<http::Response> change_message(Context& context, const http::Request& request,
                                    std::optional<std::chrono::milliseconds> delay,
                                    bool force = false) {
  const char* const op = delay ? "reschedule" : "delete message";
  const auto named = named_message(context, request);
  if (!named) co_return fail(context.env.log, op, named.error());
  const auto& [row, name, base64] = named.value();
  const Call& call = call_of(request);
  call.target = cat(row->topic.name, ' ', to_string(name.id));
  if (delay) call.target += cat(" (due in ", format_duration(*delay), force ? ", forced)" : ")");
  const InFlightLimit::Permit permit(context.consumes, request, 1);
  if (!permit.granted()) co_return context.consumes.refusal();
  const Result<void> changed = co_await context.options.queues->change(row, name, delay, force);
  if (changed) co_return http::empty_response(204);
  call.outcome_unknown = changed.error().code() == Errc::unknown_outcome;
  co_return fail(context.env.log, op, changed.error());
}

}  // namespace

Task<http::Response> get_message(Context& context, http::Request request) {
  const auto named = named_message(context, request);
  if (!named) co_return fail(context.env.log, "get message", named.error());
  const auto& [row, name, base64] = named.value();
  const InFlightLimit::Permit permit(context.consumes, request, 1);
  if (!permit.granted()) co_return context.consumes.refusal();
  const auto found = co_await context.options.queues->find(row, name);
  const UnixMillis now = context.env.clock.wall_millis();
  http::Response response =
      found ? http::json_response(200, peeked_json(call_of(request).caller, row->topic,
                                                   found.value(), {.base64 = base64}, now) +
                                           '\n')
            : fail(context.env.log, "get message", found.error());
  response.no_store = true;
  co_return response;
}

Task<http::Response> delete_message(Context& context, http::Request request) {
  co_return co_await change_message(context, request, std::nullopt);
}

Task<http::Response> reschedule_message(Context& context, http::Request request) {
  std::optional<bool> force;
  const auto delay =
      parse_new_delay(std::move(request.body), context.env.clock.wall_millis(), force);
  if (!delay) co_return fail(context.env.log, "reschedule", delay.error());
  co_return co_await change_message(context, request, delay.value(), force.value_or(false));
}

}  // namespace narad::api
