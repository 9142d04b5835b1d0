#pragma once
// Sim is the deterministic scheduler of a simulation. It has a virtual clock, a time-ordered event
// queue and one io_context per running node, all on one thread. Each step runs one ready handler of
// a randomly chosen node; if no node has one, the clock jumps to the earliest event. Nothing sleeps
// in real time, and the same seed always produces the same run.
//
// Create a Sim, a SimNet and the Machines (machine.h), then call run_for() or run_until().
#include <boost/asio/io_context.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/env/clock.h"
#include "pkg/sim/reach.h"
#include "pkg/sim/rng.h"

namespace narad::sim {

namespace asio = boost::asio;

// Identifies a simulated machine, counting from 0. Also the index of its random streams.
using NodeId = int;
// The owner of events that belong to no process: the network, kernels and the fault plan.
inline constexpr NodeId kWorld = -1;

// An io_context that exposes the protected shutdown step. That step destroys every queued handler,
// and with them every suspended coroutine, but leaves the services usable for objects that are
// destroyed later.
class NodeContext : public asio::io_context {
 public:
  // The simulation is single-threaded, so locking is disabled.
  NodeContext() : asio::io_context(BOOST_ASIO_CONCURRENCY_HINT_UNSAFE) {}
  void destroy_handlers() { this->asio::execution_context::shutdown(); }
};

class Sim {
 public:
  using EventId = std::uint64_t;  // never 0; later events have greater ids

  explicit Sim(std::uint64_t seed);
  Sim(const Sim&) = delete;
  ~Sim();

  std::uint64_t seed() const { return seed_; }
  Nanos now() const { return now_; }
  // Returns an independent random stream for the pair (`purpose`, `index`).
  Rng stream(std::string_view purpose, std::uint64_t index = 0) const {
    return Rng(derive(seed_, purpose, index));
  }

  // Schedules `body(bool cancelled)`. It is called once: at virtual time `when`, or earlier by
  // cancel(). If its owner dies first, it is destroyed without being called. Events with the same
  // time run in the order in which they were scheduled. `tag` is a string literal.
  //
  // If `body` holds a node's completion handler, `owner` must be that node, so that drop_owner()
  // finds it.
  template <class F>
  EventId at(Nanos when, NodeId owner, const char* tag, F body) {
    return push(when, owner, tag, std::make_unique<Body<F>>(std::move(body)));
  }
  template <class F>
  EventId after(Nanos delay, NodeId owner, const char* tag, F body) {
    return push(later(delay), owner, tag, std::make_unique<Body<F>>(std::move(body)));
  }
  // Runs the event's body immediately with cancelled = true. Returns false if it has already run.
  bool cancel(EventId id);
  // Destroys the queued events of a dead node. Call it while the node's io_context still exists,
  // because an awaitable handler unwinds by posting its frames to its executor.
  void drop_owner(NodeId owner);
  // Delays the node's events by `by`, after a suspension during which its monotonic clock stopped.
  void postpone(NodeId owner, Nanos by);

  void attach(NodeId node, NodeContext* context);
  void detach(NodeId node);
  // A paused node runs no handlers, and its events wait for resume().
  void pause(NodeId node);
  void resume(NodeId node);
  bool paused(NodeId node) const { return paused_.contains(node); }
  // Returns the owner of the running handler or event, or kWorld if there is none.
  NodeId running() const { return running_; }

  // ---- running --------------------------------------------------------------------------------
  // Runs one handler or one event. Returns false if nothing is left to run. A node that keeps
  // running handlers while no time passes (a loop of yields) is a bug and aborts the process.
  bool step();
  void run_until(Nanos when);
  void run_for(Nanos delay) { run_until(later(delay)); }
  // Runs for at most `limit`, checking `done()` after each step. Returns whether it became true.
  bool run_until(const std::function<bool()>& done, Nanos limit);
  // Calls `observer` with the node after each of its handlers and events. The node may have gone
  // down in that step. The observer must not run the simulation.
  void set_step_observer(std::function<void(NodeId)> observer) { observer_ = std::move(observer); }

  // ---- trace and counters ---------------------------------------------------------------------
  std::uint64_t trace() const { return hash_; }
  std::uint64_t events() const { return events_; }
  std::uint64_t handlers() const { return handlers_; }
  std::size_t pending() const { return live_; }
  // Adds to the trace hash, which is compared between two runs of one seed to check determinism.
  void mix(std::uint64_t value);
  void mix(std::string_view text);
  // Adds `text` to the trace hash and, if tracing is on, to trace_lines().
  void note(NodeId owner, std::string_view text);
  // Keeps the last `lines` steps and notes for trace_lines(). 0, the default, turns tracing off.
  void set_tracing(std::size_t lines) { trace_max_ = lines; }
  std::vector<std::string> trace_lines() const;
  // Recording keeps the hash after every event, to find where two runs diverge. Off by default.
  struct Step {
    std::uint64_t hash;
    Nanos at;
    NodeId owner;
    const char* tag;
  };
  void set_recording(bool on) { recording_ = on; }
  std::vector<Step> take_recording() { return std::move(steps_); }

  Reach& reach() { return reach_; }

 private:
  struct AnyBody {
    virtual ~AnyBody() = default;
    virtual void run(bool cancelled) = 0;
  };
  template <class F>
  struct Body final : AnyBody {
    explicit Body(F f) : f(std::move(f)) {}
    void run(bool cancelled) override { f(cancelled); }
    F f;
  };
  struct Event {
    NodeId owner;
    const char* tag;
    std::unique_ptr<AnyBody> body;
  };
  using Key = std::pair<Nanos, EventId>;
  // The queue is a heap of keys, and the events are stored in slots. An id has its slot index in
  // its low bits. If that slot holds a different id, the event was cancelled and its stale key is
  // skipped.
  static constexpr int kSlotBits = 24;
  struct Slot {
    EventId id = 0;
    Nanos when{0};
    Event event{kWorld, nullptr, nullptr};
  };

  EventId push(Nanos when, NodeId owner, const char* tag, std::unique_ptr<AnyBody> body);
  Nanos later(Nanos delay) const;
  Slot& slot_of(EventId id) { return slots_[id & ((EventId{1} << kSlotBits) - 1)]; }
  void enqueue(Nanos when, EventId id);
  void skip_stale();
  Event take(EventId id);
  std::vector<Key> keys_of(NodeId owner) const;
  void trace_step(NodeId owner, const char* tag);

  const std::uint64_t seed_;
  Rng pick_;
  Nanos now_{0};
  EventId last_id_ = 0;    // without its slot
  std::vector<Key> heap_;  // earliest first; includes stale keys
  std::vector<Slot> slots_;
  std::vector<EventId> free_;                              // slots
  std::size_t live_ = 0;                                   // events, including those in put_off_
  std::vector<std::pair<NodeId, NodeContext*>> contexts_;  // ordered by node, never by address
  std::set<NodeId> paused_;
  std::map<NodeId, std::vector<EventId>> put_off_;  // overdue events of paused nodes
  NodeId running_ = kWorld;
  std::function<void(NodeId)> observer_;
  std::uint64_t handlers_in_a_row_ = 0;
  std::uint64_t events_ = 0, handlers_ = 0, hash_ = 0xcbf29ce484222325ull;
  struct TraceLine {
    Nanos at;
    NodeId owner;
    std::string text;
  };
  std::size_t trace_max_ = 0;
  std::vector<TraceLine> trace_ring_;
  std::size_t trace_next_ = 0;
  bool recording_ = false;
  std::vector<Step> steps_;
  Reach reach_;
};

}  // namespace narad::sim
