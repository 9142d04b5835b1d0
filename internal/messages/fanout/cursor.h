#pragma once
// Cursor copies the records of one partition of a parent to one child. It reads a batch, commits it
// to the child's partitions, and then stores its new position in its file beside the parent's log.
// After a crash or a move it resumes from that file, so it may repeat a batch but never skips one.
// The engine and the cursor's task share it; it runs on the node's loop.
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "internal/cluster/membership/read_index_batcher.h"
#include "internal/messages/fanout/batch.h"
#include "internal/messages/fanout/budget.h"
#include "internal/messages/fanout/hooks.h"
#include "internal/messages/fanout/metrics.h"
#include "internal/messages/fanout/parent_log.h"
#include "internal/storage/fanout_cursors/cursor_rules.h"
#include "pkg/base/doubling.h"

namespace narad::messages {
class Backlogs;
}

namespace narad::fanout {

struct Options {
  BatchLimits batch;
  Nanos linger = std::chrono::milliseconds(25);  // how long a batch waits for more records
  std::uint64_t memory_bytes = 64u << 20;        // for the batches of all cursors together
  Hooks hooks;
  messages::Backlogs* backlogs = nullptr;  // outlives the cursors; null: no child is ever full
};

// What the cursors of a node share. It outlives them.
struct Shared {
  Shared(Env& env, Options options, metastore::Proposer& metastore, storage::Partitions& partitions,
         metrics::Registry& registry);

  Env& env;
  const Options options;
  metastore::Proposer& metastore;
  storage::Partitions& partitions;
  dispatch::CommitTarget* target = nullptr;  // set before the first cursor starts
  Metrics metrics;
  // Memory for batches on their first attempt, and for batches that wait for a retry. The budgets
  // are separate so that cursors that wait for a dead owner cannot stop the others.
  Budget sending, retrying;
  Budget file_jobs;  // limits the threads and file descriptors that cursor files take
  // The latest watermark of each partition that this process has reported for an attach.
  std::map<TopicPartition, Offset> reported;
  cluster::ReadIndexBatcher barriers;
  TaskGroup tasks;
};

class Cursor {
 public:
  Cursor(Shared& shared, CursorSpec spec, std::shared_ptr<ParentLog> parent, Unstored inherited);

  // Copies until stop() is called, or the ownership or the attachment ends. Errors are retried.
  Task<void> run();
  // Makes run() return soon. A batch that is being committed is finished and stored first.
  void stop();

  // Call it after run(). The end of the ownership may have kept the cursor from storing its
  // position.
  Unstored take_unstored();

  const CursorSpec& spec() const { return spec_; }
  // Returns the parent's high watermark minus the position, once the position is known.
  std::optional<std::uint64_t> lag() const;
  // Returns how long the next record of a delay child has been due, or 0.
  std::chrono::milliseconds overdue() const;

 private:
  struct Commits;

  // Whether the cursor has to end. Check it after every suspension, before sending anything.
  bool over() const;
  std::uint64_t offsets_ahead() const;  // REQUIRES: `progress_` is set
  Task<Result<void>> begin();
  Task<Result<Offset>> find_start();
  Task<Result<LinkRecords>> read_records(std::string directory);
  // Opens the parent, and waits briefly if its owner is collecting the consumer state.
  Task<Result<storage::Pin>> open_parent();
  Task<Result<void>> adopt_collected();
  Task<Result<void>> step();
  Task<void> wait_for_records();
  Task<Result<void>> read_batch();
  Task<Result<void>> fill(std::shared_ptr<Partition> log, Batch& batch);
  Task<Result<void>> commit_batch();
  static Task<void> commit_parts(Shared& shared, std::shared_ptr<Commits> commits);
  Task<Result<void>> store(Offset next);
  // Fails unless a file that was opened before the call is certain to be this cursor's own.
  Result<void> check_file_is_ours() const;
  void finish_batch();
  // Returns true if the child may have room for a shorter batch, which is then read next.
  bool shorten_batch(const Error& refusal);
  void keep_for_retry();
  Task<void> back_off(Error why);
  void recovered();

  Shared& shared_;
  Env& env_;
  const CursorSpec spec_;
  const std::shared_ptr<ParentLog> parent_;
  mutable std::uint64_t absent_ = 0;  // of the offsets ahead, when the parent was last open
  bool stopped_ = false;
  Event wake_;  // ends a sleep

  std::string path_;  // of the cursor file
  // The sequence of the file's newest slot. Empty if the file must be replaced as a whole, because
  // it is not this cursor's yet or a write to it has failed.
  std::optional<std::uint64_t> sequence_;
  std::optional<Offset> start_;       // empty until it is known
  std::optional<Progress> progress_;  // empty until the start is stored

  Unstored inherited_;        // from the cursor of this node's previous ownership
  bool has_adopted_ = false;  // a later position that another replica had
  // Held from a batch's first commit until the position is stored, or nothing has been copied.
  std::optional<storage::CopyGuard> guard_;

  BatchLimits limits_;  // of the next batch; lower than the options while the child lacks room
  std::optional<Batch> batch_;
  Budget::Share memory_;                   // of batch_
  bool retrying_ = false;                  // memory_ comes from Shared::retrying
  std::optional<PartitionId> blocked_on_;  // a partition of the child whose last commit failed

  // When the last read reached the end of the log, and ParentLog::committed_bytes() at that time.
  // `tail_at_` is empty if the last read left records behind.
  std::optional<Nanos> tail_at_;
  std::uint64_t tail_bytes_ = 0;
  std::optional<UnixMillis> head_due_;  // no record from the position on is due before this time
  Nanos head_clock_{0};                 // the wall time minus the steady time when that was found

  std::optional<Nanos> failing_since_;
  Doubling<Nanos> backoff_{.first = std::chrono::milliseconds(50), .max = std::chrono::seconds(1)};
  bool warned_ = false;
};

}  // namespace narad::fanout
