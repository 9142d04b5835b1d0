#pragma once
// The set of open partitions of a node. It opens a partition's log and delivery state together on
// first use, closes idle partitions, and removes those of deleted topics. Owned by the node; runs
// on its event loop.
//
// One lock per topic name orders the opening, closing and removal of the topic's partitions
// (topic_lock.h). It never blocks other topics, and it is not held during a metastore request. Code
// that uses a partition holds a Pin, which keeps the partition from being closed as idle. Opening,
// closing and removal run to completion even if the caller is cancelled.
//
// A partition's empty log is durable before the metastore marks it `used`. A used partition without
// files has therefore lost data: it fails with `data_missing` until an operator resets it.
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "internal/cluster/metastore/metastore.h"
#include "internal/core/model/clock_setback.h"
#include "internal/core/model/memory_budget.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/delivery/delivery.h"
#include "internal/storage/partition_log/partition.h"
#include "internal/storage/partitions/access.h"
#include "internal/storage/partitions/copy_gate.h"
#include "internal/storage/partitions/disk_health.h"
#include "internal/storage/partitions/topic_lock.h"
#include "internal/storage/partitions/trusted_clock.h"
#include "pkg/async/event.h"
#include "pkg/async/shield.h"
#include "pkg/seglog/new_log.h"
#include "pkg/seglog/retention.h"

namespace narad::deduplication {
class Deduplicator;
}

namespace narad::storage {

class ConfirmedLeases;
class FollowerRoom;
struct CarryState;

// The work that the owner or a follower of a replicated partition does while it is open.
class ReplicaRole {
 public:
  virtual ~ReplicaRole() = default;
  // Returns once every member of the in-sync set has the log, or fails if that takes too long.
  virtual Task<Result<void>> wait_until_shared() = 0;
  // Returns why commits are refused, or an empty string.
  virtual std::string why_waiting() const { return {}; }
  // Makes an owner compare its log and consumer state with its followers' again.
  virtual void call_followers() {}
  // Returns what an owner knows about its followers' disks, which lives as long as this object.
  virtual FollowerRoom* follower_room() { return nullptr; }
  // A commit was refused because the disk is nearly full. Another replica may have room.
  virtual void seek_room(const Error& why) {}
  // Makes the consumer state, as it is now, durable on every in-sync follower. Fails with
  // unavailable after `timeout`.
  virtual Task<Result<void>> share_consumers(Nanos timeout) { co_return ok(); }
  // Sets the fields of `standing` that an owner knows.
  virtual void describe(Standing& standing) const {}
  // Waits briefly for the end of Standing::collecting.
  virtual Task<void> await_serving() { co_return; }
  // Whether a new owner has yet to learn from its followers what is committed, settled and leased.
  virtual bool is_collecting() const { return false; }
  // Waits until it has, unless it cannot reach them.
  virtual Task<void> await_collection(Deadline deadline) { co_return; }
  // Whether the partition should not be closed as idle.
  virtual bool busy() const = 0;
  // Ends the work. Called once, while the log is still open.
  virtual Task<void> stop() = 0;
};

struct OpenPartition {
  TopicPartition id;
  std::uint64_t opening = 0;  // number of this opening, unique within the process
  Incarnation incarnation{0};
  // The ownership it was opened under: Assignment::owner_disk and owned_by_move. A follower has its
  // own disk and Assignment::reset_id instead.
  std::string disk;
  RaftIndex by_move{0};
  std::string directory;
  std::shared_ptr<Partition> log;
  std::shared_ptr<delivery::Delivery> delivery;  // null on a follower
  std::shared_ptr<ReplicaRole> role;             // null without replicas, and once closed
  Offset end_at_open{0};                         // of the log; set only on an owner
  Nanos opened_at{0};                            // monotonic; likewise
  Nanos last_used{0};
  std::uint32_t pins = 0;
  // True while the metastore entry that marks its first use is pending. It is not usable until
  // then.
  bool being_marked = false;
  // Null unless this node owns the partition, and its topic has a window.
  std::shared_ptr<deduplication::Deduplicator> deduplicator;
  std::shared_ptr<CarryState> carry;  // null until it is first needed
  bool needs_role = false;            // to serve consumers; a stopping node has removed the roles

  bool follower() const { return delivery == nullptr; }
  // Returns what the partition itself knows about whether it may serve. REQUIRES: !follower().
  Standing standing() const;
  // Whether records from before this opening are unsettled. REQUIRES: !follower().
  bool has_inherited_backlog() const { return delivery->stats().frontier < end_at_open; }
  // Whether its counts of messages and leases are true. REQUIRES: !follower().
  bool knows_counts() const {
    return log->knows_stragglers() && (!role || !role->is_collecting() || !has_inherited_backlog());
  }
};

// Keeps a partition from being closed as idle while the Pin exists. Movable; event loop only.
class [[nodiscard]] Pin {
 public:
  Pin() = default;
  Pin(std::shared_ptr<OpenPartition> partition, const Clock& clock);
  Pin(Pin&& other) noexcept = default;
  Pin& operator=(Pin&& other) noexcept;
  ~Pin() { release(); }
  OpenPartition* operator->() const { return partition_.get(); }
  const std::shared_ptr<OpenPartition>& shared() const { return partition_; }

 private:
  void release();
  std::shared_ptr<OpenPartition> partition_;
  const Clock* clock_ = nullptr;
};

// Held by a copy to another topic until its source has recorded it. It keeps the source open.
struct CopyGuard {
  Pin source;
  CopyGate::Hold hold;
};

struct PartitionsOptions {
  std::string node_id;
  seglog::Knobs log;
  Nanos idle_close{0};                         // 0: never
  std::uint64_t read_ahead_bytes = 64u << 20;  // of all deliveries together
  std::size_t cache_bytes = 128u << 20;        // of recent records, of all partitions together
  // For the deduplication ids and the keys of all partitions. The ids get three quarters.
  std::uint64_t ordering_bytes = 512u << 20;
  std::uint64_t fair_bytes = 256u << 20;    // for the waiting messages of fair topics
  std::uint64_t reason_bytes = 64U << 20U;  // for the reasons of nacks
  std::uint32_t max_disk_percent = 100;     // above it, a disk is nearly full
  // Returns the current limit on open partitions. Idle ones are closed to stay within it. Empty: no
  // limit.
  std::function<std::uint64_t()> open_max;
  std::function<bool(OriginId, Sequence)> dispatched;  // PartitionOptions::dispatched
  // Returns the commit gate for the ownership in the assignment. Empty: partitions have no gate.
  std::function<std::shared_ptr<CommitGate>(const TopicPartition&, const Assignment&)> gate;
  Nanos copy_patience = std::chrono::milliseconds(1500);  // see CopyGate
  Nanos ack_sync_interval = delivery::kJournalTick;       // DeliveryConfig::journal_tick
  DiskTimer timed;                                        // PartitionOptions::timed
  SegmentRepair repair;  // PartitionOptions::repair, for replicated partitions
  // Returns PartitionOptions::remote for the log that the applied state names. May be empty.
  std::function<std::shared_ptr<RemoteRecords>(const TopicPartition&)> remote;
  ClockGuard* clock = nullptr;  // PartitionOptions::clock
  // Waits while the node's time may still jump to the cluster's, and returns false if the deadline
  // passes first. An owner's open calls it, because it turns stored times into waits. May be empty.
  std::function<Task<bool>(Deadline)> await_time;
  // Whether this process has confirmed the ownership with the leader. Empty: it has. Call
  // Partitions::note_confirmed() when it has.
  std::function<bool(const TopicPartition&, Incarnation)> is_confirmed;
  // PartitionOptions::segment_is_old for that partition. May be empty.
  std::function<bool(const TopicPartition&, UnixMillis active_since)> segment_is_old;
  // Returns the end of the records that have expired while the partition was closed. Called before
  // its owner serves it. May be empty.
  std::function<Task<Offset>(std::shared_ptr<OpenPartition>, Assignment)> expired_below;
  // Called when the files of a partition have been opened, before any commit. May be empty.
  std::function<void(const OpenPartition&)> opened;
  // Called once for each call of `opened`, when the partition has been closed. May be empty.
  std::function<void(const OpenPartition&)> closed;
  // Called after retention has run on a partition, with the outcome and duration. May be empty.
  std::function<void(const TopicPartition&, const seglog::RetentionOutcome&, Nanos)> retained;
  // Called after retention has failed on a partition. May be empty.
  std::function<void(const TopicPartition&)> retention_failed;
};

enum class OpenFor : std::uint8_t {
  read,    // a partition never used has nothing to read: not_found
  commit,  // on first use, creates the partition and marks it used in the metastore
  follow,  // as a follower; fails with `data_missing` if this node has no usable log
};

// Connects replicated partitions to the code that replicates them.
class ReplicaHost {
 public:
  virtual ~ReplicaHost() = default;
  // Called when a replicated partition has been opened. The result becomes its `role`.
  virtual std::shared_ptr<ReplicaRole> start_role(const std::shared_ptr<OpenPartition>& opened) = 0;
  // Called before this node stores the empty log of an unused replicated partition that it owns.
  virtual void owner_creates(const TopicPartition& id, const Assignment& row, LogId log) = 0;
  // Called when the files of a replicated partition that this node owns could not be opened.
  virtual void owner_cannot_open(const TopicPartition& id, const Error& why) = 0;
};

struct PreparedDirectory {
  std::string quarantined;     // the new path of another incarnation's topic directory, if any
  bool has_new_files = false;  // it was absent, and was created with them
};
// Makes the partition's directory ready to be opened under the assignment `row`. Fails with
// `data_missing` if the log must exist and the directory does not. Blocking.
// REQUIRES: the topic's lock.
Result<PreparedDirectory> prepare_directory(FileSystem& fs, LogSink& log, const datadir::Disk& disk,
                                            const TopicPartition& id, const Assignment& row,
                                            bool must_exist, const metastore::State& view,
                                            bool caught_up,
                                            std::span<const seglog::NewFile> new_files);

// Clears the directory of `topic` so that another incarnation can use the name. `stored` is the
// incarnation that the directory belongs to, if known. If `view` records its deletion, the
// directory is removed and the result is empty. Otherwise it is quarantined and the result is its
// new path. Blocking. REQUIRES: no partition of that incarnation is open; `view` is an applied
// state.
Result<std::string> clear_incarnation(FileSystem& fs, LogSink& log, const datadir::Disk& disk,
                                      const std::string& topic, std::optional<Incarnation> stored,
                                      const metastore::State& view);

// Fails with unavailable if the topic's directory has no topic.incarnation although `view` shows a
// used partition of the topic on this disk. The directory may be a bare mount point, so nothing new
// may be stored in it. Blocking.
Result<void> check_topic_mounted(FileSystem& fs, const datadir::Disk& disk,
                                 const std::string& topic, const std::string& node,
                                 const metastore::State& view);

class Partitions {
 public:
  // `data` and `metastore` outlive this.
  Partitions(Env& env, PartitionsOptions options, const datadir::DataDir& data,
             metastore::Proposer& metastore);
  ~Partitions();  // REQUIRES: close_all() has returned, or nothing was opened

  // Returns the partition pinned, and opens it if necessary. Errors:
  // - not_found: no such topic or partition, or it was never used and is opened for reading;
  // - gone: the topic has another incarnation;
  // - not_owner: another node owns the partition;
  // - unavailable: it has no owner yet, the disk or directory of a used partition is missing
  //   (`data_missing`), the node is stopping, or opening the files failed.
  Task<Result<Pin>> open(TopicPartition id, Incarnation incarnation, OpenFor purpose);

  ReplicaHost* replica_host() const { return host_; }
  // `host` may be null. Replicated partitions that are opened without one take no commits.
  void replicate_with(ReplicaHost* host) {
    host_ = host;
    has_had_host_ = true;
  }
  const datadir::DataDir& data() const { return data_; }
  // Returns what converts the dates in the files of a closed partition.
  ClockSetback clock_setback() const {
    return options_.clock != nullptr ? options_.clock->setback() : ClockSetback();
  }
  CopyGate& copy_gate() { return copy_gate_; }
  // Errors: those of may_serve(), and not_owner while the gate is closed.
  Result<CopyGuard> begin_copy(Pin source, const Standing& standing);
  ConfirmedLeases& confirmed_leases() { return *confirmed_leases_; }
  const std::shared_ptr<PaddingBudget>& padding() const { return padding_; }
  DiskHealth& health() { return health_; }
  const DiskHealth& health() const { return health_; }
  const MemoryBudget& id_memory() const { return *id_memory_; }
  const MemoryBudget& copied_id_memory() const { return *copied_id_memory_; }  // a part of that
  const MemoryBudget& key_memory() const { return *key_memory_; }
  const MemoryBudget& fair_memory() const { return *fair_memory_; }

  // Returns the waiting consumers of a topic, which all of its partitions share.
  std::shared_ptr<delivery::Waiters> topic_waiters(const std::string& topic);
  // Per-topic state is kept for all topics in use. Unused entries are dropped once there are this
  // many.
  static constexpr std::size_t kTopicsKept = 1024;
  std::size_t topics_kept() const { return topics_.size(); }

  // Wakes every waiting consumer on this node.
  void wake_all();
  // Wakes every consumer that waits for the topic, on this node and on others.
  void wake_topic(const std::string& topic);

  // `listener` is called when messages become available here and no local consumer waits for them.
  // Pass an empty function to remove it.
  using WakeListener = std::function<void(const std::string& topic, std::uint64_t records,
                                          delivery::Waiters::Scope of)>;
  void on_wake(WakeListener listener) { *wake_listener_ = std::move(listener); }

  // `listener` is called when an open partition gains records that have used up their deliveries.
  // Pass an empty function to remove it.
  void on_exhausted(std::function<void(const TopicPartition&)> listener) {
    on_exhausted_ = std::move(listener);
  }

  // Checks a topic directory against the metastore. The directory is kept if it belongs to the
  // current incarnation, deleted if the metastore records the deletion of its incarnation, and
  // quarantined otherwise. Returns the quarantine path, or an empty string. Fails with data_loss,
  // and changes nothing, if topic.incarnation is damaged, or if it is missing or wrong while the
  // disk holds used partitions of the topic. REQUIRES: a metastore barrier has completed since the
  // directory was found.
  Task<Result<std::string>> sweep_directory(const datadir::Disk& disk, std::string topic);

  // Return the open partitions that this node owns or follows, sorted. The pointers stay valid, but
  // the partitions may close.
  std::vector<std::shared_ptr<OpenPartition>> open_now() const { return list_open(true, false); }
  std::vector<std::shared_ptr<OpenPartition>> followed_now() const {
    return list_open(false, true);
  }
  // Also counts followers, and partitions that are being opened.
  std::size_t open_count() const { return open_.size() + opening_; }
  // Return null if the partition is not open. Only find_replica() returns a follower.
  std::shared_ptr<OpenPartition> find_open(const TopicPartition& id) const;
  std::shared_ptr<OpenPartition> find_replica(const TopicPartition& id) const;

  // Closes the open partitions of that incarnation and removes its data from every disk.
  // REQUIRES (proof): the metastore applied the deletion of this incarnation.
  Task<Result<void>> remove_topic(std::string topic, Incarnation incarnation);

  // Closes the partition and runs `work` in a blocking job while holding the topic's lock, so that
  // no partition of the topic is opened, closed or removed meanwhile. `may` can refuse: it is
  // called before the partition is closed and again afterwards. Runs to completion even if the
  // caller is cancelled.
  using Check = std::function<Result<void>()>;
  using Work = std::function<Result<std::string>(FileSystem&)>;
  // If `on` is not empty, the partition is closed only if it is open on that disk.
  Task<Result<std::string>> with_closed(TopicPartition id, Check may, Work work,
                                        std::string on = {});
  // The same for work that durably stores a new log in the partition's directory on `disk`, after
  // it has called prepare_directory(). Other partitions of the topic may be opened and closed
  // meanwhile.
  Task<Result<std::string>> replace_files(TopicPartition id, Incarnation incarnation,
                                          std::string disk, Check may, Work work);

  // Applies each topic's retention to its open partitions, and to its closed ones if `closed_too`.
  // `trusted` is true if the wall clock may be used to expire data. `misdated` bounds the error in
  // file times. Tries every partition, then returns the first error or the partitions from which
  // segments were deleted.
  struct Retained {
    TopicPartition id;
    seglog::RetentionOutcome outcome;
    bool closed = false;
  };
  Task<Result<std::vector<Retained>>> apply_retention(UnixMillis now, bool trusted,
                                                      const TrustedClock::Misdated& misdated = {},
                                                      bool closed_too = true);

  // The same for one partition. It reports its outcome to the hooks in the options.
  Task<Result<seglog::RetentionOutcome>> retain_one(TopicPartition id, Assignment row,
                                                    seglog::RetentionRule rule);

  // Removes the local segments of a tiered partition that end at or below `end`. `uploaded` says
  // that their records have not expired. Does nothing unless this node still has the log that `row`
  // names. REQUIRES (proof): `end` is at most RemoteLog::start, or the object store has those
  // segments.
  Task<Result<void>> remove_below(TopicPartition id, Assignment row, Offset end, bool uploaded);
  // Runs `work` in a blocking job under the topic's lock, so that the partition's directory is not
  // moved or removed meanwhile. Fails unless this node still has the log that `row` names.
  Task<Result<std::string>> in_directory(TopicPartition id, Assignment row, Work work);
  // Returns the partition's records in the object store, also if it is closed. May return null.
  std::shared_ptr<RemoteRecords> remote_records(const TopicPartition& id) const {
    return options_.remote ? options_.remote(id) : nullptr;
  }

  // Closes the partitions that have moved according to the applied state, and wakes their waiting
  // consumers so that they poll again. Returns the number closed.
  Task<std::size_t> close_elsewhere();
  // Closes the partitions that have been unused for the idle time. Returns the number closed.
  Task<std::size_t> close_idle();
  // Closes idle partitions, least recently used first, until `wanted` more can be opened. Returns
  // false if too few are idle.
  Task<bool> close_idle_to_fit(std::size_t wanted);
  // Lets leases expire again in the partitions for which `is_confirmed` now holds.
  void note_confirmed() { confirmed_.notify_all(); }
  // Lets no lease expire from now on, because the node is about to refuse its clients.
  void leave_service();
  Task<void> close_all();

  // ---- files that have vanished (storage_watch.h)
  // Sets the disks whose partitions must not be opened (disk id to reason), replacing the last set.
  void set_vanished_disks(std::map<std::string, std::string> why) { vanished_ = std::move(why); }
  // Returns why the disk cannot be used, or an empty string if it can.
  std::string why_unusable(const datadir::Disk& disk) const;
  // Closes a partition whose files are gone, so that nothing is committed to unlinked files, or
  // one that was opened read-only and can be written again.
  Task<void> close_vanished(std::shared_ptr<OpenPartition> partition);
  // Returns the partitions whose last open failed with `data_missing`, with their assignment then.
  const std::map<TopicPartition, Assignment>& failed_as_missing() const { return missing_; }
  struct FailedOpen {
    Assignment row;
    Nanos at;
    std::string why;
  };
  // Returns the owned partitions whose last open failed with a disk error other than lack of space.
  const std::map<TopicPartition, FailedOpen>& failed_as_unreadable() const { return unreadable_; }

 private:
  struct TopicSlot {
    TopicSlot(Env& env, delivery::Waiters::Listener listener)
        : lock(env), waiters(std::make_shared<delivery::Waiters>(std::move(listener))) {}
    TopicLock lock;
    std::shared_ptr<delivery::Waiters> waiters;
  };
  // A partition that this node has closed as idle while it owned it.
  struct IdleClose {
    Incarnation incarnation{0};
    RaftIndex by_move{0};
    Nanos last_used{0};
    // Whether no other node has owned it since. `row` may be null.
    bool holds(const Assignment* row) const {
      return row != nullptr && row->incarnation == incarnation && row->owned_by_move == by_move;
    }
  };

  // Calls TopicLock::lock_in(). An open partition of the incarnation on that disk proves that the
  // topic's directory is ready.
  Task<TopicLock::Guard> lock_directory(std::shared_ptr<TopicSlot> slot, TopicPartition id,
                                        Incarnation incarnation, std::string disk);
  // Calls lock_directory() at a moment when the partition is open, or the limit on open partitions
  // leaves room for it. Fails as open() does.
  Task<Result<TopicLock::Guard>> lock_to_open(std::shared_ptr<TopicSlot> slot, TopicPartition id,
                                              Incarnation incarnation, OpenFor purpose);
  // Returns the mutex that an open as the owner takes first.
  Mutex& owner_turn_of(TopicLock::Stripe& stripe, const TopicPartition& id, bool is_new);
  bool has_room_for(std::size_t wanted) const;
  Task<Result<Pin>> open_now_or_wait(TopicPartition id, Incarnation incarnation, OpenFor purpose);
  Task<Result<void>> remove_whole_topic(std::string topic, Incarnation incarnation);
  Task<Result<std::string>> work_closed(std::shared_ptr<TopicSlot> slot, TopicPartition id,
                                        Check may, Work work, std::string on,
                                        Task<TopicLock::Guard> locking,
                                        std::optional<TopicLock::Directory> stores_log_in = {});
  Task<bool> close_if_idle(std::shared_ptr<OpenPartition> partition, Nanos unused_for);
  bool is_idle(const OpenPartition& partition, Nanos unused_for) const;
  Task<bool> close_if_open(std::shared_ptr<OpenPartition> partition);
  Task<bool> close_if_elsewhere(std::shared_ptr<OpenPartition> partition);
  // Returns true if the applied state still shows the ownership that it was opened under.
  bool still_here(const OpenPartition& partition) const;
  bool has_moved(const OpenPartition& partition) const;
  std::shared_ptr<TopicSlot> topic_slot(const std::string& topic);
  void forget_topics();
  // Returns the partition's assignment, or the error that open() should return.
  Result<Assignment> check(const TopicPartition& id, Incarnation incarnation,
                           bool following = false) const;
  std::vector<std::shared_ptr<OpenPartition>> list_open(bool owned, bool followed) const;
  Task<Result<void>> mark_used(TopicPartition id, Assignment row);
  // Marks the first use of a partition whose empty log was just opened. REQUIRES: `guard` holds the
  // topic's lock. The lock is released during the metastore request.
  Task<Result<Pin>> begin_use(std::shared_ptr<OpenPartition> opened, Assignment row,
                              std::shared_ptr<TopicSlot> slot, TopicLock::Guard guard);
  // Fails if a partition that was just opened no longer belongs here.
  Result<void> check_opened(const OpenPartition& opened) const;
  // `followed` is the open log of a follower that becomes the owner, or null. `guard` is from
  // lock_directory(), and a new partition keeps only its stripe once the directory is ready.
  Task<Result<std::shared_ptr<OpenPartition>>> open_files(TopicPartition id, Assignment row,
                                                          std::shared_ptr<TopicSlot> slot,
                                                          TopicLock::Guard& guard,
                                                          std::shared_ptr<Partition> followed);
  Task<Result<std::shared_ptr<Partition>>> open_log(TopicPartition id, Assignment row,
                                                    const datadir::Disk& disk, TopicLock& lock,
                                                    TopicLock::Guard& guard);
  // Adds the options that follow from this node's settings and the assignment.
  void add_log_options(const TopicPartition& id, const Assignment& row, PartitionOptions& options);
  void add_deduplicator(OpenPartition& opened);
  // Keeps the record from being freed. Returns whether its mark is stored.
  Task<bool> mark_unreadable(TopicPartition id, std::string directory, Offset offset);
  delivery::DeliveryConfig delivery_config(const OpenPartition& opened, const Assignment& row);
  // Whether the follower's log stays open because this node has become the owner.
  bool is_promoted(const OpenPartition& partition) const;
  // Whether the applied state still shows that log on that disk of this node.
  bool still_has(const TopicPartition& id, const Assignment& row) const;
  Task<Result<seglog::RetentionOutcome>> retain(TopicPartition id, Assignment row,
                                                seglog::RetentionRule rule);
  // Closes the topic's open partitions whose incarnation matches `which`. REQUIRES: the topic's
  // lock.
  Task<void> close_incarnations(const std::string& topic,
                                const std::function<bool(Incarnation)>& which);
  // Closes a partition that is not in `open_`.
  Task<void> close(std::shared_ptr<OpenPartition> partition);

  Env& env_;
  PartitionsOptions options_;
  const datadir::DataDir& data_;
  metastore::Proposer& metastore_;
  DiskHealth health_;
  const std::unique_ptr<ConfirmedLeases> confirmed_leases_;
  ReplicaHost* host_ = nullptr;
  std::shared_ptr<delivery::ReadAheadBudget> read_ahead_;
  std::shared_ptr<CacheBudget> cache_;
  const std::shared_ptr<PaddingBudget> padding_ =
      std::make_shared<PaddingBudget>(env_.clock, options_.log.padding);
  const std::shared_ptr<MemoryBudget> id_memory_ =
      std::make_shared<MemoryBudget>(MemoryBudget{options_.ordering_bytes / 4 * 3});
  const std::shared_ptr<MemoryBudget> copied_id_memory_ =
      std::make_shared<MemoryBudget>(MemoryBudget{id_memory_->limit / 2});
  const std::shared_ptr<MemoryBudget> key_memory_ =
      std::make_shared<MemoryBudget>(MemoryBudget{options_.ordering_bytes / 4});
  const std::shared_ptr<MemoryBudget> fair_memory_ =
      std::make_shared<MemoryBudget>(MemoryBudget{options_.fair_bytes});
  const std::shared_ptr<MemoryBudget> reason_memory_ =
      std::make_shared<MemoryBudget>(MemoryBudget{options_.reason_bytes});
  std::map<TopicPartition, std::shared_ptr<OpenPartition>> open_;
  std::map<std::string, std::shared_ptr<TopicSlot>> topics_;
  std::size_t forget_at_ = kTopicsKept;
  // Shared with the waiters, which may outlive this.
  std::shared_ptr<WakeListener> wake_listener_ = std::make_shared<WakeListener>();
  // Each new partition that this node owns takes one of these, whatever its topic. Creating more at
  // once would fill the blocking pools, here and on the followers, whose answers then come too
  // late.
  std::array<std::unique_ptr<Mutex>, TopicLock::kStripes> creation_turns_;
  std::uint64_t openings_ = 0;
  std::size_t opening_ = 0;  // partitions whose files are being opened
  std::map<std::string, std::string> vanished_;
  std::map<TopicPartition, Assignment> missing_;
  std::map<TopicPartition, FailedOpen> unreadable_;
  std::map<TopicPartition, IdleClose> idle_closes_;  // until they are opened again
  // The logs that replace_files() has stored, and that have not been opened or changed since.
  std::map<TopicPartition, TopicLock::Directory> just_stored_;
  bool has_had_host_ = false;
  bool closing_ = false;
  bool in_service_ = true;
  Event confirmed_{env_};
  CopyGate copy_gate_{env_, options_.copy_patience};
  std::function<void(const TopicPartition&)> on_exhausted_;
  Shield shield_;
};

}  // namespace narad::storage
