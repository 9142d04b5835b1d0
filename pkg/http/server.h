#pragma once
// Server is an HTTP/1.1 server over Stream. It supports keep-alive, pipelining, chunked bodies and
// 100-continue, and it limits everything that a client can make large or slow. It is used on a
// single loop, which also runs the handlers.
//
// A connection serves one request at a time, in order. The server parses the headers, calls `admit`
// to route the request and get its body limit, reads the whole body, and calls `handler`. If the
// handler throws, the exception is logged and the response is 500.
//
// In these cases the server responds by itself and closes the connection:
//   400  the request is malformed or not HTTP/1.x (text), or its body is truncated (JSON)
//   413  the body exceeds its limit (JSON)
//   417  the request has an expectation other than 100-continue
//   431  the headers exceed their limit
//   501  the transfer coding is not supported
//   503  there are too many connections or buffered bytes, or the body is late
//
// Closing: input that reaches a closed socket causes a reset, which destroys the part of the
// response that is still in transit. After the last response of a connection, the server therefore
// ends only its own direction, and discards input until the client closes. It waits one second for
// every 128 KiB that it has recently sent, up to the write timeout. After that it stops at two
// seconds without data, or at the read timeout. It always stops after 64 MiB of input.
//
// Timeouts: except for a late body, a timeout closes the connection without a response. Timeouts
// are detected at most two ticks late. A tick is an eighth of the shortest timeout, and at most one
// second.
//
// Late handlers: at Admission::deadline, the server responds in place of the handler and closes the
// connection. The handler is treated as if its client had disconnected. Until it ends, it counts
// towards the limits on connections and body memory.
//
// Connection limit: at `connections_max`, a new connection replaces the one that has waited longest
// for a request, if that wait is at least two seconds. Otherwise the new connection is rejected,
// unless it requests a `served_when_full` path within two seconds.
//
// Body memory: all connections share `buffered_bytes_max`. A body's buffer grows as data arrives,
// and only while it leaves at least its own size free. With n large bodies in progress, there is
// still space for a body of 1/(n+1) of the total, so bulk loads cannot starve single messages.
//
// Client disconnects: with Admission::cancel_when_gone, the handler is cancelled (its co_await
// throws operation_aborted) if the client closes, half-closes or resets the connection. A client
// that has already sent its next request is not monitored. Without that option, the handler runs to
// completion and its response is dropped.
//
// I/O loops: with ServerOptions::io_loops, the server only accepts on its own loop, and gives the
// connections to those loops in turn. They read, parse and write, and pass each complete request
// to the server's loop. All limits still apply to the server as a whole. `handler` and
// Admission::before_large_body run on the server's loop. `admit` and `served_when_full` run on the
// I/O loops, so they may read only constant data. Requests and responses, including their
// `context` and `charge`, may be destroyed there.
//
// Lifetime: before a Server is destroyed, stop() must have finished or its tasks must have been
// destroyed (a killed node). Keep it in a component, not in the frame of a task that may be
// destroyed while suspended.
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "pkg/async/task.h"
#include "pkg/http/message.h"

namespace narad {
class IoLoops;
}

namespace narad::http {

// A response that the server made by itself: one of those listed above, or that for a handler
// that threw or was late.
struct Refusal {
  const Route* route = nullptr;  // as `admit` has set it; null if the headers were not parsed
  Method method = Method::other;
  int status = 0;
  std::size_t body_bytes = 0;
};

struct ServerOptions {
  Nanos read_timeout = std::chrono::seconds(10);   // a whole request, from its first byte
  Nanos write_timeout = std::chrono::seconds(30);  // a whole response
  Nanos idle_timeout = std::chrono::seconds(60);   // between requests
  std::size_t connections_max = 10'000;            // beyond it: 503, unless one is idle
  std::size_t header_bytes_max = 64 * 1024;        // request line and fields; beyond it: 431
  std::size_t buffered_bytes_max = 256u << 20;     // all bodies together; beyond it: 503
  // An optional second limit on connections, which may change over time.
  std::function<std::size_t()> connections_allowed = {};
  // The number of connections over the limit that get a response. Further ones are closed, except
  // that with `served_when_full` a new connection replaces the oldest idle one among them.
  std::size_t turned_away_max = 64;
  // Selects paths that are served even over the limit, for one request per connection. If it is
  // unset, a connection over the limit gets 503 before it has sent anything.
  std::function<bool(std::string_view path)> served_when_full = {};
  // Whether responses have a Date header. Its value is updated once per tick.
  bool sends_date = true;
  // Whether a response waits for the other handlers that are ready before it is written. Handlers
  // run faster back to back than between system calls, but each response takes one more turn of the
  // loop.
  bool groups_writes = false;
  // The loops that serve accepted connections. They must outlive the server. Null: its own loop.
  IoLoops* io_loops = nullptr;
  // Called on the server's own loop for each Refusal, and never after stop() has ended. Optional.
  std::function<void(const Refusal&)> on_refusal = {};
  // While it returns true, no HandlerDeadline is longer than five seconds. Called on every loop
  // that serves connections. Optional.
  std::function<bool()> handlers_are_stuck = {};
};

struct HandlerDeadline {
  Nanos after{0};  // from the start of the handler
  // Makes the response, on the connection's loop. Null: the handler has no deadline.
  Response (*response)() = nullptr;
};

// The admission callback's decision, made once the headers have been parsed.
struct Admission {
  static constexpr std::uint64_t kSmallBodyMax = 4096;

  std::uint64_t body_bytes_max = std::uint64_t{1} << 20;
  bool cancel_when_gone = false;       // as in RouteOptions
  bool handler_refuses_large = false;  // as in RouteOptions
  // If set, it decides in place of cancel_when_gone, once the body has arrived. Must not block.
  bool (*cancels_when_gone)(const Request&) = nullptr;
  // Called before memory is allocated for a body that may exceed kSmallBodyMax. Its duration counts
  // towards the read timeout. If it returns a response, that is sent in place of the handler's, and
  // the connection is closed.
  std::function<Task<std::optional<Response>>(const Request&)> before_large_body;
  HandlerDeadline deadline = {};
  // Makes the 503 for a request whose body is late or finds no memory, for clients that need
  // another format than error_response(). Called on the connection's loop. Optional.
  Response (*unavailable)(std::string_view why) = nullptr;
};
// Called on the connection's loop before the body is read. May set request.match. Must not block.
using Admit = std::function<Admission(Request& request)>;
// The request stays valid until the returned task has ended.
using Handler = std::function<Task<Response>(Request&&)>;

// Returns the usual admission callback, which routes the request with `router` and applies the
// route's limits. `router` must outlive the server.
Admit admit_with(const Router& router);

struct ServerStats {
  std::size_t connections = 0;      // open now
  std::size_t requests = 0;         // in a handler now
  std::size_t buffered_bytes = 0;   // of bodies, now
  std::uint64_t accepted = 0;       // connections since start
  std::uint64_t refused = 0;        // connections over the cap
  std::uint64_t served = 0;         // responses of handlers
  std::uint64_t malformed = 0;      // rejected by the server itself
  std::uint64_t timed_out = 0;      // closed for being slow or idle
  std::uint64_t accept_errors = 0;  // for example, out of file descriptors
};

struct ServerState;
class IoServers;

class Server {
 public:
  Server(Env& env, ServerOptions options, Admit admit, Handler handler);
  Server(const Server&) = delete;
  ~Server();  // REQUIRES: stop() has ended, or nothing was ever started

  // Starts accepting. May be called for several addresses.
  Result<void> listen(const Endpoint& at);
  // Returns the bound addresses, in the order of the listen() calls.
  std::vector<Endpoint> local() const;
  // Serves a connection that was accepted elsewhere, by a test or another kind of listener. Its
  // requests carry `context`. It stays on the server's own loop.
  void serve(std::unique_ptr<Stream> stream, std::shared_ptr<const void> context = nullptr);

  // Stops accepting, closes idle connections, and lets requests in progress finish with
  // "Connection: close". Requests still running after `grace` are cancelled. Idempotent.
  Task<void> stop(Nanos grace);

  ServerStats stats() const;

 private:
  std::shared_ptr<ServerState> state_;
  std::shared_ptr<IoServers> io_;  // null without I/O loops
};

}  // namespace narad::http
