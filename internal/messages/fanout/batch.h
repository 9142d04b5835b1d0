#pragma once
// The decisions of a cursor about records: which ones go into a batch, when they are due, which
// partition of the child gets each, and which ones have been copied. Pure.
#include <chrono>
#include <map>
#include <optional>
#include <vector>

#include "internal/core/model/messages/message.h"
#include "internal/messages/fanout/links.h"

namespace narad::fanout {

struct BatchLimits {
  std::size_t records = 4096;
  std::size_t bytes = 4u << 20;  // of keys and payloads; a single record may exceed it
};

// An estimate of the memory that a record of a batch needs besides its key and payload.
inline constexpr std::size_t kRecordOverheadBytes = 256;

struct PartitionCounts {
  std::uint32_t parent = 0;
  std::uint32_t child = 0;
};

// Returns the child's partition for a record. In a replica, every record keeps its partition's
// index, so that its two copies are on different nodes. Otherwise a record with a key goes where a
// produce with that key would go. One without a key keeps its index if the counts are equal, and
// otherwise goes round robin by its offset.
PartitionId child_partition(const CursorSpec& cursor, std::string_view key, Offset offset,
                            PartitionCounts counts);

// The position of a cursor, and the records past it that the child already has because a part of
// their batch succeeded. Only next() is stored, so a restart copies those records again.
class Progress {
 public:
  explicit Progress(Offset next) : next_(next) {}
  Offset next() const { return next_; }
  bool copied(Offset offset) const;
  // Whether the child has any record past the position.
  bool is_ahead() const { return !copied_.empty(); }
  // REQUIRES: `offset` is in a batch that begins at next().
  void mark_copied(Offset offset);
  // Moves the position to `to`. Returns how many of the records passed were never copied.
  std::uint64_t advance(Offset to);

 private:
  Offset next_;
  std::vector<bool> copied_;  // by distance from next_
};

// Records that the child has, although the stored position is before them. Each has its id, because
// an offset may name another record under a later ownership.
using Unstored = std::map<Offset, MessageId>;

// The records of a batch that go to one partition of the child, in the order read.
struct Part {
  PartitionId partition{0};
  std::vector<Offset> offsets;  // in the parent
  CommitBatch commit;
};

// The offsets [from, end) of the parent that a cursor passes in one step. They are either records
// to copy and offsets without a message, or all records that cannot be read.
class Batch {
 public:
  explicit Batch(Offset from) : from_(from), end_(from) {}

  // Adds the record and returns true, unless the batch is full, the record is not due at `now`, or
  // unreadable records precede it. After false, no more records may be added. A delay counts from
  // `committed`, or else from the record's commit time.
  bool add(StoredRecord record, const CursorSpec& cursor, BatchLimits limits, UnixMillis now,
           std::optional<UnixMillis> committed = {});
  // Passes over the records below `to`. REQUIRES: the batch is empty.
  void skip_to(Offset to);
  // Passes over offsets that hold no message. After false, no records may be added.
  bool pass_absent(Offset to);

  // Returns the records that are not copied yet, grouped by the child's partition. Each commit has
  // origin 0, because an offset of the parent may name another record after a force-promote.
  std::vector<Part> parts(const Progress& progress, const CursorSpec& cursor,
                          PartitionCounts counts) const;

  // Marks the records that a redrive has returned to the parent. The child has them already.
  void pass_returned(Progress& progress) const;
  // Marks the records that an earlier cursor has copied.
  void pass_unstored(const Unstored& copied, Progress& progress) const;
  // Adds the records of this batch that have been copied.
  void list_copied(const Progress& progress, Unstored& copied) const;

  Offset from() const { return from_; }
  Offset end() const { return end_; }
  bool empty() const { return from_ == end_; }
  std::size_t records() const { return messages_.size(); }
  std::uint64_t absent() const { return absent_; }
  std::size_t bytes() const { return bytes_; }
  std::size_t memory_bytes() const { return bytes_ + records() * kRecordOverheadBytes; }
  // For a delay child: the due times of the first and of the last record that add() was given.
  // Records are copied in order, so no later one is due before last_due().
  std::optional<UnixMillis> first_due() const { return first_due_; }
  std::optional<UnixMillis> last_due() const { return last_due_; }

 private:
  Offset from_;
  Offset end_;
  std::vector<MessagePtr> messages_;
  std::vector<Offset> offsets_;  // of those
  std::uint64_t absent_ = 0;
  std::size_t bytes_ = 0;
  std::optional<UnixMillis> first_due_, last_due_;
};

}  // namespace narad::fanout
