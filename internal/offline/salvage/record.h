#pragma once
// The items that the readers of this directory return: records, and gaps where records could not be
// read. The same types describe a partition copy, an ingress WAL and a mirror. Pure: does no I/O.
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "internal/core/model/messages/message_id.h"
#include "pkg/base/ids.h"

namespace narad::salvage {

// The numbers [from, to): bytes, offsets or sequences.
struct Range {
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  std::uint64_t count() const { return to - from; }
  friend bool operator==(const Range&, const Range&) = default;
};

// The place of a record in a reader's output. Positions ascend, and they stay the same as long as
// the directory does not change, so a caller can store one and continue from it later.
struct Position {
  // 0 for the log or WAL itself; n for the nth entry of Copy::detached, counting from 1. In a
  // mirror, n for the nth file. Among downloads, 1 for the records of other histories.
  std::uint64_t part = 0;
  // In part 0, the offset or sequence. In another part, the number of earlier records in that part.
  std::uint64_t index = 0;
  Position next() const { return {part, index + 1}; }
  friend auto operator<=>(const Position&, const Position&) = default;
};

// The due time that a reschedule has given a record.
struct NewDueTime {
  UnixMillis stored_at{0};  // the wait counts from this time
  UnixMillis due{0};
};

// A record whose checksum has been verified.
struct Record {
  Position position;
  std::uint64_t number = 0;  // the offset in a partition, or the sequence in a WAL
  UnixMillis time{0};        // when it was committed to the partition, or accepted into the WAL
  std::string key;
  std::string payload;
  // True if the record is intact but a node would not serve it: recovery has cut it off, or would
  // at the next start. It may have been acknowledged, and its number may have been used again.
  bool detached = false;

  LogId log{0};  // partition only
  // Of a stand-in: its own offset, and that of its message. `time` is the message's. Which of the
  // two `number` is depends on the reader.
  struct StandIn {
    Offset own{0}, first{0};
  };
  std::optional<StandIn> stand_in = {};

  std::string topic;           // WAL only, like the fields below
  Incarnation incarnation{0};  // of the topic
  PartitionId partition{0};
  bool dispatched = false;  // the checkpoint shows that it has reached a partition
  OriginId origin{0};       // mirror only: the WAL that the sequence belongs to

  MessageId id = {};            // empty if it was stored without one
  std::string attributes = {};  // encoded (internal/core/model/messages/attributes.h)
  // It replaces the delay in the attributes. Only a record in a partition's log can have one.
  std::optional<NewDueTime> rescheduled = {};
  std::string deduplication_id = {};  // to send it with (identity.h); the readers leave it empty
};

// Bytes or records that a reader could not return.
struct Gap {
  enum class Kind : std::uint8_t {
    damaged,     // stored data is corrupt or missing
    unreadable,  // a read failed, or a newer release wrote the data; another attempt may succeed
    torn,        // a write that never completed, which is normal after a crash
    uncopied,    // a move had not copied this part yet
  };
  Kind kind = Kind::damaged;
  std::string path;
  Range bytes;              // of the file; empty if the bytes are missing
  Range numbers;            // offsets or sequences; empty if no record is known to be affected
  bool open_ended = false;  // records after `numbers` may be affected too
  std::string detail;       // the cause, if `kind` does not say it all

  // Returns whether the directory may have held acknowledged records here.
  bool may_hide_records() const {
    return (kind == Kind::damaged || kind == Kind::unreadable) &&
           (numbers.count() > 0 || open_ended);
  }
};
std::string_view to_string(Gap::Kind kind);
// Returns a sentence without the path, such as "damaged: bytes 76 to 139, offsets 0 to 4". `unit`
// is "offset" or "sequence". Both ends of a range are included.
std::string describe(const Gap& gap, std::string_view unit);
// Returns "offset 7" or "offsets 7 to 9". REQUIRES: the range is not empty.
std::string describe(Range range, std::string_view unit);

using Item = std::variant<Record, Gap>;

// A blocking, read-only iterator. It holds one frame of a partition, or one segment of a WAL, in
// memory. One call reads at most one segment, apart from segments that yield no item. It may be
// kept between blocking jobs and used by one job at a time.
class Reader {
 public:
  virtual ~Reader() = default;
  // Returns the next item, or nullopt at the end. A failed read is returned as a gap.
  virtual std::optional<Item> next() = 0;
};

}  // namespace narad::salvage
