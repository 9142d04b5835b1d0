#pragma once
// What the leader concludes from the wall clocks that the members report in heartbeats. Pure.
//
// reached() is for deleting data: the latest time that a majority of the clocks have reached. A
// single clock that is ahead cannot advance it, even the leader's. Clocks that are behind can only
// delay it. A member that doubts its own clock (internal/storage/partitions/trusted_clock.h) does
// not count, and its last report is extrapolated.
//
// bounds() is for everything else (node_clock.h). It counts doubted clocks too, so it follows a
// step of all clocks at once.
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

struct TimeBounds {
  UnixMillis earliest{0}, latest{0};
};

class MemberClocks {
 public:
  static constexpr Nanos kReadingAgeMax = std::chrono::seconds(30);

  // A heartbeat has ended by then, so its report is no older.
  static constexpr std::chrono::milliseconds kReportDelayMax = std::chrono::seconds(5);
  // How long a member's earlier reading outweighs reports that may only be late.
  static constexpr Nanos kSmallStepLasts = std::chrono::seconds(20);

  // Sets the leader's own time, with which it compares the first report of each member.
  void set_own(Nanos steady, UnixMillis wall) { own_ = {steady, wall, std::nullopt}; }
  // Records a member's wall time. `steady` is the leader's monotonic time when the report arrived.
  void heard(const std::string& member, Nanos steady, UnixMillis wall) {
    ahead_[member] = std::chrono::milliseconds(wall.value()) - steady;
    heard_doubted(member, steady, wall);
  }
  // The same for a member that doubts its clock.
  void heard_doubted(const std::string& member, Nanos steady, UnixMillis wall) {
    readings_[member].take(steady, wall, own_.at(steady));
  }
  // Records the time that a member has kept since two clocks agreed on it.
  void heard_confirmed(Nanos steady, UnixMillis time) {
    confirmed_.take(steady, time, own_.at(steady));
  }
  // Returns the median of the recent readings, or the two in the middle. A single wrong clock
  // cannot put the true time outside them. A confirmed time decides between the two. Returns
  // nullopt with fewer than two readings.
  std::optional<TimeBounds> bounds(Nanos steady) const {
    std::vector<UnixMillis> times;
    for (const auto& [member, reading] : readings_) {
      if (const auto time = reading.at(steady)) times.push_back(*time);
    }
    if (times.size() < 2) return std::nullopt;
    std::ranges::sort(times);
    TimeBounds middle{times[(times.size() - 1) / 2], times[times.size() / 2]};
    if (const auto time = confirmed_.at(steady))
      middle.earliest = middle.latest = std::clamp(*time, middle.earliest, middle.latest);
    return middle;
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
  struct Reading {
    Nanos steady{0};
    std::optional<UnixMillis> wall;
    std::optional<Nanos> behind_since;  // later reports have been behind it
    // Returns what the clock reads at `now`, unless the reading is too old.
    std::optional<UnixMillis> at(Nanos now) const {
      if (!wall || now - steady > kReadingAgeMax) return std::nullopt;
      return wall->plus((now - steady) / std::chrono::milliseconds(1));
    }
    // A report that a link has held up looks like a step back, so a step must last to count.
    void take(Nanos now, UnixMillis reported, std::optional<UnixMillis> own) {
      constexpr std::chrono::milliseconds kMoment(500);
      const auto may_be_late = [reported](std::optional<UnixMillis> time) {
        return time && *time <= reported.plus(kReportDelayMax.count());
      };
      std::optional<UnixMillis> expected = at(now);
      const Nanos patience = may_be_late(expected) ? kSmallStepLasts : Nanos(kMoment);
      if (!expected && may_be_late(own)) expected = own;
      if (expected && reported.plus(kMoment.count()) < *expected) {
        behind_since = behind_since.value_or(now);
        if (now - *behind_since < patience) return;
      }
      *this = {now, reported, std::nullopt};
    }
  };
  Reading own_, confirmed_;
  std::map<std::string, Reading> readings_;
  std::map<std::string, Nanos> ahead_;  // wall minus steady time; includes former members
};

}  // namespace narad::cluster
