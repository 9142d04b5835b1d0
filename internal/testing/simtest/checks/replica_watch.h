#pragma once
// ReplicaWatch is the oracle for replicated logs. It remembers every frame that any replica has
// called committed, and compares the replicas' disks with those frames. It reads the disks without
// changing them. The World owns it, and it survives every crash of the nodes.
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/testing/simtest/checks/oracle.h"
#include "pkg/base/bytes.h"
#include "pkg/sim/reach.h"

namespace narad::sim {
class Machine;
class SimFs;
}  // namespace narad::sim

namespace narad::storage {
struct OpenPartition;
class Partitions;
}  // namespace narad::storage

namespace narad::simtest {

class ReplicaWatch {
 public:
  // The references and the machines must outlive this object.
  ReplicaWatch(Oracle& oracle, sim::Reach& reach, std::vector<sim::Machine*> machines);

  // Takes a state that is newer than all before. Checks the partitions whose in-sync set changed.
  void shown(const metastore::ViewPtr& state);
  // Call after each step of a running node. Checks the frames that it has committed in that step.
  // `sees_all` is false while a node is stopping: it may have dropped a follower unobserved. The
  // frames are then checked when the in-sync set next changes, or by check_all().
  void stepped(sim::Machine& machine, storage::Partitions& partitions, bool sees_all);
  // Checks that every in-sync replica durably holds every committed frame.
  void check_all();

  // ---- lost disks
  // The node's disk was emptied, rolled back or damaged. Until healed(), it may lack anything.
  void excuse(int node) { excused_.insert(node); }
  // The frame has rotted on one node. If it holds no record, or its records can expire, the other
  // replicas may have nothing to restore it from in time. A follower then copies it as it is.
  void rotted(int node, const std::string& path, std::uint64_t at);
  // The segments in which a rotted frame without records may stay: a replica that could have
  // restored it was replaced first.
  const std::set<std::pair<std::string, std::uint64_t>>& lasting_rot() const {
    return lasting_rot_;
  }
  const std::set<int>& excused() const { return excused_; }
  void healed() {
    excused_.clear();
    rotted_.clear();
  }
  // Returns the path and position of each byte range on the node's disk that is a committed frame.
  struct Range {
    std::string path;
    std::uint64_t at = 0;
    std::uint64_t bytes = 0;
  };
  std::vector<Range> committed_on(int node) const;

  // ---- progress. Each returns a description of the first exception, or an empty string.
  // Every accepted message of an existing topic is committed.
  std::string why_uncommitted() const;
  // Nothing moves, and every replica is in sync, holds every committed frame, and ends where the
  // others do.
  std::string why_out_of_sync() const;
  // No node keeps the directory of a replica that was removed.
  std::string why_not_swept() const;
  // Every used partition is owned by its preferred replica.
  std::string why_not_returned() const;
  // Every message that a parent has committed is committed in its children.
  std::string why_uncopied() const;

 private:
  // The last opening of a partition by its owner.
  struct Opening {
    std::weak_ptr<storage::OpenPartition> partition;
    RaftIndex owned_since{0};
    RaftIndex epoch{0};
    int boots = 0;
  };
  // The committed frames of a segment, by their position.
  using Frames = std::map<std::uint64_t, Bytes>;
  struct Committed {
    std::map<Offset, Frames> segments;
    std::set<std::pair<Offset, std::uint64_t>> without_records;  // by segment and position
    std::set<std::uint64_t> messages;
  };

  // Returns null unless the newest state has the log, with replicas.
  const Assignment* row_of(const LogName& log) const;
  void note_opening(sim::Machine& machine, const std::shared_ptr<storage::OpenPartition>& open);
  void note_end(const storage::OpenPartition& open);
  void check_synced_before_commit(const sim::Machine& machine, const storage::OpenPartition& open);
  sim::Machine& machine_of(const PartitionReplica& replica) const;
  // Records the frames up to the high watermark. Returns the first segment with a new one.
  std::optional<Offset> take_frames(sim::Machine& machine, const storage::OpenPartition& open,
                                    Offset from);
  void note_removal(const LogName& log);
  bool ends_like_owner(const LogName& log, const Assignment& row,
                       const PartitionReplica& replica) const;
  void check_members(const LogName& log, Offset from_segment);
  std::string why_lacking(const LogName& log, const PartitionReplica& replica, Offset from_segment,
                          bool rot_may_remain = false) const;

  Oracle& oracle_;
  sim::Reach& reach_;
  const std::vector<sim::Machine*> machines_;
  metastore::ViewPtr newest_;
  std::map<LogName, Committed> logs_;
  // The high watermark that each node's replica of a log showed last.
  std::map<std::pair<int, LogName>, Offset> watermarks_;
  std::map<std::pair<int, LogName>, Offset> known_committed_;  // likewise
  std::map<std::pair<int, LogName>, Opening> openings_;
  // The epoch and the end of an owner's log when its sync last failed.
  std::map<LogName, std::pair<RaftIndex, Offset>> failed_at_;
  std::set<int> excused_;
  std::set<std::pair<std::string, std::uint64_t>> rotted_;  // frames, by path and position
  std::set<std::pair<std::string, std::uint64_t>> lasting_rot_;
  // By node too. A copy that was no replica for a while may return with rot that a scrub must find.
  std::set<std::tuple<int, std::string, std::uint64_t>> rot_sites_;
  bool reported_ = false;  // a replica that lacks one frame would fail every later check too
};

}  // namespace narad::simtest
