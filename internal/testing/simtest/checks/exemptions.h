#pragma once
// The promises that the model checks, and the one table of the reasons for which the manual lets
// them break. A reason is always an injected fault, and never the product's own reaction. Pure.
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "internal/testing/simtest/checks/job.h"

namespace narad::simtest::swarm {

enum Promise : std::uint32_t {
  kNotLost = 1U << 0U,
  kNotAltered = 1U << 1U,
  kStoredOnce = 1U << 2U,
  kDelayHolds = 1U << 3U,
  kWaitHolds = 1U << 4U,  // a backoff, a snooze or a reschedule
  kLeaseHolds = 1U << 5U,
  kNoUnknownLease = 1U << 6U,
  kFailuresKept = 1U << 7U,
  kNoFailureAdded = 1U << 8U,
  kSettlementHolds = 1U << 9U,
  kRemovalHolds = 1U << 10U,
  kOrderHolds = 1U << 11U,
  kLimitsHold = 1U << 12U,
  kProgress = 1U << 13U,
  kTrueResponse = 1U << 14U,
  kTrueCounts = 1U << 15U,
  kOfferedInOrder = 1U << 16U,  // the first deliveries of a key, in any topic
  kPeekIsWhole = 1U << 17U,
  kKeptForItsTime = 1U << 18U,  // of the retention, of keep_acked_ms or of the window
  kDeadLetterLeaves = 1U << 19U,
};
// Says how the promise was broken.
std::string_view to_string(Promise promise);

enum Cause : std::uint16_t {
  kOrderlyStop = 1U << 0U,
  kCrash = 1U << 1U,
  kSilence = 1U << 2U,  // a hung process, or a broken link
  kFullDisk = 1U << 3U,
  kStoreOutage = 1U << 4U,
  kPowerCut = 1U << 5U,  // also one that destroys the disk
  kHarmless = 1U << 6U,  // a wrong clock in a cluster, or a slow link, which excuse nothing
  kStalledDisk = 1U << 7U,
  kReset = 1U << 8U,  // of a machine whose disk stalled, from the start of the stall
  kDiskErrors = 1U << 9U,
  kLoneWrongClock = 1U << 10U,  // of a single node
  kStopWhileCutOff = 1U << 11U,
};
inline constexpr unsigned kNodeFailure =
    kCrash | kPowerCut | kSilence | kFullDisk | kStalledDisk | kDiskErrors;

// By topic, with a bit for each partition.
using PartitionSet = std::map<std::string, std::uint64_t>;

// One injected fault.
struct Incident {
  Cause cause;
  Span span;
  std::set<int> nodes;
  // By topic and partition, the last time within the span at which one of those nodes was the
  // owner.
  std::map<std::pair<std::string, unsigned>, Time> owned_until = {};
  PartitionSet replicated = {};  // by one of those nodes, at any time of the span
  PartitionSet needing = {};  // those of them that the stop can block while other partitions go on
};

// One broken promise about one message.
struct Breach {
  Promise promise;
  bool ordered = false;           // its topic
  Time window{0};                 // of its topic, or 0
  bool first_has_window = false;  // the topic that its producer has sent it to
  bool may_be_duplicate = false;  // what was seen may be another copy of the message
  PartitionSet home = {};         // where it may lie
  PartitionSet path = {};         // those, and where it may have come from
  std::vector<Moment> moments = {};
  Time given_back_at{0};  // see Job
};

// A rule applies if a fault with one of its causes has struck a node in one of its roles, near a
// moment of its kind.
struct BreachRule {
  enum Role : std::uint8_t {
    kOwner = 1,        // until it is replaced
    kFormerOwner = 2,  // until the fault ends
    kReplicaOnPath = 4,
    kEntrance = 8,
    kNeededOnPath = 16
  };
  enum class Topics : std::uint8_t { all, ordered, unordered, without_window };

  std::string_view name;
  std::string_view page, sentence;  // in docs/
  std::uint32_t promises;
  Topics topics;
  unsigned causes, roles;
  Moment::Of moment;
  Time lead;  // how long before the fault the moment may lie
};

std::span<const BreachRule> exemptions();
// Faults of the product that are yet to be fixed. They have no page, and a fix deletes their row.
std::span<const BreachRule> known_findings();
// Returns the first rule that applies, or null.
const BreachRule* find_rule(std::span<const BreachRule> rules, const Breach& breach,
                            std::span<const Incident> incidents);

}  // namespace narad::simtest::swarm
