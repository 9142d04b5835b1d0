#pragma once
// What time it is, by the wall clocks of the members as their leader hears of them: the latest time
// that a majority of them have reached. So one clock that is ahead moves it for nobody, whoever
// leads, and those that are behind only hold it back: things are kept too long then, not deleted
// too early. A member that doubts its own clock says nothing (internal/storage/trusted_clock.h);
// what it said before is carried on. Pure.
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
  // `steady`: the leader's clock that no step changes, when the member said so.
  void heard(const std::string& member, Nanos steady, UnixMillis wall) {
    ahead_[member] = std::chrono::milliseconds(wall.value()) - steady;
  }
  // Nothing while too few were heard, and in a cluster of one: a clock cannot vouch for itself.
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
  std::map<std::string, Nanos> ahead_;  // of the steady clock; of those who have gone, too
};

}  // namespace narad::cluster
