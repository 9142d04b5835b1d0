#include "internal/messages/queue_admin/wal_wait.h"

#include "internal/cluster/peer/rpc.h"
#include "internal/messages/broker/owner_calls.h"
#include "internal/messages/dispatch/dispatcher.h"
#include "internal/messages/ingress/ingress.h"
#include "internal/messages/queue_admin/mirror_call.h"
#include "pkg/async/timeout.h"

namespace narad::queue_admin {

void WalWait::add_routes(peer::Server& server) {
  peer::serve(server, broker::rpc::kWalWait, std::bind_front(&WalWait::wait, this));
  peer::serve(server, kMirrorWait, std::bind_front(&WalWait::wait_for_mirror, this));
}

Task<Result<std::uint64_t>> WalWait::wait(wire::WalWaitCall call) {
  const dispatch::Dispatcher* dispatcher = dispatcher_();
  if (dispatcher == nullptr || !ingress_.is_open()) {
    co_return Error(Errc::unavailable, "its ingress WAL is not open");
  }
  const Sequence end = ingress_.durable_end();
  const Deadline until = Deadline::after(env_, std::chrono::milliseconds(call.wait_ms));
  std::uint64_t left = 0;
  (void)co_await dispatcher->progressed().wait_until(until, [&] {
    left = dispatcher->undispatched(call.topic, call.incarnation, end);
    return left == 0;
  });
  if (!call.asks_for_repeats) co_return left;
  const bool wal = dispatcher->may_repeat(call.incarnation, ingress_.stored_checkpoint());
  co_return left | (wal ? wire::kWalMayRepeat : 0) |
      (mirror_may_repeat_() ? wire::kMirrorMayRepeat : 0);
}

}  // namespace narad::queue_admin
