#pragma once
// ServerState holds the sessions that one loop serves for a Server, and enforces their timeouts. A
// Server has one for its own loop, and one for each I/O loop. Internal to this directory.
#include <atomic>
#include <boost/intrusive/list.hpp>
#include <list>
#include <optional>
#include <string>

#include "pkg/async/event.h"
#include "pkg/async/task_group.h"
#include "pkg/http/server.h"

namespace narad::http {

class Session;

// The totals that all loops of a server share. See ServerStats.
struct ServerCounters {
  std::atomic<std::size_t> slots = 0;        // existing ConnectionSlots
  std::atomic<std::size_t> turned_away = 0;  // sessions over the limit on connections
  std::atomic<std::size_t> requests = 0;
  std::atomic<std::size_t> buffered_bytes = 0;
  std::atomic<std::uint64_t> accepted = 0;
  std::atomic<std::uint64_t> refused = 0;
  std::atomic<std::uint64_t> served = 0;
  std::atomic<std::uint64_t> malformed = 0;
  std::atomic<std::uint64_t> timed_out = 0;
  std::atomic<std::uint64_t> accept_errors = 0;
};

// Counts a connection against the server's limit, from its accept until its session ends. A
// connection over the limit has a null slot.
using ConnectionSlot = std::shared_ptr<const void>;

// A session's entry in a list of idle connections.
struct Idle
    : boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
  Session* session = nullptr;
  Nanos since{0};
};

struct ServerState : std::enable_shared_from_this<ServerState> {
  // May be called on any loop. All other members must be used on the loop of `e`.
  ServerState(Env& e, ServerOptions o, std::shared_ptr<ServerCounters> c, Admit a, Handler h);

  // Starts the task that enforces timeouts.
  void start();
  // Returns whether the server is below its limit on connections.
  bool has_free_slot() const;
  ConnectionSlot take_slot() const;
  // Starts a session. With a null slot, it rejects the connection as being over the limit.
  void serve(std::unique_ptr<Stream> stream, ConnectionSlot slot,
             std::shared_ptr<const void> context = nullptr);
  // Returns since when the longest-idle connection has been idle, if evict_idle() would close it.
  std::optional<Nanos> evictable_since() const;
  // Closes the longest-idle connection if it has been idle long enough. Returns whether it did.
  bool evict_idle();
  // Ends all sessions and tasks, as described for Server::stop().
  static Task<void> stop(std::shared_ptr<ServerState> self, Nanos grace);
  // Updates `now` and `date`.
  void read_clocks();

  Env& env;
  const ServerOptions options;
  const std::shared_ptr<ServerCounters> counters;
  const Admit admit;
  const Handler handler;
  bool draining = false;
  // A coarse clock for timeouts. The sweeper task updates it and checks deadlines once per tick, so
  // a request needs neither a timer nor a clock read.
  Nanos now{0};
  const Nanos tick;
  std::string date;  // the value of the Date header, updated with `now`; empty if none is sent
  std::int64_t date_seconds = -1;  // the Unix time that `date` shows
  std::list<Session*> sessions;
  boost::intrusive::list<Idle, boost::intrusive::constant_time_size<false>> idle;  // longest first
  // Sessions over the limit that have sent nothing yet or have had their response. Oldest first.
  decltype(idle) idle_over_limit;
  Event sessions_changed;  // the first session started, or the last one ended
  std::vector<std::unique_ptr<Listener>> listeners;
  TaskGroup tasks;
};

}  // namespace narad::http
