#pragma once
// SqsListener serves the SQS endpoint on sqs.addr, and /healthz and /readyz for its load balancer.
// Owned by the node; runs on its loop. It has no durable state.
#include <functional>
#include <string>

#include "internal/api/api.h"
#include "internal/config/config.h"
#include "internal/sqs/endpoint.h"

namespace narad::node {

class SqsListener {
 public:
  // `env` has the network of the HTTP API, with its TLS. `api` must outlive this object.
  SqsListener(Env& env, const Config& config, api::Api& api, http::ServerOptions options,
              std::function<bool()> ready);

  Result<void> listen();
  // Stops this listener and `other` at the same time, so that they share the grace period.
  Task<void> stop_with(http::Server& other, Nanos grace);
  std::size_t connections() const { return server_.stats().connections; }

 private:
  Env& env_;
  const std::string address_;
  const bool secured_;
  sqs::Endpoint endpoint_;
  http::Server server_;
};

}  // namespace narad::node
