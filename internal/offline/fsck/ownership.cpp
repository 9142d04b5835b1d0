// Holds the metastores against the directories.
//
// A stopped node's metastore may be behind the cluster's, and the end of its log may never have
// been committed. The nodes of one cluster are therefore judged together, by the newest committed
// state among them and by every uncommitted state above it. A problem must hold in all of these
// states.
#include <algorithm>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/topics/replica_moves.h"
#include "internal/messages/ingress/ingress.h"
#include "internal/offline/fsck/survey.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::fsck {
namespace {

using metastore::State;

bool at_partition_path(const Unit& unit) {
  return unit.type == Unit::Type::copy && unit.node != nullptr && unit.copy.partition &&
         !is_staged(unit.copy.kind) && !is_quarantined(unit.copy.kind);
}

TopicPartition partition_of(const Unit& unit) { return {unit.copy.topic, *unit.copy.partition}; }

// Returns null if the state does not know this incarnation of the unit's partition.
const Assignment* assignment_of(const State& state, const Unit& unit) {
  const Assignment* row = state.assignment(unit.copy.topic, *unit.copy.partition);
  const bool other =
      row != nullptr && unit.copy.incarnation.value_or(row->incarnation) != row->incarnation;
  return other ? nullptr : row;
}

bool is_on(const Unit& unit, const std::string& node, const std::string& disk) {
  if (unit.node->id() != node) return false;
  return unit.disk.empty() || unit.disk == (disk.empty() ? unit.node->disks.front().id : disk);
}

// After a reset, a directory with another log holds records that were given up.
bool has_current_log(const Assignment& row, const Unit& unit) {
  return row.log == LogId(0) || unit.copy.log.value_or(row.log) == row.log;
}

// Whether the unit is the copy of the partition's owner or of a follower.
bool is_assigned(const State& state, const Unit& unit) {
  const Assignment* row = assignment_of(state, unit);
  const std::string* disk = row != nullptr ? row->disk_on(unit.node->id()) : nullptr;
  if (disk == nullptr || !is_on(unit, unit.node->id(), *disk)) return false;
  return has_current_log(*row, unit);
}

// Whether the unit is on the disk to which its node is moving a replica.
bool is_incoming(const State& state, const Unit& unit) {
  const Assignment* row = assignment_of(state, unit);
  const PartitionReplica* goal = row != nullptr ? entry_on(row->goal, unit.node->id()) : nullptr;
  return goal != nullptr && !goal->disk.empty() && goal->disk == unit.disk &&
         has_current_log(*row, unit);
}

bool is_owner(const State& state, const Unit& unit) {
  return is_assigned(state, unit) && assignment_of(state, unit)->owner_node == unit.node->id();
}

// Whether a move, a reset or a change of replicas explains why the unit is not assigned.
bool was_left_behind(const State& state, const Assignment& row, const Unit& unit) {
  if (row.reset_id != RaftIndex(0) || row.replicated()) return true;
  if (row.owned_by_move == RaftIndex(0)) return false;
  if (unit.copy.marker && unit.copy.marker->destination == unit.node->id()) return true;
  bool found = state.moves.size() >= metastore::kMovesKept ||
               !state.moves.contains(metastore::move_key(row.owned_by_move));
  state.moves.for_each([&](const auto& stored) {
    const metastore::MoveRecord& move = *stored;
    found = found || (move.incarnation == row.incarnation && move.topic == unit.copy.topic &&
                      move.partition == unit.copy.partition && move.from_node == unit.node->id());
  });
  return found;
}

// The checks within one node that need no metastore state.
void check_node(NodeData& node, const std::vector<Unit>& units, const CheckOptions& options) {
  const bool has_logs = std::ranges::any_of(units, [&](const Unit& unit) {
    return unit.node == &node && at_partition_path(unit) && unit.report.counters.segments > 0;
  });
  const std::string metastore = join_path(node.root(), datadir::kMetastoreName);
  const std::string wal = join_path(node.root(), datadir::kIngressName);
  // A node creates its metastore before it has a cluster. Unless its disk fails at the first start,
  // it creates its WAL before it receives a topic.
  const bool has_topics =
      options.require_data && node.view.latest && !node.view.latest->topics.empty();
  const bool has_cluster = node.identity && node.identity->cluster_id != 0;
  const auto has_wal =
      has_logs || has_topics ? ingress::has_wal(*node.fs, wal) : Result<bool>(true);
  if (!has_wal) node.report.unchecked(wal, has_wal.error());
  if (has_wal && !has_wal.value()) {
    node.report
        .problem(Code::wal_missing, wal,
                 "holds no WAL, although the node has topics: messages that were "
                 "accepted but not yet dispatched are lost")
        .remedy = "check that the right disk is mounted; restore the directory from a backup";
  }
  if ((has_logs || has_cluster) && !node.has_metastore && node.report.count(Kind::unchecked) == 0) {
    if (node.may_rejoin()) {
      node.report.note(Code::metastore_empty, metastore,
                       "is empty, so nothing shows which partitions should be here; the node "
                       "rejoins its cluster as a new replica");
    } else {
      node.report
          .problem(Code::metastore_empty, metastore,
                   has_logs ? "is empty, although there are partitions with data"
                            : "is empty, although the node has been set up")
          .remedy =
          "restore it from a backup. Otherwise, bring the records out of each partition "
          "with narad fsck salvage";
    }
  }
  if (!node.identity) return;
  if (!node.view.node.empty() && node.view.node != node.id()) {
    node.report
        .problem(Code::metastore_foreign, metastore,
                 cat("belongs to node ", node.view.node, ", but node.json names node ", node.id()))
        .remedy = "put back the files that belong to this node";
  }
  const auto cluster = node.view.latest ? parse_hex16(node.view.latest->cluster_id) : std::nullopt;
  if (cluster && std::ranges::count(node.identity->former_clusters, *cluster) > 0) {
    node.report
        .problem(Code::recovery_interrupted, metastore,
                 "belongs to the cluster from before a quorum recovery, which was interrupted")
        .remedy = cat("run narad recover quorum ", shell_path(node.root()), " again");
  }
}

// The nodes of one cluster among the targets.
class Cluster {
 public:
  Cluster(std::vector<NodeData*> nodes, std::vector<Unit>& units) : nodes_(std::move(nodes)) {
    for (Unit& unit : units) {
      if (!at_partition_path(unit) || std::ranges::count(nodes_, unit.node) == 0) continue;
      copies_[partition_of(unit)].push_back(&unit);
    }
    for (NodeData* node : nodes_) {
      if (!node->view.committed || node->view.latest->applied == RaftIndex(0)) continue;
      if (newest_ == nullptr || node->view.committed->applied > newest_->view.committed->applied) {
        newest_ = node;
      }
    }
    if (newest_ == nullptr) return;
    states_.push_back(newest_->view.committed.get());
    for (const NodeData* node : nodes_) {
      const State* state = node->view.latest.get();
      if (state != nullptr && state->applied > states_.front()->applied) states_.push_back(state);
    }
    std::ranges::sort(states_, {}, &State::applied);
  }

  void check() {
    if (states_.empty()) return;
    for (NodeData* node : nodes_) node->cluster_state = &latest();
    for (const auto& [partition, units] : copies_) {
      for (Unit* unit : units) check_directory(*unit);
      compare_in_sync(units);
    }
    latest().topics.for_each([&](const metastore::TopicRowPtr& topic) {
      for (std::uint32_t n = 0; n < topic->assignments.size(); ++n) {
        check_assignment({topic->topic.name, PartitionId(n)}, topic->assignments[n]);
      }
    });
    check_members();
  }

 private:
  const State& latest() const { return *states_.back(); }
  template <class Predicate>
  bool always(Predicate holds) const {
    return std::ranges::all_of(states_, [&](const State* state) { return holds(*state); });
  }
  const std::vector<Unit*>& copies_of(const TopicPartition& partition) const {
    static const std::vector<Unit*> kNone;
    const auto found = copies_.find(partition);
    return found == copies_.end() ? kNone : found->second;
  }

  void check_directory(Unit& unit) {
    if (unit.node->id().empty()) return;
    const Assignment* row = assignment_of(latest(), unit);
    if (row == nullptr) return report_unknown_topic(unit);
    unit.state = &latest();
    unit.owned = is_owner(latest(), unit);
    if (is_assigned(latest(), unit)) {
      unit.copy.replicated |= row->replicated();
      unit.topic = &latest().topics.find(unit.copy.topic)->topic;
      return;
    }
    Copy& copy = unit.copy;
    const std::string name = to_string(partition_of(unit));
    if (!always([&](const State& state) { return !is_incoming(state, unit); })) {
      copy.kind = CopyKind::incoming;
      unit.report
          .note(Code::move_staged, copy.path,
                cat("is a copy in progress: this node's replica of ", name,
                    " is moving to this disk"))
          .remedy = "none needed: the node continues the move";
      return;
    }
    if (copy.marker && copy.marker->move_id > row->owned_by_move) {
      copy.kind = CopyKind::installed;
      unit.report
          .note(Code::move_half_installed, copy.path,
                cat("is a half-installed move: move ", copy.marker->move_id, " put this copy of ",
                    name, " in place, but node ", row->owner_node, " is still the owner"))
          .remedy =
          "none needed: when the node starts, it completes the move or takes the copy back";
      return;
    }
    copy.kind = CopyKind::stale;
    const bool unexplained = always([&](const State& state) {
      const Assignment* then = assignment_of(state, unit);
      return then != nullptr && !is_owner(state, unit) && !was_left_behind(state, *then, unit);
    });
    if (unexplained && copy.records > 0 && unit.report.count(Kind::unchecked) == 0) {
      const bool none = row->owner_node.empty();
      unit.report
          .problem(none ? Code::no_owner : Code::two_owners, copy.path,
                   none ? cat("holds records of ", name, ", which has no owner")
                        : cat("holds records of ", name, " as if it had two owners: node ",
                              row->owner_node, " owns it on disk ", row->owner_disk,
                              ", and no move has taken it from here"))
          .remedy =
          "find out how the directory got here; the node quarantines it and serves none "
          "of its records";
    } else {
      report_second_owner(unit, *row);
    }
  }

  // Compares each in-sync replica of a partition with the owner's, or else with the first.
  void compare_in_sync(std::vector<Unit*> units) const {
    std::erase_if(units, [&](const Unit* unit) {
      return !unit->copy.log || !always([&](const State& state) {
        const Assignment* row = assignment_of(state, *unit);
        const PartitionReplica* replica =
            row != nullptr ? row->replica_on(unit->node->id()) : nullptr;
        return replica != nullptr && row->used && row->is_in_sync(*replica) &&
               is_assigned(state, *unit);
      });
    });
    if (units.empty()) return;
    const auto owner = std::ranges::find_if(units, &Unit::owned);
    const Unit& reference = owner != units.end() ? **owner : *units.front();
    const bool promoted = assignment_of(latest(), reference)->promoted_epoch != RaftIndex(0);
    for (Unit* unit : units) {
      if (unit != &reference) compare_replicas(*unit, reference, promoted);
    }
  }

  // Reports a node whose own metastore says that it still owns the partition.
  void report_second_owner(Unit& unit, const Assignment& row) {
    const MetastoreView& own = unit.node->view;
    if (!own.committed || !is_owner(*own.committed, unit) || !is_owner(*own.latest, unit)) return;
    const std::string what =
        cat(to_string(partition_of(unit)), " has two owners: this node's metastore names node ",
            unit.node->id(), ", and another names node ", row.owner_node);
    // Two replicas of one log agree on every entry that both have committed. `row` may come from a
    // deposed leader's entries, so the committed state must disagree too.
    if (own.committed->applied >= row.changed_at && states_.front()->applied >= row.changed_at &&
        !is_owner(*states_.front(), unit)) {
      unit.report.problem(Code::two_owners, unit.copy.path, what + "; the metastores have diverged")
          .remedy =
          "do not start both nodes. Keep the metastore that the majority has, and move "
          "the other away so that its node rejoins";
    } else {
      unit.report.note(Code::two_owners, unit.copy.path, what + "; this node's metastore is behind")
          .remedy =
          "none needed: the node catches up before it commits a record, unless it was removed";
    }
  }

  void report_unknown_topic(Unit& unit) {
    const Copy& copy = unit.copy;
    const std::string topic = parent_path(copy.path);
    if (!copy.incarnation) return;  // reported with topic.incarnation
    Report& report = unit.node->report;
    const bool deleted = latest().was_deleted(copy.topic, *copy.incarnation);
    const bool known = !always([&](const State& s) { return assignment_of(s, unit) == nullptr; });
    if (deleted || known) {
      if (!reported_topics_.emplace(unit.node, topic).second) return;
      report.note(Code::topic_deleted, topic, "belongs to a deleted topic; the node removes it");
    } else if (unit.node->may_rejoin() || latest().members.size() > 1 || copy.records == 0) {
      unit.report.note(Code::topic_unknown, copy.path,
                       "belongs to a topic that the metastore does not know; the node quarantines "
                       "it, unless a newer entry from the cluster creates it");
    } else {
      unit.report
          .problem(Code::topic_unknown, copy.path,
                   "holds records of a topic that the metastore does not know, so it has no owner")
          .remedy =
          cat("restore a newer metastore. Otherwise the node quarantines the topic, and "
              "narad fsck salvage ",
              shell_path(copy.path), " --to FILE brings the records out");
    }
  }

  void check_assignment(const TopicPartition& partition, const Assignment& row) {
    const auto unchanged = [&](auto holds) {
      return always([&](const State& state) {
        const Assignment* then = state.assignment(partition.topic, partition.partition);
        return then != nullptr && then->incarnation == row.incarnation && holds(state, *then);
      });
    };
    const std::string metastore = join_path(newest_->root(), datadir::kMetastoreName);
    const std::string name = to_string(partition);
    if (row.owner_node.empty()) {
      newest_->report.note(Code::no_owner, metastore,
                           cat(name, " has no owner yet; the leader assigns it to a live member"));
    }
    for (const auto role : {&Assignment::owner_node, &Assignment::target_node}) {
      const bool removed = unchanged([&](const State& state, const Assignment& then) {
        return !(then.*role).empty() && !state.members.contains(then.*role);
      });
      if (!removed) continue;
      const bool owner = role == &Assignment::owner_node;
      if (owner && row.replicated()) continue;  // the leader gives it to an in-sync follower
      newest_->report
          .problem(Code::removed_node, metastore,
                   cat("names node ", row.*role, " as the ", owner ? "owner" : "move target",
                       " of ", name, ", but that node ",
                       latest().tombstones.contains(row.*role) ? "was removed" : "is not a member"))
          .remedy =
          owner ? cat("keep any copy of the partition, and ", reset_advice(partition, row))
                : cat("end the move with ", command_for("narad cluster moves abort", partition));
    }
    for (NodeData* node : nodes_) {
      const bool missing = unchanged([&](const State& state, const Assignment& then) {
        const std::string* disk = then.disk_on(node->id());
        if (!then.used || disk == nullptr || has_name(node->absent_disks, *disk)) return false;
        // A follower that is out of sync may not have received anything yet.
        if (then.replicated() && !then.is_in_sync({node->id(), *disk})) return false;
        return std::ranges::none_of(copies_of(partition), [&](const Unit* unit) {
          return unit->node == node && unit->has_log && is_assigned(state, *unit);
        });
      });
      if (missing) report_missing(*node, partition, row);
    }
  }

  static std::string command_for(std::string_view command, const TopicPartition& partition) {
    return shell_command(command, {partition.topic, cat(partition.partition)});
  }
  static std::string reset_advice(const TopicPartition& partition, const Assignment& row) {
    return cat("give the partition up with ",
               command_for("narad cluster reset-partition", partition),
               row.remote.empty() ? "" : kFromStoreAdvice);
  }

  void report_missing(NodeData& node, const TopicPartition& partition, const Assignment& row) {
    // The directory may be among those that could not be listed.
    const bool blind = node.report.count(Kind::unchecked) > node.absent_disks.size();
    if (blind || !node.identity) return;
    const std::string& disk_id = *row.disk_on(node.id());
    auto disk = std::ranges::find(node.disks, disk_id, &datadir::Disk::id);
    std::string what =
        row.replicated()
            ? cat("holds no log, but the metastore lists an in-sync replica of ",
                  to_string(partition), " on this node")
            : cat("holds no log, so ", to_string(partition),
                  " has no owner that can serve it: the metastore assigns it to this node");
    if (disk == node.disks.end()) {
      disk = node.disks.begin();
      what += cat(", on disk ", disk_id, ", which the node does not have");
    }
    for (const Unit* unit : copies_of(partition)) {
      if (unit->copy.records > 0) what += cat("; there is a copy in ", unit->copy.path);
    }
    const std::string path = datadir::partition_path(*disk, partition);
    if (row.replicated()) {
      node.report.problem(Code::replica_missing, path, what).remedy =
          "check that the right disk is mounted, and start the node: the running cluster copies "
          "the partition from another replica";
      return;
    }
    node.report.problem(Code::partition_missing, path, what).remedy =
        cat("reattach the disk, or restore the directory from a backup. Otherwise, ",
            reset_advice(partition, row));
  }

  void check_members() {
    for (NodeData* node : nodes_) {
      if (!latest().tombstones.contains(node->id())) continue;
      node->report.note(
          Code::removed_node, node->root(),
          cat("belongs to node ", node->id(), ", which was removed from the cluster"));
    }
    if (nodes_.size() < 2) return;
    std::string absent;
    latest().members.for_each([&](const auto& member) {
      if (std::ranges::find(nodes_, member->id, &NodeData::id) != nodes_.end()) return;
      absent += cat(absent.empty() ? "" : ", ", member->id);
    });
    if (absent.empty()) return;
    newest_->report.note(Code::nodes_not_given, newest_->root(),
                         cat("belongs to a cluster with more members, whose data directories were "
                             "not compared: ",
                             absent));
  }

  const std::vector<NodeData*> nodes_;
  std::map<TopicPartition, std::vector<Unit*>> copies_;  // the directories at partition paths
  NodeData* newest_ = nullptr;                           // has the newest committed state
  std::vector<const State*> states_;  // that state, and the uncommitted ones above it; ascending
  std::set<std::pair<const NodeData*, std::string>> reported_topics_;
};

// A quorum recovery gives the cluster a new id, and skips so many Raft indexes that the survivor's
// state counts as the newest.
bool same_cluster(const NodeData& a, const NodeData& b) {
  if (!a.identity || !b.identity || a.identity->cluster_id == 0) return false;
  const auto was = [](const NodeData& node, const NodeData& other) {
    return std::ranges::count(node.identity->former_clusters, other.identity->cluster_id) > 0;
  };
  return a.identity->cluster_id == b.identity->cluster_id || was(a, b) || was(b, a);
}

}  // namespace

void check_ownership(Survey& survey, const CheckOptions& options) {
  std::vector<std::vector<NodeData*>> clusters;
  for (const auto& node : survey.nodes) {
    check_node(*node, survey.units, options);
    auto cluster = std::ranges::find_if(clusters, [&](const auto& nodes) {
      return std::ranges::any_of(nodes, [&](const NodeData* n) { return same_cluster(*n, *node); });
    });
    if (cluster == clusters.end()) {
      if (!clusters.empty() && node->identity && node->identity->cluster_id != 0) {
        node->report.note(Code::clusters_differ, node->root(),
                          cat("is not known to belong to the cluster of ",
                              clusters.front().front()->root(), ", so the two are not compared"));
      }
    } else if (const auto twin = std::ranges::find(*cluster, node->id(), &NodeData::id);
               twin != cluster->end()) {
      node->report
          .problem(Code::two_owners, node->root(),
                   cat("is node ", node->id(), ", and so is ", (*twin)->root(),
                       ": if both are started, their partitions have two owners"))
          .remedy = "start only one of them; check a backup in a command of its own";
      cluster = clusters.end();
    }
    if (cluster == clusters.end()) cluster = clusters.emplace(clusters.end());
    cluster->push_back(node.get());
  }
  for (std::vector<NodeData*>& nodes : clusters) Cluster(std::move(nodes), survey.units).check();
}

}  // namespace narad::fsck
