#pragma once
// Partition is the asynchronous interface to one partition that this node owns. It is an actor on
// the node's loop that runs the blocking SegmentedLog (pkg/seglog/log.h) in jobs. It uses group
// commit: batches that arrive during a sync share the next write and sync. Reads of recent records
// are served from memory.
//
// commit() succeeds only after the batch's records are durable and have been read back. hwm()
// advances at the same moment. After a crash every such record is still at its offset.
//
// A replicated partition also has this interface on its followers. On its owner, a batch is written
// and synced as usual, and then waits until commit_up_to() says that the followers have it too. If
// syncs are slow, the observer gets its frames before the sync, so that all replicas sync at once.
//
// A message below the first segment is a straggler: reads find it in a stand-in. The members for
// that are in partition_stragglers.cpp.
//
// The caller of open() owns the shared_ptr, and must call close() and wait for it before releasing
// the pointer. Callers of coroutine members hold a shared_ptr until the call returns. All members
// must be called on the loop.
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <algorithm>
#include <map>
#include "internal/core/model/messages/message.h"
#include "internal/core/model/names.h"
#include "internal/core/model/queues/window_marks.h"
#include "internal/storage/partition_log/cache_budget.h"
#include "internal/storage/partition_log/clock_guard.h"
#include "internal/storage/partition_log/commit_ages.h"
#include "internal/storage/partition_log/record_cache.h"
#include "internal/storage/partition_log/remote_records.h"
#include "internal/storage/partition_log/write_rate.h"
#include "pkg/async/event.h"
#include "pkg/async/task.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"
#include "pkg/seglog/log.h"

namespace narad {

class StandInIndex;

// Where the consecutive offsets of a log begin. It is no Offset, because a reader that takes it for
// the oldest readable offset would drop the stragglers.
struct FirstSegment {
  Offset base{0};
};

// The offsets that bound a log's parts, at one moment.
struct LogExtent {
  Offset oldest{0};         // Partition::oldest()
  FirstSegment first;       // Partition::first_segment()
  Offset local{0};          // no record from here on is only in the object store
  Offset settled_below{0};  // Partition::settled_below()
};

// Decides whether this node may commit to the partition at this moment, based on a move's freeze,
// the lease and the Raft index. The move code provides the gate; without one, every commit may
// proceed. It is called on the loop and must outlive the partition's close().
class CommitGate {
 public:
  virtual ~CommitGate() = default;
  // Called before records are checked against the origin table or appended. An error becomes the
  // batch's result; unavailable means "retry later".
  virtual Result<void> before_append(const CommitBatch& batch) = 0;
  // Called after the sync, before the high watermark advances. An error fails the whole group,
  // which is rolled back.
  virtual Result<void> after_sync() = 0;
};

// Is told, on the loop, what the owner of a replicated partition writes.
class WriteObserver {
 public:
  virtual ~WriteObserver() = default;
  // A batch has arrived. Called for every batch, so it must be cheap.
  virtual void batch_queued() = 0;
  // Returns, within milliseconds, when a small write is to begin. The task may outlive the
  // observer.
  virtual Task<void> turn_to_write() = 0;
  // The frames continue view(), and are being synced. written() or write_failed() follows. After a
  // failure their offsets are used again, so the epoch must end. Not called for every write.
  virtual void syncing(seglog::Chunk frames) = 0;
  // The frames are durable on this node, and part of view().
  virtual void written(seglog::Chunk frames) = 0;
  // A write has ended without frames, because all its records were duplicates.
  virtual void wrote_nothing() = 0;
  virtual void write_failed(const Error& why) = 0;
};

// Restores the damaged bytes of a segment from other replicas. Returns true if it restored any, and
// false if no replica has them. Fails if a replica that may have them cannot be asked.
using SegmentRepair = std::function<Task<Result<bool>>(const TopicPartition&, Offset segment)>;

enum class DiskWork : std::uint8_t { write, sync, hwm, hwm_failed };
// Receives, on the loop, the disk latency of each group commit and each write of the `hwm` file,
// with the bytes of the commit.
using DiskTimer = std::function<void(const TopicPartition&, DiskWork, Nanos, std::uint64_t)>;

struct PartitionOptions {
  std::string directory;  // must exist, unless create_if_missing is set
  TopicPartition name;
  Incarnation incarnation{0};  // of the topic that the directory belongs to
  seglog::Knobs knobs;
  bool create_if_missing = false;
  bool is_just_stored = false;  // see pkg/seglog/log.h
  LogId fresh_id{0};            // the id of the log if it is created; 0: a random one
  // Records below this offset are known to have been committed (see pkg/seglog/log.h).
  Offset durable_below{0};
  bool may_be_durable_beyond = false;
  // Returns whether the ingress WAL counts a record as dispatched, to this partition or another. If
  // recovery truncates such a record, it logs possible data loss instead of an ordinary torn write.
  // May be empty.
  std::function<bool(OriginId, Sequence)> dispatched;
  std::shared_ptr<CommitGate> gate;        // null: always open
  std::shared_ptr<PaddingBudget> padding;  // null: the active segment is not padded
  std::shared_ptr<CacheBudget> cache;      // null: a private budget of tail_bytes_max
  std::size_t tail_bytes_max = 4u << 20;   // recent records kept in memory
  std::size_t tail_records_max = 65'536;
  std::size_t group_bytes_max = 16u << 20;  // of records written with one sync
  std::size_t queue_bytes_max = 64u << 20;  // of queued records; beyond it commit() returns busy
  Nanos hwm_interval = std::chrono::seconds(5);
  Nanos acked_hwm_interval = std::chrono::seconds(30);  // see note_stored_acks()
  Nanos repair_interval = std::chrono::seconds(10);
  DiskTimer timed;  // may be empty
  // Returns whether an active segment with a record from that time takes no more. May be empty.
  std::function<bool(UnixMillis active_since)> segment_is_old;
  // Segments roll at this size if that is less than the knob's.
  std::uint64_t segment_bytes_max = UINT64_MAX;
  ClockGuard* clock = nullptr;  // may be null; must outlive the partition's close()
  bool replicated = false;
  SegmentRepair repair;                   // may be empty
  std::shared_ptr<RemoteRecords> remote;  // null: the log is never tiered
  // Stores the mark of a local record that cannot be read, before the reader learns of that record.
  // If it returns false, it is called again every `repair_interval`. May be empty.
  std::function<Task<bool>(Offset)> mark_unreadable;
};

struct PartitionStats {
  seglog::LogStats log;
  seglog::OpenReport open;
  bool lost_at_open = false;   // recovery found that committed records are missing or damaged
  std::uint64_t batches = 0;   // committed successfully
  std::uint64_t groups = 0;    // group commits that carried them
  std::uint64_t appended = 0;  // records
  std::uint64_t known = 0;     // duplicate records, already committed
  std::uint64_t failed = 0;    // batches that failed after they were queued
  std::uint64_t queued_bytes = 0;
  std::uint64_t reads_cached = 0, reads_disk = 0, read_errors = 0;
  std::uint64_t lost_records_read = 0;  // total size of the lost ranges that disk reads found
  std::uint64_t repairs_failed = 0;
  std::size_t cache_bytes = 0;
  std::uint64_t bytes_per_second = 0;  // recent commit rate
};

class Partition {
 public:
  // Opens (recovers if needed) or creates the log. Errors as SegmentedLog::open.
  static Task<Result<std::shared_ptr<Partition>>> open(Env& env, PartitionOptions options);
  ~Partition();  // REQUIRES: close() has returned, or the loop is dead
  Partition(const Partition&) = delete;

  // Appends the records that are not yet committed, and returns when the whole batch is durable. A
  // queued batch proceeds even if the caller is cancelled. On an error nothing of the batch is
  // committed. Errors: conflict (different incarnation), the gate's error, busy (queue full),
  // too_large, invalid_argument, unavailable (latched, disk full or failing, closed). In a
  // replicated partition, unknown_outcome means that the batch was written or sent, and may yet be
  // committed.
  Task<Result<CommitOutcome>> commit(CommitBatch batch);

  // Returns records from `from` up to the high watermark: at most max_records and about max_bytes
  // of keys and payloads, but at least one offset if any exists. An empty result with
  // next == from means that `from` is at or above the high watermark. Errors: gone (`from` is below
  // oldest()), unavailable (disk or object store failing, or closed).
  Task<Result<ReadBatch>> read(Offset from, std::size_t max_records, std::size_t max_bytes);
  // Like read(), but from memory and without suspending. Returns nullopt if the disk is needed or
  // the partition is closing.
  std::optional<ReadBatch> read_cached(Offset from, std::size_t max_records, std::size_t max_bytes);
  // Extends the scan as far as the high watermark, if those records are in memory.
  void scan_cached(KeyScan& scan) const;
  // Scans some records on the local disk. It repairs nothing: damaged ones count as unread.
  // Below the first local segment, it scans nothing. REQUIRES: from < hwm(). Errors: those of the
  // disk, and unavailable.
  Task<Result<KeyScan>> scan(Offset from);

  Offset hwm() const { return std::min(view_->hwm, committed_below_); }
  // Returns the lowest offset that may be readable, which is 0 unless knows_stragglers().
  Offset oldest() const { return extent().oldest; }
  // Return the first segment that has not expired, here or in the object store, and the first that
  // this node has.
  FirstSegment first_segment() const { return first_segment_in(remote_range()); }
  FirstSegment first_local_segment() const { return {view_->oldest()}; }
  // Returns the offset below which records are gone because they were settled. It is never above
  // oldest(), so no mark can keep a stored record from its consumers.
  Offset settled_below() const { return extent().settled_below; }
  // Returns the offset below which segments were freed. Stragglers lie below it too.
  Offset freed_below() const;
  LogExtent extent() const;
  // Succeeds if a read from this offset would not wait for the object store. Errors: those of
  // RemoteRecords::try_prefetch().
  Result<void> try_prefetch(Offset offset);
  // The same, but it waits for the fetch. It fails with busy only if the deadline has passed or the
  // partition is closing.
  Task<Result<void>> prefetch(Offset offset, Deadline deadline);
  // `listener` learns of the records that are committed seconds after their write, and of those
  // that are in the log now and not committed yet. Only for an owner.
  void on_late_commit(std::function<void(LateCommit)> listener);
  // Returns hwm() plus the number of records being committed, which are not visible yet.
  Offset log_end() const { return view_->hwm.plus(in_flight_records_); }
  // Returns the snapshot for segment reads and listings: whole frames below the high watermark. In
  // a replicated partition it also covers the frames that are not committed yet.
  seglog::LogViewPtr view() const { return view_; }

  // ---- stragglers, only for an owner
  // Whether stand_ins() has every stand-in from before the opening, or those of the objects after
  // which the log is about to continue.
  bool knows_stragglers() const { return knows_stragglers_in(remote_range()); }
  // Begins to find them if necessary, and goes on until it has.
  void find_stragglers();
  // The same, but it waits. Errors: unavailable, with the reason for the delay.
  Task<Result<void>> await_stragglers(Deadline deadline);
  // Whether damage or a lost end of the log may have taken a stand-in. Reads then report the freed
  // offsets without one as lost.
  bool may_lack_stand_ins() const;
  // Returns whether the log is proven to have every stand-in that its freed records need, which is
  // the proof for deleting their originals in another copy. It reads the stand-ins, and so repairs
  // or marks their damage. Errors: unavailable; a later call goes on where this one has stopped.
  Task<Result<bool>> verify_stand_ins(Deadline deadline);
  const StandInIndex& stand_ins();
  // Returns the absent offsets from `from` on, ascending. Those below the first segment count only
  // if `from` is 0, and they are known to be settled. REQUIRES: knows_stragglers().
  std::vector<LostRecords> absent_from(Offset from);
  // Makes the stragglers below `end` unreadable. REQUIRES (proof): they have expired.
  void expire_stragglers(Offset end);
  // Raises freed_below() until the log is closed. REQUIRES (proof): those segments were freed.
  void note_freed(Offset end);
  struct StandIns {
    std::uint64_t records = 0, bytes = 0;
    std::vector<LostRecords> lost = {};
  };
  // Commits stand-ins for the first of these messages, up to about `bytes_max`. It leaves out those
  // that cannot be read. REQUIRES: the offsets ascend, and are below hwm(). Errors: those of read()
  // and commit(), and unavailable while earlier stand-ins are not committed or not known.
  Task<Result<StandIns>> commit_stand_ins(std::vector<Offset> messages, std::size_t bytes_max);

  // Notified when the high watermark advances, the stragglers become known, or the partition
  // closes. Re-check your condition.
  Event& committed() { return committed_; }

  // Waits for the running commit, if any, and returns the view after it. If the gate is closed, no
  // later commit can extend that view. Errors: unavailable (closed).
  Task<Result<seglog::LogViewPtr>> quiesced_view();
  // The digests of the active segment's committed bytes as written, and the view that they belong
  // to. `blocks` is empty if they are unknown, as after opening a cleanly closed log.
  // active_digests() waits for a running commit.
  struct ActiveDigests {
    seglog::LogViewPtr view;
    std::optional<std::vector<std::uint64_t>> blocks;
  };
  Task<Result<ActiveDigests>> active_digests();
  // Supplies the unknown digests from a digester that has read a prefix of the active segment
  // (pkg/seglog/sums.h). Waits for a running commit. Errors: unavailable (closed, disk failing).
  Task<Result<void>> adopt_digests(Offset base, seglog::BlockDigester digester);

  // Removes expired segments (see pkg/seglog/retention.h). Waits for a running commit.
  Task<Result<seglog::RetentionOutcome>> apply_retention(seglog::RetentionRule rule);
  // Seals the active segment, so that it can be uploaded. Only for an owner that accepts commits.
  // If `as_commit`, it fails when the gate would refuse a commit.
  Task<Result<void>> seal(bool as_commit = false);
  // A log that has lost its end, or was created by a reset, may end before its records in the
  // object store do. It then refuses commits until this has made it continue after them, and has
  // removed its segments. Only for an owner that accepts commits. REQUIRES (proof): the store has
  // their records.
  Task<Result<void>> skip_remote_records();
  // Runs a blocking job on the log while no other job does. Jobs run in the order of the calls,
  // also if the caller is cancelled. Errors: the job's, and unavailable (closed).
  using LogJob = std::function<Result<void>(seglog::SegmentedLog&)>;
  Task<Result<void>> with_log(const char* name, LogJob job);

  // ---- replicated partitions
  bool replicated() const { return options_.replicated; }
  void observe_writes(WriteObserver* observer) { observer_ = observer; }  // null for none
  // Whether batches are written, wait in the queue, or fail. They wait at first. Refusing also
  // fails the batches that are waiting for followers.
  void accept_commits();
  void hold_commits();
  void refuse_commits(const Error& why);
  bool accepts_commits() const { return accepting_; }
  // Reports that the records below `end` are committed. The log may not hold all of them.
  void commit_up_to(Offset end);
  Offset known_committed() const { return committed_below_; }
  // Reports where the durable acks in the directory end. Opening counts those records as committed,
  // so the `hwm` file may lag for longer while they are all that is committed.
  void note_stored_acks(Offset end);
  // When the `hwm` file is to be written next, by the monotonic clock.
  std::optional<Nanos> hwm_due() const { return hwm_due_; }
  // Makes hwm() durable now.
  Task<Result<void>> store_hwm();
  // Durably forgets that records at or above `end` were committed, because they are lost.
  Task<Result<void>> give_up_from(Offset end);
  // When the running write began; nullopt if there is none.
  std::optional<Nanos> writing_since() const { return writing_since_; }
  // Calls PartitionOptions::mark_unreadable. unmarked() has the records for which that has failed.
  Task<void> mark_unreadable(Offset offset);
  const std::set<Offset>& unmarked() const { return unmarked_; }
  // Calls PartitionOptions::repair. Returns false if there is none.
  Task<Result<bool>> repair_segment(Offset segment);

  // Finishes the queued commits, then closes the log cleanly. Idempotent. Other calls fail
  // afterwards.
  Task<void> close();
  bool closed() const { return closing_; }

  // A latched partition refuses commits until its active segment has been copied to a new file,
  // which is tried every repair_interval. latched_text() is the reason shown by /readyz, and is
  // empty otherwise.
  bool latched() const { return !latched_text_.empty(); }
  const std::string& latched_text() const { return latched_text_; }

  PartitionStats stats() const;
  const TopicPartition& name() const { return options_.name; }
  Incarnation incarnation() const { return options_.incarnation; }
  const std::string& directory() const { return options_.directory; }
  LogId id() const;
  // The first commit in the active segment, if it has one.
  std::optional<UnixMillis> active_since() const { return log_stats_.active_since; }
  // Returns the record's commit time, or an earlier one if that is known to be too late by this
  // node's present clock. Use it for delays and ages.
  UnixMillis committed_at(const StoredRecord& record) const;
  bool clock_is_trusted() const { return options_.clock != nullptr && options_.clock->trusted(); }
  // The monotonic time of the last read or commit, and whether any work is in progress. Used to
  // close idle partitions.
  Nanos last_used() const { return last_used_; }
  bool busy() const;

 private:
  struct Request;
  struct Stragglers;
  struct Command;
  using CommandPtr = std::shared_ptr<Command>;
  // A group that is durable on this node. It is committed once hwm() has reached `end`.
  struct WrittenGroup {
    std::vector<std::shared_ptr<Request>> requests;
    std::vector<seglog::AppendOutcome> outcomes;
    UnixMillis commit_time{0};
    Offset end{0};
  };

  Partition(Env& env, PartitionOptions options, std::unique_ptr<seglog::SegmentedLog> log);
  // Starts or wakes the worker, the single task that runs jobs on log_. It exits when no work is
  // queued or scheduled.
  void wake_worker();
  Task<void> work();
  bool has_runnable_command() const;
  Task<Result<void>> run_in_turn(CommandPtr command);
  Task<void> run_command();
  Task<void> close_log();
  std::vector<std::shared_ptr<Request>> next_group();
  Task<void> commit_group();
  // Offers the written frames to the observer, and syncs them.
  Task<Result<void>> send_and_sync();
  // Whether a fast clock has dated the last commit, so that the next one gets an earlier time.
  bool time_must_fall(UnixMillis now) const;
  // Returns a time by which the record had been written, according to the files.
  std::optional<UnixMillis> last_write_of(Offset offset) const;
  // Reads the last commit time of the record's segment. Call it for one that is in the future.
  Task<void> learn_last_commit(Offset offset);
  // Returns the record's segment. The active one is as it was at the opening.
  const seglog::SegmentInfo& segment_with(Offset offset) const;
  void publish_group(WrittenGroup group);
  void report_if_late(Offset hwm_before) const;
  void finish_committed(Offset hwm_before);
  void finish(Request& request, Result<CommitOutcome> result);
  // Returns the monotonic time at which maintain() has work, or nullopt if it has none.
  std::optional<Nanos> due() const;
  Task<void> maintain();
  void take_log_state();
  Task<Result<CommitOutcome>> enqueue(CommitBatch batch, seglog::StandInTable stand_ins);
  bool is_segment_full(std::size_t more_bytes) const;
  FirstSegment first_segment_in(const std::optional<RemoteRange>& remote) const {
    return {remote ? std::min(remote->start, hwm()) : view_->oldest()};
  }
  bool knows_stragglers_in(const std::optional<RemoteRange>& remote) const;
  bool has_unread_stand_ins(FirstSegment first) const;
  // Whether segments have expired since the freeing that left stragglers, and so have those.
  bool has_outlived_stragglers(FirstSegment first) const;
  Task<void> index_stand_ins();
  // Returns whether the stand-ins that were not read a moment ago are intact.
  Task<Result<bool>> reread_stand_ins(Deadline deadline);
  // Brings the index up to date with the high watermark and the first segment.
  void follow_stand_ins();
  void note_written(const std::vector<seglog::StandInFrame>& frames);
  // Returns the offset that a read of that one needs, or nullopt if it needs none.
  std::optional<Offset> place_to_read(Offset offset) const;
  Task<Result<ReadBatch>> read_any(Offset from, ReadLimits limits);
  Task<Result<ReadBatch>> read_stragglers(Offset from, ReadLimits limits);
  Task<void> pass_freed(ReadBatch& batch, Offset to);
  // Like read(), but only from the first segment on.
  Task<Result<ReadBatch>> read_place(Offset from, ReadLimits limits);
  Task<Result<ReadBatch>> read_disk(Offset from, ReadLimits limits);
  std::optional<UnixMillis> straggler_committed(Offset offset) const;
  Task<Result<ReadBatch>> read_remote(Offset from, ReadLimits limits);
  ReadBatch keep_and_take(const std::shared_ptr<const ReadRun>& run, ReadLimits limits,
                          bool scattered = false);
  std::optional<RemoteRange> remote_range() const {
    return options_.remote ? options_.remote->range() : std::nullopt;
  }
  Offset remote_end() const { return remote_range().value_or(RemoteRange{}).end; }
  Error expired(Offset offset) const;
  std::optional<ReadBatch> find(Offset from, ReadLimits limits);

  Env& env_;
  PartitionOptions options_;
  // Used by one job at a time, which only the worker starts, and by the loop between jobs.
  std::shared_ptr<seglog::SegmentedLog> log_;
  seglog::LogViewPtr view_;
  seglog::LogStats log_stats_;
  seglog::SegmentInfo active_at_open_;
  CommitAges ages_;
  // The last commit times of segments from before the opening, by their ends, where they are
  // needed.
  std::map<Offset, UnixMillis> last_commits_;
  std::function<void(LateCommit)> on_late_commit_;
  Offset inherited_end_{0};  // of the log when that listener was set
  Event committed_;
  Event wake_;
  Event log_closed_event_;
  std::deque<std::shared_ptr<Request>> queue_;
  std::deque<CommandPtr> commands_;
  std::deque<WrittenGroup> written_;
  Offset committed_below_;  // never reached without replicas
  bool accepting_;
  std::optional<Error> refusal_;
  WriteObserver* observer_ = nullptr;
  std::optional<Nanos> writing_since_;
  std::optional<Nanos> usual_sync_;  // a moving average
  std::size_t queued_bytes_ = 0;
  std::uint64_t in_flight_records_ = 0;
  std::size_t readers_ = 0;  // disk reads under way
  bool working_ = false;
  bool closing_ = false;
  bool log_closed_ = false;
  std::string latched_text_;
  Nanos repair_due_{0};                     // while latched
  std::optional<Nanos> hwm_due_at_latest_;  // however often a replica's commits put it off
  std::optional<Nanos> hwm_due_;            // set while the `hwm` file lags the high watermark
  std::optional<Nanos> hwm_lags_since_;     // for a replica
  Offset stored_acks_end_{0};
  std::optional<Nanos> trim_due_;   // set while the zeros of the active segment take space
  std::optional<Nanos> marks_due_;  // set while `unmarked_` has records
  std::set<Offset> unmarked_;
  Nanos last_used_{0};
  PartitionStats stats_;
  WriteRate rate_;
  RecordCache cache_;
  std::shared_ptr<Stragglers> stragglers_;  // null until the log is known to have stand-ins
  Offset noted_freed_{0};
  TaskGroup tasks_;
};

}  // namespace narad
