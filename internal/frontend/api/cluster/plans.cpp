// Handlers for plans, pins and the layout. internal/placement/plans does the work and defines the
// bodies.
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/placement/plans/plan_service.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

using metastore::State;
using plans::Service;
using Freshness = Service::Freshness;

std::string user_of(const Call& call) { return std::string(security::name_of(call.caller)); }

Result<RaftIndex> plan_id(const http::Request& request) {
  const auto id = parse_number<std::uint64_t>(request.match.param("id"));
  if (!id) return Error(Errc::invalid_argument, "invalid plan id");
  return RaftIndex(*id);
}

http::Response json_line(int status, std::string body) {
  body += '\n';
  return http::json_response(status, std::move(body));
}

http::Response respond(Context& context, std::string_view op, Result<std::string> body) {
  if (!body) return fail(context.env.log, op, body.error());
  return json_line(200, std::move(body.value()));
}

template <class T>
http::Response respond(Context& context, const Call& call, std::string_view op,
                       const Result<T>& outcome) {
  if (!outcome) return fail_operation(context, call, op, outcome.error());
  return json_line(200, plans::encode(outcome.value()));
}

// Responds with what `describe` says about the plan in the path.
using DescribePlan = Result<std::string> (*)(const State&, RaftIndex);
Task<http::Response> read_plan(Context& context, http::Request request, DescribePlan describe) {
  const Result<RaftIndex> id = plan_id(request);
  if (!id) co_return fail(context.env.log, "read plan", id.error());
  Service::Reader reader = [describe, plan = id.value()](const State& s) {
    return describe(s, plan);
  };
  co_return respond(context, "read plan",
                    co_await context.plans->read(Freshness::confirmed, std::move(reader)));
}

// Responds with what `describe` says about the plan in the body.
using DescribeRequest = std::string (*)(const State&, const plans::PlanRequest&);
Task<http::Response> examine(Context& context, http::Request request, DescribeRequest describe) {
  const auto parsed = co_await context.plans->parse(std::move(request.body));
  if (!parsed) co_return fail(context.env.log, "read plan", parsed.error());
  Service::Reader reader = [describe,
                            plan = parsed.value()](const State& s) -> Result<std::string> {
    return describe(s, *plan);
  };
  co_return respond(context, "read plan",
                    co_await context.plans->read(Freshness::confirmed, std::move(reader)));
}

Task<http::Response> set_pins(Context& context, http::Request request, bool pinned) {
  const Call& call = call_of(request);
  auto parsed = plans::decode<plans::PinRequest>(std::move(request.body));
  if (!parsed) co_return fail(context.env.log, "change pins", parsed.error());
  const plans::PinRequest& pins = parsed.value();
  call.target = pins.topic.empty() ? "all topics" : pins.topic;
  if (pins.partition) call.target += cat('/', *pins.partition);
  co_return respond(context, call, "change pins", co_await context.plans->set_pins(pins, pinned));
}

}  // namespace

Task<http::Response> get_layout(Context& context, http::Request request) {
  const auto query = parse_layout_query(http::Query(request.query()));
  if (!query) co_return fail(context.env.log, "read layout", query.error());
  const Freshness freshness = query.value().stale ? Freshness::local : Freshness::confirmed;
  co_return respond(context, "read layout",
                    co_await context.plans->layout(freshness, query.value().sizes));
}

Task<http::Response> list_plans(Context& context, http::Request) {
  Service::Reader reader = [](const State& state) -> Result<std::string> {
    return plans::encode(plans::summaries_of(state));
  };
  // Like the list of moves, this list is available without a leader.
  co_return respond(context, "list plans",
                    co_await context.plans->read(Freshness::local, std::move(reader)));
}

Task<http::Response> get_plan(Context& context, http::Request request) {
  return read_plan(context, std::move(request),
                   [](const State& s, RaftIndex id) -> Result<std::string> {
                     NARAD_TRY(const metastore::PlanRow* plan, plans::started_plan(s, id));
                     return plans::encode(plans::summary_of(s, *plan));
                   });
}

Task<http::Response> verify_plan(Context& context, http::Request request) {
  return read_plan(context, std::move(request),
                   [](const State& s, RaftIndex id) -> Result<std::string> {
                     NARAD_TRY(const plans::Verification entries, plans::verify_plan(s, id));
                     return plans::encode(entries);
                   });
}

Task<http::Response> revert_plan(Context& context, http::Request request) {
  return read_plan(context, std::move(request),
                   [](const State& s, RaftIndex id) -> Result<std::string> {
                     NARAD_TRY(const plans::PlanRequest back, plans::revert_of(s, id));
                     return plans::encode(back);
                   });
}

Task<http::Response> check_plan(Context& context, http::Request request) {
  return examine(context, std::move(request), [](const State& s, const plans::PlanRequest& plan) {
    return plans::encode(plans::check_plan(s, plan).check);
  });
}

Task<http::Response> verify_plan_entries(Context& context, http::Request request) {
  return examine(context, std::move(request), [](const State& s, const plans::PlanRequest& plan) {
    return plans::encode(plans::verify_entries(s, plan.entries));
  });
}

Task<http::Response> execute_plan(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const auto parsed = co_await context.plans->parse(std::move(request.body));
  if (!parsed) co_return fail(context.env.log, "execute plan", parsed.error());
  call.target = cat(parsed.value()->entries.size(), " entries");
  if (const auto& changes = parsed.value()->replica_changes; !changes.empty()) {
    call.target += cat(", ", changes.size(), " replica changes");
  }
  const auto executed = co_await context.plans->execute(parsed.value(), user_of(call));
  if (!executed) co_return fail_operation(context, call, "execute plan", executed.error());
  if (const auto& plan = executed.value().plan)
    call.target = cat("plan ", plan->id, ": ", call.target);
  co_return json_line(executed.value().outcome == "refused" ? 409 : 202,
                      plans::encode(executed.value()));
}

Task<http::Response> cancel_plan(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const Result<RaftIndex> id = plan_id(request);
  if (!id) co_return fail(context.env.log, "cancel plan", id.error());
  call.target = cat("plan ", id.value());
  co_return respond(context, call, "cancel plan",
                    co_await context.plans->cancel(id.value(), user_of(call)));
}

Task<http::Response> cancel_plan_entries(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const auto parsed = co_await context.plans->parse(std::move(request.body));
  if (!parsed) co_return fail(context.env.log, "cancel plan", parsed.error());
  call.target = cat(parsed.value()->entries.size(), " entries");
  const auto cancelled = co_await context.plans->cancel(parsed.value(), user_of(call));
  if (cancelled) {
    for (const std::uint64_t id : cancelled.value().plans) call.target += cat(", plan ", id);
  }
  co_return respond(context, call, "cancel plan", cancelled);
}

Task<http::Response> add_pins(Context& context, http::Request request) {
  return set_pins(context, std::move(request), true);
}

Task<http::Response> remove_pins(Context& context, http::Request request) {
  return set_pins(context, std::move(request), false);
}

}  // namespace narad::api
