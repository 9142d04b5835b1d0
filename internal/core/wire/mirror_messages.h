#pragma once
// The call with which a node asks a mirror about a member that does not respond. JSON.
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::wire {

inline constexpr std::uint32_t kMirrorWaitMillisMax = 5'000;  // a mirror takes over after 3 s

// The receiver waits until the topic's records that it mirrors now are dispatched.
struct MirrorQuery {
  std::string topic;
  Incarnation incarnation{0};
  std::uint32_t wait_ms = 0;
  std::string absent;  // the member
};

struct MirrorReport {
  std::uint64_t files = 0;  // that may still have such records
  // Follows the end of the receiver's earlier processes, whose files it cannot vouch for; 0 if it
  // had none.
  RaftIndex restarted_at{0};
  // The receiver knows that the absent member has dispatched what its WAL held at this entry.
  RaftIndex absent_dispatched_at{0};
};

std::string encode(const MirrorQuery& query);
std::string encode(const MirrorReport& report);
Result<MirrorQuery> decode_mirror_query(std::string_view body);
Result<MirrorReport> decode_mirror_report(std::string_view body);

}  // namespace narad::wire
