// Handlers that start, show and cancel the redrives of a dead-letter topic.
#include <utility>

#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/queues/queue_routes.h"
#include "internal/frontend/api/queues/redrive_request.h"
#include "internal/frontend/api/status.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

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
