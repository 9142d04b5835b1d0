#include "pkg/http/server_state.h"

#include <algorithm>
#include <utility>

#include "pkg/http/session.h"

namespace narad::http {
namespace {

constexpr Nanos kTickMin = std::chrono::milliseconds(10);
constexpr Nanos kTickMax = std::chrono::seconds(1);
// A connection idle for less than this is still in use: closing it could race with a request.
constexpr Nanos kEvictIdleAfter = std::chrono::seconds(2);

Nanos tick_of(const ServerOptions& options) {
  const Nanos shortest =
      std::min({options.read_timeout, options.write_timeout, options.idle_timeout});
  return std::clamp(shortest / 8, kTickMin, kTickMax);
}

// Closes overdue sessions, or wakes them to respond if they are reading a body. Uses no timer while
// there are no connections.
Task<void> sweep(std::shared_ptr<ServerState> state) {
  for (;;) {
    while (state->sessions.empty()) co_await state->sessions_changed.wait();
    co_await sleep_for(state->env, state->tick);
    state->read_clocks();
    const bool stuck = state->options.handlers_are_stuck && state->options.handlers_are_stuck();
    for (Session* session : state->sessions) {
      session->check_handler(stuck);
      if (!session->overdue()) continue;
      ++state->counters->timed_out;
      if (session->awaits_body()) {
        session->end_late_body();
      } else {
        session->cut_off();
      }
    }
  }
}

class Slot {
 public:
  explicit Slot(std::shared_ptr<ServerCounters> counters) : counters_(std::move(counters)) {
    ++counters_->slots;
  }
  Slot(const Slot&) = delete;
  ~Slot() { --counters_->slots; }

 private:
  const std::shared_ptr<ServerCounters> counters_;
};

}  // namespace

ServerState::ServerState(Env& e, ServerOptions o, std::shared_ptr<ServerCounters> c, Admit a,
                         Handler h)
    : env(e),
      options(std::move(o)),
      counters(std::move(c)),
      admit(std::move(a)),
      handler(std::move(h)),
      tick(tick_of(options)),
      sessions_changed(e),
      tasks(e) {}

void ServerState::start() {
  read_clocks();
  tasks.spawn("http sweeper", sweep(shared_from_this()));
}

void ServerState::read_clocks() {
  now = env.clock.mono();
  if (!options.sends_date) return;
  const std::int64_t seconds = env.clock.wall_millis().value() / 1000;
  if (std::exchange(date_seconds, seconds) != seconds) date = format_date(seconds);
}

bool ServerState::has_free_slot() const {
  const std::size_t allowed =
      options.connections_allowed ? options.connections_allowed() : SIZE_MAX;
  return counters->slots < std::min(options.connections_max, allowed);
}

ConnectionSlot ServerState::take_slot() const { return std::make_shared<const Slot>(counters); }

void ServerState::serve(std::unique_ptr<Stream> stream, ConnectionSlot slot,
                        std::shared_ptr<const void> context) {
  if (draining) return;
  if (sessions.empty()) read_clocks();
  ++counters->accepted;
  if (slot) {
    auto session = std::make_shared<Session>(shared_from_this(), std::move(stream), std::move(slot),
                                             std::move(context));
    session->set_task(tasks.spawn_one("http session", Session::run(session)));
    return;
  }
  ++counters->refused;
  if (counters->turned_away >= options.turned_away_max) {
    // The new connection may be a health check, which idle connections must not block.
    if (!options.served_when_full || idle_over_limit.empty()) return;
    idle_over_limit.front().session->cut_off();
  }
  auto session = std::make_shared<Session>(shared_from_this(), std::move(stream), nullptr, nullptr);
  session->set_over_limit();
  session->set_task(tasks.spawn_one("http refusal", options.served_when_full
                                                        ? Session::run(session)
                                                        : Session::turn_away(session, {})));
}

std::optional<Nanos> ServerState::evictable_since() const {
  if (idle.empty() || now - idle.front().since < kEvictIdleAfter) return std::nullopt;
  return idle.front().since;
}

bool ServerState::evict_idle() {
  if (!evictable_since()) return false;
  ++counters->timed_out;
  idle.front().session->cut_off();
  return true;
}

Task<void> ServerState::stop(std::shared_ptr<ServerState> self, Nanos grace) {
  const Nanos deadline = self->env.clock.mono() + grace;
  self->draining = true;
  self->listeners.clear();
  // Sessions end later, each in its own task: the list does not change here.
  for (Session* session : self->sessions) {
    if (session->waits_for_a_request()) session->end_idle();
  }
  while (!self->sessions.empty()) {
    const Nanos left = deadline - self->env.clock.mono();
    if (left <= Nanos(0)) break;
    (void)co_await self->sessions_changed.wait_for(left);
  }
  co_await self->tasks.stop();
}

}  // namespace narad::http
