#include "internal/placement/planner/safe_stop.h"

#include <algorithm>
#include <vector>

#include "internal/cluster/metastore/rules/replica_rules.h"
#include "internal/placement/planner/related_topics.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::placement {
namespace {

using metastore::Member;
using metastore::MemberStatus;
using metastore::State;

// Counts partitions or moves, and keeps the first one as an example.
struct StopTally {
  std::uint64_t count = 0;
  std::string first;
  void add(std::string text) {
    if (count++ == 0) first = std::move(text);
  }
  std::string example() const { return cat("(", first, count > 1 ? " and more" : "", ")"); }
};

class StopCheck {
 public:
  StopCheck(const State& state, const std::string& node, const raft::Configuration& configuration,
            const wire::LeaderFacts& facts, const std::set<std::string>& absent)
      : state_(state), node_(node), configuration_(configuration), facts_(facts), absent_(absent) {
    verdict_.node = node;
  }

  StopVerdict run(const std::string& as_relay) {
    verdict_.replicated = replicated_partitions(state_, node_);
    scan_partitions();
    check_partitions();
    check_moves();
    check_messages();
    check_votes();
    if (!as_relay.empty()) {
      add_reason(StopRule::no_live_majority,
                 cat(as_relay, ", so the cluster could lose its quorum without ", node_,
                     ". Repair their link: the detour ends 30 seconds after that"));
    }
    check_replicas();
    check_store();
    const Member& own = *state_.members.find(node_);
    if (own.held() && verdict_.safe()) verdict_.held_until = own.held_until();
    return std::move(verdict_);
  }

 private:
  void add_reason(StopRule rule, std::string detail) {
    verdict_.reasons.push_back({rule, std::move(detail)});
  }

  bool is_dead(const std::string& id) const {
    const Member* m = state_.members.find(id);
    return m == nullptr || m->status == MemberStatus::dead;
  }

  bool is_held(const std::string& id) const {
    const Member* m = state_.members.find(id);
    return m != nullptr && m->held();
  }

  // Returns the members whose directory of the topic is or may be damaged. Returns none if the
  // stopping node's is: its stop takes no working replica away, and the repair may need it.
  std::set<std::string> damaged_on(const std::string& topic) const {
    std::set<std::string> members;
    for (const wire::MemberFacts& f : facts_.members) {
      if (!f.drain) continue;
      const std::vector<std::string>& names = f.drain->damaged_topics;
      const bool is_named = std::ranges::count(names, topic) > 0;
      if (is_named && f.id == node_) return {};
      if (is_named || names.size() == wire::kDamagedTopicsMax) members.insert(f.id);
    }
    return members;
  }

  // A follower that does not work cannot catch up, and the other rules do not count on it.
  void note_rejoining(const Assignment& a, const std::set<std::string>& unusable) {
    const PartitionReplica* own = a.replica_on(node_);
    if (!a.used || own == nullptr || !a.is_in_sync(*own)) return;
    for (const PartitionReplica& replica : a.in_sync) {
      if (replica.node == a.owner_node || unusable.contains(replica.node)) continue;
      const wire::MemberFacts* f = facts_.find(replica.node);
      if (f != nullptr && f->drain && f->drain->rejoining) rejoining_.insert(replica.node);
    }
  }

  void scan_partitions() {
    std::set<std::string> doubted;
    state_.members.for_each([&](const std::shared_ptr<const Member>& m) {
      if (!trouble_with(m->id).empty()) doubted.insert(m->id);
    });
    state_.topics.for_each([&](const metastore::TopicRowPtr& row) {
      std::set<std::string> unusable = damaged_on(row->topic.name);
      unusable.insert(doubted.begin(), doubted.end());
      for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
        const Assignment& a = row->assignments[p];
        const std::string name = to_string(TopicPartition{row->topic.name, PartitionId(p)});
        if (a.replicated()) {
          note_rejoining(a, unusable);
          if (metastore::needs_replica_on(state_, row->topic, a, node_, doubted)) {
            (a.replicas.size() > row->topic.min_in_sync ? needed_ : always_needed_).add(name);
          } else if (metastore::needs_replica_on(state_, row->topic, a, node_, unusable)) {
            needed_for_damage_.add(name);
          }
          continue;
        }
        const bool moves = !a.target_node.empty();
        // An unused partition is reassigned once its owner is marked dead.
        if (a.owner_node == node_ && a.used) owned_.add(name);
        if (a.owner_node == node_ && moves) sources_.add(cat(name, " to ", a.target_node));
        if (a.target_node != node_ || a.owner_node == node_) continue;
        inbound_.add(cat(name, " from ", a.owner_node));
        if (is_dead(a.owner_node)) rescues_.add(cat(name, " from ", a.owner_node));
      }
    });
  }

  void check_replicas() {
    const auto report = [&](const StopTally& partitions, std::string_view advice) {
      if (partitions.count == 0) return;
      add_reason(
          StopRule::min_in_sync,
          cat("without ", node_, ", ", counted(partitions.count, "replicated partition"), " ",
              partitions.example(),
              " would have fewer working replicas in sync than min_in_sync, and would take no "
              "commits. ",
              advice));
    };
    report(needed_,
           "Another replica is down or catching up: wait until narad topic info shows it in sync");
    report(needed_for_damage_,
           "Another replica is in a damaged topic directory: see narad cluster doctor");
    report(always_needed_,
           "The topic's min_in_sync equals its replication factor: lower it with narad topic edit, "
           "or accept the pause");
    if (rejoining_.empty()) return;
    add_reason(
        StopRule::min_in_sync,
        cat("the replicas on ", joined(rejoining_), " are still catching up after a start, so ",
            node_, " may have the only record of the last leases and acks: wait, and check again"));
  }

  void check_store() {
    if (!state_.members.find(node_)->store_fault.empty()) return;
    std::vector<std::string> faulty;
    bool another_works = false;
    state_.members.for_each([&](const std::shared_ptr<const Member>& m) {
      if (m->id == node_ || !trouble_with(m->id).empty()) return;
      if (m->store_fault.empty() || m->store_fault == store_fault::kReadOnly) {
        another_works = true;
      } else {
        faulty.push_back(m->id);
      }
    });
    if (another_works || faulty.empty()) return;
    add_reason(StopRule::object_store,
               cat(joined(faulty), " cannot use the object store, so without ", node_,
                   " no tiered message could be read. See narad cluster doctor"));
  }

  void check_partitions() {
    if (owned_.count == 0) return;
    // A replica is another topic, and consumers do not fail over to it.
    add_reason(
        StopRule::owns_partitions,
        cat(node_, verdict_.replicated.count > 0 ? " owns " : " has the only copy of ",
            counted(owned_.count, "partition", "partitions"), " with messages ", owned_.example(),
            ": while it is stopped, those messages cannot be consumed and new ones are delayed. "
            "Move all its partitions with narad cluster decommission, or one with narad cluster "
            "moves start"));
  }

  void check_moves() {
    if (sources_.count > 0) {
      add_reason(StopRule::move_source,
                 cat(node_, " is the source of ", counted(sources_.count, "move", "moves"), " ",
                     sources_.example(), ", which would be blocked until the node is back"));
    }
    if (inbound_.count == 0) return;
    std::string detail =
        cat(node_, " is the destination of ", counted(inbound_.count, "move", "moves"), " ",
            inbound_.example(),
            ", which would be cancelled if the node stays down (moves.dead_target_after)");
    if (rescues_.count > 0) {
      detail +=
          cat("; for ", counted(rescues_.count, "partition", "partitions"), " ", rescues_.example(),
              " it may have the last copy that is reachable, because the owner is dead");
    }
    add_reason(StopRule::move_target, std::move(detail));
  }

  // Checks for messages that the member accepted but has not dispatched to their partitions.
  void check_messages() {
    const wire::MemberFacts* f = facts_.find(node_);
    if (f == nullptr || !f->drain || f->silent_ms > kAnswersWithinMs) {
      add_reason(StopRule::unreachable, cat("the leader has no recent heartbeat from ", node_,
                                            ", so the backlog of its ingress WAL is unknown"));
      return;
    }
    const wire::DrainStatus& s = *f->drain;
    const Member* own = state_.members.find(node_);
    if (own->held() && s.hold_id != own->hold_id) {
      add_reason(StopRule::ingress_backlog,
                 cat(node_, " has not yet confirmed that it refuses produce requests"));
      return;
    }
    if (!s.wal_open) {
      add_reason(
          StopRule::unreachable,
          cat(node_, " does not report the backlog of its ingress WAL: see its log and /readyz"));
      return;
    }
    if (s.wal_records + s.unanswered == 0) return;
    add_reason(
        StopRule::ingress_backlog,
        cat("the ingress WAL of ", node_, " holds ", counted(s.wal_records, "message", "messages"),
            " not yet dispatched to a partition, with ",
            counted(s.unanswered, "produce request", "produce requests"),
            " in progress: messages that remain when the node stops are delivered after it "
            "restarts"));
  }

  // Returns why the member cannot be counted on, or "" if it can.
  std::string_view trouble_with(const std::string& id) const {
    if (is_held(id)) return "is about to stop";
    const wire::MemberFacts* f = facts_.find(id);
    if (is_dead(id) || f == nullptr || !f->drain || f->silent_ms > kAnswersWithinMs) {
      return "has no recent heartbeat";
    }
    return absent_.contains(id) ? "does not respond, or knows no leader" : "";
  }

  void check_votes() {
    const raft::Member* own = configuration_.find_node(node_);
    if (own == nullptr || own->role != raft::MemberRole::voter) return;
    std::size_t voters = 0, reachable = 0;
    std::string why;
    for (const raft::Member& m : configuration_.members()) {
      if (m.role != raft::MemberRole::voter) continue;
      ++voters;
      if (m.node == node_) continue;
      const std::string_view trouble = trouble_with(m.node);
      if (trouble.empty()) {
        ++reachable;
      } else {
        why += cat(why.empty() ? "" : ", ", m.node, " ", trouble);
      }
    }
    if (reachable * 2 > voters) return;
    add_reason(StopRule::no_live_majority,
               cat("without ", node_, " only ", reachable, " of ", voters,
                   " voters would be reachable", why.empty() ? std::string() : cat(" (", why, ")"),
                   ": the cluster would have no quorum, so no metadata change (such as a new topic "
                   "or a move) is possible until the node is back"));
  }

  const State& state_;
  const std::string& node_;
  const raft::Configuration& configuration_;
  const wire::LeaderFacts& facts_;
  const std::set<std::string>& absent_;
  StopTally owned_, needed_, needed_for_damage_, always_needed_, sources_, inbound_, rescues_;
  std::set<std::string> rejoining_;
  StopVerdict verdict_;
};

}  // namespace

StopVerdict check_stop(const State& state, const std::string& node,
                       const raft::Configuration& configuration, const wire::LeaderFacts& facts,
                       const std::set<std::string>& absent, const std::string& as_relay) {
  NARAD_ASSERT(state.members.contains(node), node);
  return StopCheck(state, node, configuration, facts, absent).run(as_relay);
}

}  // namespace narad::placement
