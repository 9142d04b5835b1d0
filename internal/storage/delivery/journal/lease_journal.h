#pragma once
// LeaseJournal writes the leases of a partition to `consumer.leases`. The
// operations that arrive during a sync share the next entry. An entry is committed once it is
// durable here and, with replicas, confirm() has said that the in-sync followers have it too.
// Runs on the node's loop.
#include <functional>
#include <memory>
#include <optional>

#include "internal/core/model/names.h"
#include "internal/storage/delivery/journal/lease_file.h"
#include "pkg/async/event.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"

namespace narad::delivery {

// How long a request waits for the journal. That is enough to drop a silent follower.
inline constexpr Nanos kLeaseCommitTimeout = std::chrono::seconds(3);

// Runs LeaseFile::remove_padding() in a job, if that is needed. `file` may be null.
Task<void> remove_padding(Env& env, std::shared_ptr<LeaseFile> file);

class LeaseObserver {
 public:
  virtual ~LeaseObserver() = default;
  // Returns, within milliseconds, when a write is to begin. The task may outlive the observer.
  virtual Task<void> turn_to_write() = 0;
  virtual void leases_writing() = 0;
  virtual void leases_written() = 0;
  virtual void leases_failed(const Error& why) = 0;
};

class LeaseJournal {
 public:
  struct Options {
    TopicPartition partition;
    std::string directory;
    std::uint64_t identity = 0;
    LeaseVersion stored;
    // The journal then writes nothing before begin_epoch(), and is held until accept().
    bool replicated = false;
    // Returns the state with all operations so far.
    std::function<LeaseState()> describe;
    bool ordered = false;
    std::function<void()> on_readiness = [] {};  // is_ready() may have changed
    std::shared_ptr<PaddingBudget> padding = nullptr;
  };
  LeaseJournal(Env& env, Options options);
  // Tries once to write what is left, and fails the waiting calls.
  Task<void> close();

  // Returns the entry that is being collected. It is written even if it stays empty.
  LeaseEntry& entry();
  // Makes the next entry a description of the whole state.
  void rewrite();
  // Like rewrite(), after keeping a copy of the present file.
  void replace_damaged();
  // An ordinary partition has no journal until it has had something to store.
  bool is_in_use() const { return options_.ordered || dirty_ || last_begun_ > 0; }
  // Whether admissions and hand-overs wait for it. An ordinary partition goes on if it fails.
  bool is_awaited() const { return options_.ordered || (is_in_use() && !failure_); }
  bool is_ready() const { return begun_ && accepting_ && !refusal_ && !failure_; }
  // Returns once operations are likely to be committed. Errors: unavailable, and that of refuse().
  Task<Result<void>> ready(Deadline deadline);
  // Returns once the operations so far are committed. After an error, they still may be.
  Task<Result<void>> commit(Deadline deadline);
  // Returns a whole file with the operations so far, for a move. It is empty if none is in use.
  Bytes snapshot() const;

  // ---- with replicas
  void observe(LeaseObserver* observer) { observer_ = observer; }  // null for none
  // These are like the calls of Partition for its commits.
  void accept();
  void hold();
  void refuse(const Error& why);
  bool has_begun() const { return begun_; }
  // `version` names the epoch, and the entry that the next one follows at the least.
  void begin_epoch(LeaseVersion version);
  // Of the file that was found, until one has been written.
  LeaseVersion version() const { return version_; }
  // Returns the last durable entry, if this object has written it in that epoch, or else 0.
  std::uint64_t written_in(std::uint64_t epoch) const;
  // Returns the last entry of that epoch, if it is not durable yet. Followers may be sent it.
  std::optional<std::uint64_t> unsynced_in(std::uint64_t epoch) const;
  // Whether an operation has yet to be written.
  bool has_work() const { return begun_ && (dirty_ || unsynced_); }
  bool has_unsynced_entry() const { return unsynced_.has_value(); }
  // While a write is slow, makes the operations since its start an unsynced entry, so that a disk
  // that hangs keeps no lease from the followers. Returns whether there is a new entry.
  bool offer_without_write();
  // Returns what a follower lacks that has the entries up to `sequence`. REQUIRES: that is below
  // written_in() its epoch, or below unsynced_in() it.
  LeaseUpdate since(std::uint64_t sequence) const;
  // Returns whether that is news.
  bool confirm(std::uint64_t sequence);
  bool writes_are_committed() const { return committed() >= last_begun_; }
  bool all_committed() const { return !dirty_ && writes_are_committed(); }
  std::optional<Nanos> writing_since() const { return writing_since_; }

 private:
  std::uint64_t committed() const { return options_.replicated ? confirmed_ : version_.sequence; }
  std::optional<Error> obstacle() const { return refusal_ ? refusal_ : failure_; }
  Error late() const;
  Task<void> run();
  // Adds the collected operations to bytes_, or replaces those with the whole state.
  void end_entry();
  Task<void> trim();
  Task<void> write();
  void note_failure(const Error& why);

  Env& env_;
  const Options options_;
  const std::shared_ptr<LeaseFile> file_;  // shared with its job
  LeaseObserver* observer_ = nullptr;
  LeaseEntry entry_;
  LeaseVersion version_;
  std::uint64_t epoch_;       // of the next entry
  std::uint64_t last_begun_;  // the last entry in bytes_
  std::uint64_t confirmed_;
  std::optional<LeaseVersion> unsynced_;
  std::string bytes_;              // of the file as written, with the unsynced entries
  std::vector<std::size_t> ends_;  // of its entries
  bool has_written_ = false;
  bool dirty_ = false;
  bool must_rewrite_ = true;
  bool keeps_copy_ = false;
  bool begun_;
  bool accepting_;
  bool closing_ = false;
  bool ended_ = false;
  std::optional<Error> refusal_;
  std::optional<Error> failure_;  // of the last write
  std::optional<Nanos> writing_since_;
  Event work_;
  Event progress_;
  TaskGroup tasks_;
};

}  // namespace narad::delivery
