#pragma once
// Authentication, rate limiting and authorization: the checks that run before every route's
// handler. They turn the decisions of internal/security into HTTP responses. They run on the node's
// event loop, unless noted. Private to this directory.
#include <optional>
#include <string>
#include <string_view>

#include "internal/frontend/api/options.h"
#include "internal/security/security.h"
#include "pkg/http/message.h"

namespace narad::api {

// The permission that a route requires. It is checked before the handler runs, except for
// create_named and manage_when_read: those depend on the body, so the handler calls check_create()
// or check_manage() itself.
enum class Right : std::uint8_t {
  unset,             // default for a route that names no right: always refused
  anybody,           // no credentials needed
  any_user,          // any authenticated user
  produce,           // a produce grant on the topic in the route's first parameter
  consume,           // a consume grant on that topic
  manage,            // the topic's owner or an admin; the handler reports a missing topic
  create_named,      // a create grant on the topic name in the body
  manage_when_read,  // like manage, but an invalid body is refused first
  admin,             // root, or a user with an admin grant
  self_or_admin,     // the user in the route's first parameter, or an admin
};

// Per-request state: the authenticated caller, and details that the handler fills in for the audit
// log. Every request has one.
struct Call {
  std::optional<security::Authenticator::Claim> claim;  // not verified; unset if there is none
  mutable security::Caller caller;                      // null if security is disabled
  mutable std::string target;                // audit target, if the path does not name it
  mutable std::vector<std::string> details;  // for the audit log
  // True if the client was told that the write may or may not have been applied.
  mutable bool outcome_unknown = false;
  mutable std::string notice;  // for X-Narad-Notice

  // Says that a request which succeeds may not do what its sender expects. `text` must be ASCII.
  void add_notice(std::string_view text) const {
    notice.append(notice.empty() ? "" : "; ").append(text);
  }
};
// Attaches a new Call to the request. If `needs_login`, it decodes the request's credentials. May
// be called on an I/O thread.
void begin_call(security::Security& security, bool needs_login, http::Request& request);
// Returns the request's Call, which lives as long as the request.
// REQUIRES: begin_call() was called.
const Call& call_of(const http::Request& request);

// Returns true for the only paths that are served without credentials: /healthz, /readyz,
// /metrics and the files of the status page.
bool needs_no_login(std::string_view path);
// Returns the value of the Authorization header, or "" unless there is exactly one.
std::string_view authorization_of(const http::Request& request);

// Returns the topic that the request changes, produces to or consumes from, or "" for other
// requests. For such a request, "topic not found" must be true of the cluster and not only of this
// node's replica, which may lag.
std::string_view topic_needed(Right right, const http::Request& request);

// Returns whether the request must be authenticated. That includes /metrics,
// unless the options open it or move it to another port. May be called on an I/O thread.
bool requires_login(const security::Security& security, const Options& options,
                    const http::Request& request);
// Fills in the Call's `caller` if the client has logged in with the same credentials before.
// Otherwise returns false, and check_login() decides. REQUIRES: requires_login().
bool recall_login(security::Security& security, const http::Request& request);
// Authenticates the request and fills in the Call's `caller`, or returns a 401, 429, 500 or 503
// response. Does not need the body. REQUIRES: requires_login().
Task<std::optional<http::Response>> check_login(security::Security& security,
                                                const http::Request& request);
// Counts an authenticated request against its user's rate limits, or returns a 429 response. Must
// be called before any other work is done for the request.
std::optional<http::Response> check_rate(security::Security& security, const Call& call, Nanos now);

// These return a 403 response unless the caller has the right. `unset` is refused for all callers.
std::optional<http::Response> check_right(Right right, const http::Request& request,
                                          const security::Caller& caller,
                                          const metastore::State& state);
std::optional<http::Response> check_create(const security::Caller& caller, std::string_view topic);
std::optional<http::Response> check_manage(const security::Caller& caller,
                                           const metastore::State& state, std::string_view topic);

// Returns whether the caller may see the topic, its schema and its children: as an admin, as its
// owner, or with any grant that matches its name.
bool may_read(const security::Caller& caller, const Topic& topic);
// Returns a 403 response unless may_read().
std::optional<http::Response> check_read(const security::Caller& caller, const Topic& topic);
// Returns a 403 response unless the caller is an admin or has a monitor grant. Until the cluster
// can store that grant, every user may read all metrics.
std::optional<http::Response> check_monitor(const security::Caller& caller,
                                            const metastore::State& state);
// Returns the text of the metrics without the series of topics that the caller may not monitor.
std::string visible_metrics(const security::Caller& caller, const metastore::State& state,
                            std::string text);
// Refuses the requests that a page of another site can make a browser send, with its remembered
// login and without a CORS preflight: 415 for a write with a form's content type or none, and 400
// for a batch consume. A request with the X-Narad-Client header needs a preflight, and passes.
std::optional<http::Response> check_needs_preflight(const http::Request& request);

// Returns a 403 response with the body {"error":"forbidden: <why>"}.
http::Response forbidden(std::string_view why);

}  // namespace narad::api
