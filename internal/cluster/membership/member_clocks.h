#pragma once
// The cluster's wall time, as the leader computes it from heartbeats: the latest time that a
// majority of the members' clocks have reached. A single clock that is ahead cannot advance it,
// even the leader's. Clocks that are behind can only delay it, so data is kept too long rather than
// deleted too early. A member that doubts its own clock reports no time
// (internal/storage/partitions/trusted_clock.h), and its last report is extrapolated. Pure.
#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/text.h"
#include "pkg/raft/configuration.h"

namespace narad::cluster {

class MemberClocks {
 public:
  // Records a member's wall time. `steady` is the leader's monotonic time when the report arrived.
  void heard(const std::string& member, Nanos steady, UnixMillis wall) {
    ahead_[member] = std::chrono::milliseconds(wall.value()) - steady;
  }
  // Returns nullopt until a majority has reported, and always in a one-node cluster, where there is
  // no second clock to compare with.
  std::optional<UnixMillis> reached(const std::vector<raft::Member>& members, Nanos steady) const {
    std::vector<Nanos> ahead;
    for (const raft::Member& m : members) {
      if (const auto at = ahead_.find(m.node); at != ahead_.end()) ahead.push_back(at->second);
    }
    const std::size_t majority = members.size() / 2 + 1;
    if (members.size() < 2 || ahead.size() < majority) return std::nullopt;
    std::sort(ahead.begin(), ahead.end(), std::greater<>());
    const Nanos time = ahead[majority - 1] + steady;
    return UnixMillis(std::chrono::duration_cast<std::chrono::milliseconds>(time).count());
  }

 private:
  std::map<std::string, Nanos> ahead_;  // wall minus steady time; includes former members
};

}  // namespace narad::cluster
