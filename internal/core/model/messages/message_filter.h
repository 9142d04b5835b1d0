#pragma once
// Selects the messages of a topic for a search or a redrive, and groups dead letters by their
// causes. Pure.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "internal/core/model/messages/error_pattern.h"
#include "pkg/base/ids.h"

namespace narad {

struct DeadLetterOrigin;
struct StoredRecord;

inline constexpr std::size_t kFilterTextBytesMax = 1024;
inline constexpr std::size_t kCausesMax = 1000;

// A message must meet every condition that is not empty. Letter case matters.
struct MessageFilter {
  std::string key = {};
  std::string source = {};    // the topic that a dead letter comes from
  std::string reason = {};    // within its reason, its detail, or the reason of the last nack
  std::string contains = {};  // within the payload, as it is or without the escapes of JSON
  std::uint64_t cause = 0;    // a result of cause_id(), under any grouping

  bool empty() const { return *this == MessageFilter(); }
  bool matches(const StoredRecord& record, std::string_view last_reason) const;
  friend bool operator==(const MessageFilter&, const MessageFilter&) = default;
};

// Identifies the source, the reason and the pattern of the detail. It is never 0.
std::uint64_t cause_id(const DeadLetterOrigin* origin, Grouping grouping);

// The messages that have one cause. Those that are no dead letters have one with an empty source.
struct Cause {
  std::string source;
  bool rejected = false;
  std::string detail;   // of the first one
  bool varies = false;  // another has a different detail with the same pattern
  std::uint64_t messages = 0;
  std::uint64_t ready = 0;
  UnixMillis first_at{0}, last_at{0};  // their commit times

  void add(const Cause& more);
  friend bool operator==(const Cause&, const Cause&) = default;
};

struct CauseCounts {
  // By cause_id(), and by the incarnation of the source. At most kCausesMax.
  std::map<std::pair<std::uint64_t, Incarnation>, Cause> causes;
  // The small ones that have made room for others, by the incarnation of the source. They have only
  // their counts.
  std::map<Incarnation, Cause> others;

  void count(const StoredRecord& record, bool is_ready, Grouping grouping);
  void add(std::uint64_t id, Incarnation source, const Cause& cause);
  void add(const CauseCounts& more);
  friend bool operator==(const CauseCounts&, const CauseCounts&) = default;

 private:
  void add_to_others(Incarnation source, const Cause& cause);
  void drop_smaller_half();
};

}  // namespace narad
