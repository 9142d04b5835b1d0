#include "internal/frontend/api/api.h"

#include <algorithm>

#include "internal/frontend/api/audited_write.h"
#include "internal/frontend/api/browser_guard.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/request_check.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {
namespace {

bool is_read(http::Method method) {
  return method == http::Method::get || method == http::Method::head;
}

bool refuses_large(const RouteSpec& spec) {
  return spec.handler == produce || spec.handler == produce_batch ||
         spec.handler == produce_json_batch;
}

// Returns whether the request needs a topic or a partition that is not in `view`.
bool needs_catch_up(const RouteSpec& spec, const http::Request& request,
                    const metastore::State& view) {
  const std::string_view topic = topic_needed(spec.right, request);
  if (topic.empty()) return false;
  const metastore::TopicRow* row = view.topics.find(topic);
  if (row == nullptr) return true;
  const std::string_view query = request.query();
  if (query.find("partition=") == std::string_view::npos) return false;
  const auto pinned = parse_stats_query(http::Query(query));
  return pinned && pinned.value() && *pinned.value() >= row->topic.partitions;
}

// Runs the remaining checks and then the handler. Authorization comes first, so that an
// unauthorized caller learns nothing else. An oversized body gets 413 instead of reaching the
// handler, except on the produce routes.
Task<http::Response> call_handler(const RouteSpec& spec, const RouteInputs& inputs,
                                  Context& context, http::Request request) {
  const security::Caller& caller = call_of(request).caller;
  auto denied = check_right(spec.right, request, caller, *context.broker.view());
  if (denied) co_return std::move(*denied);
  if (const Result<void> understood = check_request(inputs, request); !understood) {
    http::Response refusal = fail(context.env.log, "check request", understood.error());
    refusal.no_store = true;
    co_return refusal;
  }
  if (!spec.audit.empty()) {
    if (const std::string why = context.broker.readiness().data_lost; !why.empty()) {
      http::Response refusal =
          http::error_response(503, cat(why, ": nothing was changed; use another node"));
      refusal.headers.add(reasons::kHeader, std::string(reasons::kNothingChanged.name));
      co_return refusal;
    }
  }
  if (spec.feature_level > context.broker.view()->feature_level) {
    auto refusal = co_await refuse_below_level(context, spec.feature_level);
    if (refusal) co_return std::move(*refusal);
  }
  // The topic may have just been created through another node. Catch up, then check the right
  // again, because the topic may turn out to belong to another user.
  if (needs_catch_up(spec, request, *context.broker.view())) {
    const Result<void> current = co_await context.broker.catch_up();
    // Clients do not retry a 404 or 400, so those need confirmation from the leader.
    if (!current && needs_catch_up(spec, request, *context.broker.view())) {
      const Error unsure =
          current.error().with_context("this node does not know the topic or partition");
      co_return fail_write(context, call_of(request), "find topic", unsure);
    }
    denied = check_right(spec.right, request, caller, *context.broker.view());
    if (denied) co_return std::move(*denied);
  }
  if (request.body_too_large && !refuses_large(spec)) co_return too_large();
  co_return co_await spec.handler(context, std::move(request));
}

// Returns whether call_handler() would only call the handler, so that it can be skipped.
bool goes_straight_through(const RouteSpec& spec, const Context& context,
                           const http::Request& request) {
  if (request.body_too_large || !spec.audit.empty()) return false;
  const metastore::ViewPtr view = context.broker.view();
  if (spec.feature_level > view->feature_level || needs_catch_up(spec, request, *view))
    return false;
  return !check_right(spec.right, request, call_of(request).caller, *view);
}

// A request that is refused before its handler counts as unmatched, unless the node is at fault:
// the alert on server errors selects by route.
const http::Route* route_in_metrics(const http::Route* route, const http::Response& refusal) {
  return refusal.status >= 500 ? route : nullptr;
}

// Returns the error response if authentication fails, and records it in the metrics as
// Api::handle() would.
Task<std::optional<http::Response>> refuse_unauthenticated(Context& context,
                                                           const http::Request& request) {
  const Nanos began = context.env.clock.mono();
  auto refusal = co_await check_login(context.security, request);
  if (refusal) {
    context.http_metrics.served(route_in_metrics(request.match.route, *refusal), request.method, 0,
                                refusal->status, refusal->body.size(),
                                context.env.clock.mono() - began);
  }
  co_return refusal;
}

// Sends a browser that opens the node's address to the status page. Other clients get nullopt.
std::optional<http::Response> redirect_browser(const http::Request& request) {
  if (request.method != http::Method::get || request.path() != "/") return std::nullopt;
  const std::string_view accept = request.headers.get("Accept").value_or("");
  if (accept.find("text/html") == std::string_view::npos) return std::nullopt;
  http::Response response = http::empty_response(302);
  // The location is relative, so that it also works behind a proxy that adds a path prefix.
  response.headers.add("Location", "ui/");
  response.headers.add("Vary", "Accept");
  return response;
}

}  // namespace

bool has_client_header(const http::Request& request) {
  return !request.headers.get("X-Narad-Client").value_or("").empty();
}

http::Response too_large() { return http::error_response(413, "request body too large"); }

std::string media_type(std::string_view header) {
  std::string_view type = header.substr(0, header.find(';'));
  while (!type.empty() && (type.front() == ' ' || type.front() == '\t')) type.remove_prefix(1);
  while (!type.empty() && (type.back() == ' ' || type.back() == '\t')) type.remove_suffix(1);
  return lower_case(type);
}

Api::Api(Env& env, Broker& broker, operations::Admin& admin, security::Security& security,
         metrics::Registry& registry, Options options)
    : Api(env, broker, admin, security, registry, options, route_table(options)) {}

Api::Api(Env& env, Broker& broker, operations::Admin& admin, security::Security& security,
         metrics::Registry& registry, Options options, std::vector<RouteSpec> routes)
    : context_(
          std::make_unique<Context>(env, broker, admin, security, registry, std::move(options))),
      routes_(std::move(routes)) {
  for (std::size_t i = 0; i < routes_.size(); ++i) {
    router_.add(routes_[i].pattern, static_cast<int>(i), routes_[i].options);
    inputs_.push_back(&inputs_of(routes_[i].pattern));
  }
}

Api::~Api() = default;

void Api::set_plans(plans::Service& plans) { context_->plans = &plans; }

void Api::set_fanout(Fanout& fanout) { context_->fanout = &fanout; }

http::Admit Api::admit() const {
  return [place = http::admit_with(router_), &context = *context_](http::Request& r) {
    http::Admission admission = place(r);
    const bool needs_login = requires_login(context.security, context.options, r);
    begin_call(context.security, needs_login, r);
    // Memory for request bodies is shared, so unauthenticated clients may send only small bodies.
    if (needs_login) {
      admission.before_large_body = [&context](const http::Request& request) {
        return refuse_unauthenticated(context, request);
      };
    } else if (context.security.enabled()) {
      admission.body_bytes_max = http::Admission::kSmallBodyMax;
    }
    return admission;
  };
}

http::Handler Api::handler() {
  return [this](http::Request&& request) { return handle(std::move(request)); };
}

// Runs before authentication, so that a cross-origin page cannot trigger a login prompt. A consume
// counts as a write because it takes leases.
std::optional<http::Response> Api::refuse_browser(const http::Request& request) const {
  const Options& options = context_->options;
  if (options.local_hosts_only) {
    if (const auto why = check_host(request.headers, options)) return forbidden(*why);
  }
  const http::Route* route = request.match.route;
  if (route == nullptr) return std::nullopt;
  if (is_read(request.method) && routes_[static_cast<std::size_t>(route->id)].handler != consume) {
    return std::nullopt;
  }
  const auto why = check_origin(request.headers, options);
  return why ? std::optional(forbidden(*why)) : std::nullopt;
}

// Deliberately not a coroutine: an extra coroutine costs as much per request as some handlers do.
Task<http::Response> Api::dispatch(const http::Route& route, http::Request& request) {
  const RouteSpec& spec = routes_[static_cast<std::size_t>(route.id)];
  const RouteInputs& inputs = *inputs_[static_cast<std::size_t>(route.id)];
  if (!spec.audit.empty() && context_->security.audit().enabled()) {
    AuditedWrite write(request, spec.audit);
    return audited(*context_, std::move(write),
                   call_handler(spec, inputs, *context_, std::move(request)));
  }
  if (goes_straight_through(spec, *context_, request) && check_request(inputs, request)) {
    return spec.handler(*context_, std::move(request));
  }
  return call_handler(spec, inputs, *context_, std::move(request));
}

Task<http::Response> Api::handle(http::Request&& request) {
  HttpMetrics& metrics = context_->http_metrics;
  security::Security& security = context_->security;
  const metrics::InFlight counted(metrics.in_flight());
  const Nanos began = context_->env.clock.mono();
  const http::Route* route = request.match.route;
  const http::Method method = request.method;
  const std::uint64_t bytes_in = request.body.size();
  const bool needs_login = requires_login(security, context_->options, request);
  if (request.context == nullptr) begin_call(security, needs_login, request);
  const auto call = std::static_pointer_cast<const Call>(request.context);
  http::Response response;
  std::optional<http::Response> refusal = refuse_browser(request);
  if (!refusal && route == nullptr) refusal = redirect_browser(request);
  if (!refusal && route == nullptr && request.headers.get("X-Amz-Target")) {
    refusal =
        http::text_response(404, "this is Narad's own API; SQS is served at the setting sqs.addr");
  }
  if (!refusal && needs_login) {
    if (recall_login(security, request)) {
      refusal = check_rate(security, *call, began);
    } else {
      refusal = co_await check_login(security, request);
      if (!refusal) refusal = check_rate(security, *call, context_->env.clock.mono());
    }
  }
  if (!refusal) refusal = check_needs_preflight(request);
  if (refusal) {
    route = route_in_metrics(route, *refusal);
    response = std::move(*refusal);
  } else if (route == nullptr) {
    response = router_.refuse(method, request.target);
  } else {
    response = co_await dispatch(*route, request);
    // The response to a write is never withheld, because the write has already happened.
    if (is_read(method) && !context_->responses.charge(response)) {
      response = ResponseBudget::refusal();
    }
    if (!call->notice.empty()) response.headers.add("X-Narad-Notice", call->notice);
  }
  const Nanos now = context_->env.clock.mono();
  if (route != nullptr && call->caller != nullptr) {
    security.rates().charge(call->caller->username, bytes_in + response.body.size(), now);
  }
  metrics.served(route, method, bytes_in, response.status, response.body.size(), now - began);
  co_return response;
}

}  // namespace narad::api
