#pragma once
// The settings by which a topic stores each message once, and delivers the messages of a key in
// order. Pure. See docs/internals/ordering.md.
#include <cstdint>
#include <optional>
#include <string_view>

#include "pkg/base/result.h"

namespace narad {

inline constexpr std::int64_t kWindowMillisMin = 30'000;
inline constexpr std::int64_t kWindowMillisMax = 3'600'000;
inline constexpr std::int64_t kOrderedWindowMillis = 300'000;  // the default of an ordered topic
inline constexpr std::size_t kDeduplicationIdBytesMax = 128;
inline constexpr std::uint64_t kWindowIdsMax = 1'000'000;  // of one partition

struct Ordering {
  std::int64_t window_ms = 0;  // for how long an id is remembered; 0: no deduplication
  bool topic_scope = false;    // an id counts in the whole topic, and not only within its key
  bool ordered = false;        // needs a window

  bool deduplicates() const { return window_ms != 0; }
  friend bool operator==(const Ordering&, const Ordering&) = default;
};

// The settings that a request names.
struct OrderingPatch {
  std::optional<std::int64_t> window_ms = {};
  std::optional<bool> topic_scope = {};
  std::optional<bool> ordered = {};
};

// Returns whether the name of a scope is "topic". Errors: invalid_argument.
Result<bool> parse_topic_scope(std::string_view name);
// Fills in the defaults of a new topic. The result is not checked.
Ordering new_ordering(const OrderingPatch& wanted);
// Errors: invalid_argument.
Result<void> check_ordering(const Ordering& ordering, std::uint32_t partitions);
// Returns the settings of an existing topic after the patch. Errors: conflict (only a new topic can
// have them), invalid_argument.
Result<Ordering> patched(const Ordering& old, const OrderingPatch& patch, std::uint32_t partitions);

// Errors: invalid_argument.
Result<void> check_deduplication_id(std::string_view id);

}  // namespace narad
