#pragma once
// The client for calls to other nodes. It keeps one pool of authenticated connections per (node,
// lane), and its errors distinguish a call that was certainly not executed from one that may have
// been. Runs on one loop. The protocol is in docs/internals/peer-protocol.md.
//
// The quick lane (frequent small calls) and the pulse lane (small Raft messages) multiplex all
// calls over one connection, without HTTP. On the other lanes a connection carries one call at a
// time, so a lane opens one connection per call in flight, up to LaneOptions::connections_max.
// Further calls wait in order of arrival until their deadline. A slow call therefore delays no
// other until its lane is full, and lanes never share a connection.
#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/peer/party.h"
#include "pkg/async/task.h"
#include "pkg/env/net.h"
#include "pkg/http/message.h"

namespace narad::peer {

struct Call {
  Call() = default;
  Call(http::Method m, std::string t, std::string b = {})
      : method(m), target(std::move(t)), body(std::move(b)) {}
  http::Method method = http::Method::post;
  std::string target;  // "/peer/v1/…", encoded
  std::string body;
  // The lane to use if the peer refuses the multiplexed lane, as releases without that lane do.
  Lane otherwise = Lane::data;
  Route route;                    // that a call on the probe lane tests
  bool reaches_excluded = false;  // see LinkObserver
  // If it is set, the deadline begins again, and this is called, while a response is arriving. On
  // the replica lane, so it is while the peer is receiving this call or those ahead of it. The
  // deadline then limits the peer's silence, and not the time that a slow link needs.
  std::function<void()> on_progress;
};

// Reasons of `unavailable`: a process responded, but one side refused the handshake; the node is
// excluded.
inline constexpr ErrorReason kHandshakeRefused{"handshake_refused"};
inline constexpr ErrorReason kExcluded{"excluded"};
// A reason of call_address()'s `forbidden`: the process there has this node's id.
inline constexpr ErrorReason kSameNodeId{"same_node_id"};

struct Answer {
  http::Response response;
  Sender who;  // the authenticated node that responded
};

// The interface for calling other nodes. A response with any HTTP status is a success. Errors:
// - unavailable: the call was certainly not executed (no address, no connection, no secret, failed
//   authentication, or the deadline passed in the queue; the text says which).
// - unknown_outcome: the call was sent, but no complete, well-formed response within the size
//   limit arrived before the deadline.
// - invalid_argument: the request target is invalid.
// Cancellation propagates to the caller. On an HTTP lane it closes the connection of a call that
// was already sent.
class Caller {
 public:
  virtual ~Caller() = default;
  // Sends one request and returns the response within `deadline` from now. The deadline is sent to
  // the peer too. The address is looked up for each call.
  virtual Task<Result<http::Response>> call(std::string node, Lane lane, Call call,
                                            Nanos deadline) = 0;
  // Sends a note, which is a call without a response, on a multiplexed lane. The peer handles it
  // before it reads the next frame. Returns false, and sends nothing, if there is no recently
  // active connection to the node or the node is not keeping up. Only call() opens a connection.
  virtual bool tell(const std::string& node, Lane lane, std::string_view target,
                    std::string_view body) = 0;
  // Like call(), but to an address whose node id is not known yet (joining, bootstrap). Uses a
  // connection of its own. If a process at that address responds but the handshake is refused, the
  // error is forbidden instead of unavailable.
  virtual Task<Result<Answer>> call_address(Endpoint at, Lane lane, Call call, Nanos deadline) = 0;
};

// Resolves a node id to its cluster endpoint (cluster_addr).
class AddressBook {
 public:
  virtual ~AddressBook() = default;
  virtual std::optional<Endpoint> address_of(const std::string& node) const = 0;
};

struct LaneOptions {
  std::size_t connections_max = 8;  // per node; multiplexed lanes have one
  std::uint64_t answer_bytes_max = 16u << 20;
};

enum class CallOutcome : std::uint8_t {
  ok,        // a response with a status below 400
  rejected,  // a 4xx response
  failed,    // a 5xx response
  timeout,   // no response before the deadline
  error,     // no connection, or it ended before the response
};

// Counts the calls of one kind.
class CallCounter {
 public:
  virtual ~CallCounter() = default;
  virtual void ended(CallOutcome outcome, Nanos took) = 0;
};

struct PeersOptions {
  // Returns the counter for calls to a request target. The counter must outlive the calls. Notes,
  // cancelled calls and call_address() are not counted. May be empty.
  std::function<CallCounter*(std::string_view target)> counter_of;
  std::string secret;
  std::string previous_secret;  // tried with a peer that refuses `secret`; empty: none
  bool insecure = false;        // security.enabled = false: an empty secret is accepted
  // raft, control, data, bulk, quick, pulse, replica, probe.
  std::array<LaneOptions, kLanes> lanes{{{2, 1u << 20},
                                         {32, 32u << 20},
                                         {64, 32u << 20},
                                         {4, 16u << 20},
                                         {1, 32u << 20},
                                         {1, 1u << 20},
                                         {1, 32u << 20},
                                         {1, 1u << 20}}};
  Nanos connect_timeout = std::chrono::seconds(3);
  Nanos handshake_timeout = std::chrono::seconds(5);
  Nanos idle_timeout = std::chrono::seconds(30);  // shorter than the server's
  // After a failed connection attempt, calls fail immediately for a backoff period. The period
  // doubles from min to max, and jitter shortens it by up to half.
  Nanos backoff_min = std::chrono::milliseconds(50);
  Nanos backoff_max = std::chrono::milliseconds(500);
};

// The status of one lane to one node.
struct LaneStatus {
  std::string node;
  Lane lane = Lane::control;
  std::size_t connections = 0;  // open
  std::size_t calls = 0;        // in flight
  std::size_t waiting = 0;      // for a connection to be free
  std::string last_error;       // why the last connection attempt failed; empty if it succeeded
};

struct PeersStats {
  std::uint64_t calls = 0;
  std::uint64_t answered = 0;
  std::uint64_t unavailable = 0;
  std::uint64_t unknown = 0;   // calls that returned unknown_outcome
  std::uint64_t connects = 0;  // connections opened and authenticated
  std::uint64_t connect_failures = 0;
  std::uint64_t refused = 0;  // failures in which either side refused the handshake
};

class Peers final : public Caller {
 public:
  // `self` and `book` outlive this and every call.
  Peers(Env& env, PeersOptions options, const Self& self, const AddressBook& book);
  Peers(const Peers&) = delete;
  ~Peers() override;  // REQUIRES: stop() has ended, or the node was killed

  Task<Result<http::Response>> call(std::string node, Lane lane, Call call,
                                    Nanos deadline) override;
  bool tell(const std::string& node, Lane lane, std::string_view target,
            std::string_view body) override;
  Task<Result<Answer>> call_address(Endpoint at, Lane lane, Call call, Nanos deadline) override;

  // Calls `listener` whenever a node refuses a connection on the pulse lane, which means that its
  // process has ended. From now on, a pulse connection that the other node closes is opened again
  // at once, so an exit is noticed within a round trip.
  void on_exit(std::function<void(const std::string& node)> listener);

  // ---- Routes. internal/cluster/links chooses them.

  // `observer` may be null, and otherwise outlives every call.
  void observe(LinkObserver* observer);
  // Makes later calls to the node take this route. Calls in flight stay on their connections.
  void set_route(const std::string& node, const Route& route);
  // Closes the connections to the node, except those of probes and of `spared`. Their calls fail.
  void cut(const std::string& node, std::optional<Lane> spared = std::nullopt);
  // Opens a connection that the node can use to call this one. Pass it to Server::serve_offer().
  // Returns null on failure.
  Task<std::unique_ptr<Stream>> open_offer(std::string node);
  // Takes such a connection from another node, for the reverse route to it.
  void keep_offer(const std::string& node, std::unique_ptr<Stream> stream);

  // Aborts calls in flight and closes all connections. Later calls return unavailable. Idempotent.
  Task<void> stop();

  PeersStats stats(Lane lane) const;
  // Returns every lane used since the start, sorted by node and then lane.
  std::vector<LaneStatus> status() const;
  // Returns why `node` cannot be reached on the control lane; empty if the last connection attempt
  // succeeded or none was made.
  std::string trouble_with(const std::string& node) const;
  // Returns a text for each peer whose cluster secret or TLS settings have just kept this node from
  // connecting.
  std::vector<std::string> mismatches() const;

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace narad::peer
