#pragma once
// ConsumerFiles reads and writes a partition's consumer state (formats in consumer_state.h). It
// loads the state on open, appends a journal entry of acks every tick, and occasionally writes a
// snapshot. Its calls block, so Delivery makes them from blocking jobs.
#include <memory>
#include <string>
#include <vector>

#include "internal/storage/delivery/consumer_state.h"
#include "pkg/base/result.h"
#include "pkg/env/fs.h"

namespace narad {
class PaddingBudget;
}

namespace narad::delivery {

// Journal sizes that trigger a snapshot: the first at most once per kSnapshotInterval, the second
// immediately.
inline constexpr std::uint64_t kJournalBytesSnapshot = 64 * 1024;
inline constexpr std::uint64_t kJournalBytesMax = 1024 * 1024;
// The most recent snapshot that failed to verify is kept under this name for inspection.
inline constexpr const char* kUnreadableSnapshotFileName = "consumer.offset.unreadable";

// The findings of open(), for logs and counters.
struct ConsumerStateReport {
  // One sentence per file that could not be fully used, saying what is wrong with it and which acks
  // are forgotten as a result.
  std::vector<std::string> unreadable;
  // A sentence about a last entry whose write never completed, which is normal after a crash.
  std::string torn;
  // Positions at or above the HWM were discarded, and the rest was stored before open() returned.
  bool clamped = false;
  Offset frontier_before{0};  // as stored, before the clamp
};

// The two files of one partition. Every call blocks: use it inside jobs, one at a time.
//
// A journal left by another process is read but never appended to. After a process crash the page
// cache may hold bytes that are not on the disk, and an entry after such bytes would be lost with
// them. So the first write after open(), and the first after any failed write, is a snapshot. Until
// that succeeds, no new ack counts as stored and the old state is not modified.
class ConsumerFiles {
 public:
  struct Opened;
  // Loads the state stored for `identity` in `directory`, which must exist, and clamps it to `hwm`.
  // If anything was at or above `hwm`, the clamped state is durable on return, so that records that
  // later reuse those offsets are delivered. Fails with the file system's error (retry later), or
  // with unavailable for a file with an unknown version. REQUIRES: nobody else writes the files.
  static Result<Opened> open(FileSystem& fs, std::string directory, std::uint64_t identity,
                             Offset hwm);
  // Returns what these two files hold, and describes unusable ones in `report`. Changes nothing, so
  // it may run beside a writer. Errors are as for open(). stored_state.h has the whole state.
  static Result<ConsumerPositions> read(FileSystem& fs, std::string directory,
                                        std::uint64_t identity, ConsumerStateReport& report);

  // Durably appends one entry, with one write and one datasync.
  // REQUIRES: `runs` is not empty, ascending and not adjacent; !must_snapshot().
  Result<void> append(const std::vector<OffsetRun>& runs);
  // Durably replaces the snapshot, which makes all existing journal entries obsolete.
  Result<void> snapshot(const ConsumerPositions& positions);

  // Pads the journal to the end of its block whenever the budget allows it. It may be null.
  void pad_with(std::shared_ptr<PaddingBudget> budget) { padding_ = std::move(budget); }

  bool must_snapshot() const { return must_snapshot_; }
  // One past the highest ack that this object has stored since its last snapshot began.
  Offset stored_end() const { return stored_end_; }
  // Bytes of entries that follow the current snapshot.
  std::uint64_t journal_bytes() const { return journal_end_ - kConsumerHeaderBytes; }

 private:
  ConsumerFiles(FileSystem& fs, std::string directory, std::uint64_t identity);
  void remove_leftovers();
  Result<ConsumerPositions> load(ConsumerStateReport& report);
  Result<void> begin_journal(const Bytes& entry);
  Result<void> add_to_journal(Bytes entry);
  // Adds zeros to bytes that would extend the journal from `at` on.
  void pad(Bytes& bytes, std::uint64_t at);
  std::string path(const char* name) const { return join_path(directory_, name); }

  FileSystem& fs_;
  const std::string directory_;
  const std::uint64_t identity_;
  std::uint64_t sequence_ = 0;       // of the snapshot that appended entries follow
  std::uint64_t sequence_last_ = 0;  // the highest ever seen or tried; never reused
  std::unique_ptr<File> journal_;    // always a file that this object created
  std::uint64_t journal_end_ = kConsumerHeaderBytes;
  std::uint64_t journal_size_ = 0;  // with its zeros
  Offset stored_end_{0};
  std::shared_ptr<PaddingBudget> padding_;
  bool must_snapshot_ = true;
  bool quarantine_snapshot_ = false;  // it does not verify: keep it under another name
};

struct ConsumerFiles::Opened {
  std::unique_ptr<ConsumerFiles> files;
  ConsumerPositions positions;
  ConsumerStateReport report;
};

// Adds what `more` has as settled.
void add_positions(ConsumerPositions& positions, const ConsumerPositions& more);

// Clamps the stored state to `hwm` without keeping it open. Call it whenever a partition is opened,
// before its HWM can rise: the first consume, which also clamps, may come too late.
Result<ConsumerStateReport> clamp_consumer_state(FileSystem& fs, std::string directory,
                                                 std::uint64_t identity, Offset hwm);

}  // namespace narad::delivery
