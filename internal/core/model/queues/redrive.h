#pragma once
// A redrive moves the messages of a dead-letter topic back to their sources, or to another topic.
// The dead-letter topic's row holds it, so it continues on any node. Pure.
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/messages/message_filter.h"
#include "pkg/base/ids.h"

namespace narad {

inline constexpr std::size_t kRedrivesKeptMax = 10;  // for each topic
inline constexpr std::size_t kRedriveRefusalsKeptMax = 10;
inline constexpr std::size_t kRedriveTextBytesMax = 512;
inline constexpr std::uint64_t kRedriveRateMax = 1'000'000;

enum class RedriveState : std::uint8_t { running, done, cancelled, failed };
inline constexpr std::array kRedriveStates{RedriveState::running, RedriveState::done,
                                           RedriveState::cancelled, RedriveState::failed};
constexpr std::string_view to_string(RedriveState state) {
  constexpr std::array<std::string_view, 4> kNames{"running", "done", "cancelled", "failed"};
  return kNames[static_cast<std::size_t>(state)];
}

// What a redrive is to do. It does not change while the redrive runs.
struct RedriveOrder {
  std::string to;  // empty: the source of each message
  Incarnation to_incarnation{0};
  std::uint64_t count = 0;  // the most messages to move; 0: all
  std::uint64_t rate = 0;   // messages per second; 0: no limit
  std::string user;         // whose grants and rate limits apply; empty without security
  UnixMillis started_at{0};
  std::uint64_t total = 0;  // the backlog at the start, or the part that is selected
  // For each partition, the high watermark at the start, or 0 if there is nothing to move.
  std::vector<Offset> ends;
  std::vector<std::uint32_t> unavailable;  // partitions left out because their owners were down
  // If there are any, only the messages with these ids are moved. The ids are texts, and are
  // forgotten when the topic's next redrive starts.
  std::vector<std::string> ids = {};
  std::vector<std::string> missing_ids = {};  // those of `ids` that were not found at the start
  MessageFilter filter = {};
  friend bool operator==(const RedriveOrder&, const RedriveOrder&) = default;
};

// What became of the messages. All but the moved ones stay where they are.
struct RedriveTally {
  std::uint64_t moved = 0;
  std::uint64_t refused = 0;          // by their target
  std::uint64_t skipped = 0;          // they were leased, delayed or exhausted
  std::vector<std::string> refusals;  // the first reasons
  friend bool operator==(const RedriveTally&, const RedriveTally&) = default;
};

struct Redrive {
  RaftIndex id{0};  // the entry that started it
  RedriveOrder order;
  RedriveState state = RedriveState::running;
  // Partitions are taken in turn, each by its owner. While it runs, next < order.ends[partition].
  std::uint32_t partition = 0;
  Offset next{0};
  std::uint64_t steps = 0;  // reports so far; makes a repeated report harmless
  RedriveTally tally = {};
  std::string problem = {};  // why it waits, or has failed

  bool running() const { return state == RedriveState::running; }
  friend bool operator==(const Redrive&, const Redrive&) = default;
};

}  // namespace narad
