#include "pkg/http/server.h"

#include <utility>

#include "pkg/http/io_servers.h"
#include "pkg/http/server_state.h"

namespace narad::http {
namespace {

constexpr Nanos kAcceptPause = std::chrono::milliseconds(50);

void serve_here(ServerState& state, std::unique_ptr<Stream> stream,
                std::shared_ptr<const void> context = nullptr) {
  const bool fits = state.has_free_slot() || state.evict_idle();
  state.serve(std::move(stream), fits ? state.take_slot() : nullptr, std::move(context));
}

// `io` is null without I/O loops.
Task<void> accept_all(std::shared_ptr<ServerState> state, std::shared_ptr<IoServers> io,
                      Listener* listener) {
  while (!state->draining) {  // stop() destroys the listener
    std::unique_ptr<Stream> stream;
    error_code ec;
    try {
      stream = co_await accept(*listener);
    } catch (const boost::system::system_error& e) {
      ec = e.code();
    }
    if (state->draining) co_return;
    if (ec == asio::error::operation_aborted) co_return;
    if (ec) {
      // Out of descriptors, or the peer disconnected before the accept. Later accepts may succeed.
      if (state->counters->accept_errors++ % 1000 == 0)
        // Operator: Usually the limit on [open files](operate/limits.md#open-files) is
        // too low.
        NARAD_LOG_WARN(state->env.log, "cannot accept a connection", {"error", ec.message()});
      co_await sleep_for(state->env, kAcceptPause);
    } else if (!io) {
      serve_here(*state, std::move(stream));
    } else {
      bool fits = state->has_free_slot();
      if (!fits) fits = co_await io->evict_idle();
      fits = fits || state->has_free_slot();  // a connection may have ended during the wait
      if (!state->draining) io->serve(std::move(stream), fits ? state->take_slot() : nullptr);
    }
  }
}

}  // namespace

Admit admit_with(const Router& router) {
  return [&router](Request& request) {
    request.match = router.match(request.method, request.path());
    Admission admission;
    if (const Route* route = request.match.route) {
      admission.body_bytes_max = route->options.body_bytes_max;
      admission.cancel_when_gone = route->options.cancel_when_gone;
      admission.handler_refuses_large = route->options.handler_refuses_large;
    }
    return admission;
  };
}

Server::Server(Env& env, ServerOptions options, Admit admit, Handler handler)
    : state_(std::make_shared<ServerState>(env, std::move(options),
                                           std::make_shared<ServerCounters>(), std::move(admit),
                                           std::move(handler))) {
  state_->start();
  if (state_->options.io_loops != nullptr) io_ = std::make_shared<IoServers>(state_);
}

Server::~Server() = default;

Result<void> Server::listen(const Endpoint& at) {
  NARAD_TRY(auto listener, state_->env.net.listen(at));
  state_->listeners.push_back(std::move(listener));
  state_->tasks.spawn("http accept", accept_all(state_, io_, state_->listeners.back().get()));
  return ok();
}

std::vector<Endpoint> Server::local() const {
  std::vector<Endpoint> all;
  all.reserve(state_->listeners.size());
  for (const auto& listener : state_->listeners) all.push_back(listener->local());
  return all;
}

void Server::serve(std::unique_ptr<Stream> stream, std::shared_ptr<const void> context) {
  if (!state_->draining) serve_here(*state_, std::move(stream), std::move(context));
}

Task<void> Server::stop(Nanos grace) {
  const auto state = state_;
  const auto io = io_;
  state->draining = true;
  state->listeners.clear();
  if (io) io->begin_stop(grace);
  co_await ServerState::stop(state, grace);
  if (io) co_await io->stopped();
}

ServerStats Server::stats() const {
  const ServerCounters& now = *state_->counters;
  return {.connections = now.slots + now.turned_away,
          .requests = now.requests,
          .buffered_bytes = now.buffered_bytes,
          .accepted = now.accepted,
          .refused = now.refused,
          .served = now.served,
          .malformed = now.malformed,
          .timed_out = now.timed_out,
          .accept_errors = now.accept_errors};
}

}  // namespace narad::http
