#pragma once
// ClientListeners serves the HTTP API on http.addr and, if it is configured, the SQS endpoint. The
// two share the limit on connections, and refuse requests until the node is ready. Owned by the
// node; runs on its loop. It has no durable state.
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "internal/frontend/api/readiness_gate.h"
#include "internal/node/sqs_listener.h"

namespace narad::node {

class ClientListeners {
 public:
  // What the node is asked. The callbacks stay valid for the life of the listeners.
  struct Hooks {
    std::function<bool()> ready;
    std::function<std::string()> why_not_ready;
    std::function<std::size_t()> connections_max;  // that the limit on open files allows now
  };

  // `env` has the network for clients, with its TLS. `options` are for both listeners together.
  // `api` must outlive this object.
  ClientListeners(Env& env, const Config& config, api::Api& api, const http::ServerOptions& options,
                  Hooks hooks);
  ClientListeners(const ClientListeners&) = delete;

  Result<void> listen(const Endpoint& api_address);
  // Stops both at the same time, so that they share the grace period.
  Task<void> stop(Nanos grace);

  std::vector<Endpoint> api_endpoints() const { return server_.local(); }
  std::size_t connections() const { return server_.stats().connections + sqs_connections(); }

 private:
  std::size_t sqs_connections() const { return sqs_ ? sqs_->connections() : 0; }
  http::ServerOptions share_of(http::ServerOptions all, const Config& config,
                               std::function<std::size_t()> other_connections) const;

  Env& env_;
  const Hooks hooks_;
  const api::ReadinessGate gate_;
  http::Server server_;
  std::unique_ptr<SqsListener> sqs_;  // null without sqs.addr
};

}  // namespace narad::node
