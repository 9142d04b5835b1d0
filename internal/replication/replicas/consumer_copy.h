#pragma once
// The copy of a partition's consumer state that the owner sends to its followers: the position, the
// delivery counts and delays, the fan-out cursors, and the marks of unreadable records. A follower
// stores it in the files that an owner uses, so a new owner opens it like its own. A copy refers
// only to committed records, and an outdated or missing one only causes records to be delivered
// again.
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/replication/replicas/consumer_codec.h"
#include "internal/storage/delivery/consumer_files.h"
#include "internal/storage/delivery/lease_types.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::replication {

// A copy holds at most this many runs of acks above the frontier. The lowest are kept.
inline constexpr std::size_t kCopiedAckRunsMax = delivery::kHistoryCountsMax;

// Takes copies from an owned partition. Runs on the node's loop, one call at a time.
class ConsumerCapture {
 public:
  // Does not keep the partition alive. REQUIRES: it is not a follower.
  ConsumerCapture(Env& env, const std::shared_ptr<storage::OpenPartition>& opened);

  // Returns once the state may differ from that of the last successful capture().
  Task<void> changed();
  // Whether the state is still that of the last successful capture().
  bool is_current() const;
  // Whether the last successful capture() includes these changes.
  bool includes(const delivery::StateChanges& changes) const {
    return captured_ && captured_->consumers >= changes.consumers &&
           captured_->cursors >= changes.cursors;
  }
  // Returns the fan-out cursors of the last successful capture().
  const std::vector<fanout::FanoutCursor>& cursors() const { return cursors_; }
  // Returns the changes so far.
  delivery::StateChanges changes() const;
  // Makes capture() return a copy even of an empty state. Returns true if another one is then due.
  bool include_empty_state();
  // Returns the encoded copy, or an empty string if there is no state yet. Errors: a disk error
  // from reading the cursors; unavailable if the partition has been closed.
  Task<Result<std::string>> capture();

 private:
  Env& env_;
  const std::weak_ptr<storage::OpenPartition> opened_;
  std::optional<delivery::StateChanges> captured_;
  // As of `captured_`.
  std::vector<fanout::FanoutCursor> cursors_;
  std::vector<Offset> unreadable_;
  bool includes_empty_ = false;
  bool was_left_out_ = false;  // the last state, because it was empty
};

// Removes the delivery counts, waits and rejections.
void forget_counts(ConsumerCopy& copy);

// Durably stores a copy in a follower's directory, and rewrites only the files that differ. Cursors
// and marks that the copy lacks are kept. Blocking. REQUIRES: the log holds every record that was
// committed when the copy was taken.
Result<void> store_consumer_copy(FileSystem& fs, const std::string& directory,
                                 Incarnation incarnation, std::string_view bytes, UnixMillis now);

// Stores one copy after another, as store_consumer_copy() does. If a copy differs from the last one
// only by further acks, it appends those to the journal. Blocking, one call at a time. Discard the
// object once anything else has written to the consumer state.
class ConsumerCopyWriter {
 public:
  // Without a budget, the journal is not padded.
  ConsumerCopyWriter(FileSystem& fs, std::string directory, Incarnation incarnation,
                     std::shared_ptr<PaddingBudget> padding = nullptr)
      : fs_(fs),
        directory_(std::move(directory)),
        incarnation_(incarnation),
        padding_(std::move(padding)) {}

  Result<void> store(std::string_view bytes, UnixMillis now);
  // See ConsumerFiles::stored_end().
  Offset stored_end() const { return acks_ ? acks_->stored_end() : Offset(0); }

 private:
  Result<void> store_acks(const delivery::ConsumerPositions& positions);
  Result<void> store_history(const ConsumerCopy& copy, UnixMillis now);
  Result<void> store_cursors(const std::vector<fanout::FanoutCursor>& cursors);

  FileSystem& fs_;
  const std::string directory_;
  const Incarnation incarnation_;
  const std::shared_ptr<PaddingBudget> padding_;
  std::unique_ptr<delivery::ConsumerFiles> acks_;
  std::optional<ConsumerCopy> last_;  // what is stored, if that is known and small
};

struct StoredConsumers {
  ConsumerCopy copy;  // what can be read
  bool damaged = false;
};
// Reads a replica's files without changing them. Blocking.
Result<StoredConsumers> read_consumers(FileSystem& fs, const std::string& directory,
                                       Incarnation incarnation, UnixMillis now);

struct ConsumerOffer {
  std::string bytes;  // an encoded copy; empty if there is no state
  bool was_damaged = false;
};
// Returns a follower's stored state. It first removes what is damaged, or refers to offsets from
// the log's `end` on. Blocking.
Result<ConsumerOffer> offer_consumers(FileSystem& fs, const std::string& directory,
                                      Incarnation incarnation, Offset end, UnixMillis now);

// Returns the paths of the files with acks, delivery counts or leases that exist but cannot be
// read. Blocking.
std::vector<std::string> unreadable_consumer_files(FileSystem& fs, const std::string& directory);

enum class Restored : std::uint8_t {
  missing,  // the cursors that the directory lacks, or has only in a damaged file
  later,    // also those that are ahead of its own, which must not be copying
};
// Stores some of the cursors. Returns whether there were any. Blocking.
Result<bool> restore_cursors(FileSystem& fs, const std::string& directory, Incarnation incarnation,
                             const std::vector<fanout::FanoutCursor>& cursors, Restored which);

// Durably removes from the stored state everything about offsets at or above `from`. Call it before
// those offsets can be given to other records. Returns true if it has also removed damaged acks.
// Blocking.
Result<bool> forget_consumers_from(FileSystem& fs, const std::string& directory,
                                   Incarnation incarnation, Offset from);

}  // namespace narad::replication
