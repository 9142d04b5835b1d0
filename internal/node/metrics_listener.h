#pragma once
// The listener of http.metrics_addr. It serves /metrics, /healthz and /readyz over plain HTTP and
// without a login, for scrapers and probes, and nothing else.
#include <memory>

#include "internal/core/config/config.h"
#include "internal/frontend/api/api.h"

namespace narad::node {

class MetricsListener {
 public:
  // Returns `options` with /metrics open to anybody. The Api of this listener must use them.
  static api::Options opened(api::Options options);

  MetricsListener(Env& env, const Config& config, metrics::Registry& registry,
                  std::unique_ptr<api::Api> api);

  Result<void> listen();
  // REQUIRES: stop() has ended before the listener is destroyed.
  Task<void> stop() { return server_.stop(Nanos(0)); }

 private:
  Env& env_;
  const std::string address_;
  const std::unique_ptr<api::Api> api_;
  http::Server server_;
};

}  // namespace narad::node
