#pragma once
// The leader's failure detector: tracks each member's heartbeat age and decides when to mark it
// dead. Pure and in memory. It lives as long as the node and is reset at each election.
//
// Heartbeat age is measured on the leader's own monotonic clock, from its election at the earliest,
// never from a timestamp that another node wrote. A new leader therefore waits the full timeout
// before it marks any member dead. The same applies after the leader's process was paused, because
// it may have missed heartbeats.
//
// The heartbeat stamps in the metastore inform operators and guard a dead mark: the mark names the
// stamp that the leader saw, and apply() refuses it if the member has a newer one.
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"
#include "pkg/base/text.h"

namespace narad::cluster {

struct LivenessTiming {
  Nanos dead_after = std::chrono::seconds(30);
  Nanos stamp_every = std::chrono::seconds(10);
  // A longer gap between two calls means that this process was paused. Every member then gets the
  // full timeout again.
  Nanos absent_after = std::chrono::seconds(15);
};

class Liveness {
 public:
  explicit Liveness(LivenessTiming timing = {}) : timing_(timing) {}

  // Resets all state because this node became the leader at `now`.
  void elected(Nanos now);
  // Records a heartbeat. The member may be marked dead, or not registered yet.
  void heard(const std::string& id, Nanos now);
  // Detects a pause of this process. The leader must call it about once a second or more often.
  void awake(Nanos now);

  // Returns a dead mark for each live member whose heartbeat age has reached dead_after, with the
  // member's current stamp. marking() is true for each of them until mark_ended().
  std::vector<metastore::MarkDead> overdue(const metastore::State& state, Nanos now);
  void mark_ended(const std::string& id) { marking_.erase(id); }
  // Returns true while a dead mark is being proposed. The member's status is unknown until then.
  bool marking(const std::string& id) const { return marking_.contains(id); }

  // Returns an entry that stamps the live members heard from since the previous one, at most once
  // per stamp_every. Returns nullopt if it is too early or there are no such members.
  std::optional<metastore::Heartbeats> stamps_due(const metastore::State& state, Nanos now,
                                                  UnixMillis wall);

  // Returns true if the member must not be marked dead now.
  bool recently_heard(const std::string& id, Nanos now) const {
    return heartbeat_age(id, now) < timing_.dead_after;
  }
  // Returns the time since the member's last heartbeat, or since the election or pause if that is
  // later. Force-promote relies on this age.
  Nanos heartbeat_age(const std::string& id, Nanos now) const;

  void check_invariants(Nanos now) const;

 private:
  LivenessTiming timing_;
  Nanos since_{0};  // heartbeat ages are measured from here at the earliest
  Nanos last_awake_{0};
  Nanos last_stamps_{0};
  std::map<std::string, Nanos> heard_;
  std::set<std::string> to_stamp_;
  std::set<std::string> marking_;
};

}  // namespace narad::cluster
