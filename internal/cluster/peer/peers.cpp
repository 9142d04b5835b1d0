#include "internal/cluster/peer/peers.h"

#include <algorithm>
#include <deque>
#include <map>
#include <tuple>

#include "internal/cluster/peer/channel.h"
#include "internal/cluster/peer/dialer.h"
#include "internal/cluster/peer/headers.h"
#include "internal/cluster/peer/slots.h"
#include "pkg/async/event.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/doubling.h"
#include "pkg/base/text.h"
#include "pkg/http/exchange.h"

namespace narad::peer {
namespace {

// All open connections, so that they can be cut off.
struct Registry {
  struct Entry {
    Stream* stream;
    std::string node;  // empty for call_address()
    Lane lane;
  };
  std::map<std::uint64_t, Entry> open;
  std::uint64_t last_id = 0;
};

// An authenticated connection. Closes on destruction.
class Connection {
 public:
  Connection(Env& env, std::shared_ptr<Registry> registry, std::unique_ptr<Stream> stream,
             const Handshake& handshake, Dialer::Target to)
      : wire(std::make_shared<http::BufferedStream>(env, std::move(stream))),
        self(handshake.self),
        who(*handshake.who),
        at(std::move(to.at)),
        route(std::move(to.route)),
        registry_(std::move(registry)),
        id_(++registry_->last_id) {
    registry_->open.emplace(id_, Registry::Entry{&wire->stream(), std::move(to.node), to.lane});
  }
  Connection(const Connection&) = delete;
  ~Connection() {
    registry_->open.erase(id_);
    wire->stream().close();
  }

  const std::shared_ptr<http::BufferedStream> wire;
  const Sender self;  // as this node presented itself
  const Sender who;
  const Endpoint at;
  const Route route;
  Nanos idle_since{0};

 private:
  const std::shared_ptr<Registry> registry_;
  const std::uint64_t id_;
};
using ConnectionPtr = std::shared_ptr<Connection>;

bool same_identity(const Sender& a, const Sender& b) {
  return a.cluster_id == b.cluster_id && a.replica == b.replica && a.node_id == b.node_id;
}

// The connections of one lane to one node.
struct Pool {
  Pool(Env& env, std::string n, Lane l, std::size_t connections_max)
      : node(std::move(n)), lane(l), slots(env, connections_max) {}

  const std::string node;
  const Lane lane;
  Slots slots;
  std::deque<ConnectionPtr> idle;    // the one used last at the back
  std::shared_ptr<Channel> channel;  // multiplexed lanes only
  Sender channel_self;               // as this node presented itself there
  std::optional<Endpoint> at;
  Nanos retry_at{0};  // no attempt to connect before
  Doubling<Nanos> backoff;
  std::string last_error;
  Refused refused = Refused::no;  // at the last attempt
  Route route;                    // of new connections
  std::uint64_t cuts = 0;         // an attempt to connect ends when this changes
};

Error stopping_error() { return Error(Errc::unavailable, "this node is shutting down"); }

constexpr const char* kQueued = "in the queue for a connection";

// How far a call has got; used to classify it if its deadline passes.
struct Progress {
  std::shared_ptr<http::Exchange> exchange = std::make_shared<http::Exchange>();
  const char* stage = kQueued;
  std::optional<Error> error;
  Sender who;
};

http::Response response_of(http::ClientResponse from) {
  http::Response to;
  to.status = from.status;
  to.body = std::move(from.body);
  to.content_type = {};
  for (std::size_t i = 0; i < from.headers.size(); ++i) {
    const auto [name, value] = from.headers.at(i);
    if (!is_of_the_connection(name)) to.headers.add(name, value);
  }
  return to;
}

// The deadline of a call, and the counter that is told how the call ended.
struct Timing {
  Deadline until;
  Nanos allowed{0};                // from the start of the call to its first `until`
  CallCounter* counter = nullptr;  // may be null
  Nanos postponed{0};

  // The call or its response is on its way. Returns whether `until` has changed.
  bool note_progress(Env& env, const std::function<void()>& on_progress) {
    constexpr Nanos kTransitMax = std::chrono::minutes(5);
    if (!on_progress || postponed >= kTransitMax) return false;
    const Deadline later = Deadline::after(env, allowed);
    postponed += later.at() - until.at();
    until = later;
    on_progress();
    return true;
  }

  // `response` is null if none arrived.
  void ended(Env& env, const http::Response* response) const {
    if (counter == nullptr) return;
    const Nanos left = until.left(env);
    CallOutcome outcome = left <= Nanos(0) ? CallOutcome::timeout : CallOutcome::error;
    if (response != nullptr) {
      outcome = response->status >= 500   ? CallOutcome::failed
                : response->status >= 400 ? CallOutcome::rejected
                                          : CallOutcome::ok;
    }
    counter->ended(outcome, allowed + postponed - left);
  }
};

// Returns when the channel can take the call, or its deadline has passed.
Task<void> wait_to_send(Env& env, std::shared_ptr<Channel> channel, const Call& call,
                        Timing& timing) {
  while (channel->good() && !channel->has_capacity() && !timing.until.passed(env)) {
    const std::uint64_t receipts = channel->receipts();
    const Nanos left = timing.until.left(env);
    auto capacity = Channel::wait_for_capacity(channel);
    (void)co_await finishes_within(env, call.on_progress ? std::min(left, kReceiptInterval) : left,
                                   std::move(capacity));
    if (channel->receipts() != receipts) timing.note_progress(env, call.on_progress);
  }
}

// Returns once the deadline has passed without any progress of the exchange. A response that is
// arriving is reported at once, because the caller may have a shorter limit of its own.
Task<void> until_silent(Env& env, const std::function<void()>& on_progress,
                        http::Exchange& exchange, Timing& timing) {
  Event& answering = exchange.answering.emplace(env);
  for (std::uint64_t steps = 0;;) {
    const Nanos left = timing.until.left(env);
    (void)co_await answering.wait_for(exchange.answered ? std::min(left, kArrivalInterval) : left);
    if (std::exchange(steps, exchange.steps) != exchange.steps)
      timing.note_progress(env, on_progress);
    if (timing.until.passed(env)) co_return;
  }
}

}  // namespace

struct Peers::State {
  State(Env& e, PeersOptions o, const Self& s, const AddressBook& b)
      : env(e),
        options(std::move(o)),
        self(s),
        book(b),
        dialer(e, options, s, b),
        request_id(e.random.next()),
        changed(e),
        interrupted(e),
        tasks(e) {}

  Env& env;
  const PeersOptions options;
  const Self& self;
  const AddressBook& book;
  Dialer dialer;
  std::uint64_t request_id;
  std::map<std::tuple<std::string, Lane, Route>, std::shared_ptr<Pool>> pools;
  std::map<std::string, Route> routes;
  LinkObserver* observer = nullptr;
  std::shared_ptr<Registry> registry = std::make_shared<Registry>();
  std::array<PeersStats, kLanes> stats;
  std::function<void(const std::string&)> on_exit;
  bool stopping = false;
  std::size_t calls = 0;  // in flight
  Event changed;          // a connection became idle, or the last call ended
  Event interrupted;      // this node stops, or connections were cut
  TaskGroup tasks;

  PeersStats& stats_of(Lane lane) { return stats[static_cast<std::size_t>(lane)]; }
  const LaneOptions& lane_options(Lane lane) const {
    return options.lanes[static_cast<std::size_t>(lane)];
  }
  // `route` is given only for a probe.
  std::shared_ptr<Pool> pool_of(const std::string& node, Lane lane, const Route& route = {}) {
    auto& pool = pools[{node, lane, route}];
    if (pool) return pool;
    pool = std::make_shared<Pool>(env, node, lane, lane_options(lane).connections_max);
    pool->backoff = {.first = options.backoff_min, .max = options.backoff_max};
    pool->route = lane == Lane::probe ? route : routes[node];
    return pool;
  }
  void count_answer(const std::string& node, Lane lane) {
    ++stats_of(lane).answered;
    if (observer != nullptr && lane != Lane::probe) observer->on_answer(node);
  }
  ConnectionPtr take_idle(Pool& pool);
  void keep(Pool& pool, ConnectionPtr connection);
  std::size_t drop_stale();
  void drop_unused(const std::string& node);
  void note_failure(Pool& pool, const Endpoint& at, std::string why);
  void note_success(Pool& pool, const Endpoint& at);

  static Task<void> sweep(std::shared_ptr<State> s);
  // Returns when this node stops, or the connections of `pool` are cut. `pool` may be null.
  static Task<void> until_cut(std::shared_ptr<State> s, std::shared_ptr<Pool> pool);
  // Returns null on failure, and `out` says why.
  static Task<ConnectionPtr> dial(std::shared_ptr<State> s, Dialer::Target to,
                                  std::shared_ptr<Pool> pool, std::shared_ptr<Dialled> out);
  static Task<ConnectionPtr> connection_for(std::shared_ptr<State> s, std::shared_ptr<Pool> pool,
                                            std::shared_ptr<Progress> progress);
  std::shared_ptr<Channel> channel_of(Pool& pool);
  static Task<void> open_channel(std::shared_ptr<State> s, std::shared_ptr<Pool> pool,
                                 std::shared_ptr<Progress> progress);
  static Task<void> reopen_channel(std::shared_ptr<State> s, std::shared_ptr<Pool> pool);
  static Task<Result<http::Response>> call_quickly(std::shared_ptr<State> s, std::string node,
                                                   Lane lane, Call call, Timing timing);
  static Task<Result<http::Response>> call_alone(std::shared_ptr<State> s, std::string node,
                                                 Lane lane, Call call, Timing timing);
  static Task<void> run_call(std::shared_ptr<State> s, std::shared_ptr<Pool> pool, Call call,
                             Deadline deadline, std::shared_ptr<Progress> progress);
  static Task<void> run_call_address(std::shared_ptr<State> s, Endpoint at, Lane lane, Call call,
                                     Deadline deadline, std::shared_ptr<Progress> progress);
  std::shared_ptr<http::ClientRequest> request_of(Call call);
  void stamp(http::ClientRequest& request, Deadline deadline) const;
  http::ClientOptions exchange_options(Lane lane) const;
  Result<http::Response> finish(Lane lane, const std::string& whom, Progress& progress);
};

namespace {

// Counts the calls in flight, also when the node is killed in one.
template <class State>
class InFlight {
 public:
  explicit InFlight(std::shared_ptr<State> state) : state_(std::move(state)) { ++state_->calls; }
  ~InFlight() {
    if (--state_->calls == 0 && state_->stopping) state_->changed.notify_all();
  }
  InFlight(const InFlight&) = delete;

 private:
  std::shared_ptr<State> state_;
};

}  // namespace

// ---- connections -------------------------------------------------------------------------------

ConnectionPtr Peers::State::take_idle(Pool& pool) {
  const Sender now = self.identity();
  while (!pool.idle.empty()) {
    ConnectionPtr connection = std::move(pool.idle.back());
    pool.idle.pop_back();
    const bool good = connection->wire->reading() && connection->at == *pool.at &&
                      same_identity(connection->self, now) &&
                      env.clock.mono() - connection->idle_since < options.idle_timeout;
    if (good) return connection;
  }
  return nullptr;
}

void Peers::State::keep(Pool& pool, ConnectionPtr connection) {
  if (stopping || connection->at != pool.at || connection->route != pool.route) return;
  // The background read detects a close by the peer. Unsolicited data invalidates the connection.
  connection->wire->read_in_background();
  connection->idle_since = env.clock.mono();
  pool.idle.push_back(std::move(connection));
  changed.notify_all();
}

// Closes connections that were idle too long or closed by the peer. Returns how many remain.
std::size_t Peers::State::drop_stale() {
  std::size_t left = 0;
  const Nanos now = env.clock.mono();
  for (auto& [key, pool] : pools) {
    std::erase_if(pool->idle, [&](const ConnectionPtr& c) {
      return !c->wire->reading() || now - c->idle_since >= options.idle_timeout;
    });
    left += pool->idle.size();
    if (!pool->channel) continue;
    Channel& channel = *pool->channel;
    const bool idle = channel.calls() == 0 && now - channel.used_at() >= options.idle_timeout;
    if (idle) channel.close();
    if (idle || !channel.good()) pool->channel.reset();
    if (pool->channel) ++left;
  }
  return left;
}

// Closes the connections to `node` that carry no call. After a power cut they still look open, and
// the next call on each would end with an unknown outcome. Probes and the pulse lane keep theirs,
// because it is their job to notice a loss.
void Peers::State::drop_unused(const std::string& node) {
  for (auto& [key, pool] : pools) {
    if (pool->node != node || pool->lane == Lane::probe || pool->lane == Lane::pulse) continue;
    pool->idle.clear();
    if (pool->channel && pool->channel->calls() == 0)
      std::exchange(pool->channel, nullptr)->retire();
  }
}

Task<void> Peers::State::sweep(std::shared_ptr<State> s) {
  for (;;) {
    while (s->drop_stale() == 0) co_await s->changed.wait();
    co_await sleep_for(s->env, s->options.idle_timeout / 4);
  }
}

void Peers::State::note_failure(Pool& pool, const Endpoint& at, std::string why) {
  ++stats_of(pool.lane).connect_failures;
  const Nanos backoff = pool.backoff.next();
  const auto spread = static_cast<std::uint64_t>(backoff.count() / 2 + 1);
  const std::uint64_t jitter = env.random.next() % spread;
  pool.retry_at = env.clock.mono() + backoff - Nanos(static_cast<std::int64_t>(jitter));
  if (pool.last_error != why)
    // Operator: Normal while a cluster starts. Otherwise check that the node runs, and its
    // `cluster.addr`, secret and TLS settings. Logged again only when `error` changes.
    NARAD_LOG_WARN(env.log, "cannot connect to a node", {"node", pool.node},
                   {"lane", to_string(pool.lane)}, {"addr", to_string(at)}, {"error", why});
  pool.last_error = std::move(why);
}

void Peers::State::note_success(Pool& pool, const Endpoint& at) {
  ++stats_of(pool.lane).connects;
  if (!pool.last_error.empty())
    NARAD_LOG_INFO(env.log, "connected to a node again", {"node", pool.node},
                   {"lane", to_string(pool.lane)}, {"addr", to_string(at)});
  pool.last_error.clear();
  pool.backoff.reset();
  pool.retry_at = Nanos(0);
}

Task<void> Peers::State::until_cut(std::shared_ptr<State> s, std::shared_ptr<Pool> pool) {
  const std::uint64_t cuts = pool ? pool->cuts : 0;
  while (!s->stopping && (!pool || pool->cuts == cuts)) co_await s->interrupted.wait();
}

Task<ConnectionPtr> Peers::State::dial(std::shared_ptr<State> s, Dialer::Target to,
                                       std::shared_ptr<Pool> pool, std::shared_ptr<Dialled> out) {
  auto dialling = s->dialer.dial(to, out);
  auto cut = until_cut(s, pool);
  if (!co_await finishes_before(std::move(dialling), std::move(cut)) || s->stopping) {
    *out = {};
    out->why = s->stopping ? "this node is shutting down" : "the route to it has changed";
    co_return nullptr;
  }
  const auto end = out->handshake->end;
  if (end == Handshake::End::refused_by_us || end == Handshake::End::refused_by_them)
    ++s->stats_of(to.lane).refused;
  if (end != Handshake::End::proven) co_return nullptr;
  co_return std::make_shared<Connection>(s->env, s->registry, std::move(*out->stream),
                                         *out->handshake, std::move(to));
}

// Returns an idle connection or a new one. On failure, returns null and sets progress->error.
Task<ConnectionPtr> Peers::State::connection_for(std::shared_ptr<State> s,
                                                 std::shared_ptr<Pool> pool,
                                                 std::shared_ptr<Progress> progress) {
  const auto at = s->book.address_of(pool->node);
  if (!at) {
    progress->error =
        Error(Errc::unavailable, cat("no address of ", pool->node, " is known to this node"));
    co_return nullptr;
  }
  if (pool->at != at) {
    pool->at = at;
    pool->idle.clear();
    pool->backoff.reset();
    pool->retry_at = Nanos(0);
  }
  if (auto kept = s->take_idle(*pool)) co_return kept;
  const auto failure = [&](std::string_view why) {
    const Error error(Errc::unavailable,
                      cat("cannot reach ", pool->node, " at ", to_string(*at), ": ", why));
    return was_answered(pool->refused) ? error.with_reason(kHandshakeRefused) : error;
  };
  if (s->env.clock.mono() < pool->retry_at) {
    progress->error = failure(pool->last_error);
    co_return nullptr;
  }
  progress->stage = "while connecting";
  const auto dialled = std::make_shared<Dialled>();
  const std::uint64_t cuts = pool->cuts;
  const Dialer::Target to{*at, pool->lane, pool->node, pool->route};
  auto connection = co_await dial(s, to, pool, dialled);
  pool->refused = pool->at == at ? dialled->refused() : Refused::no;
  if (pool->refused == Refused::connection && pool->lane == Lane::pulse && s->on_exit)
    s->on_exit(pool->node);
  if (connection) {
    s->note_success(*pool, *at);
    co_return connection;
  }
  // A probe is expected to fail, and must notice at once that a route works again.
  if (!s->stopping && pool->at == at && pool->cuts == cuts && pool->lane != Lane::probe)
    s->note_failure(*pool, *at, dialled->why);
  progress->error = failure(dialled->why);
  co_return nullptr;
}

// ---- multiplexed lanes -------------------------------------------------------------------------

// Returns the channel for new calls, or null if there is none or it is no longer valid.
std::shared_ptr<Channel> Peers::State::channel_of(Pool& pool) {
  if (!pool.channel) return nullptr;
  const bool right = pool.channel->good() && pool.at == book.address_of(pool.node) &&
                     same_identity(pool.channel_self, self.identity());
  if (right) return pool.channel;
  // Calls in flight still get their responses; the last one closes the channel.
  pool.channel->retire();
  pool.channel.reset();
  return nullptr;
}

Task<void> Peers::State::open_channel(std::shared_ptr<State> s, std::shared_ptr<Pool> pool,
                                      std::shared_ptr<Progress> progress) {
  const auto slot = co_await pool->slots.take();  // one at a time
  if (s->stopping) progress->error = stopping_error();
  if (s->stopping || s->channel_of(*pool)) co_return;
  const auto connection = co_await connection_for(s, pool, progress);
  if (!connection) co_return;
  std::shared_ptr<Stream> stream(connection, &connection->wire->stream());
  const auto answer_bytes_max = s->lane_options(pool->lane).answer_bytes_max;
  pool->channel = std::make_shared<Channel>(s->env, std::move(stream), answer_bytes_max);
  pool->channel_self = connection->self;
  // Weak pointers, because the state owns the pool and the pool owns the channel.
  pool->channel->on_loss([weak = std::weak_ptr(s), weak_pool = std::weak_ptr(pool)] {
    const auto state = weak.lock();
    const auto lost = weak_pool.lock();
    if (!state || !lost || state->stopping) return;
    if (!lost->channel) return;  // this node closed it for being idle
    state->drop_unused(lost->node);
    if (lost->lane == Lane::pulse && state->on_exit)
      state->tasks.spawn("peer reconnect", reopen_channel(state, lost));
  });
  Channel::start(pool->channel, s->tasks);
  s->changed.notify_all();
}

// Finds out whether the node still listens. A process that is being killed may close its listening
// socket after its connections, so the first attempts can fail in other ways.
Task<void> Peers::State::reopen_channel(std::shared_ptr<State> s, std::shared_ptr<Pool> pool) {
  constexpr int kAttempts = 4;
  constexpr Nanos kPause = std::chrono::milliseconds(5);
  for (int i = 0; i < kAttempts; ++i) {
    pool->retry_at = Nanos(0);
    auto progress = std::make_shared<Progress>();
    co_await open_channel(s, pool, progress);
    if (!progress->error || pool->refused == Refused::connection) co_return;
    co_await sleep_for(s->env, kPause);
  }
}

Task<Result<http::Response>> Peers::State::call_quickly(std::shared_ptr<State> s, std::string node,
                                                        Lane lane, Call call, Timing timing) {
  const Deadline& until = timing.until;
  const InFlight<State> counted(s);
  PeersStats& count = s->stats_of(lane);
  const auto pool = s->pool_of(node, lane, call.route);
  std::shared_ptr<Progress> progress;  // allocated only off the fast path
  for (bool fresh = false;;) {
    std::shared_ptr<Channel> channel = s->stopping ? nullptr : s->channel_of(*pool);
    if (!channel && !progress) progress = std::make_shared<Progress>();
    if (!channel && !s->stopping && !fresh && !until.passed(s->env)) {
      fresh = true;
      auto opening = open_channel(s, pool, progress);
      (void)co_await finishes_within(s->env, until.left(s->env), std::move(opening));
      channel = s->stopping ? nullptr : s->channel_of(*pool);
    }
    if (channel && !channel->has_capacity()) {
      co_await wait_to_send(s->env, channel, call, timing);
      if (!until.passed(s->env)) continue;
    }
    if (!channel && pool->refused == Refused::lane_by_peer && lane != Lane::probe && !s->stopping &&
        !until.passed(s->env)) {
      const Lane other = call.otherwise;
      co_return co_await call_alone(s, std::move(node), other, std::move(call), timing);
    }
    if (!channel || until.passed(s->env)) {
      ++count.unavailable;
      timing.ended(s->env, nullptr);
      if (s->stopping) co_return stopping_error();
      if (progress && progress->error) co_return *progress->error;
      co_return Error(Errc::unavailable, cat("the deadline of a call to ", node, " passed ",
                                             progress ? progress->stage : kQueued));
    }
    Channel::Waiting sent(std::move(channel), call.target, call.body, until);
    while (!sent.answer && !sent.late && !sent.lost) {
      if (std::exchange(sent.in_transit, false) && timing.note_progress(s->env, call.on_progress))
        sent.postpone(until);
      co_await sent.ended.wait();
    }
    if (sent.answer) {
      s->count_answer(node, lane);
      timing.ended(s->env, &*sent.answer);
      co_return std::move(*sent.answer);
    }
    if (sent.late || sent.was_sent()) {
      ++count.unknown;
      timing.ended(s->env, nullptr);
      co_return Error(Errc::unknown_outcome,
                      sent.lost ? cat(node, " closed the connection without an answer")
                                : cat("no answer from ", node, " before the deadline"));
    }
    // The connection ended before anything was sent, so a retry on another one is safe.
    if (!progress) progress = std::make_shared<Progress>();
    progress->error = Error(Errc::unavailable, cat("the connection to ", node, " has just ended"));
  }
}

// ---- calls -------------------------------------------------------------------------------------

std::shared_ptr<http::ClientRequest> Peers::State::request_of(Call call) {
  auto request = std::make_shared<http::ClientRequest>(call.method, std::move(call.target));
  request->body = std::move(call.body);
  request->headers.add(kRequestIdHeader, to_hex16(++request_id));
  return request;
}

// Adds the remaining time to the request, just before it is sent.
void Peers::State::stamp(http::ClientRequest& request, Deadline deadline) const {
  const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(deadline.left(env));
  request.headers.add(kDeadlineHeader, std::to_string(std::max<std::int64_t>(left.count(), 1)));
}

http::ClientOptions Peers::State::exchange_options(Lane lane) const {
  http::ClientOptions o;
  o.header_bytes_max = 16 * 1024;
  o.body_bytes_max = lane_options(lane).answer_bytes_max;
  return o;
}

Task<void> Peers::State::run_call(std::shared_ptr<State> s, std::shared_ptr<Pool> pool, Call call,
                                  Deadline deadline, std::shared_ptr<Progress> progress) {
  const auto slot = co_await pool->slots.take();
  const auto request = s->request_of(std::move(call));
  bool stamped = false;
  for (;;) {
    if (s->stopping) {
      progress->error = stopping_error();
      co_return;
    }
    const bool had_idle = !pool->idle.empty();
    auto connection = co_await connection_for(s, pool, progress);
    if (!connection) co_return;
    progress->who = connection->who;
    progress->stage = "while waiting for the answer";
    if (!std::exchange(stamped, true)) s->stamp(*request, deadline);
    co_await http::exchange_on(connection->wire, s->exchange_options(pool->lane), connection->at,
                               request, progress->exchange);
    http::Exchange& exchange = *progress->exchange;
    if (exchange.reusable) s->keep(*pool, connection);
    if (exchange.response || exchange.error) co_return;
    // The peer may have closed a kept connection as we took it: if nothing was sent, try another.
    if (had_idle && !exchange.sent) continue;
    progress->error = http::lost_connection(connection->at, exchange);
    co_return;
  }
}

// Makes an HTTP call, which has a connection to itself while it runs.
Task<Result<http::Response>> Peers::State::call_alone(std::shared_ptr<State> s, std::string node,
                                                      Lane lane, Call call, Timing timing) {
  const Deadline until = timing.until;
  const InFlight<State> counted(s);
  auto progress = std::make_shared<Progress>();
  if (s->stopping) {
    progress->error = stopping_error();
  } else if (!until.passed(s->env)) {
    const std::function<void()> on_progress = std::move(call.on_progress);
    auto running = run_call(s, s->pool_of(node, lane), std::move(call), until, progress);
    auto limited = on_progress ? finishes_before(
                                     std::move(running),
                                     until_silent(s->env, on_progress, *progress->exchange, timing))
                               : finishes_within(s->env, until.left(s->env), std::move(running));
    (void)co_await std::move(limited);
  }
  Result<http::Response> result = s->finish(lane, node, *progress);
  timing.ended(s->env, result ? &result.value() : nullptr);
  co_return result;
}

Task<void> Peers::State::run_call_address(std::shared_ptr<State> s, Endpoint at, Lane lane,
                                          Call call, Deadline deadline,
                                          std::shared_ptr<Progress> progress) {
  progress->stage = "while connecting";
  const auto dialled = std::make_shared<Dialled>();
  const Dialer::Target to{at, lane};
  auto connection = co_await dial(s, to, nullptr, dialled);
  if (!connection) {
    ++s->stats_of(lane).connect_failures;
    progress->error = Error(was_answered(dialled->refused()) ? Errc::forbidden : Errc::unavailable,
                            cat("cannot reach ", to_string(at), ": ", dialled->why));
    if (dialled->handshake->code == wire::RefusalCode::node_id)
      progress->error = progress->error->with_reason(kSameNodeId);
    co_return;
  }
  ++s->stats_of(lane).connects;
  progress->who = connection->who;
  progress->stage = "while waiting for the answer";
  auto request = s->request_of(std::move(call));
  s->stamp(*request, deadline);
  co_await http::exchange_on(connection->wire, s->exchange_options(lane), at, request,
                             progress->exchange);
  if (!progress->exchange->response && !progress->exchange->error)
    progress->error = http::lost_connection(at, *progress->exchange);
}

// Returns the result of a call that has ended or passed its deadline.
Result<http::Response> Peers::State::finish(Lane lane, const std::string& whom,
                                            Progress& progress) {
  PeersStats& count = stats_of(lane);
  http::Exchange& exchange = *progress.exchange;
  if (exchange.response) {
    count_answer(whom, lane);
    return response_of(std::move(*exchange.response));
  }
  if (!exchange.sent) {
    ++count.unavailable;
    if (progress.error) return *progress.error;
    return Error(Errc::unavailable,
                 cat("the deadline of a call to ", whom, " passed ", progress.stage));
  }
  ++count.unknown;
  if (exchange.error) return Error(Errc::unknown_outcome, exchange.error->text());
  if (progress.error) return Error(Errc::unknown_outcome, progress.error->text());
  return Error(Errc::unknown_outcome, cat("no answer from ", whom, " before the deadline"));
}

namespace {

Result<void> check_target(const Call& call) {
  if (http::is_sendable(call.target)) return ok();
  return Error(Errc::invalid_argument,
               cat("\"", call.target, "\" is not a valid request target: percent-encode it"));
}

Task<Result<http::Response>> not_sent(Error why) { co_return why; }

}  // namespace

Peers::Peers(Env& env, PeersOptions options, const Self& self, const AddressBook& book)
    : state_(std::make_shared<State>(env, std::move(options), self, book)) {
  state_->tasks.spawn("peer connections", State::sweep(state_));
}

Peers::~Peers() = default;

// Not a coroutine, because every extra coroutine frame adds to the cost of a forwarded request.
Task<Result<http::Response>> Peers::call(std::string node, Lane lane, Call call, Nanos deadline) {
  if (auto sendable = check_target(call); !sendable) return not_sent(sendable.error());
  LinkObserver* const observer = lane == Lane::probe ? nullptr : state_->observer;
  if (observer != nullptr && !observer->on_calling(node) && !call.reaches_excluded)
    return not_sent(Error(Errc::unavailable, excluded_text(node)).with_reason(kExcluded));
  ++state_->stats_of(lane).calls;
  const auto& counter_of = state_->options.counter_of;
  const Timing timing{Deadline::after(state_->env, deadline), deadline,
                      counter_of ? counter_of(call.target) : nullptr};
  if (!has_frames(lane)) {
    return State::call_alone(state_, std::move(node), lane, std::move(call), timing);
  }
  NARAD_ASSERT(call.method == http::Method::post && call.body.size() <= call_bytes_max(lane));
  return State::call_quickly(state_, std::move(node), lane, std::move(call), timing);
}

bool Peers::tell(const std::string& node, Lane lane, std::string_view target,
                 std::string_view body) {
  State& s = *state_;
  const auto pool = s.pools.find({node, lane, Route()});
  if (s.stopping || pool == s.pools.end()) return false;
  if (s.observer != nullptr && !s.observer->on_calling(node)) return false;
  const auto channel = s.channel_of(*pool->second);
  return channel && channel->tell(target, body);
}

Task<Result<Answer>> Peers::call_address(Endpoint at, Lane lane, Call call, Nanos deadline) {
  auto state = state_;
  NARAD_CO_TRY(check_target(call));
  const InFlight<State> counted(state);
  ++state->stats_of(lane).calls;
  const auto until = Deadline::after(state->env, deadline);
  auto progress = std::make_shared<Progress>();
  if (state->stopping) {
    progress->error = stopping_error();
  } else if (deadline > Nanos(0)) {
    auto running = State::run_call_address(state, at, lane, std::move(call), until, progress);
    (void)co_await finishes_within(state->env, deadline, std::move(running));
  }
  NARAD_CO_TRY(auto response, state->finish(lane, to_string(at), *progress));
  co_return Answer{std::move(response), progress->who};
}

void Peers::on_exit(std::function<void(const std::string&)> listener) {
  state_->on_exit = std::move(listener);
}

void Peers::observe(LinkObserver* observer) { state_->observer = observer; }

void Peers::set_route(const std::string& node, const Route& route) {
  state_->routes[node] = route;
  for (auto& [key, pool] : state_->pools) {
    if (pool->node != node || pool->lane == Lane::probe) continue;
    pool->route = route;
    pool->backoff.reset();
    pool->retry_at = Nanos(0);
    pool->idle.clear();
    if (const auto channel = std::exchange(pool->channel, nullptr)) channel->retire();
  }
}

void Peers::cut(const std::string& node, std::optional<Lane> spared) {
  const auto is_cut = [&](const std::string& to, Lane lane) {
    return to == node && lane != Lane::probe && lane != spared;
  };
  for (auto& [key, pool] : state_->pools) {
    if (is_cut(pool->node, pool->lane)) ++pool->cuts;
  }
  state_->interrupted.notify_all();
  for (auto& [id, entry] : state_->registry->open) {
    if (is_cut(entry.node, entry.lane)) entry.stream->close();
  }
}

Task<std::unique_ptr<Stream>> Peers::open_offer(std::string node) {
  const auto state = state_;
  const std::optional<Endpoint> at = state->book.address_of(node);
  if (!at) co_return nullptr;
  const auto dialled = std::make_shared<Dialled>();
  const Dialer::Target to{*at, Lane::offer, std::move(node)};
  co_await state->dialer.dial(to, dialled);
  if (dialled->handshake->end != Handshake::End::proven) co_return nullptr;
  co_return std::move(*dialled->stream);
}

void Peers::keep_offer(const std::string& node, std::unique_ptr<Stream> stream) {
  if (!state_->stopping) state_->dialer.keep_offer(node, std::move(stream));
}

Task<void> Peers::stop() {
  auto state = state_;
  state->stopping = true;
  state->interrupted.notify_all();
  for (auto& [key, pool] : state->pools) {
    pool->idle.clear();
    pool->slots.open();
  }
  // Calls end later, each in its own task: closing only queues their handlers.
  for (auto& [id, entry] : state->registry->open) entry.stream->close();
  state->dialer.drop_offers();
  while (state->calls > 0) co_await state->changed.wait();
  co_await state->tasks.stop();
}

PeersStats Peers::stats(Lane lane) const { return state_->stats_of(lane); }

std::vector<LaneStatus> Peers::status() const {
  std::vector<LaneStatus> all;
  for (const auto& [key, pool] : state_->pools) {
    if (pool->lane == Lane::probe) continue;
    LaneStatus lane;
    lane.node = pool->node;
    lane.lane = pool->lane;
    lane.calls = pool->slots.taken();
    lane.connections = pool->idle.size() + pool->slots.taken();
    if (pool->channel) {
      lane.calls += pool->channel->calls();
      ++lane.connections;
    }
    lane.waiting = pool->slots.waiting();
    lane.last_error = pool->last_error;
    all.push_back(std::move(lane));
  }
  return all;
}

std::vector<std::string> Peers::mismatches() const {
  return state_->dialer.mismatches().recent(state_->env.clock.mono());
}

std::string Peers::trouble_with(const std::string& node) const {
  const auto it = state_->pools.find({node, Lane::control, Route()});
  return it == state_->pools.end() ? "" : it->second->last_error;
}

}  // namespace narad::peer
