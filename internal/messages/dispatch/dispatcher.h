#pragma once
// Dispatcher copies every durable record of the ingress WAL to its partition and advances the WAL's
// checkpoint. Plan (plan.h) makes the decisions; this class does the I/O and runs the timers. The
// node owns it and calls it on its loop.
//
// Every durable record is committed at least once, and exactly once unless it was rerouted to
// another partition; records of a deleted topic are discarded. A crash loses nothing, because the
// checkpoint never passes an undispatched record and a restart replays from the checkpoint.
// Partitions recognise replayed records by origin and sequence.
#include <memory>

#include "internal/messages/dispatch/plan.h"
#include "internal/messages/dispatch/source.h"
#include "internal/messages/dispatch/target.h"
#include "pkg/async/event.h"
#include "pkg/async/task_group.h"

namespace narad::dispatch {

struct Options {
  PlanOptions plan;
  Nanos deadline = std::chrono::seconds(10);   // a later response counts as a failure
  Nanos stop_grace = std::chrono::seconds(2);  // stop() lets batches in flight finish this long
  Nanos backlog_interval = std::chrono::seconds(1);  // minimum time between backlog reports
  // Within this time, a mirror learns that a record is dispatched, or says itself that it may
  // repeat some.
  Nanos mirror_lag{0};
  std::size_t read_records_max = 16384;
  std::uint64_t read_bytes_max = 8u << 20;
};

class Dispatcher {
 public:
  // `source` and `target` outlive the dispatcher.
  Dispatcher(Env& env, Options options, RecordSource& source, CommitTarget& target);
  ~Dispatcher();
  Dispatcher(const Dispatcher&) = delete;

  void start();
  // Stops sending, waits up to Options::stop_grace for batches in flight, passes the checkpoint to
  // the source, and returns when no task is left. Idempotent.
  Task<void> stop();

  PlanStats stats() const;
  // Notified after records may have been dispatched.
  Event& progressed() const;
  // Returns the number of durable records not known to be dispatched. REQUIRES: the source is open.
  std::uint64_t undispatched() const;
  // Returns an upper bound on those of one topic whose sequences are below `end`. It is 0 exactly
  // when all of them are known to be dispatched. Visits every partition with waiting records.
  std::uint64_t undispatched(const std::string& topic, Incarnation incarnation, Sequence end) const;
  // Returns whether a crash could repeat a record of the topic in a partition that would not
  // recognise it: one that was rerouted, or one behind a stalled partition's records, which may be
  // rerouted then. `stored` is the source's durable checkpoint.
  bool may_repeat(Incarnation incarnation, Sequence stored) const;
  // Returns how long a small batch for a partition of this node should wait for the batches of the
  // other nodes. It is 0 unless this node sends in rounds (rounds.h).
  Nanos commit_delay() const;
  // Returns, for /readyz, why records cannot be dispatched, or an empty string.
  std::string trouble() const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace narad::dispatch
