#pragma once
// WaitingListeners responds on http.addr and http.metrics_addr for a node that has no API yet,
// because it waits for the raise of the feature level. /healthz gets 200. Everything else gets 503
// with the reason, which /readyz has in its usual form. Owned by the node; runs on its loop.
#include <functional>
#include <string>

#include "internal/core/config/config.h"
#include "pkg/env/env.h"
#include "pkg/http/server.h"

namespace narad::node {

class WaitingListeners {
 public:
  // `client_env` has the network for clients, with its TLS.
  WaitingListeners(Env& env, Env& client_env, const std::function<std::string()>& why);

  Result<void> listen(const Config& config);
  // REQUIRES: it has ended before this object is destroyed, or the node was killed.
  Task<void> stop();

 private:
  http::Server api_, metrics_;
};

}  // namespace narad::node
