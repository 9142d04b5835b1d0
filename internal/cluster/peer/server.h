#pragma once
// The server on the cluster port. It authenticates each connection and then routes its calls
// (HTTP/1.1, or frames on the multiplexed lanes) to handlers. Each route belongs to specific lanes.
// Runs on one loop. The protocol is in docs/internals/peer-protocol.md.
//
//   Server server(env, options, self);
//   serve(server, kSomeRpc, handler);  // rpc.h
//   server.listen(endpoint);
//
// The server itself responds with:
// - 400 for an unknown route (this is how an older release declines a newer call), or a route
//   called on the wrong lane;
// - 403 if the caller is a stranger (either node has no cluster yet, or the caller's replica id is
//   not the configured one) and the route is not open to strangers, or if the caller is excluded;
// - 503 once the caller's deadline has passed. The handler is cancelled (its co_await throws
//   operation_aborted), unless the route sets runs_to_its_end.
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/peer/party.h"
#include "pkg/async/task.h"
#include "pkg/http/message.h"

namespace narad::peer {

class AddressBook;
class Peers;
struct Procedure;

using Handler = std::function<Task<http::Response>(Sender, http::Request)>;

struct RouteOptions {
  std::uint64_t body_bytes_max = std::uint64_t{1} << 20;
  bool open_to_strangers = false;  // control lane only
  // The handler is cancelled when the caller hangs up (long polls).
  bool cancel_when_gone = false;
  // The handler is not cancelled at the caller's deadline (its steps must not end half-way).
  bool runs_to_its_end = false;
  bool open_to_excluded = false;  // see LinkObserver
};

struct ServerOptions {
  std::string secret;
  std::string previous_secret;  // also accepted; empty: none
  bool insecure = false;        // security.enabled = false: an empty secret is accepted
  Nanos handshake_timeout = std::chrono::seconds(5);
  std::size_t handshakes_max = 256;     // unauthenticated; beyond this the oldest is closed
  std::size_t connections_max = 4'096;  // authenticated; beyond this new ones are refused
  Nanos read_timeout = std::chrono::seconds(30);
  Nanos write_timeout = std::chrono::seconds(30);
  Nanos idle_timeout = std::chrono::seconds(60);
  std::size_t buffered_bytes_max = 512u << 20;  // request bodies, all connections
  Nanos deadline_max = std::chrono::minutes(10);
  // If it is set, the server lacks routes only for now, and declines their calls with 503 and this
  // text. Callers take a 400 for final.
  std::string why_incomplete = {};
};

struct ServerStats {
  std::size_t connections = 0;      // authenticated, open now
  std::size_t handshakes = 0;       // unauthenticated, open now
  std::uint64_t accepted = 0;       // connections since start
  std::uint64_t refused = 0;        // during the handshake
  std::uint64_t timed_out = 0;      // during the handshake, or slow or idle after it
  std::uint64_t crowded_out = 0;    // unauthenticated connections closed to admit newer ones
  std::uint64_t served = 0;         // responses from handlers
  std::uint64_t declined = 0;       // unknown route, wrong lane, stranger
  std::uint64_t late = 0;           // deadline passed
  std::uint64_t accept_errors = 0;  // for example, out of file descriptors
  std::size_t requests = 0;         // in a handler now
};

class Server {
 public:
  // `self` outlives this.
  Server(Env& env, ServerOptions options, const Self& self);
  Server(const Server&) = delete;
  ~Server();  // REQUIRES: stop() has ended, or the node was killed

  // Adds the procedure's route on each of its lanes. Parameters are in request.match.
  // REQUIRES: before listen().
  void route(const Procedure& procedure, Handler handler);
  // The same for a pattern as in pkg/http/router.h.
  void route(std::string_view pattern, Lane lane, Handler handler, RouteOptions options = {});
  // The same on any of these lanes.
  void route(std::string_view pattern, const std::vector<Lane>& lanes, Handler handler,
             RouteOptions options = {});

  // ---- Routes between nodes. internal/cluster/links chooses them.

  // `observer` may be null, and otherwise stays valid until stop().
  void observe(LinkObserver* observer);
  // Relays connections to the members in `book`, and passes offered connections to `peers`. Until
  // then, both kinds are closed. The references stay valid until stop().
  void serve_detours(const AddressBook& book, Peers& peers);
  // Waits for the other node to begin a handshake on a connection from Peers::open_offer(), and
  // then serves it like an accepted one. Returns true if it did, and false after `unused_after`.
  Task<bool> serve_offer(std::unique_ptr<Stream> stream, Nanos unused_after);

  // May be called for several addresses. Returns invalid_argument if there is no secret, unless
  // `insecure` is set.
  Result<void> listen(const Endpoint& at);
  std::vector<Endpoint> local() const;

  // Stops accepting; requests in progress may finish within `grace`, then are cancelled.
  // Idempotent.
  Task<void> stop(Nanos grace);

  ServerStats stats() const;

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace narad::peer
