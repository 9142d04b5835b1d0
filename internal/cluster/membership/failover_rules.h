#pragma once
// The leader's decisions about replicated partitions: who takes over from an owner that cannot
// serve, who leaves an in-sync set, and which disk replaces a lost one. Pure. failover.h runs them.
//
// Only a member of the in-sync set takes over a partition that has records, and the leader never
// adds to such a set. A wrong suspicion therefore costs time, but no record.
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/membership/presence.h"
#include "internal/cluster/metastore/replica_commands.h"
#include "internal/cluster/metastore/state.h"

namespace narad::cluster {

struct FailoverInputs {
  // By node id. A member without an entry has no Raft replica, as after a quorum recovery, when the
  // in-sync sets may be outdated. It counts as uncertain.
  std::map<std::string, Presence> nodes;
  bool drops_absent = true;  // whether absent followers are dropped this time
  // Absent nodes then stay in the in-sync sets unless they are marked dead. After a stop of all
  // nodes, one of them may be the only one with the last leases and acks.
  bool awaits_restarts = false;
  // Limits the estimated size of one plan's changes. Encoded, they stay far below kCommandBytesMax.
  std::size_t bytes_max = 512u << 10;
};

// The most important reason for a change.
enum class ChangeReason : std::uint8_t {
  owner_down,
  owner_disk_lost,
  owner_disk_faulty,
  disk_returned,
  disk_replaced,
  follower_disk_lost,
  follower_absent,
  follower_returned,  // to a partition that was never used
};
std::string_view describe(ChangeReason reason);
constexpr bool is_failover(ChangeReason reason) {
  return reason <= ChangeReason::owner_disk_faulty;
}

struct PlannedChange {
  metastore::ReplicaChange change;
  ChangeReason reason = ChangeReason::owner_down;
  std::string node;  // the node that the reason is about
};

// Remembers the topics that needed no change, and reads them again only when their rows, the
// members or the inputs have changed.
class FailoverScan {
 public:
  // Returns the changes for one ChangeReplicas entry. Failovers of used partitions precede all
  // others. Call it again once they are applied, until it returns none.
  std::vector<PlannedChange> plan(const metastore::State& state, const FailoverInputs& inputs);
  // Returns the number of topics that the next plan reads if nothing changes.
  std::size_t unsettled_topics() const { return unsettled_.size(); }

 private:
  // Everything but its own row that decides whether a partition needs a change.
  struct Basis {
    std::map<std::string, Presence> nodes;
    bool drops_absent = false;
    bool awaits_restarts = false;
    RaftIndex members{0};
    friend bool operator==(const Basis&, const Basis&) = default;
  };
  void follow(const metastore::State& state, const FailoverInputs& inputs);

  Basis basis_;
  metastore::RowMap<metastore::TopicRow> seen_;
  std::map<std::string_view, const metastore::TopicRow*> unsettled_;  // points into `seen_`
};

}  // namespace narad::cluster
