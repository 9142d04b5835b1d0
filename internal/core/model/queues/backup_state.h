#pragma once
// What the nodes tell a backup about a topic. See docs/internals/backup.md. Plain data.
#include <string>
#include <vector>

#include "internal/core/model/names.h"
#include "pkg/base/ids.h"

namespace narad {

// A set of offsets, as the first offset and the end of each run in turn: {3, 5, 9, 10} holds 3, 4
// and 9. The numbers ascend strictly.
using OffsetBounds = std::vector<Offset>;

// One request for records names at most this many runs.
inline constexpr std::size_t kBackupRunsMax = 1000;

// How far one child has copied a partition of its parent.
struct ChildPosition {
  std::string child;
  std::string epoch;      // of the link
  Offset copied_from{0};  // Topic::copied_from()
  Offset next{0};         // the child has yet to get the records from here on
  friend bool operator==(const ChildPosition&, const ChildPosition&) = default;
};

struct PartitionPositions {
  OffsetBounds settled;
  // The unsettled records that were rescheduled, ascending, and the time at which each is due.
  std::vector<Offset> rescheduled;
  std::vector<UnixMillis> due;
  std::vector<ChildPosition> children;
  friend bool operator==(const PartitionPositions&, const PartitionPositions&) = default;
};

struct PartitionBackupState {
  // The last entry that may have given up records, or 0. Their offsets are used again after it.
  RaftIndex given_up_at{0};
  std::string obstacle;  // why the rest is unknown
  // A response has one of these two.
  PartitionPositions positions;
  Offset end{0};
};

struct TopicBackupState {
  Incarnation id{0};
  bool paused = false;
  std::vector<ChildPosition> links;    // without offsets
  std::vector<std::string> obstacles;  // why messages may be outside the partitions
  std::vector<PartitionBackupState> partitions;
  std::string lost_dead_letter_topic = {};  // it was deleted, so an export omits the link
};

struct BackupRecordsRequest {
  Incarnation id{0};
  RaftIndex given_up_at{0};
  OffsetBounds offsets;  // not empty
};

// Describes the records that one response has.
struct BackupPageHead {
  Offset next{0};  // the response covers the requested offsets below it
  std::uint64_t records = 0;
  bool freed = false;  // some of those offsets have been freed, or have expired
  OffsetBounds unreadable;
};

// A call to the owner of a partition. Only a call for records has `offsets`.
struct BackupCall {
  TopicPartition partition;
  Incarnation incarnation{0};
  RaftIndex ownership{0};  // Assignment::owned_by_move
  OffsetBounds offsets = {};
};

// Adds the offsets from `begin` up to `end`. REQUIRES: no run of the set begins after `begin`.
inline void append_run(OffsetBounds& set, Offset begin, Offset end) {
  if (begin >= end) return;
  if (set.empty() || set.back() < begin) {
    set.insert(set.end(), {begin, end});
  } else if (set.back() < end) {
    set.back() = end;
  }
}

}  // namespace narad
