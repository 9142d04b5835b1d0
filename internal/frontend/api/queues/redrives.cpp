// Handlers that start, show and cancel the redrives of a dead-letter topic.
#include <utility>

#include "internal/core/model/names.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/queues/queue_routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/base/words.h"
#include "pkg/json/decode.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

// An empty list or null is refused, because the redrive would then move everything.
Result<std::vector<MessageId>> parse_redrive_ids(std::string text) {
  NARAD_TRY(const auto document, json::parse_body(std::move(text)));
  const json::Value list = document.root();
  if (!list.is(json::Kind::array) || list.size() == 0 || list.size() > kSearchIdsMax) {
    return bad_input(cat("ids must be a list of 1 to ", kSearchIdsMax,
                         " message ids; leave it out to move all messages"));
  }
  std::vector<MessageId> ids;
  for (std::size_t i = 0; i < list.size(); ++i) {
    const auto id = parse_message_id(json::as<std::string_view>(list.element(i)).value_or(""));
    if (!id) return bad_input(cat("ids[", i, "] is not the UUID of a message"));
    ids.push_back(*id);
  }
  return ids;
}

// Likewise, a filter must have a condition, and none may be empty or null.
Result<MessageFilter> parse_redrive_filter(std::string text) {
  NARAD_TRY(const auto document, json::parse_body(std::move(text)));
  const json::Value object = document.root();
  const Error useless = bad_input(
      "filter must be an object with texts for key, source, reason, contains or cause; leave it "
      "out to move all messages");
  if (!object.is(json::Kind::object) || object.size() == 0) return useless;
  for (std::size_t i = 0; i < object.size(); ++i) {
    if (!object.member(i).value.is(json::Kind::string)) return useless;
  }
  FilterFields fields;
  json::Decoder d(object, "filter");
  d.field("key", fields.key).field("source", fields.source).field("reason", fields.reason);
  d.field("contains", fields.contains).field("cause", fields.cause);
  NARAD_TRY(d.finish());
  return resolve_filter(fields);
}

std::string filter_json(const MessageFilter& filter) {
  json::Writer w;
  w.begin_object();
  if (!filter.key.empty()) w.member("key", filter.key);
  if (!filter.source.empty()) w.member("source", filter.source);
  if (!filter.reason.empty()) w.member("reason", filter.reason);
  if (!filter.contains.empty()) w.member("contains", filter.contains);
  if (filter.cause != 0) w.member("cause", to_hex16(filter.cause));
  return w.end_object().take();
}

std::vector<std::string> audit_details(const messages::RedriveRequest& request) {
  std::vector<std::string> details;
  if (!request.filter.empty()) details.push_back(cat("filter ", filter_json(request.filter)));
  if (request.count != 0) details.push_back(cat("count ", request.count));
  if (request.rate != 0) details.push_back(cat("rate ", request.rate));
  constexpr std::size_t kIdsOfDetail = 25;  // they stay within its limit
  for (std::size_t i = 0; i < request.ids.size(); ++i) {
    if (i % kIdsOfDetail == 0) details.emplace_back("ids");
    details.back() += cat(' ', to_string(request.ids[i]));
  }
  return details;
}

Result<messages::RedriveRequest> parse_redrive_request(std::string body) {
  messages::RedriveRequest out;
  if (body.empty()) return out;
  std::optional<std::int64_t> count, rate;
  NARAD_TRY(const auto document, json::parse_body(std::move(body)));
  std::optional<std::string> to;
  json::Decoder d(document.root());
  std::optional<std::string> ids, filter;
  d.field("to", to).field("count", count).field("rate", rate);
  d.raw("ids", ids).raw("filter", filter);
  NARAD_TRY(d.finish());
  if (ids && filter) return bad_input("give either ids or filter");
  if (filter) {
    NARAD_TRY(out.filter, parse_redrive_filter(std::move(*filter)));
  }
  if (ids) {
    NARAD_TRY(out.ids, parse_redrive_ids(std::move(*ids)));
  }
  if (to == "") return bad_input("to is empty: leave it out to move messages to their sources");
  out.to = to.value_or("");
  if (const auto valid = validate_topic_name(out.to); !out.to.empty() && !valid) {
    return valid.error().with_context("to");
  }
  if (count && *count < 1) return bad_input("count must be at least 1; leave it out to move all");
  if (rate && (*rate < 1 || std::cmp_greater(*rate, kRedriveRateMax))) {
    return bad_input(cat("rate must be 1 to ", kRedriveRateMax,
                         " messages per second; leave it out for no limit"));
  }
  out.count = static_cast<std::uint64_t>(count.value_or(0));
  out.rate = static_cast<std::uint64_t>(rate.value_or(0));
  return out;
}

// Only the partition's owner reports problems, so one that is down cannot say so itself.
std::string problem_of(const metastore::State& state, const std::string& topic, const Redrive& r) {
  const Assignment* row = r.running() ? state.assignment(topic, PartitionId(r.partition)) : nullptr;
  const metastore::Member* owner = row != nullptr ? state.members.find(row->owner_node) : nullptr;
  if (owner != nullptr && owner->status == metastore::MemberStatus::dead) {
    return cat("node ", owner->id, ", which owns partition ", r.partition, ", is down");
  }
  return r.running() || r.state == RedriveState::failed ? r.problem : "";
}

void write_redrive(json::Writer& w, const metastore::State& state, const std::string& topic,
                   const Redrive& r) {
  w.begin_object().member("id", r.id).member("topic", topic).member("state", to_string(r.state));
  if (!r.order.to.empty()) w.member("to", r.order.to);
  if (r.order.count != 0) w.member("count", r.order.count);
  if (r.order.rate != 0) w.member("rate", r.order.rate);
  if (!r.order.filter.empty()) w.key("filter").raw(filter_json(r.order.filter));
  if (!r.order.user.empty()) w.member("user", r.order.user);
  w.member("started_at_ms", r.order.started_at).member("total", r.order.total);
  w.member("moved", r.tally.moved)
      .member("refused", r.tally.refused)
      .member("skipped", r.tally.skipped);
  w.key("refusals").begin_array();
  for (const std::string& refusal : r.tally.refusals) w.value(refusal);
  w.end_array().key("unavailable_partitions").begin_array();
  for (const std::uint32_t partition : r.order.unavailable) w.value(partition);
  w.end_array();
  if (!r.order.ids.empty()) {
    w.key("ids").begin_array();
    for (const std::string& id : r.order.ids) w.value(id);
    w.end_array();
  }
  if (!r.order.ids.empty() || !r.order.missing_ids.empty()) {
    w.key("missing_ids").begin_array();
    for (const std::string& id : r.order.missing_ids) w.value(id);
    w.end_array();
  }
  if (const std::string problem = problem_of(state, topic, r); !problem.empty()) {
    w.member("problem", problem);
  }
  w.end_object();
}

http::Response redrive_response(Context& context, int status, const std::string& topic,
                                const Redrive& redrive) {
  json::Writer w;
  write_redrive(w, *context.broker.view(), topic, redrive);
  return http::json_response(status, w.take() + '\n');
}

http::Response preview_response(const std::string& topic, const messages::RedrivePreview& preview) {
  json::Writer w;
  w.begin_object().member("topic", topic).member("dry_run", true);
  w.member("total", preview.order.total).member("movable", preview.movable);
  w.member("complete", preview.complete).key("unavailable_partitions").begin_array();
  for (const std::uint32_t partition : preview.order.unavailable) w.value(partition);
  w.end_array().key("missing_ids").begin_array();
  for (const std::string& id : preview.order.missing_ids) w.value(id);
  return http::json_response(200, w.end_array().end_object().take() + '\n');
}

Result<RaftIndex> redrive_id_of(const http::Request& request) {
  const auto id = parse_number<std::int64_t>(request.match.param("id"));
  if (!id || *id < 1) return bad_input("the id of a redrive is a positive integer");
  return RaftIndex(static_cast<std::uint64_t>(*id));
}

}  // namespace

Task<http::Response> start_redrive(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  auto wanted = parse_redrive_request(std::move(request.body));
  if (!wanted) co_return fail(log, "redrive", wanted.error());
  const Result<bool> dry_run = parse_switch(http::Query(request.query()), "dry_run");
  if (!dry_run) co_return fail(log, "redrive", dry_run.error());
  const auto row = find_queue(context, request);
  if (!row) co_return fail(log, "redrive", row.error());
  const std::string& name = row.value()->topic.name;
  const Call& call = call_of(request);
  call.details = audit_details(wanted.value());
  const std::string_view remark = dry_run.value() ? " (dry run)" : "";
  call.target = cat(name, remark);
  if (const std::string& to = wanted.value().to; !to.empty()) {
    call.target = cat(name, " to ", to, remark);
    if (!security::may(call.caller, GrantAction::produce, to)) {
      co_return forbidden(
          cat("user ", security::name_of(call.caller), " has no produce grant that matches ", to));
    }
  }
  if (const std::size_t ids = wanted.value().ids.size(); ids > 0) {
    call.target = cat(call.target.empty() ? name : call.target, " (", counted(ids, "id"), ')');
    if (auto refusal = co_await refuse_below_level(context, kOneMessageFeatureLevel))
      co_return std::move(*refusal);
  }
  if ((dry_run.value() || !wanted.value().filter.empty()) &&
      context.broker.view()->feature_level < kCausesFeatureLevel) {
    if (auto refusal = co_await refuse_below_level(context, kCausesFeatureLevel))
      co_return std::move(*refusal);
  }
  wanted.value().user = security::name_of(call.caller);
  if (dry_run.value()) {
    const InFlightLimit::Permit permit(context.consumes, request, 1);
    if (!permit.granted()) co_return context.consumes.refusal();
    const auto preview =
        co_await context.options.queues->preview_redrive(row.value(), wanted.value());
    co_return preview ? preview_response(name, preview.value())
                      : fail(log, "redrive", preview.error());
  }
  const auto started = co_await context.options.queues->start_redrive(row.value(), wanted.value());
  if (!started) co_return fail_operation(context, call, "redrive", started.error());
  call.details.push_back(
      cat("redrive ", started.value().id, " of ", counted(started.value().order.total, "message")));
  co_return redrive_response(context, 202, name, started.value());
}

Task<http::Response> list_redrives(Context& context, http::Request request) {
  (void)co_await context.broker.catch_up();  // without a leader, the local state is shown
  const auto row = find_queue(context, request, false);
  if (!row) co_return fail(context.env.log, "list redrives", row.error());
  const Topic& topic = row.value()->topic;
  json::Writer w;
  w.begin_object().key("redrives").begin_array();
  for (auto redrive = topic.redrives.rbegin(); redrive != topic.redrives.rend(); ++redrive) {
    write_redrive(w, *context.broker.view(), topic.name, *redrive);
  }
  co_return http::json_response(200, w.end_array().end_object().take() + '\n');
}

Task<http::Response> get_redrive(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  const auto id = redrive_id_of(request);
  if (!id) co_return fail(log, "get redrive", id.error());
  if (context.broker.view()->applied < id.value()) {
    const auto current = co_await context.broker.catch_up();
    if (!current) co_return fail(log, "get redrive", current.error());
  }
  const auto row = find_queue(context, request, false);
  if (!row) co_return fail(log, "get redrive", row.error());
  const Topic& topic = row.value()->topic;
  const auto found = std::ranges::find(topic.redrives, id.value(), &Redrive::id);
  if (found == topic.redrives.end()) co_return http::error_response(404, "redrive not found");
  co_return redrive_response(context, 200, topic.name, *found);
}

Task<http::Response> cancel_redrive(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  const auto id = redrive_id_of(request);
  if (!id) co_return fail(log, "cancel redrive", id.error());
  const auto row = find_queue(context, request);
  if (!row) co_return fail(log, "cancel redrive", row.error());
  const auto ended = co_await context.options.queues->cancel_redrive(row.value(), id.value());
  if (!ended) co_return fail_operation(context, call_of(request), "cancel redrive", ended.error());
  co_return redrive_response(context, 200, row.value()->topic.name, ended.value());
}

}  // namespace narad::api
