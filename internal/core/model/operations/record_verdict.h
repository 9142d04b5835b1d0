#pragma once
// The one judge of the records in a copy of a partition: a stale, staged or quarantined one. The
// sweep, an abort, fsck, `fsck diff`, both salvages and the removal of a copy all ask it. Pure. See
// docs/internals/moves.md, "Judging a copy".
//
// An owner that no longer has an offset may have had another record there, because a promotion or a
// restored disk lets a log use offsets again. So an offset proves nothing without shared history.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/operations/move_marker.h"

namespace narad {

// Where the records of an owner's epoch begin in a replicated log.
struct EpochStart {
  RaftIndex epoch{0};
  Offset at{0};
  friend bool operator==(const EpochStart&, const EpochStart&) = default;
};

// What a log's files, or its owner's listing, say about where its records came from.
struct LogHistory {
  LogId log{0};  // 0: unknown, and equal to no other
  Offset end{0};
  std::vector<EpochStart> epochs = {};             // ascending
  Offset epochs_known_below = Offset(UINT64_MAX);  // damage may hide a later one
  std::optional<MoveMarker> marker = {};

  // Of a copy whose move has not flipped.
  struct Staged {
    std::string source;
    RaftIndex move{0};
    std::uint64_t opening = 0;  // of the source's log, in its last listing
  };
  std::optional<Staged> staged = {};
  // Of a copy: its digest over the bytes that the receipt in the owner's marker describes.
  std::optional<std::uint64_t> receipt_digest = {};

  // Of an owner that runs. Both are unknown from its files.
  std::string node = {};
  std::uint64_t opening = 0;
};

// How far the two logs have the same records.
struct Kinship {
  bool same_log = false;
  Offset shared_end{0};                   // proven
  Offset presumed_end{0};                 // unless the owner's disk was restored
  Offset parted_at = Offset(UINT64_MAX);  // from here on, each log has records of its own
};
Kinship kinship_of(const LogHistory& copy, const LogHistory& owner);

// What the owner has at the offset of a record.
enum class OwnerAnswer : std::uint8_t {
  equal,    // the same record, on its disk or in the object store
  lacks,    // another record, one that it cannot read, or none yet
  freed,    // it has removed a settled record
  expired,  // it has removed a record for its age
  unknown,  // only the object store could tell, or it does not know why the record is gone
};

// The part of its log that an owner still has.
struct KeptRange {
  Offset first{0};
  Offset settled_below{0};      // the mark of what it has freed
  Offset unexplained_below{0};  // it may have lost records below this
  // Returns the answer for an offset below `first`.
  OwnerAnswer gone(Offset offset) const {
    if (offset < unexplained_below) return OwnerAnswer::unknown;
    return offset < settled_below ? OwnerAnswer::freed : OwnerAnswer::expired;
  }
};

enum class RecordVerdict : std::uint8_t {
  held,      // the owner or the object store has it
  finished,  // the owner had it, and has settled and freed it
  expired,   // the owner had it until it expired
  presumed,  // like `finished`, unless the owner's disk was restored
  stranded,  // the owner does not have it, and never had it or has lost it
  unproven,
};
std::string_view to_string(RecordVerdict verdict);

// `offset` is nullopt for a record that is no part of the copy's log, such as one that was cut off.
RecordVerdict judge(std::optional<Offset> offset, const Kinship& kinship, OwnerAnswer answer);

// Whether the record is needed by nobody. An operator may still want one that has expired.
constexpr bool is_accounted_for(RecordVerdict verdict) {
  return verdict == RecordVerdict::held || verdict == RecordVerdict::finished;
}
constexpr bool is_redundant(RecordVerdict verdict) {
  return is_accounted_for(verdict) || verdict == RecordVerdict::expired;
}

}  // namespace narad
