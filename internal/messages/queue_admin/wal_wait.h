#pragma once
// WalWait tells a purge or a backup when the messages of a topic that are in this node's ingress
// WAL, or in its mirror, are dispatched. Owned by the node; runs on its loop.
#include <cstdint>
#include <functional>

#include "internal/core/wire/mirror_messages.h"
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
  using Wait = std::function<Task<Result<wire::MirrorReport>>(wire::MirrorQuery)>;

  // `ingress` outlives this object. `dispatcher` returns null until there is one.
  WalWait(Env& env, const ingress::Ingress& ingress,
          std::function<const dispatch::Dispatcher*()> dispatcher,
          std::function<bool()> mirror_may_repeat, Wait mirror_wait)
      : env_(env),
        ingress_(ingress),
        dispatcher_(std::move(dispatcher)),
        mirror_may_repeat_(std::move(mirror_may_repeat)),
        mirror_wait_(std::move(mirror_wait)) {}

  void add_routes(peer::Server& server);
  // See wire::WalWaitCall. Fails with unavailable if the WAL is not open.
  Task<Result<std::uint64_t>> wait(wire::WalWaitCall call);
  // The same for the records that this node mirrors.
  Task<Result<wire::MirrorReport>> wait_for_mirror(wire::MirrorQuery query) const {
    return mirror_wait_(std::move(query));
  }

 private:
  Env& env_;
  const ingress::Ingress& ingress_;
  const std::function<const dispatch::Dispatcher*()> dispatcher_;
  const std::function<bool()> mirror_may_repeat_;
  const Wait mirror_wait_;
};

}  // namespace narad::queue_admin
