#pragma once
// Decides what a partition frees, seals and carries, and which segments a full disk gives up first.
// To carry an unsettled record is to write its stand-in. See docs/internals/freeing.md. Pure.
#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "internal/core/model/disks/held_space.h"
#include "internal/core/model/queues/window_marks.h"
#include "internal/messages/freeing/sizes.h"
#include "internal/storage/delivery/lease_types.h"
#include "pkg/seglog/view.h"

namespace narad::freeing {

inline constexpr UnixMillis kAnyTime{INT64_MAX};
inline constexpr UnixMillis kNoTime{INT64_MIN};

struct ChildCursor {
  std::string child;
  Offset next{0};
};

// One replica of a partition.
struct LogFacts {
  // The last is the active one, which ends at the high watermark. Its `mtime` is that of its last
  // commit. Never empty.
  std::vector<seglog::SegmentInfo> segments;
  UnixMillis active_since{0};        // its first commit, or a later time
  Offset settled_below{0};           // the log's mark
  delivery::ConsumerPositions acks;  // by place (places.h), as far as the stand-ins are known
  std::optional<ChildCursor> slowest_child = {};
  Offset copied_from{UINT64_MAX};         // no child has the records below it
  std::optional<Offset> unreadable = {};  // the first such record
  std::vector<LateCommit> late_commits = {};
  std::size_t objects = 0;  // so many of the first segments are only in the object store
  Offset awaited_end{0};    // the store may lack stand-ins below it; or 0
  Measures measures = {};
  Offset committed{0};  // the high watermark, which may lie in a sealed segment

  Offset oldest() const { return segments.front().base; }
  Offset end() const { return segments.back().end; }
};

// What the topic's settings, the clock and a lack of space allow.
struct Terms {
  UnixMillis kept_after = kNoTime;     // a segment that was written after it stays for replay
  UnixMillis window_after = kAnyTime;  // the same for the deduplication window
  // The records below these are too old for replay and for the window, whatever their dates say.
  Offset kept_from{0}, window_from{0};
  UnixMillis sealed_until = kAnyTime;  // an active segment that began after it is not sealed yet
  Offset wanted{0};                    // space is short: segments that begin below it go at any age
  bool fanout_only = false;
  bool frees = false;  // by the topic's settings
  // Whether the floor has risen lately. What it has passed then needs no copy to be freed soon.
  bool floor_moves = false;
  // Whether a redrive is passing through the log. It takes the oldest messages first, and could
  // not free them if they were at the end, so a copy does not help even if space is short.
  bool is_redriven = false;
  // Whether a move has frozen the partition. Its destination may need finished work gone, but
  // takes no new segment.
  bool is_frozen = false;
  Offset examined{0};                // no child gets the unsettled records below it
  std::uint64_t gain_min = 0;        // bytes that are worth a seal or a carry
  std::uint64_t carried_bytes = 0;   // of each record of the last carry
  std::uint64_t room = UINT64_MAX;   // by how many bytes a carry may fill a disk for a moment
  std::uint64_t limit = UINT64_MAX;  // the partition's share of the topic's size limit
  std::uint64_t spare = UINT64_MAX;  // the bytes that the disk takes before it refuses messages
};

struct Plan {
  Offset copied{0};      // settle the records below it that the children have got; or 0
  Offset floor{0};       // no record below it is needed, apart from replay and the window
  Offset free_below{0};  // the end of the segments that go; or 0
  bool seal = false;
  Offset carry_below{0};       // write the unsettled records below it again; or 0
  bool awaits_floor = false;   // that may be worth it once the floor has stopped
  bool lacks_room = false;     // that would be worth it if the copies fitted
  bool awaits_upload = false;  // more can be done once the store has LogFacts::awaited_end
  HeldSpace held = {};
  std::uint64_t kept_bytes = 0;  // below the consumer position, and yet not to be freed
  // The plan may change without any event once a segment of this time is old enough.
  std::optional<UnixMillis> waits_for = {};
  // `kept_bytes` falls once a segment of this time has left the deduplication window.
  std::optional<UnixMillis> in_window = {};
  // The local segments whose estimated sizes may mislead this plan, or the topic's size limit.
  std::vector<seglog::SegmentInfo> to_measure = {};
};

Offset floor_of(const LogFacts& log);
std::uint64_t settled_bytes(const LogFacts& log);  // on the local disk
// Returns the offsets whose positions in their segments matter to a plan.
std::vector<Offset> cuts_of(const LogFacts& log);
bool is_old_enough(const seglog::SegmentInfo& segment, const LogFacts& log, const Terms& terms);
Plan plan_freeing(const LogFacts& log, const Terms& terms);

// Returns the sealed local segments with offsets in `range` that have none of these marks. Their
// records may have been skipped as unreadable without a mark.
std::vector<seglog::SegmentInfo> segments_in_doubt(const LogFacts& log, delivery::OffsetRun range,
                                                   const std::set<Offset>& marks);

// A segment that a replica could give up if space is short.
struct Offer {
  std::size_t replica = 0;  // chosen by the caller
  Offset end{0};
  UnixMillis written{0};
  std::uint64_t bytes = 0;  // of its settled records
  bool certain = false;     // it lies below the floor; any other needs a carry or an ack first
};
// Appends the log's offers, oldest first. `terms.wanted` does not count.
void add_offers(const LogFacts& log, Terms terms, std::size_t replica, std::vector<Offer>& offers);
// Returns the offset below which the log must go for the rest to fit in `bytes`. Returns 0 if it
// fits already, or if a segment that would have to go has no settled record.
Offset end_that_fits(const LogFacts& log, std::uint64_t bytes);
// Returns the bytes of the certain offers.
std::uint64_t certain_bytes(const std::vector<Offer>& offers);
// Returns the oldest offers that make up `bytes`, and uncertain ones only if the others do not.
std::vector<Offer> choose_offers(std::vector<Offer> offers, std::uint64_t bytes);

// An in-sync follower that is short of space repeats its request within this time.
inline constexpr Nanos kShortageReportTime = std::chrono::seconds(15);
struct Shortage {
  std::uint64_t available = 0;  // bytes on the follower's volume
  Nanos first_reported{0}, last_reported{0};
};
// Returns the bytes that the followers are known to have for a commit, or UINT64_MAX. A commit can
// do without `dispensable` of them, which leave the in-sync set until freeing has made room. That
// counts only once the others have had the time to report a shortage too.
std::uint64_t room_on_followers(std::vector<Shortage> in_sync, std::size_t dispensable, Nanos now);

// Whether a full topic may count fewer bytes against its size limit after a carry in this log.
bool may_gain_by_carry(const LogFacts& log);

// Returns how many bytes a disk should free. It is 0 until the disk is about to refuse messages.
std::uint64_t shortfall(std::uint64_t total, std::uint64_t available);
// Whether a WAL on that disk may be refusing messages for lack of space.
bool is_refusing(std::uint64_t total, std::uint64_t available);

}  // namespace narad::freeing
