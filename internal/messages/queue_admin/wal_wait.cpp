#include "internal/messages/queue_admin/wal_wait.h"

#include "internal/cluster/peer/server.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/core/wire/status.h"
#include "internal/messages/dispatch/dispatcher.h"
#include "internal/messages/ingress/ingress.h"
#include "pkg/async/timeout.h"

namespace narad::queue_admin {
namespace {

Task<http::Response> serve_wal_wait(WalWait* wal, http::Request request) {
  auto call = wire::decode_wal_wait(request.body);
  if (!call) co_return http::json_response(400, wire::encode_error(call.error()));
  const auto left = co_await wal->wait(std::move(call.value()));
  if (!left) {
    co_return http::json_response(wire::status_of(left.error().code()),
                                  wire::encode_error(left.error()));
  }
  http::Response response;
  response.content_type = "application/octet-stream";
  response.body = wire::encode_count(left.value());
  co_return response;
}

}  // namespace

void WalWait::add_route(peer::Server& server) {
  server.route("POST /peer/v1/wal-wait", peer::Lane::data, [this](peer::Sender, http::Request r) {
    return serve_wal_wait(this, std::move(r));
  });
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
