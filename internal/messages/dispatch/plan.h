#pragma once
// Plan is the dispatcher's state machine. It decides which records go where and in which order,
// when a failing destination is retried, when records are rerouted, and how far the checkpoint may
// advance. It does no I/O and reads no clock. A Dispatcher owns it. None of its state survives a
// crash: a restart rebuilds it by reading the WAL from the checkpoint.
//
// A record's "home" is the partition (of one topic incarnation) that it was produced to. A
// "sibling" is another partition of the same topic. A record is "dispatched" once it is committed
// in its home, committed in a sibling ("rerouted"), or discarded because the leader confirmed that
// its topic was deleted.
//
// A partition detects duplicates by remembering only the highest sequence of each origin (WAL
// epoch), so records must reach it in order. They wait in one queue per home, in sequence order,
// and leave only from the front, one batch at a time. That gives the rules for exactly-once
// dispatch:
//   - A record is sent home only if every lower sequence with the same home and origin is
//     dispatched or precedes it in the same batch. While a rerouted batch is in flight, its home
//     gets none of its later records.
//   - Records of an older origin, replayed after a restart, have lower sequences and go first.
//   - A batch has one origin.
//
// Each partition has one "lane": at most one batch, its own or a rerouted one, is in flight to it.
// Each node has a "share" of the batches and bytes in flight, which may grow only while it is
// smaller than the capacity that is still free. So nodes that hang always leave capacity for the
// others (Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet switches",
// 1998).
//
// Memory use does not grow with the number of waiting records. At the limit, homes that make no
// progress evict the end of their queue. They keep only a count and the WAL position from which to
// read those records again.
//
// Usage: read what read_next() requests and pass it to offer(). Perform what next_actions()
// returns, and report the outcomes with on_result() and on_gone(). Call next_actions() again after
// every input and at wake_at().
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "internal/core/model/messages/backlog.h"
#include "internal/messages/dispatch/rounds.h"
#include "internal/messages/dispatch/routing.h"
#include "pkg/base/doubling.h"

namespace narad::dispatch {

using BatchId = std::uint64_t;

struct PlanOptions {
  std::size_t batch_records_max = 16384;
  std::uint64_t batch_bytes_max = 4u << 20;   // one frame of the partition log, raw
  std::size_t in_flight_max = 1024;           // batches
  std::size_t loaded_records_max = 1u << 20;  // messages in memory, queued or in flight
  std::uint64_t loaded_bytes_max = 64u << 20;
  // A home that has dispatched no record for this long evicts messages when memory is full.
  Nanos slow_after = std::chrono::milliseconds(250);
  // A home that has dispatched no record for this long is reported as stalled by backlog().
  Nanos stalled_after = std::chrono::seconds(3);
  // A failing destination is retried after twice the duration of the failed call, within these
  // bounds, so one that hangs is tried less often than one that refuses.
  Nanos retry = std::chrono::seconds(1);
  Nanos retry_max = std::chrono::seconds(30);
  // How long a partition may fail, or have no owner, before its records are rerouted. Does not
  // apply if the owner is known to be dead.
  Nanos grace = std::chrono::seconds(3);
  // How long a replicated partition may be overloaded, and take nothing, before it counts as
  // failing.
  Nanos overload_max = std::chrono::minutes(5);
  // Any usable link carries this much in time. It is the size of a batch after an overload.
  std::uint64_t small_batch_bytes = 16u << 10;
  // How long after its next retry time an idle destination's failure is forgotten.
  Nanos forget_failing = std::chrono::seconds(60);
  // After a successful batch a partition "rests" before its next one, for twice that batch's
  // duration per other busy partition, up to rest_max. A batch costs one call and one sync whatever
  // its size, so this makes batches grow as nodes or disks get busy. A partition with at least
  // rest_records_max records or rest_bytes_max bytes waiting does not rest.
  Nanos rest_max = std::chrono::milliseconds(50);
  std::size_t rest_records_max = 1024;
  std::uint64_t rest_bytes_max = 256u << 10;
  // A rest delays deliveries, so it is only as long as the event loop needs: until the busy
  // partitions together send one batch in this many turns of the loop. The turns of an idle loop
  // are short. A batch of either size shows a load at which the whole rest pays.
  std::int64_t turns_per_batch = 64;
  Nanos idle_turn = std::chrono::microseconds(50);  // subtracted from each turn
  std::size_t large_batch_records = 16;
  std::uint64_t large_batch_bytes = 32u << 10;
  // While records come less than brisk_gap apart, a commit for each would slow their producers,
  // even on a loop that keeps up. A rest may then last brisk_rest_max.
  Nanos brisk_gap = std::chrono::milliseconds(2);
  Nanos brisk_rest_max = std::chrono::milliseconds(15);
  // Many busy partitions send in rounds (rounds.h) instead of resting. A round is long enough for
  // one batch in this many turns.
  std::size_t round_partitions_min = 16;
  std::int64_t round_turns_per_batch = 32;
};

struct Send {
  BatchId id = 0;
  TopicPartition to;
  CommitBatch batch;
};
struct ConfirmGone {
  std::string topic;
  Incarnation incarnation{0};
};
struct Actions {
  std::vector<Send> sends;
  std::vector<ConfirmGone> confirms;
};
struct ReadRequest {
  Sequence from{0};
  std::size_t records_max = 0;
  std::uint64_t bytes_max = 0;
};

enum class BatchResult : std::uint8_t {
  committed,   // every record is durable at the destination
  failed,      // refused or lost: the records may or may not be committed
  blocked,     // like failed, but expected for a moment because the partition is frozen
  overloaded,  // like failed, but the owner has not answered in time, or its queue is full
  no_room,     // refused, because a disk is nearly full; a smaller batch may fit
};
// A change in a destination's health that is worth logging. A blocked batch, or a failure that has
// lasted less than PlanOptions::retry, is not one.
enum class HealthChange : std::uint8_t { none, began_failing, recovered };
enum class GoneAnswer : std::uint8_t { gone, alive, unknown };

struct PlanStats {
  Sequence checkpoint{0};
  Sequence next{0};              // one past the newest record known
  std::size_t undispatched = 0;  // known records that are not dispatched
  std::size_t in_flight = 0;     // batches
  std::size_t failing = 0;       // destinations
  std::uint64_t loaded_bytes = 0;
  std::uint64_t committed = 0;  // records committed in their home
  std::uint64_t rerouted = 0;   // records committed in a sibling
  std::uint64_t discarded = 0;  // records of topics confirmed to be deleted
  std::uint64_t failed_batches = 0;
};

class Plan {
 public:
  // Every record below `checkpoint` is dispatched. The first range offered begins there.
  Plan(PlanOptions options, Sequence checkpoint);
  Plan(const Plan&) = delete;
  Plan& operator=(const Plan&) = delete;

  // Returns the next read from a WAL that ends at `durable_end`, or nullopt if none is needed or
  // memory is full. It alternates between new records and evicted records that are needed again.
  std::optional<ReadRequest> read_next(Sequence durable_end) const;
  // Supplies the result of a read. REQUIRES: it begins where read_next() requested.
  void offer(const WalRange& range);

  Actions next_actions(Nanos now, const Routing& routing);
  // Reports the outcome of a batch, and returns the change in its destination's health.
  // REQUIRES: next_actions() returned `id`, and it has not been reported before.
  HealthChange on_result(BatchId id, BatchResult result, Nanos now);
  // Reports the result of a ConfirmGone. Only `gone` discards records.
  void on_gone(const std::string& topic, Incarnation incarnation, GoneAnswer answer, Nanos now);
  void on_routing_changed();
  // Reports how long a turn of the event loop has taken.
  void on_loop_turn(Nanos took) { loop_turn_ += (took - loop_turn_) / 16; }
  void on_wall_clock(Nanos now, Nanos wall) { rounds_.set_clock(now, wall); }
  const Rounds& rounds() const { return rounds_; }
  // Returns when to call next_actions() again if there is no input before then.
  std::optional<Nanos> wake_at() const;

  // Returns the lowest undispatched sequence, to which the WAL's checkpoint may advance.
  Sequence checkpoint() const;
  // Returns the undispatched records, summarised per home. Visits every home.
  Backlog backlog(Nanos now) const;
  // Returns an upper bound on the undispatched records of one topic whose sequences are below
  // `end`, among those that it was offered. Visits every home, but allocates nothing.
  std::uint64_t undispatched(const std::string& topic, Incarnation incarnation, Sequence end) const;
  PlanStats stats() const;
  // Describes the destination with waiting records that has been failing longest ("orders/3 has
  // taken no records for 5 s, ..."). Empty if none has failed for PlanOptions::grace.
  std::string trouble(Nanos now) const;
  // Checks the invariants of the fields below. Visits every record; for tests and simulation.
  void check_invariants() const;

 private:
  // An undispatched record whose message is in memory. It is in exactly one queue or batch.
  struct Entry {
    Sequence sequence{0};     // position in the WAL; below next_
    OriginId origin{0};       // the WAL epoch that wrote it
    std::uint32_t bytes = 0;  // key, payload and a fixed overhead per record
    MessagePtr message;       // never null
  };
  // Identifies one partition of one topic incarnation. KeyView allows lookup without copying the
  // name.
  struct Key {
    std::string topic;
    Incarnation incarnation{0};
    PartitionId partition{0};
  };
  struct KeyView {
    std::string_view topic;
    Incarnation incarnation{0};
    PartitionId partition{0};
  };
  static KeyView view(const Key& key) { return {key.topic, key.incarnation, key.partition}; }
  static KeyView view(const KeyView& key) { return key; }
  struct KeyHash {
    using is_transparent = void;
    std::size_t operator()(const KeyView& key) const noexcept;
    std::size_t operator()(const Key& key) const noexcept { return (*this)(view(key)); }
  };
  struct KeyEqual {
    using is_transparent = void;
    template <class A, class B>
    bool operator()(const A& a, const B& b) const noexcept {
      const KeyView x = view(a);
      const KeyView y = view(b);
      return x.incarnation == y.incarnation && x.partition == y.partition && x.topic == y.topic;
    }
  };
  // The state of a destination whose last batch failed or that has no live owner. A successful
  // batch clears it.
  struct Failing {
    // When the first failed batch under assignment `tried` was sent, or when the partition was
    // found without a live owner. PlanOptions::grace counts from here.
    Nanos since{0};
    // No batch is sent to this destination under assignment `tried` before this time.
    Nanos next_try{0};
    // The assignment that failed. A different assignment is tried immediately.
    RaftIndex tried{0};
    // Like `since`, but reset by every blocked result, so that a freeze is not logged as a failure.
    // Never before `since`.
    Nanos unexplained{0};
    // HealthChange::began_failing was returned, so the next success returns
    // HealthChange::recovered. Survives a change of assignment.
    bool reported = false;
  };
  // One partition of one topic incarnation, in two roles: a home with its queue, and a destination
  // with its lane.
  //
  // A home's undispatched records are, in ascending order, its batch in flight, `queue`, and the
  // unread records. A slot that has waiting records and no batch of its own in flight always has
  // something to wake it: it is `ready`, has a `timer`, is `reloading`, or is in some slot's
  // `lane_waiters`.
  struct Slot {
    // This slot's key in slots_. Equals ids_[key].
    std::uint64_t id = 0;
    // The partition. Never changes, and matches every message in `queue`.
    Key key;
    // Waiting records whose messages are in memory, in strictly ascending order.
    std::deque<Entry> queue;
    // The number of waiting records that are only in the WAL, because they were evicted or arrived
    // after an eviction. Not 0 exactly when the slot is in unread_.
    std::uint64_t unread = 0;
    // The unread records are all of this home's records in [unread_from, next_). Above every
    // sequence in `queue`. Meaningful only if unread != 0.
    Sequence unread_from{0};
    // Total size (as Entry::bytes) of this home's undispatched records: in flight, queued and
    // unread. 0 exactly when there are none.
    std::uint64_t bytes = 0;
    // This home's entry in pins_: the first sequence in `queue`, or unread_from if the queue is
    // empty. Set exactly when has_records().
    std::optional<Sequence> pin;
    // When this home first tried to send since it last dispatched a record. Reset by every
    // dispatch. Decides whether the home is slow or stalled.
    std::optional<Nanos> waiting_since;
    // The number of batches of this home's records in flight, to itself or a sibling. At most 1.
    std::size_t out = 0;
    // The batch in flight to this partition, from any home, or 0. If not 0, it is in in_flight_.
    BatchId lane = 0;
    // The slot awaits a decision. True exactly when it is in ready_ or in one Share::waiters.
    bool ready = false;
    // The slot could send, but its first message must be read again. True exactly when it is in
    // reload_. Implies an empty `queue` and unread != 0.
    bool reloading = false;
    // The slot is pausing to let its next batch grow (PlanOptions::rest_max). Implies that `timer`
    // is set. It may have no records.
    bool resting = false;
    // The slot has had waiting records during this rest. Implies `resting`; counted in gathering_.
    bool gathers = false;
    // When to decide on the slot again: for a retry, the end of a rest, or forgetting a failure.
    // Set exactly when (*timer, id) is in timers_.
    std::optional<Nanos> timer;
    // This partition's failure as a destination. Set exactly when the slot is in failing_.
    std::optional<Failing> failing;
    // The homes to make ready when `lane` becomes free. May include this slot, and slots that have
    // since been removed.
    std::set<std::uint64_t> lane_waiters;
    // Limits this home's batches after an overload or a lack of room. Doubles with each batch that
    // succeeds quickly.
    std::optional<Doubling<std::uint64_t>> batch_bytes_max;
    // A failure was attributed to load, and no record has been dispatched since.
    bool overloaded = false;
    // The last batch to this partition was refused for lack of room.
    bool lacks_room = false;

    bool has_records() const { return !queue.empty() || unread != 0; }  // not in flight
    bool awaits_retry() const { return timer && !resting; }
    Nanos waited(Nanos now) const { return now - waiting_since.value_or(now); }
  };
  // One node's part of the batches in flight.
  struct Share {
    // The number of batches in flight to the node. The sum over all shares is in_flight_.size().
    std::size_t batches = 0;
    // The size of those batches. The sum over all shares is in_flight_bytes_.
    std::uint64_t bytes = 0;
    // The time of the node's last result or, if later, of the last batch sent to it while it had
    // none in flight. The node counts as slow after PlanOptions::slow_after.
    Nanos last_progress{0};
    // Slots to decide on, in order, once the share has capacity. Each has `ready` set.
    std::deque<std::uint64_t> waiters;
  };
  // A batch that next_actions() returned and on_result() has not yet reported.
  struct Batch {
    // The slot that the records belong to. Its `out` counts this batch.
    std::uint64_t home = 0;
    // The destination slot, whose `lane` is this batch. Differs from `home` if rerouted.
    std::uint64_t to = 0;
    // When the batch was sent. Its duration determines the next retry delay or rest.
    Nanos sent_at{0};
    // The destination's assignment when the batch was sent. Becomes Failing::tried on failure.
    RaftIndex assignment_index{0};
    // The batch tests a failing destination, and has exactly one record. Counted in probes_.
    bool probe = false;
    // The destination node's entry in shares_. Never null.
    Share* share = nullptr;
    // The sum of Entry::bytes over `entries`.
    std::uint64_t bytes = 0;
    // The records: not empty, ascending, of one origin, and all below the home's `pin`. A failure
    // returns them to the front of the home's queue.
    std::vector<Entry> entries;
    // Route::replicated of the destination.
    bool replicated = false;
    // Share::bytes once the batch was sent.
    std::uint64_t node_bytes = 0;
  };

  bool full() const;
  bool half_full() const;
  Slot& slot_of(const KeyView& key);
  void add(const DurableRecord& record);
  void hold(Slot& slot, const DurableRecord& record);
  void load(const DurableRecord& record, Sequence read_from);
  bool loads(const Slot& slot, Sequence read_from) const;
  void evict_messages(Nanos now);
  void evict_last(Slot& slot);
  void update_pin(Slot& slot);
  void discard(Slot& slot);
  void make_ready(Slot& slot);
  void set_timer(Slot& slot, std::optional<Nanos> at);
  bool has_capacity(const Share& share) const;
  static void wait_for_capacity(Slot& slot, Share& share);
  void decide_first(std::deque<std::uint64_t>& row, Nanos now, const Routing& routing,
                    Actions& actions);
  void decide(Slot& slot, Nanos now, const Routing& routing, Actions& actions);
  void decide_alive(Slot& slot, const Route& route, Nanos now, const Routing& routing,
                    Actions& actions);
  void decide_gone(Slot& slot, Nanos now, Actions& actions);
  void send(Slot& home, Slot& to, const Route& route, bool probe, Nanos now, Actions& actions);
  std::vector<Entry> take_batch(Slot& home, std::size_t records_max);
  bool wait_for_message(Slot& slot);
  void mark_dispatched(Slot& home, std::vector<Entry> entries);
  void put_back(Slot& home, std::vector<Entry> entries);
  void start_failing(Slot& slot, Nanos since, RaftIndex tried, Nanos next_try);
  HealthChange classify_failure(Failing& failing, Nanos unexplained, Nanos now) const;
  void clear_failing(Slot& slot);
  void free_lane(Slot& slot);
  void remove_if_idle(Slot& slot, Nanos now);
  void check_slot(const Slot& slot) const;
  void check_batches() const;

  // Defined in resting.cpp.
  bool has_much(const Slot& slot) const;
  void note_gathering(Slot& slot);
  std::int64_t busy_partitions(Nanos sent_since) const;
  Nanos time_of_turns(std::int64_t turns) const;
  void rest(Slot& slot, const Batch& batch, std::size_t records, Nanos now);
  void rest_until(Slot& slot, Nanos end);
  bool wait_for_round(Slot& slot, Nanos now);
  void update_rounds(Nanos now);

  // Defined in rerouting.cpp.
  bool is_due_to_load(const Batch& batch, BatchResult result, Nanos now) const;
  bool reroute(Slot& home, const Route& route, Nanos now, const Routing& routing, Actions& actions);
  bool reroute_after_grace(Slot& home, const Route& route, Nanos now, const Routing& routing,
                           Actions& actions);

  // Limits and timing. Never changes.
  PlanOptions options_;
  // One past the newest known record. Every record below it is either dispatched or accounted for
  // in a slot or a batch. Never decreases.
  Sequence next_;
  // The sequences that hold the checkpoint back: exactly the Slot::pin of each home and the first
  // record of each batch in flight. The checkpoint is the smallest, or next_ if there is none.
  std::multiset<Sequence> pins_;
  // The number of messages in memory: the entries of all queues and batches.
  std::size_t loaded_records_ = 0;
  // The last range offered began below next_. New records are then read first, so that re-reads
  // cannot starve them.
  bool read_again_last_ = false;
  // The earliest time of the next eviction pass. Set when a pass leaves memory full, to the time by
  // which more homes may have become slow.
  Nanos evict_again_{0};
  // All slots, by id. A slot is removed once it has no records, batch, waiter, rest or recent
  // failure, and is not `ready`.
  std::map<std::uint64_t, Slot> slots_;
  // The id of each slot in slots_, and no others. Never iterated, so hash order affects no
  // decision.
  std::unordered_map<Key, std::uint64_t, KeyHash, KeyEqual> ids_;
  // Caches the last result of slot_of(). Null, or points into slots_.
  Slot* last_slot_ = nullptr;
  // The last slot id issued. Ids start at 1 and are never reused.
  std::uint64_t last_id_ = 0;
  // Slots to decide on, first in, first out. Together with all Share::waiters, it holds each slot
  // that has `ready` set exactly once.
  std::deque<std::uint64_t> ready_;
  // (time, slot id) for exactly the slots that have a `timer`.
  std::set<std::pair<Nanos, std::uint64_t>> timers_;
  // Exactly the slots with unread != 0.
  std::set<std::uint64_t> unread_;
  // Exactly the slots with `reloading` set, for which read_next() requests a re-read. A subset of
  // unread_.
  std::set<std::uint64_t> reload_;
  // Exactly the slots with `failing` set.
  std::set<std::uint64_t> failing_;
  // The batches in flight, by id and therefore oldest first. At most one per destination.
  std::map<BatchId, Batch> in_flight_;
  // The number of slots with `gathers` set. Each lengthens the rest of other slots.
  std::size_t gathering_ = 0;
  // The moving average of the turns of the event loop.
  Nanos loop_turn_{0};
  // Active while resting slots send only at their times.
  Rounds rounds_;
  // The time of the last next_actions(), and when rounds_ is next adapted to the load.
  Nanos acted_at_{0};
  Nanos crowded_until_{0};                     // many partitions have lately been busy at once
  Nanos dispatched_at_{0};                     // the last successful batch
  Nanos record_gap_ = 2 * options_.brisk_gap;  // a moving average of the time between two records
  Nanos rounds_due_{0};
  // The sum of Batch::bytes over in_flight_.
  std::uint64_t in_flight_bytes_ = 0;
  // The share of each node, by node id. Entries are never removed, so Batch::share stays valid.
  std::map<std::string, Share> shares_;
  // The last batch id issued. Ids start at 1, so 0 can mean "no batch".
  BatchId last_batch_ = 0;
  // The number of batches in in_flight_ with `probe` set. A home does not probe its own partition
  // while this is a quarter of PlanOptions::in_flight_max or more.
  std::size_t probes_ = 0;
  // The topic incarnations with an outstanding ConfirmGone, so that each has at most one.
  std::set<std::pair<std::string, Incarnation>> confirming_;
  // The running counters. `undispatched` is loaded_records_ plus every Slot::unread, and
  // `loaded_bytes` is the size of the messages in memory. `checkpoint`, `next`, `in_flight` and
  // `failing` are not maintained here; stats() computes them.
  PlanStats stats_;
};

}  // namespace narad::dispatch
