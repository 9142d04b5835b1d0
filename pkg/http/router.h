#pragma once
// Router maps a request's method and path to a route. It does no I/O.
//
// A pattern such as "GET /v1/topics/{topic}" consists of literal segments and {name} parameters,
// each of which matches exactly one non-empty segment. Literals take precedence over parameters.
// Paths are split at '/' before they are percent-decoded, so %2F stays inside a segment. A GET
// route also serves HEAD unless serves_head is false. A colon is an ordinary character, so
// "produce:batch" is a literal segment.
#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace narad::http {

enum class Method : std::uint8_t { get, head, post, put, patch, delete_, options, other };
std::string_view to_string(Method method);  // "GET"; "OTHER" for a method without a name here
Method parse_method(std::string_view name);

struct RouteOptions {
  std::uint64_t body_bytes_max = std::uint64_t{1} << 20;
  bool serves_head = true;  // GET routes only
  // Cancels the handler if the client disconnects while it runs (for long polls). Leave it off for
  // handlers that must run to completion.
  bool cancel_when_gone = false;
  // Lets the handler reject an oversized body. The server does not send 413 but calls the handler
  // with Request::body_too_large set and an empty body, so that the handler decides which error
  // takes precedence. The connection is closed after the response.
  bool handler_refuses_large = false;
};

struct Route {
  std::string pattern;  // "GET /v1/topics/{topic}"; also the label in metrics
  Method method = Method::other;
  RouteOptions options;
  int id = 0;                       // the value passed to add(), for the caller to switch on
  std::vector<std::string> params;  // names, in order
};

struct RouteMatch {
  static constexpr std::size_t kParamsMax = 4;
  const Route* route = nullptr;  // null: no route; owned by the Router
  std::array<std::string, kParamsMax> values;
  // Returns the decoded value of {name}. REQUIRES: the route has such a parameter.
  std::string_view param(std::string_view name) const;
  explicit operator bool() const { return route != nullptr; }
};

struct Response;

class Router {
 public:
  Router();
  Router(Router&&) noexcept;
  Router& operator=(Router&&) noexcept;
  ~Router();

  // Adds a route, which lives as long as the Router. REQUIRES: the pattern is well-formed and new,
  // has at most kParamsMax parameters, and uses the same parameter name as other patterns with the
  // same prefix.
  const Route& add(std::string_view pattern, int id, RouteOptions options = {});
  // `path` is still encoded and has no query. A path that clean_path() would change never matches.
  RouteMatch match(Method method, std::string_view path) const;
  // Returns the text/plain response for a request that did not match: a redirect to the cleaned
  // path (301 for GET and HEAD, otherwise 308), 405 with Allow, or 404.
  Response refuse(Method method, std::string_view target) const;
  const std::vector<std::unique_ptr<Route>>& routes() const { return routes_; }

 private:
  struct Node;
  std::unique_ptr<Node> root_;
  std::vector<std::unique_ptr<Route>> routes_;
};

// Removes empty and dot segments: "/a//b/../c/" -> "/a/c/". The path is not decoded, so %2E does
// not count as a dot.
std::string clean_path(std::string_view path);

}  // namespace narad::http
