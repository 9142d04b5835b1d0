#pragma once
// Deduplicator commits to one owned partition the records whose ids its window lacks. Every commit
// of a topic with a window must pass through it. Runs on the node's loop.
//
// An id enters the window only once its record is committed. Until then it is claimed, and a repeat
// waits for the outcome. So a duplicate is never confirmed before its original, and a record that
// was not stored never keeps its repeat out.
#include <memory>
#include <set>

#include "internal/core/model/memory_budget.h"
#include "internal/core/model/topics/ordering.h"
#include "internal/storage/deduplication/id_window.h"
#include "internal/storage/partition_log/partition.h"
#include "pkg/async/shield.h"

namespace narad::deduplication {

// The memory of a node's ids. Those of records that are marked as copies count in both.
struct IdBudgets {
  std::shared_ptr<MemoryBudget> all, copies;
};

// The topic's settings.
struct WindowRules : Ordering {
  std::int64_t kept_ms = 0;  // Topic::kept_ms()
};

class Deduplicator {
 public:
  // `remote` is null if the log is never tiered.
  Deduplicator(Env& env, std::shared_ptr<Partition> log, std::shared_ptr<RemoteRecords> remote,
               std::shared_ptr<const WindowMarks> marks, IdBudgets budgets);

  // Like Partition::commit(), and the outcome has `places`. It runs to its end even if the caller
  // is cancelled. Also fails with unavailable and reasons::kDeduplicationFull, and with the errors
  // of reading the log.
  Task<Result<CommitOutcome>> commit(CommitBatch batch, WindowRules rules);
  // REQUIRES: the log is closed.
  Task<void> stop();

  std::uint64_t duplicates() const { return duplicates_; }

 private:
  Task<Result<CommitOutcome>> filter_and_commit(CommitBatch batch, WindowRules rules);
  // REQUIRES: the window is complete, and none of the digests is claimed.
  Task<Result<CommitOutcome>> commit_new(CommitBatch batch, std::vector<Digest> digests);
  Result<void> check_room(std::size_t ids, std::size_t copies) const;
  void follow(const WindowRules& rules);
  UnixMillis window_start(Offset offset, UnixMillis written) const;
  // Adds the records from `unread_` on to the window.
  Task<Result<void>> catch_up(Incarnation incarnation, RaftIndex assignment_index);
  Task<Result<void>> read_from(Offset from);
  Task<Offset> oldest_to_read();
  Task<Result<Offset>> first_in_window(Offset from);
  Digest digest(std::string_view key, std::string_view attributes, const MessageId& id) const;
  Nanos length() const { return std::chrono::milliseconds(rules_.window_ms); }
  void expire();
  Task<void> expire_later();

  Env& env_;
  const std::shared_ptr<Partition> log_;
  const std::shared_ptr<RemoteRecords> remote_;
  const std::shared_ptr<const WindowMarks> marks_;  // its owner keeps it current
  const Digest seeds_;
  WindowRules rules_;
  IdWindow window_;
  std::set<Digest> claimed_;
  std::size_t claimed_copies_ = 0;
  // The window may lack records from here on: those of earlier owners, and those of commits whose
  // outcome is unknown.
  std::optional<Offset> unread_ = Offset(0);
  bool catching_up_ = false;
  bool expiring_ = false;
  std::uint64_t duplicates_ = 0;
  MemoryShare memory_, copy_memory_;
  Event progress_;  // a claim or a catch-up has ended
  Shield commits_;
  TaskGroup tasks_;
};

}  // namespace narad::deduplication
