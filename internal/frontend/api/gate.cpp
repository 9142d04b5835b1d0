#include "internal/frontend/api/gate.h"

#include <algorithm>
#include <array>

#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/security/credentials.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

constexpr std::array<std::string_view, 4> kApiMediaTypes{
    "application/json", "application/octet-stream", "application/x-ndjson",
    "application/vnd.narad.batch"};

// The hint is the same for an unknown user and a wrong password, so it reveals no user names.
http::Response unauthenticated(const http::Request& request, std::string_view text) {
  json::Writer w;
  w.begin_object().member("error", text);
  if (security::parse_basic(authorization_of(request))) {
    w.member("hint", "the user name or password is wrong");
  }
  w.end_object();
  http::Response response = http::json_response(401, w.take() + "\n");
  response.headers.add("WWW-Authenticate", R"(Basic realm="narad", charset="UTF-8")");
  return response;
}

bool is_batch_consume(const http::Request& request) {
  const http::Route* route = request.match.route;
  if (route == nullptr || route->pattern != "GET /v1/topics/{topic}/consume") return false;
  return !http::Query(request.query()).first("max").value_or("").empty();
}

http::Response slow_down(Nanos wait) {
  const auto seconds = (wait + std::chrono::seconds(1) - Nanos(1)) / std::chrono::seconds(1);
  http::Response response =
      http::error_response(429, cat("over this user's rate limit: retry in ", seconds, " s"));
  response.headers.add("Retry-After", std::to_string(seconds));
  return response;
}

std::optional<http::Response> check_grant(const security::Caller& caller, GrantAction action,
                                          std::string_view topic) {
  if (security::may(caller, action, topic)) return std::nullopt;
  return forbidden(cat("user ", security::name_of(caller), " has no ", to_string(action),
                       " grant that matches ", topic));
}

std::optional<http::Response> check_admin(const security::Caller& caller) {
  if (security::is_admin(caller)) return std::nullopt;
  return forbidden(cat("user ", security::name_of(caller), " has no admin grant"));
}

bool reads_all_metrics(const security::Caller& caller, const metastore::State& state) {
  return security::is_admin(caller) || state.feature_level < kMonitorGrantLevel;
}

// Whether the caller may monitor each topic that a line of the metrics names. A quote inside a
// label's value is escaped, so no value can look like a label.
bool may_monitor_series(const security::Caller& caller, std::string_view line) {
  constexpr std::array<std::string_view, 3> kTopicLabels{"topic=\"", "parent=\"", "child=\""};
  return std::ranges::all_of(kTopicLabels, [&](std::string_view label) {
    const std::size_t at = line.find(label);
    if (at == std::string_view::npos) return true;
    const std::string_view rest = line.substr(at + label.size());
    return security::may(caller, GrantAction::monitor, rest.substr(0, rest.find('"')));
  });
}

// Returns the topic or user named in the path.
std::string_view subject_of(const http::Request& request) {
  NARAD_ASSERT(!request.match.route->params.empty(), request.match.route->pattern);
  return request.match.values[0];
}

}  // namespace

http::Response forbidden(std::string_view why) {
  return http::error_response(403, cat("forbidden: ", why));
}

void begin_call(security::Security& security, bool needs_login, http::Request& request) {
  auto call = std::make_shared<Call>();
  if (needs_login) call->claim = security.authenticator().claim_of(authorization_of(request));
  request.context = std::move(call);
}

const Call& call_of(const http::Request& request) {
  NARAD_ASSERT(request.context != nullptr, request.target);
  return *static_cast<const Call*>(request.context.get());
}

bool needs_no_login(std::string_view path) {
  if (path == "/ui" || path.starts_with("/ui/")) return true;
  return path == "/healthz" || path == "/readyz" || path == "/metrics";
}

std::string_view authorization_of(const http::Request& request) {
  const auto given = request.headers.get("Authorization");
  return given && request.headers.count("Authorization") == 1 ? *given : std::string_view();
}

std::string_view topic_needed(Right right, const http::Request& request) {
  switch (right) {
    case Right::produce:
    case Right::consume:
    case Right::manage:
    case Right::manage_when_read:
      return subject_of(request);
    case Right::unset:
    case Right::anybody:
    case Right::any_user:
    case Right::create_named:
    case Right::admin:
    case Right::self_or_admin:
      break;
  }
  return {};
}

bool requires_login(const security::Security& security, const Options& options,
                    const http::Request& request) {
  if (!security.enabled()) return false;
  const std::string_view path = request.path();
  if (path != "/metrics") return !needs_no_login(path);
  return options.metrics_on_api_port && !options.metrics_unauthenticated;
}

bool recall_login(security::Security& security, const http::Request& request) {
  const Call& call = call_of(request);
  call.caller =
      call.claim ? security.authenticator().recall(*call.claim, request.peer->host) : nullptr;
  return call.caller != nullptr;
}

Task<std::optional<http::Response>> check_login(security::Security& security,
                                                const http::Request& request) {
  std::string authorization(authorization_of(request));
  auto user =
      co_await security.authenticator().identify(std::move(authorization), request.peer->host);
  if (!user) {
    const Error& error = user.error();
    if (error.code() == Errc::unauthenticated) co_return unauthenticated(request, error.text());
    co_return http::error_response(status_of(error.code()), error.text());
  }
  call_of(request).caller = std::move(user.value());
  co_return std::nullopt;
}

std::optional<http::Response> check_rate(security::Security& security, const Call& call,
                                         Nanos now) {
  if (auto wait = security.rates().admit(call.caller->username, now)) return slow_down(*wait);
  return std::nullopt;
}

std::optional<http::Response> check_create(const security::Caller& caller, std::string_view topic) {
  return check_grant(caller, GrantAction::create, topic);
}

std::optional<http::Response> check_manage(const security::Caller& caller,
                                           const metastore::State& state, std::string_view topic) {
  const metastore::TopicRow* row = state.topics.find(topic);
  if (row == nullptr || security::may_manage(caller, &row->topic)) return std::nullopt;
  return forbidden(
      cat("user ", security::name_of(caller), ' ', security::why_not_manager(caller, row->topic)));
}

std::optional<http::Response> check_right(Right right, const http::Request& request,
                                          const security::Caller& caller,
                                          const metastore::State& state) {
  switch (right) {
    case Right::anybody:
    case Right::any_user:
    case Right::create_named:
    case Right::manage_when_read:
      return std::nullopt;
    case Right::produce:
      return check_grant(caller, GrantAction::produce, subject_of(request));
    case Right::consume:
      return check_grant(caller, GrantAction::consume, subject_of(request));
    case Right::manage:
      return check_manage(caller, state, subject_of(request));
    case Right::admin:
      return check_admin(caller);
    case Right::self_or_admin:
      if (security::name_of(caller) == subject_of(request)) return std::nullopt;
      return check_admin(caller);
    case Right::unset:
      break;
  }
  return forbidden("no right is set for this route");
}

bool may_read(const security::Caller& caller, const Topic& topic) {
  return std::ranges::any_of(
      kGrantActions, [&](GrantAction action) { return security::may(caller, action, topic.name); });
}

std::optional<http::Response> check_read(const security::Caller& caller, const Topic& topic) {
  if (may_read(caller, topic)) return std::nullopt;
  return http::error_response(403, "no grant on this topic");
}

std::optional<http::Response> check_monitor(const security::Caller& caller,
                                            const metastore::State& state) {
  if (reads_all_metrics(caller, state) ||
      std::ranges::count(caller->grants, GrantAction::monitor, &Grant::action) > 0) {
    return std::nullopt;
  }
  return forbidden(cat("user ", security::name_of(caller),
                       " has no monitor grant: ask an admin for one, such as monitor:*"));
}

std::string visible_metrics(const security::Caller& caller, const metastore::State& state,
                            std::string text) {
  if (reads_all_metrics(caller, state)) return text;
  std::string visible;
  for (std::string_view rest = text; !rest.empty();) {
    const std::string_view line = rest.substr(0, std::min(rest.find('\n'), rest.size() - 1) + 1);
    if (may_monitor_series(caller, line)) visible += line;
    rest.remove_prefix(line.size());
  }
  return visible;
}

std::optional<http::Response> check_needs_preflight(const http::Request& request) {
  if (has_client_header(request)) return std::nullopt;
  if (is_batch_consume(request)) {
    return http::error_response(400, "a consume with max needs an X-Narad-Client header");
  }
  const bool has_body = request.method == http::Method::post ||
                        request.method == http::Method::put ||
                        request.method == http::Method::patch;
  if (!has_body) return std::nullopt;
  const std::string_view given = request.headers.get("Content-Type").value_or("");
  // The first comparison saves an allocation for the usual spelling.
  const auto is_allowed = [](std::string_view type) {
    return std::ranges::find(kApiMediaTypes, type) != kApiMediaTypes.end();
  };
  if (is_allowed(given) || is_allowed(media_type(given))) return std::nullopt;
  return http::error_response(415,
                              "Content-Type must be application/json or application/octet-stream, "
                              "unless the request has an X-Narad-Client header");
}

}  // namespace narad::api
