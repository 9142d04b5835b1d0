#pragma once
// Time-based retention. It removes whole sealed segments whose files were last modified longer ago
// than the retention period. It goes oldest first, stops at the first unexpired segment, and never
// removes the active one. A file time long before the segment's last commit is ignored
// (segment_age.h). These functions block.
#include <string>
#include <vector>

#include <optional>
#include "pkg/env/fs.h"
#include "pkg/seglog/segment_age.h"
#include "pkg/seglog/view.h"

namespace narad::seglog {

struct RetentionRule {
  UnixMillis now{0};
  std::int64_t retention_ms = 0;  // 0: keep for ever
  bool trusted = false;           // whether the wall clock is trusted; if not, nothing expires
  bool records_start = false;     // whether to keep a file with kStartSuffix (names.h)
  // Whether the log is replicated. Its segments then stay while they hold uncommitted records.
  bool replicated = false;
  // The segments below this offset are removed at any age: the caller has
  // proof that they have expired or are in the object store.
  Offset obsolete_below{0};
  // The `.cut` files of the segments from this offset on outlive them. A tiered log sets it,
  // because it removes segments before their records expire.
  std::optional<Offset> keep_cuts_from = {};
  std::optional<Offset> keep_from = {};  // no segment that reaches beyond it is removed
  // Like `obsolete_below`, for records that are freed. It becomes LogView::settled_below.
  // REQUIRES: it is not above the log's end.
  Offset settled_below{0};
  std::optional<Offset> given_up = {};  // the last record below that which consumers have skipped
  // The end of the stand-ins for the unsettled records below that, or 0 if there are none. It
  // becomes LogView::stand_ins_end, unless the log has a higher mark already.
  std::optional<Offset> stand_ins_end = {};
};

struct RetentionOutcome {
  std::uint32_t segments = 0;  // removed
  std::uint64_t bytes = 0;
  Offset oldest{0};           // the first offset still there (the active base if nothing is sealed)
  std::uint64_t records = 0;  // removed
  bool uploaded = false;      // the records remain in the object store
  bool freed = false;         // they were settled, and have not expired
};

// Removes the expired segments among `sealed` (sorted by base offset). Each removal is durable
// before the next begins, so a crash cannot leave a gap in the log. After an error, `outcome`
// describes the removals so far. No offset at or above `committed` is removed.
Result<void> remove_expired(FileSystem& fs, const std::string& directory,
                            const std::vector<SegmentInfo>& sealed, const RetentionRule& rule,
                            RetentionOutcome& outcome,
                            std::optional<Offset> committed = std::nullopt);

// Replaces the file with kSettledSuffix (names.h) for the offset `old` by one for `end`, or creates
// it. The result is durable.
Result<void> mark_settled(FileSystem& fs, const std::string& directory, Offset old, Offset end);

// Makes the file with kStandInsSuffix (names.h) say `end`, or removes it if that is 0. The result
// is durable.
Result<void> mark_stand_ins(FileSystem& fs, const std::string& directory, Offset end);

// Durably creates the file with kUnreadableSuffix (names.h) for the offset, unless it exists.
Result<void> mark_unreadable(FileSystem& fs, const std::string& directory, Offset offset);
// Returns the offsets that have such a file, ascending.
Result<std::vector<Offset>> unreadable_marks(FileSystem& fs, const std::string& directory);

// Applies retention to the directory of a log that is not open.
// REQUIRES: the log stays closed during the call, and the rule has no `settled_below`.
Result<RetentionOutcome> retain_cold(FileSystem& fs, const std::string& directory,
                                     const RetentionRule& rule);

// Returns the times from which the age of a sealed segment is computed.
Result<SegmentTimes> times_of(FileSystem& fs, const std::string& directory,
                              const SegmentInfo& segment);

}  // namespace narad::seglog
