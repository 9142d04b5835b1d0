#pragma once
// ReadinessGate answers 503 in place of the Api until the node has caught up with the metadata,
// because "no such topic" and "no such user" could be wrong before then. It runs on the node's
// event loop and has no durable state.
#include <functional>
#include <optional>
#include <string>

#include "pkg/http/server.h"

namespace narad::api {

class Api;

bool is_health_check(std::string_view path);
// Health and metrics routes are served even if the node is not ready or is at its connection limit.
bool is_always_served(std::string_view path);

class ReadinessGate {
 public:
  // `api` must outlive this object, and this object the server that has its callbacks.
  ReadinessGate(Api& api, std::function<bool()> ready, std::function<std::string()> why_not_ready);
  ReadinessGate(const ReadinessGate&) = delete;

  // These take the place of Api::admit() and Api::handler().
  http::Admit admit() const;
  http::Handler handler() const;

 private:
  Task<http::Response> refuse(const http::Request& request) const;
  Task<std::optional<http::Response>> refuse_large_body(const http::Request& request) const;

  Api& api_;
  const std::function<bool()> ready_;
  const std::function<std::string()> why_not_ready_;
};

}  // namespace narad::api
