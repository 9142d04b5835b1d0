#pragma once
// The values that LeaseTable (leases.h) takes and returns, and that are stored and moved. Pure.
//
// A record is "settled" once it is acked, purged, unreadable or deleted by retention. The
// "frontier" is the lowest offset that is not settled.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/queues/backoff.h"
#include "internal/core/model/queues/queue.h"
#include "pkg/base/ids.h"
#include "pkg/base/text.h"

namespace narad::delivery {

// The offsets [begin, end). REQUIRES: begin < end wherever a run is passed as an argument.
struct OffsetRun {
  Offset begin{0};
  Offset end{0};
  std::uint64_t count() const { return end.minus(begin); }
  friend bool operator==(const OffsetRun&, const OffsetRun&) = default;
};

// Identifies one lease of a record. Only its low 32 bits count.
using LeaseNonce = StrongNumber<struct LeaseNonceTag>;

// The settled offsets, in the form that is stored and moved: every offset below `frontier`, plus
// the runs of `acked_ahead`, which are above it, ascending and not adjacent.
struct ConsumerPositions {
  Offset frontier{0};  // the lowest offset that is not settled
  std::vector<OffsetRun> acked_ahead;
  friend bool operator==(const ConsumerPositions&, const ConsumerPositions&) = default;
};

// The topic's limits. They are passed with each call, so a change takes effect at the next one.
struct LeaseCaps {
  std::uint64_t in_flight_max = 1024;
  std::uint64_t acked_ahead_max = 1024;
};

// The topic's settings for records whose lease was nacked or has expired.
struct RetryRules {
  std::uint32_t deliveries_max = 0;  // 0: no limit
  Backoff backoff = {};
  bool exact_visibility = false;  // only a nack gets the backoff
  friend bool operator==(const RetryRules&, const RetryRules&) = default;
};

// An unsettled record that has been delivered, or that waits for its first delivery.
struct DeliveryCount {
  Offset offset{0};
  std::uint32_t deliveries = 1;
  std::uint64_t wait_ms = 0;    // the rest of its delay
  bool rescheduled = false;     // the due time in its attributes no longer applies
  std::uint32_t uncounted = 0;  // receives that did not count as deliveries
  std::uint64_t ready_ms = 0;   // the time since its last wait ended, if it had one
  friend bool operator==(const DeliveryCount&, const DeliveryCount&) = default;
};

// A record that a consumer has sent to the dead-letter topic, and that is not there yet. The
// journal of leases also has one for each nack with a reason.
struct Rejection {
  Offset offset{0};
  std::string reason;
  friend bool operator==(const Rejection&, const Rejection&) = default;
};
inline constexpr std::size_t kRejectionsMax = 8192;

// What is stored and moved about past deliveries, in addition to the positions.
struct DeliveryHistory {
  std::vector<DeliveryCount> counts;  // ascending
  // Offsets that a consumer is known to have acked, ascending and not adjacent. The positions also
  // cover records that were dead-lettered, unreadable or deleted by retention.
  std::vector<OffsetRun> acked;
  std::vector<Rejection> rejections = {};  // ascending
  friend bool operator==(const DeliveryHistory&, const DeliveryHistory&) = default;
};
// A basic history is small enough for each listing of a move. It has only the counts of the lowest
// offsets, none of which is 0, and no rejections. No record is rescheduled.
enum class HistoryScope : std::uint8_t { basic, full };
inline constexpr std::size_t kBasicHistoryCountsMax = 65'536;
inline constexpr std::size_t kHistoryCountsMax = kWaitingMessagesMax + kBasicHistoryCountsMax;
inline constexpr std::size_t kHistoryRunsMax = 4096;  // the highest runs are kept

// The records of a partition that exist: [oldest, hwm).
struct LogBounds {
  Offset oldest{0};
  Offset hwm{0};
  Offset local{0};          // the records below it may be only in the object store
  Offset first_segment{0};  // the records below it are stragglers, and the other offsets are absent
  Offset settled_below{
      0};  // the records below it were freed, and have not expired; not above `oldest`
};

struct Lease {
  Offset offset{0};
  LeaseNonce nonce{0};
  std::uint32_t deliveries = 0;  // of the record, set when it is leased; not part of the identity
  friend bool operator==(const Lease& a, const Lease& b) {
    return a.offset == b.offset &&
           static_cast<std::uint32_t>(a.nonce.value() ^ b.nonce.value()) == 0;
  }
};

// Identifies the consume call that took a lease, so that the calling node can revoke it.
inline constexpr std::uint64_t kIrrevocable = 0, kUnnamedCall = 1;

// What is known about a consumer's lease, apart from its identity and its end.
struct LeaseMarks {
  std::uint64_t call = kIrrevocable;
  bool stored = false;  // in the journal
  // It was resumed after a crash, which may have lost its ack. Until its holder extends it, its
  // expiry is no failed delivery.
  bool doubtful = false;
  // An earlier record of its key and batch has failed, so neither its nack nor its expiry counts.
  bool excused = false;
  std::uint16_t holder = 0;  // a HolderNumber
};

// The leases that no client has seen: all those of the `calls`, and the listed ones.
struct Revocation {
  std::vector<std::uint64_t> calls;  // ascending
  std::vector<Lease> leases;
};

// A lease keeps this much of its time across an outage, so that its holder can extend it.
inline constexpr Nanos kLeaseGrace = std::chrono::seconds(5);
constexpr Nanos left_after_outage(Nanos left, Nanos outage) {
  return std::max(left - outage, std::min(left, kLeaseGrace));
}

enum class ReserveOutcome : std::uint8_t {
  leased,         // at least one
  empty,          // everything below the HWM is settled
  cap,            // as many leases are live as the topic allows
  ahead_full,     // the acked-ahead limit is reached and the record at the frontier is not free
  all_reserved,   // every remaining record is leased, delayed or exhausted
  too_many_wait,  // kWaitingMessagesMax records are delayed or exhausted
  keeping_order,  // the topic allows one lease, and a record waits for its next delivery
};
std::string_view to_string(ReserveOutcome outcome);

enum class SettleStatus : std::uint8_t {
  done,
  stale,  // no live lease of that nonce (410)
  // A reject while kRejectionsMax records wait, or a snooze while kDelayedMessagesMax do. The lease
  // is still live.
  refused,
};

// The records that have been due for longest.
struct LongestDue {
  // The lowest one that has not waited for a backoff or a new due time. Its age is in the record.
  std::optional<Offset> record;
  std::optional<Nanos> since;  // the earliest end of such a wait
};

enum class RescheduleStatus : std::uint8_t { done, settled, leased, exhausted, too_many };

}  // namespace narad::delivery
