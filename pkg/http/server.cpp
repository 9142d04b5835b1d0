#include "pkg/http/server.h"

#include <algorithm>
#include <utility>

#include "pkg/base/assert.h"
#include "pkg/http/session.h"

namespace narad::http {
namespace {

constexpr Nanos kTickMin = std::chrono::milliseconds(10);
constexpr Nanos kTickMax = std::chrono::seconds(1);
constexpr Nanos kAcceptPause = std::chrono::milliseconds(50);
// A connection idle for less than this is still in use: closing it could race with a request.
constexpr Nanos kEvictIdleAfter = std::chrono::seconds(2);

Nanos tick_of(const ServerOptions& options) {
  const Nanos shortest =
      std::min({options.read_timeout, options.write_timeout, options.idle_timeout});
  return std::clamp(shortest / 8, kTickMin, kTickMax);
}

void read_clocks(ServerState& state) {
  state.now = state.env.clock.mono();
  if (!state.options.sends_date) return;
  const std::int64_t seconds = state.env.clock.wall_millis().value() / 1000;
  if (std::exchange(state.date_seconds, seconds) != seconds) state.date = format_date(seconds);
}

// Closes overdue sessions, or wakes them to respond if they are reading a body. Uses no timer while
// there are no connections.
Task<void> sweep(std::shared_ptr<ServerState> state) {
  for (;;) {
    while (state->sessions.empty()) co_await state->sessions_changed.wait();
    co_await sleep_for(state->env, state->tick);
    read_clocks(*state);
    bool late_body = false;
    for (Session* session : state->sessions) {
      if (!session->overdue()) continue;
      ++state->stats.timed_out;
      if (session->awaits_body()) {
        late_body = true;
      } else {
        session->cut_off();
      }
    }
    if (late_body) state->body_overdue.notify_all();
  }
}

// Closes the longest-idle connection if it has been idle long enough. Returns whether it did.
bool evict_idle(ServerState& state) {
  if (state.idle.empty() || state.now - state.idle.front().since < kEvictIdleAfter) return false;
  ++state.stats.timed_out;
  state.idle.front().session->cut_off();
  return true;
}

void start(const std::shared_ptr<ServerState>& state, std::unique_ptr<Stream> stream,
           std::shared_ptr<const void> context = nullptr) {
  if (state->sessions.empty()) read_clocks(*state);
  ++state->stats.accepted;
  const std::size_t open = state->sessions.size() - state->turned_away;
  const ServerOptions& options = state->options;
  const std::size_t limit =
      std::min(options.connections_max,
               options.connections_allowed ? options.connections_allowed() : SIZE_MAX);
  if (open < limit || evict_idle(*state)) {
    auto session = std::make_shared<Session>(state, std::move(stream), std::move(context));
    session->set_task(state->tasks.spawn_one("http session", Session::run(session)));
    return;
  }
  ++state->stats.refused;
  if (state->turned_away >= options.turned_away_max) {
    // The new connection may be a health check, which idle connections must not block.
    if (!options.served_when_full || state->idle_over_limit.empty()) return;
    state->idle_over_limit.front().session->cut_off();
  }
  auto session = std::make_shared<Session>(state, std::move(stream));
  session->set_over_limit();
  state->tasks.spawn("http refusal", options.served_when_full
                                         ? Session::run(std::move(session))
                                         : Session::turn_away(std::move(session)));
}

Task<void> accept_all(std::shared_ptr<ServerState> state, Listener* listener) {
  for (;;) {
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
      if (state->stats.accept_errors++ % 1000 == 0)
        NARAD_LOG_WARN(state->env.log, "cannot accept a connection", {"error", ec.message()});
      co_await sleep_for(state->env, kAcceptPause);
      continue;
    }
    start(state, std::move(stream));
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
    : state_(std::make_shared<ServerState>(env, options, std::move(admit), std::move(handler))) {
  state_->tick = tick_of(options);
  read_clocks(*state_);
  state_->tasks.spawn("http sweeper", sweep(state_));
}

Server::~Server() = default;

Result<void> Server::listen(const Endpoint& at) {
  NARAD_TRY(auto listener, state_->env.net.listen(at));
  state_->listeners.push_back(std::move(listener));
  state_->tasks.spawn("http accept", accept_all(state_, state_->listeners.back().get()));
  return ok();
}

std::vector<Endpoint> Server::local() const {
  std::vector<Endpoint> all;
  for (const auto& listener : state_->listeners) all.push_back(listener->local());
  return all;
}

void Server::serve(std::unique_ptr<Stream> stream, std::shared_ptr<const void> context) {
  if (!state_->draining) start(state_, std::move(stream), std::move(context));
}

Task<void> Server::stop(Nanos grace) {
  auto state = state_;
  const Nanos deadline = state->env.clock.mono() + grace;
  state->draining = true;
  state->listeners.clear();
  // Sessions end later, each in its own task: the list does not change here.
  for (Session* session : state->sessions) {
    if (session->waits_for_a_request()) session->cut_off();
  }
  while (!state->sessions.empty()) {
    const Nanos left = deadline - state->env.clock.mono();
    if (left <= Nanos(0)) break;
    (void)co_await state->sessions_changed.wait_for(left);
  }
  co_await state->tasks.stop();
}

ServerStats Server::stats() const { return state_->stats; }

}  // namespace narad::http
