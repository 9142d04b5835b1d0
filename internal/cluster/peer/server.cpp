#include "internal/cluster/peer/server.h"

#include <algorithm>
#include <boost/system/system_error.hpp>
#include <list>
#include <map>

#include "internal/cluster/peer/call_session.h"
#include "internal/cluster/peer/handshake.h"
#include "internal/cluster/peer/headers.h"
#include "internal/cluster/peer/relay.h"
#include "internal/cluster/peer/rpc.h"
#include "pkg/async/event.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/http/server.h"

namespace narad::peer {
namespace {

constexpr Nanos kAcceptPause = std::chrono::milliseconds(50);
constexpr Nanos kLogPause = std::chrono::seconds(10);
constexpr Nanos kDefaultDeadline = std::chrono::seconds(30);

// The authenticated identity and lane of a connection; the context of its requests.
struct Proven {
  Sender who;
  Lane lane;
};

struct Entry {
  std::vector<Lane> lanes;
  Handler handler;
  RouteOptions options;
};

// A connection that is not authenticated yet.
struct Greeting {
  StreamHolder stream = std::make_shared<std::unique_ptr<Stream>>();
  Endpoint peer;
  Nanos timeout{0};  // of the handshake
  bool crowded_out = false;
};

http::ServerOptions http_options(const ServerOptions& o) {
  http::ServerOptions h;
  h.read_timeout = o.read_timeout;
  h.write_timeout = o.write_timeout;
  h.idle_timeout = o.idle_timeout;
  // The handshake enforces connections_max; the margin covers handshakes still in progress.
  h.connections_max = o.connections_max + o.handshakes_max;
  h.sends_date = false;
  h.header_bytes_max = 16 * 1024;
  h.buffered_bytes_max = o.buffered_bytes_max;
  return h;
}

}  // namespace

struct Server::State : std::enable_shared_from_this<Server::State> {
  State(Env& e, ServerOptions o, const Self& s)
      : env(e), options(std::move(o)), self(s), session_ended(e), tasks(e), calls(e) {}

  Env& env;
  const ServerOptions options;
  const Self& self;
  http::Router router;
  std::vector<Entry> entries;  // by route id
  std::unique_ptr<http::Server> http;
  std::vector<std::unique_ptr<Listener>> listeners;
  std::list<Greeting*> greetings;  // the oldest first
  ServerStats stats;
  bool stopping = false;
  LinkObserver* observer = nullptr;
  const AddressBook* book = nullptr;  // these two are null until serve_detours()
  Peers* peers = nullptr;
  std::size_t relays = 0;  // connections
  // Rate limit for logging refusals. Without it, any host that can reach the port could fill the
  // log.
  struct Quiet {
    Nanos until{0};
    std::uint64_t suppressed = 0;
  };
  std::map<std::string, Quiet, std::less<>> quiet;
  std::list<std::shared_ptr<CallSession>> sessions;  // of the multiplexed lanes
  Event session_ended;
  TaskGroup tasks;
  TaskGroup calls;  // on those lanes

  void start_http();
  http::Admission admit(http::Request& request) const;
  void log_refusal(const Handshake& handshake, const Endpoint& from);
  void begin_greeting(std::unique_ptr<Stream> stream);
  void serve(std::unique_ptr<Stream> stream, std::shared_ptr<const Proven> proven);
  static Task<void> relay(std::shared_ptr<State> s, std::shared_ptr<Stream> stream);

  static Task<void> accept_all(std::shared_ptr<State> s, Listener* listener);
  static Task<void> greet(std::shared_ptr<State> s, std::shared_ptr<Greeting> greeting);
  std::size_t connections() const { return http->stats().connections + sessions.size() + relays; }
  static Task<void> serve_calls(std::shared_ptr<State> s, std::unique_ptr<Stream> stream,
                                std::shared_ptr<const Proven> proven);
  static Task<void> close_silent(std::shared_ptr<State> s);
  Answering decline(int status, std::string why);
  Answering answer(http::Request&& request);
  Answering answer_frame(http::Request&& request);
  static Task<http::Response> handle(std::shared_ptr<State> s, http::Request request);
};

// ---- unauthenticated connections ---------------------------------------------------------------

Task<void> Server::State::accept_all(std::shared_ptr<State> s, Listener* listener) {
  for (;;) {
    std::unique_ptr<Stream> stream;
    error_code ec;
    try {
      stream = co_await accept(*listener);
    } catch (const boost::system::system_error& e) {
      ec = e.code();
    }
    if (s->stopping || ec == asio::error::operation_aborted) co_return;
    if (ec) {
      // Out of descriptors, or the peer disconnected before accept(). Later accepts may succeed.
      if (s->stats.accept_errors++ % 1000 == 0)
        // Operator: Usually the limit on [open files](operate/limits.md#open-files) is
        // too low.
        NARAD_LOG_WARN(s->env.log, "cannot accept a cluster connection", {"error", ec.message()});
      co_await sleep_for(s->env, kAcceptPause);
      continue;
    }
    s->begin_greeting(std::move(stream));
  }
}

void Server::State::begin_greeting(std::unique_ptr<Stream> stream) {
  ++stats.accepted;
  // A real node authenticates quickly. Close the oldest handshake, so that a flood of idle
  // connections cannot lock nodes out.
  if (greetings.size() >= options.handshakes_max) {
    Greeting& oldest = *greetings.front();
    if (!oldest.crowded_out) ++stats.crowded_out;
    oldest.crowded_out = true;
    greetings.splice(greetings.end(), greetings, greetings.begin());
    if (*oldest.stream) (*oldest.stream)->close();
  }
  auto greeting = std::make_shared<Greeting>();
  greeting->peer = stream->peer();
  greeting->timeout = options.handshake_timeout;
  *greeting->stream = std::move(stream);
  tasks.spawn("peer greeting", greet(shared_from_this(), std::move(greeting)));
}

Task<void> Server::State::greet(std::shared_ptr<State> s, std::shared_ptr<Greeting> greeting) {
  struct Listed {
    Listed(std::shared_ptr<State> st, Greeting* g) : state(std::move(st)) {
      place = state->greetings.insert(state->greetings.end(), g);
    }
    ~Listed() { state->greetings.erase(place); }
    Listed(const Listed&) = delete;
    std::shared_ptr<State> state;
    std::list<Greeting*>::iterator place;
  } listed(s, greeting.get());

  auto handshake = std::make_shared<Handshake>();
  HandshakeSide side{s->options.secret, &s->self, s->options.previous_secret};
  auto crowded = [s] { return s->connections() >= s->options.connections_max; };
  auto handshaking =
      server_handshake(s->env, greeting->stream, side, std::move(crowded), handshake);
  const bool in_time = co_await finishes_within(s->env, greeting->timeout, std::move(handshaking));
  switch (handshake->end) {
    case Handshake::End::proven: {
      if (s->stopping || greeting->crowded_out) co_return;
      auto proven = std::make_shared<Proven>();
      proven->who = std::move(*handshake->who);
      proven->lane = handshake->lane;
      s->serve(std::move(*greeting->stream), std::move(proven));
      co_return;
    }
    case Handshake::End::lost:
      if (!in_time) ++s->stats.timed_out;
      if (!handshake->lost_by_tls) co_return;
      [[fallthrough]];
    case Handshake::End::refused_by_us:
    case Handshake::End::refused_by_them:
    case Handshake::End::foreign:
      ++s->stats.refused;
      s->log_refusal(*handshake, greeting->peer);
      co_return;
  }
}

void Server::State::serve(std::unique_ptr<Stream> stream, std::shared_ptr<const Proven> proven) {
  if (proven->lane == Lane::relay) {
    if (book != nullptr) tasks.spawn("peer relay", relay(shared_from_this(), std::move(stream)));
  } else if (proven->lane == Lane::offer) {
    if (peers != nullptr) peers->keep_offer(proven->who.node_id, std::move(stream));
  } else if (has_frames(proven->lane)) {
    calls.spawn("peer connection",
                serve_calls(shared_from_this(), std::move(stream), std::move(proven)));
  } else {
    http->serve(std::move(stream), std::move(proven));
  }
}

Task<void> Server::State::relay(std::shared_ptr<State> s, std::shared_ptr<Stream> stream) {
  ++s->relays;
  co_await serve_relay(s->env, *s->book, std::move(stream));
  --s->relays;
}

// Logs at most once per kLogPause for each kind and host, with the number of suppressed refusals.
void Server::State::log_refusal(const Handshake& h, const Endpoint& from) {
  const bool foreign = h.end == Handshake::End::foreign;
  const std::string_view kind = h.lost_by_tls ? "tls" : foreign ? "foreign" : to_string(h.code);
  const Nanos now = env.clock.mono();
  constexpr std::size_t kKeysMax = 1'000;
  const std::string key = quiet.size() < kKeysMax ? cat(kind, ' ', from.host) : std::string(kind);
  Quiet& q = quiet[key];
  if (now < q.until) {
    ++q.suppressed;
    return;
  }
  const std::uint64_t suppressed = std::exchange(q.suppressed, 0);
  q.until = now + kLogPause;
  if (h.end == Handshake::End::refused_by_them)
    // Operator: `reason` gives the cause. The entry for `a configured peer does not answer` says
    // what to correct.
    NARAD_LOG_WARN(env.log, "a node refused this one", {"from", to_string(from)},
                   {"node", h.who ? h.who->node_id : ""}, {"kind", kind}, {"reason", h.why},
                   {"not_logged_before", suppressed});
  else
    // Operator: `reason` gives the cause. The entry for `a configured peer does not answer` says
    // what to correct.
    NARAD_LOG_WARN(env.log, "refused a cluster connection", {"from", to_string(from)},
                   {"node", h.who ? h.who->node_id : ""}, {"kind", kind}, {"reason", h.why},
                   {"not_logged_before", suppressed});
  if (quiet.size() >= kKeysMax)
    std::erase_if(quiet, [&](const auto& entry) { return entry.second.until <= now; });
}

// ---- requests ----------------------------------------------------------------------------------

void Server::State::start_http() {
  if (http) return;
  // The http server belongs to this object, and its tasks end in stop(): a plain pointer, as a
  // shared one would keep this alive for ever.
  auto admit_one = [this](http::Request& request) { return admit(request); };
  auto handle_one = [weak = weak_from_this()](http::Request request) {
    return handle(weak.lock(), std::move(request));
  };
  http = std::make_unique<http::Server>(env, http_options(options), std::move(admit_one),
                                        std::move(handle_one));
}

http::Admission Server::State::admit(http::Request& request) const {
  request.match = router.match(request.method, request.path());
  http::Admission admission;
  if (const http::Route* route = request.match.route) {
    admission.body_bytes_max = route->options.body_bytes_max;
    admission.cancel_when_gone = route->options.cancel_when_gone;
  } else if (!options.why_incomplete.empty()) {
    admission.body_bytes_max = options.buffered_bytes_max;  // a 413 would be final too
  }
  return admission;
}

namespace {

Task<http::Response> refusal(int status, std::string why) {
  co_return http::error_response(status, why);
}

// Returns nullopt if the deadline header is present but not a number.
std::optional<Nanos> deadline_of(const http::Request& request, Nanos deadline_max) {
  const auto text = request.headers.get(kDeadlineHeader);
  if (!text) return std::min(kDefaultDeadline, deadline_max);
  const auto ms = parse_number<std::uint32_t>(*text);
  if (!ms) return std::nullopt;
  return std::min<Nanos>(std::chrono::milliseconds(*ms), deadline_max);
}

}  // namespace

Answering Server::State::decline(int status, std::string why) {
  ++stats.declined;
  return {refusal(status, std::move(why)), Answering::By::server};
}

// Returns the handler's task, or a refusal if the caller may not use the route on this lane.
Answering Server::State::answer(http::Request&& request) {
  if (!request.match && !options.why_incomplete.empty())
    return decline(503, options.why_incomplete);
  if (!request.match)
    return decline(400, cat("unknown call ", to_string(request.method), ' ', request.path(),
                            ": not known to this release"));
  const Entry& entry = entries[static_cast<std::size_t>(request.match.route->id)];
  const auto& proven = *static_cast<const Proven*>(request.context.get());
  if (std::find(entry.lanes.begin(), entry.lanes.end(), proven.lane) == entry.lanes.end())
    return decline(400, cat(request.match.route->pattern, " belongs on lane ",
                            to_string(entry.lanes.front()), ", not ", to_string(proven.lane)));
  const Sender own = self.identity();
  const auto configured = self.configured_replica(proven.who.node_id);
  if (!entry.options.open_to_strangers && is_stranger(own, proven.who, configured, proven.lane))
    return decline(403, cat(request.match.route->pattern, " is not open to ", proven.who.node_id,
                            ": ", why_stranger(own, proven.who, configured)));
  if (observer != nullptr && !observer->on_called_by(proven.who.node_id) &&
      !entry.options.open_to_excluded) {
    return decline(403, excluded_text(proven.who.node_id));
  }
  Sender who = proven.who;
  return {entry.handler(std::move(who), std::move(request)),
          entry.options.runs_to_its_end ? Answering::By::handler : Answering::By::handler_in_time};
}

Task<http::Response> Server::State::handle(std::shared_ptr<State> s, http::Request request) {
  const auto left = deadline_of(request, s->options.deadline_max);
  Answering answering = left ? s->answer(std::move(request))
                             : s->decline(400, cat(kDeadlineHeader, " is not a number"));
  std::optional<http::Response> response;
  if (answering.by != Answering::By::handler_in_time) {
    response = co_await std::move(answering.task);
  } else if (*left > Nanos(0)) {
    response = co_await with_timeout(s->env, *left, std::move(answering.task));
  }
  if (!response) co_return too_late(s->stats);
  if (answering.by != Answering::By::server) ++s->stats.served;
  co_return std::move(*response);
}

// ---- multiplexed lanes -------------------------------------------------------------------------

Task<void> Server::State::serve_calls(std::shared_ptr<State> s, std::unique_ptr<Stream> stream,
                                      std::shared_ptr<const Proven> proven) {
  const auto peer = std::make_shared<const Endpoint>(stream->peer());
  auto handler = [s = s.get(), proven, peer](http::Request&& request) {
    request.peer = peer;
    request.context = proven;
    return s->answer_frame(std::move(request));
  };
  CallSessionOptions limits;
  limits.call_bytes_max = call_bytes_max(proven->lane);
  limits.sends_receipts = proven->lane == Lane::replica;
  limits.deadline_max = s->options.deadline_max;
  auto session = std::make_shared<CallSession>(s->env, std::move(stream), limits,
                                               std::move(handler), s->stats);
  struct Listed {
    Listed(std::shared_ptr<State> st, std::shared_ptr<CallSession> one) : state(std::move(st)) {
      place = state->sessions.insert(state->sessions.end(), std::move(one));
    }
    ~Listed() {
      state->sessions.erase(place);
      state->session_ended.notify_all();
    }
    Listed(const Listed&) = delete;
    std::shared_ptr<State> state;
    std::list<std::shared_ptr<CallSession>>::iterator place;
  } listed(s, session);
  if (s->sessions.size() == 1) s->session_ended.notify_all();
  co_await CallSession::run(session, &s->calls);
}

// Closes idle sessions. Clients close their own, so this only catches clients that have vanished.
Task<void> Server::State::close_silent(std::shared_ptr<State> s) {
  for (;;) {
    while (s->sessions.empty()) co_await s->session_ended.wait();
    co_await sleep_for(s->env, s->options.idle_timeout / 4);
    const Nanos now = s->env.clock.mono();
    for (const auto& session : s->sessions) {
      if (session->calls() > 0 || now - session->heard_at() < s->options.idle_timeout) continue;
      ++s->stats.timed_out;
      session->close();
    }
  }
}

// Routes a frame and checks its body size, as the HTTP server does before it calls handle().
Answering Server::State::answer_frame(http::Request&& request) {
  const http::Admission admission = admit(request);
  if (request.body.size() > admission.body_bytes_max) return decline(413, "request body too large");
  return answer(std::move(request));
}

// ---- the server --------------------------------------------------------------------------------

Server::Server(Env& env, ServerOptions options, const Self& self)
    : state_(std::make_shared<State>(env, std::move(options), self)) {}

Server::~Server() = default;

void Server::route(const Procedure& procedure, Handler handler) {
  std::vector<Lane> lanes{procedure.lane};
  if (procedure.other_lane) lanes.push_back(*procedure.other_lane);
  if (procedure.otherwise) lanes.push_back(*procedure.otherwise);
  route(cat(http::to_string(procedure.method), " ", procedure.path), lanes, std::move(handler),
        procedure.options);
}

void Server::route(std::string_view pattern, Lane lane, Handler handler, RouteOptions options) {
  route(pattern, std::vector{lane}, std::move(handler), options);
}

void Server::route(std::string_view pattern, const std::vector<Lane>& lanes, Handler handler,
                   RouteOptions options) {
  NARAD_ASSERT(state_->listeners.empty(), "routes come before listen()");
  for (const Lane lane : lanes)
    NARAD_ASSERT(!options.open_to_strangers || lane == Lane::control, pattern);
  http::RouteOptions o;
  o.body_bytes_max = options.body_bytes_max;
  o.cancel_when_gone = options.cancel_when_gone;
  state_->router.add(pattern, static_cast<int>(state_->entries.size()), o);
  state_->entries.push_back(Entry{lanes, std::move(handler), options});
}

void Server::observe(LinkObserver* observer) { state_->observer = observer; }

void Server::serve_detours(const AddressBook& book, Peers& peers) {
  state_->book = &book;
  state_->peers = &peers;
}

Task<bool> Server::serve_offer(std::unique_ptr<Stream> stream, Nanos unused_after) {
  const auto greeting = std::make_shared<Greeting>();
  greeting->peer = stream->peer();
  greeting->timeout = unused_after;
  *greeting->stream = std::move(stream);
  co_await State::greet(state_, greeting);
  co_return *greeting->stream == nullptr;
}

Result<void> Server::listen(const Endpoint& at) {
  if (state_->options.secret.empty() && !state_->options.insecure)
    return Error(Errc::invalid_argument, kNoSecret);
  NARAD_TRY(auto listener, state_->env.net.listen(at));
  state_->start_http();
  state_->listeners.push_back(std::move(listener));
  state_->tasks.spawn("peer accept", State::accept_all(state_, state_->listeners.back().get()));
  if (state_->listeners.size() == 1)
    state_->tasks.spawn("peer silence", State::close_silent(state_));
  return ok();
}

std::vector<Endpoint> Server::local() const {
  std::vector<Endpoint> all;
  for (const auto& listener : state_->listeners) all.push_back(listener->local());
  return all;
}

Task<void> Server::stop(Nanos grace) {
  auto state = state_;
  state->stopping = true;
  state->listeners.clear();
  co_await state->tasks.stop();
  const auto until = Deadline::after(state->env, grace);
  for (const auto& session : state->sessions) session->drain();
  if (state->http) co_await state->http->stop(grace);
  (void)co_await state->session_ended.wait_until(until, [&] { return state->sessions.empty(); });
  co_await state->calls.stop();
}

ServerStats Server::stats() const {
  ServerStats stats = state_->stats;
  stats.handshakes = state_->greetings.size();
  if (state_->http) {
    const auto http = state_->http->stats();
    stats.connections = state_->connections();
    stats.requests = http.requests;
    for (const auto& session : state_->sessions) stats.requests += session->calls();
    stats.timed_out += http.timed_out;
  }
  return stats;
}

}  // namespace narad::peer
