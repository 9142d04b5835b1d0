#pragma once
// The values with which a fair topic chooses its next message, within a partition and between
// partitions. Pure. See docs/internals/fair.md.
#include <algorithm>
#include <array>
#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace narad {

inline constexpr std::string_view kPriorityHeader = "Narad.Priority";  // in any letter case
inline constexpr std::uint8_t kFirstPriority = 1, kDefaultPriority = 3, kLastPriority = 5;
// One lease in this many is a spare turn, in which a priority or a key can overtake the leader.
inline constexpr std::uint32_t kSpareEvery = 10;
// A rate is kept in millionths of a lease per second.
inline constexpr std::int64_t kRateUnit = 1'000'000;
inline constexpr std::int64_t kRatePerKeyMax = 1'000'000 * kRateUnit;
inline constexpr std::uint32_t kListedKeysMax = 100;

inline constexpr std::string_view kLimitsNeedFair =
    "a topic with a limit for each key is fair: set max_in_flight_per_key and max_rate_per_key to "
    "0 "
    "too";

// Returns the priority that the text names, if it is one digit from 1 to 5.
constexpr std::optional<std::uint8_t> parse_priority(std::string_view text) {
  if (text.size() != 1 || text[0] < '0' + kFirstPriority || text[0] > '0' + kLastPriority)
    return std::nullopt;
  return static_cast<std::uint8_t>(text[0] - '0');
}

// Returns a rate per second as it is kept, or -1 if it is out of range.
constexpr std::int64_t kept_rate(double per_second) {
  const double kept = per_second * kRateUnit;
  if (kept == 0) return 0;
  // NOLINTNEXTLINE(bugprone-incorrect-roundings): the number is positive, and far from overflowing
  return kept > 0.999 && kept <= kRatePerKeyMax ? static_cast<std::int64_t>(kept + 0.5) : -1;
}

// A topic's settings, as its partitions apply them.
struct FairRules {
  bool fair = false;
  std::uint64_t in_flight_max = 0;       // of one key; 0: no limit
  std::chrono::nanoseconds interval{0};  // between two leases of one key; 0: no limit

  bool has_limits() const { return in_flight_max != 0 || interval.count() != 0; }
  friend bool operator==(const FairRules&, const FairRules&) = default;
};

// The claim of a key to the next lease. The lowest one wins.
struct FairRank {
  std::uint8_t priority = kDefaultPriority;  // of its next message
  std::uint32_t leases = 0;                  // that it holds
  friend auto operator<=>(const FairRank&, const FairRank&) = default;
};

// Returns the spare turn from which a priority or a key may overtake the leader. `last` is the one
// in which it was last served, and `debt` counts its running leases that have overtaken a leader.
constexpr std::uint64_t due_turn(std::uint64_t last, std::uint64_t debt, std::uint64_t place = 1) {
  const std::uint64_t root = 1 + std::min<std::uint64_t>(debt, 1U << 16U);
  return last + place * root * root * root;
}

// Returns how many leases one key may hold in a partition with that limit.
constexpr std::uint64_t share_of_one_key(std::uint64_t limit) { return limit - limit / 10; }

template <class T>
struct ByPriority {
  T& operator[](unsigned priority) { return each[priority - kFirstPriority]; }
  const T& operator[](unsigned priority) const { return each[priority - kFirstPriority]; }
  friend bool operator==(const ByPriority&, const ByPriority&) = default;
  std::array<T, kLastPriority> each = {};
};

// The running leases in the other partitions of a fair topic, as far as one owner knows them.
struct LeasesElsewhere {
  ByPriority<std::uint32_t> held, debt;  // in that owner's partitions, as in FairOffer::Line
  std::uint32_t owners = 1;              // of the topic
};

// What a partition, or all partitions of an owner, would lease next.
struct FairOffer {
  // The messages of one priority.
  struct Line {
    std::uint32_t partitions = 0, keys = 0;  // that may be served; if 0, there is no leader
    std::uint32_t leases = 0;                // of the leading key, in all priorities
    // Since that key was last served; the maximum if it never was.
    std::chrono::microseconds idle{0};
    std::uint32_t held = 0;  // the running leases of this priority
    std::uint32_t debt = 0;  // those of them that have overtaken a better one

    bool waits() const { return partitions > 0; }
    friend bool operator==(const Line&, const Line&) = default;
  };
  ByPriority<Line> lines = {};
  bool has_tenants = false;  // false: no unsettled message has a key or a priority

  // Returns the rank of the leader of the best priority that waits.
  std::optional<FairRank> next() const {
    for (std::uint8_t priority = kFirstPriority; priority <= kLastPriority; ++priority) {
      if (lines[priority].waits()) return FairRank{priority, lines[priority].leases};
    }
    return std::nullopt;
  }
  friend bool operator==(const FairOffer&, const FairOffer&) = default;
};

// Limits a consume to the messages whose turn it is.
struct FairTerms {
  // The values are sent to other nodes.
  enum class Turn : std::uint8_t {
    // The owner applies the rule to its own partitions. No leader may rank behind `worst`.
    own,
    // The caller applies the rule.
    leader = 2,  // for the leaders, until they rank behind `worst`
    spare,       // for the keys that are due in the priority of `worst`, which is the leader's rank
  };
  FairRank worst{kLastPriority, UINT32_MAX};
  Turn turn = Turn::own;
  bool overtakes = false;  // only the priority of `worst` is served, although a better one waits

  // Leases nothing, and only asks for the offer.
  static constexpr FairTerms probe() { return {{0, 0}}; }
  bool is_spare() const { return turn == Turn::spare; }
  friend bool operator==(const FairTerms&, const FairTerms&) = default;
};

// The unsettled messages of one key in one partition.
struct KeyLoad {
  std::string key;  // empty: the messages without a key
  std::uint64_t waiting = 0;
  std::uint64_t in_flight = 0;
  std::uint64_t delayed = 0;  // including those that wait for the dead-letter topic
  std::uint8_t limits = 0;    // the DeliveryLimits that hold its waiting messages back
  friend bool operator==(const KeyLoad&, const KeyLoad&) = default;
};

enum class KeyOrder : std::uint8_t { waiting, in_flight };

// Whether `a` is listed before `b`.
inline bool is_busier(const KeyLoad& a, const KeyLoad& b, KeyOrder order) {
  const auto figures = [order](const KeyLoad& load) {
    const bool waiting = order == KeyOrder::waiting;
    return std::pair(waiting ? load.waiting : load.in_flight,
                     (waiting ? load.in_flight : load.waiting) + load.delayed);
  };
  return figures(a) > figures(b);
}

struct KeyList {
  std::vector<KeyLoad> keys;  // the busiest first
  std::uint64_t total = 0;    // of the keys that have unsettled messages
  std::uint64_t unread = 0;   // messages whose keys the owner does not know yet
  friend bool operator==(const KeyList&, const KeyList&) = default;
};

}  // namespace narad
