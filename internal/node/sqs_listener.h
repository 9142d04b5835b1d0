#pragma once
// SqsListener serves the SQS endpoint on sqs.addr, and /healthz and /readyz for its load balancer.
// Owned by ClientListeners; runs on the node's loop. It has no durable state.
#include <functional>
#include <string>

#include "internal/core/config/config.h"
#include "internal/frontend/api/api.h"
#include "internal/frontend/sqs/endpoint.h"

namespace narad::node {

class SqsListener {
 public:
  // `env` has the network of the HTTP API, with its TLS. `api` must outlive this object.
  SqsListener(Env& env, const Config& config, api::Api& api, http::ServerOptions options,
              std::function<bool()> ready);

  Result<void> listen();
  http::Server& server() { return server_; }
  std::size_t connections() const { return server_.stats().connections; }

 private:
  Env& env_;
  const std::string address_;
  const bool secured_;
  sqs::Endpoint endpoint_;
  http::Server server_;
};

}  // namespace narad::node
