#pragma once
// WalWait tells a purge when this node's ingress WAL has dispatched the messages that it had
// accepted for a topic. Owned by the node; runs on its loop.
#include <functional>

#include "internal/core/wire/queue_messages.h"
#include "pkg/async/task.h"
#include "pkg/env/env.h"

namespace narad::dispatch {
class Dispatcher;
}
namespace narad::ingress {
class Ingress;
}
namespace narad::peer {
class Server;
}

namespace narad::queue_admin {

class WalWait {
 public:
  // `ingress` outlives this object. `dispatcher` returns null until there is one.
  WalWait(Env& env, const ingress::Ingress& ingress,
          std::function<const dispatch::Dispatcher*()> dispatcher,
          std::function<bool()> mirror_may_repeat)
      : env_(env),
        ingress_(ingress),
        dispatcher_(std::move(dispatcher)),
        mirror_may_repeat_(std::move(mirror_may_repeat)) {}

  void add_route(peer::Server& server);
  // See wire::WalWaitCall. Fails with unavailable if the WAL is not open.
  Task<Result<std::uint64_t>> wait(wire::WalWaitCall call);

 private:
  Env& env_;
  const ingress::Ingress& ingress_;
  const std::function<const dispatch::Dispatcher*()> dispatcher_;
  const std::function<bool()> mirror_may_repeat_;
};

}  // namespace narad::queue_admin
