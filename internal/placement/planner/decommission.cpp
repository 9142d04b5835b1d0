#include "internal/placement/planner/decommission.h"

#include <algorithm>

#include "internal/cluster/metastore/rules/wal_copies.h"
#include "internal/core/model/topics/holders.h"
#include "internal/placement/planner/targets.h"
#include "pkg/base/assert.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::placement {
namespace {

using metastore::Member;
using metastore::MemberStatus;
using metastore::State;
using raft::MemberRole;

class DrainCheck {
 public:
  DrainCheck(const State& state, const Member& member, const DrainInputs& inputs, DrainAsked asked,
             bool wal_lost)
      : state_(state), member_(member), inputs_(inputs), asked_(asked), wal_lost_(wal_lost) {
    verdict_.node = member.id;
    verdict_.draining = member.draining;
    verdict_.leaving = member.leaving;
  }

  DrainVerdict run() {
    if (member_.leaving) return std::move(verdict_);
    scan_partitions();
    check_partitions();
    check_inbound();
    check_messages();
    check_copies();
    check_replicas();
    if (!inputs_.lack_of_room.empty() && verdict_.has(DrainRule::owns_partitions))
      add_reason(DrainRule::no_receiver, inputs_.lack_of_room);
    check_leadership();
    check_voters();
    return std::move(verdict_);
  }

 private:
  bool dead() const { return member_.status == MemberStatus::dead; }
  const std::string& id() const { return member_.id; }
  void add_reason(DrainRule rule, std::string detail, bool hopeless = false) {
    verdict_.reasons.push_back({rule, std::move(detail), hopeless});
  }

  void scan_partitions() {
    state_.topics.for_each([&](const metastore::TopicRowPtr& row) {
      for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
        const Assignment& a = row->assignments[p];
        if (has_replica_on(a, id())) {
          count_replica(row->topic, a, p);
          continue;
        }
        if (a.used && !a.target_node.empty() && occupies_move_slot(state_, a)) ++in_flight_;
        if (state_.paused(a)) ++(a.owner_node == id() ? paused_ : paused_elsewhere_);
        if (a.owner_node == id()) count_owned(*row, a, p);
        if (a.target_node == id() && a.owner_node != id()) count_inbound(*row, a, p);
      }
    });
  }

  void count_replica(const Topic& topic, const Assignment& a, std::uint32_t p) {
    const auto name = [&] { return to_string(TopicPartition{topic.name, PartitionId(p)}); };
    if (replicas_++ == 0) first_replica_ = name();
    if (widest_ == nullptr || topic.replication_factor > widest_->replication_factor)
      widest_ = &topic;
    const auto works = [&](const PartitionReplica& r) { return state_.can_hold(r); };
    if (a.used && first_offline_.empty() && std::ranges::none_of(a.in_sync, works))
      first_offline_ = name();
  }

  void count_owned(const metastore::TopicRow& row, const Assignment& a, std::uint32_t p) {
    ++verdict_.partitions;
    if (!a.used) ++verdict_.unused;
    if (!a.target_node.empty()) ++outbound_;
    if (a.used && !member_.can_read(a.owner_disk)) {
      if (stranded_++ == 0)
        first_stranded_ = to_string(TopicPartition{row.topic.name, PartitionId(p)});
    }
    std::string& first = a.used ? first_used_ : first_unused_;
    if (first.empty()) first = to_string(TopicPartition{row.topic.name, PartitionId(p)});
  }

  void count_inbound(const metastore::TopicRow& row, const Assignment& a, std::uint32_t p) {
    ++verdict_.inbound;
    const Member* source = state_.members.find(a.owner_node);
    const bool lost = source == nullptr || source->status == MemberStatus::dead;
    std::string& first = lost ? first_rescue_ : first_inbound_;
    if (lost) ++rescues_;
    if (first.empty()) {
      first =
          cat(to_string(TopicPartition{row.topic.name, PartitionId(p)}), " from ", a.owner_node);
    }
  }

  void check_replicas() {
    if (replicas_ == 0) return;
    std::size_t remaining = 0;
    state_.members.for_each(
        [&](const auto& m) { remaining += m->id != id() && !m->draining ? 1 : 0; });
    if (remaining < widest_->replication_factor) {
      return add_reason(DrainRule::no_receiver,
                        cat("topic ", widest_->name, " keeps ", widest_->replication_factor,
                            " copies on different nodes, but ", counted(remaining, "member"),
                            " would remain without ", id(), ": add a node first"),
                        true);
    }
    if (!first_offline_.empty()) {
      return add_reason(DrainRule::no_receiver,
                        cat(id(), " holds a replica of ", first_offline_,
                            ", which has no working replica in sync to copy from. Start a node "
                            "that was in sync, or see narad cluster promote-replica"),
                        true);
    }
    add_reason(
        DrainRule::owns_partitions,
        cat(id(), " holds ", counted(replicas_, "replica"), " (", first_replica_,
            replicas_ > 1 ? " and more" : "",
            "). Each is removed once its partition has all its copies in sync on other nodes",
            pause_or_abort_hint()));
  }

  void check_partitions() {
    if (verdict_.partitions == 0) return;
    const std::uint64_t used = verdict_.partitions - verdict_.unused;
    if (dead() && used > 0) {
      add_reason(DrainRule::dead_owner,
                 cat(id(), " is dead and owns ", counted(used, "partition", "partitions"),
                     " with messages (", first_used_, used > 1 ? " and more" : "",
                     "), which cannot be copied while it is down. Start ", id(),
                     " again with its disks so that it can be drained", reset_hint()),
                 true);
    }
    if (!dead() && stranded_ > 0) {
      add_reason(
          DrainRule::dead_owner,
          cat(id(), " owns ", counted(stranded_, "partition", "partitions"), " with messages (",
              first_stranded_, stranded_ > 1 ? " and more" : "",
              ") on disks that are missing, so the messages cannot be copied. Mount those disks "
              "and restart the node",
              reset_hint()),
          true);
    }
    if (!has_receiver()) {
      add_reason(DrainRule::no_receiver,
                 cat("no other member can take this node's ",
                     counted(verdict_.partitions, "partition", "partitions"),
                     ": all others are dead, draining, leaving or held for a stop. Add a node, or "
                     "cancel another decommission"),
                 true);
    }
    const std::uint64_t moving = dead() ? verdict_.unused : verdict_.partitions;
    if (moving == 0) return;
    add_reason(DrainRule::owns_partitions,
               cat(id(), " owns ", counted(moving, "partition", "partitions"), " (",
                   first_used_.empty() || dead() ? first_unused_ : first_used_,
                   moving > 1 ? " and more" : "", "), ",
                   outbound_ == 0 ? std::string("none") : cat(outbound_), " moving",
                   pause_or_abort_hint()));
    verdict_.reasons.back().waits_for_slot = member_.draining && !dead() && used > 0 &&
                                             outbound_ == 0 && in_flight_ >= inputs_.in_flight_max;
  }

  std::string reset_hint() const {
    return cat("; if the disks are permanently lost, give up those messages with ",
               shell_command("narad cluster decommission", {id()}, "--reset-partitions"));
  }

  // Returns a suffix that names the pause or abort that delays the member's moves, or "". Paused
  // moves still count against the limit on concurrent moves.
  std::string pause_or_abort_hint() const {
    if (state_.moves_paused) {
      return "; all moves are paused: resume them with narad cluster moves resume --all";
    }
    if (member_.moves_paused) {
      return cat("; its moves are paused: resume them with narad cluster moves resume --node ",
                 shell_quote(id()));
    }
    if (paused_ > 0) {
      return cat("; ", paused_, " of these moves ", paused_ == 1 ? "is" : "are",
                 " paused: see which pause applies with narad cluster moves, and lift it with "
                 "narad cluster moves resume");
    }
    for (const TopicPartition& held : held_partitions(state_, member_.last_seen, kHoldAborted)) {
      const Assignment* a = state_.assignment(held.topic, held.partition);
      if (a == nullptr || a->disk_on(id()) == nullptr || a->moving()) continue;
      return cat("; a move of ", to_string(held),
                 " was aborted, so the planner skips that partition for five minutes: to move it "
                 "now, use narad cluster moves start");
    }
    const bool slots_left = in_flight_ < inputs_.in_flight_max;
    if (outbound_ > 0 || paused_elsewhere_ == 0 || slots_left) return {};
    return cat("; its moves are waiting for a free move slot, and ",
               counted(paused_elsewhere_, "paused move of another node occupies a slot",
                       "paused moves of other nodes occupy slots"),
               ": see narad cluster moves");
  }

  bool has_receiver() const {
    bool found = false;
    state_.members.for_each([&](const std::shared_ptr<const Member>& m) {
      found = found || (m->id != id() && m->receives());
    });
    return found;
  }

  void check_inbound() {
    if (verdict_.inbound == 0) return;
    if (rescues_ == 0) {
      add_reason(DrainRule::move_target,
                 cat(id(), " is the destination of ", counted(verdict_.inbound, "move", "moves"),
                     " (", first_inbound_, "), which the leader will cancel"));
      return;
    }
    add_reason(
        DrainRule::move_target,
        cat(id(), " is the destination of ", counted(verdict_.inbound, "move", "moves"),
            " and may have the last copy of ", first_rescue_, ", because that source is dead. ",
            id(),
            " stays in the cluster until it owns the partition and has moved it to another node. "
            "Start the dead node again, or see narad cluster moves promote if its disks are "
            "permanently lost"));
  }

  // Returns the fewest mirrors that a message of the dead member can have.
  std::size_t fewest_mirrors() const {
    if (state_.topics.size() == 0) return 0;
    std::size_t fewest = SIZE_MAX;
    state_.topics.for_each([&](const metastore::TopicRowPtr& row) {
      fewest = std::min(fewest, metastore::mirrors_given(state_, row->topic, member_));
    });
    return fewest;
  }

  // Returns the other nodes that may have been its mirrors, or its mirrored sources, and are gone.
  std::vector<std::string> others_gone() const {
    std::vector<std::string> gone = metastore::lost_partners(state_, member_);
    state_.members.for_each([&](const auto& m) {
      if (m->id != id() && m->status == MemberStatus::dead && std::ranges::count(gone, m->id) == 0)
        gone.push_back(m->id);
    });
    return gone;
  }

  // A dead member may leave if a node that remains has each message that it can have accepted.
  void check_mirrors() {
    const std::size_t mirrors = fewest_mirrors();
    const std::vector<std::string> gone = others_gone();
    if (gone.size() >= mirrors) {
      return add_reason(
          DrainRule::unreachable,
          cat(id(),
              " is dead, and its ingress WAL may hold accepted messages that have not reached "
              "their partitions",
              mirrors == 0 ? "" : cat(", and whose only other copies were on ", joined(gone)),
              ". Start it again, or give up those messages with --wal-lost"));
    }
    if (asked_ == DrainAsked::before) return;
    // A node that was cut off together with this one may get its dead mark a little later.
    std::vector<std::string> unheard;
    state_.members.for_each([&](const auto& m) {
      if (m->status == MemberStatus::alive && m->stamp < member_.dead_mark)
        unheard.push_back(m->id);
    });
    if (gone.size() + unheard.size() < mirrors) return;
    add_reason(
        DrainRule::unreachable,
        cat("the leader waits for a heartbeat from ", joined(unheard),
            ", which may hold the only other copies of the messages that ", id(), " has accepted"));
  }

  // Checks for messages that the member accepted but has not dispatched to their partitions.
  void check_messages() {
    if (dead()) {
      if (!wal_lost_ && !member_.wal_lost) check_mirrors();
      return;
    }
    if (asked_ == DrainAsked::before || !inputs_.has_leader_facts) return;
    if (!inputs_.status) {
      add_reason(
          DrainRule::unreachable,
          cat("the leader has no heartbeat from ", id(),
              " yet, so the backlog of its ingress WAL is unknown; heartbeats are sent every 5 s"));
      return;
    }
    const wire::DrainStatus& s = *inputs_.status;
    if (s.empty_under(member_.drain_id)) return;
    if (s.drain_id != member_.drain_id || !s.refuses_produce) {
      add_reason(DrainRule::ingress_backlog,
                 cat(id(), " has not yet confirmed that it refuses produce requests"));
    } else if (!s.wal_open) {
      add_reason(DrainRule::ingress_backlog,
                 cat(id(), " cannot open its ingress WAL: see its log and /readyz"));
    } else {
      add_reason(
          DrainRule::ingress_backlog,
          cat("the ingress WAL of ", id(), " holds ", counted(s.wal_records, "message", "messages"),
              " not yet dispatched to a partition, with ",
              counted(s.unanswered, "produce request", "produce requests"), " in progress"));
    }
  }

  // The node's disks leave with it, including any records that exist only in a stale copy there.
  void check_copies() {
    if (dead() || !inputs_.status) return;
    if (inputs_.status->disk_missing) {
      add_reason(DrainRule::stale_copies,
                 cat(id(),
                     " is missing a disk (its /readyz names it), which may hold records that the "
                     "current owners of its former partitions do not have. Mount it and start ",
                     id(),
                     " again; if the disk is permanently lost, add it to storage.lost_disks and "
                     "remove its directory from storage.data_dirs"));
      return;
    }
    if (asked_ == DrainAsked::before || !inputs_.status->unchecked_copies) return;
    if (verdict_.partitions + verdict_.inbound + replicas_ > 0) return;
    add_reason(DrainRule::stale_copies,
               cat(id(),
                   " is checking that the new owners of its partitions have all its records; if "
                   "this persists, its log names the owner that does not respond"));
  }

  void check_leadership() {
    if (inputs_.leader != id()) return;
    add_reason(DrainRule::is_leader,
               cat(id(), " is the leader; it transfers leadership once no other reason remains"));
  }

  // The voters that would remain without this member, and how many of them are alive.
  struct Rest {
    std::size_t voters = 0, alive = 0;
    std::vector<std::string> candidates;  // non-voters that could be promoted
    std::vector<std::string> dead;
    std::vector<std::string> dead_non_voters;  // could be promoted if they were started again
  };
  Rest rest() const {
    Rest r;
    for (const raft::Member& m : inputs_.configuration.members()) {
      if (m.node == id()) continue;
      const Member* row = state_.members.find(m.node);
      if (row == nullptr && state_.tombstones.contains(m.node)) continue;
      const bool gone =
          row != nullptr && (row->leaving || (asked_ == DrainAsked::before && row->draining));
      if (gone) continue;
      // A member that is held for a stop may go down at any moment.
      const bool alive = row != nullptr && row->status == MemberStatus::alive && !row->held();
      if (m.role != MemberRole::voter) {
        if (alive && row->receives()) r.candidates.push_back(m.node);
        if (row != nullptr && row->status == MemberStatus::dead && !row->draining) {
          r.dead_non_voters.push_back(m.node);
        }
        continue;
      }
      ++r.voters;
      if (alive) ++r.alive;
      if (!alive) r.dead.push_back(m.node);
    }
    return r;
  }

  static std::string how_to_gain_voters(const Rest& r) {
    std::string advice = ": add a node first";
    if (r.voters + r.dead_non_voters.size() < kMinVoters) return advice;
    for (std::size_t i = 0; r.voters + i < kMinVoters; ++i) {
      advice += cat(i == 0 ? ", or start " : " and ", r.dead_non_voters[i]);
    }
    return advice + " again (a dead member cannot be promoted to voter)";
  }

  void check_voters() {
    const raft::Member* own = inputs_.configuration.find_node(id());
    if (own == nullptr || own->role != MemberRole::voter) return;
    Rest r = rest();
    // At the last step only actual voters count, not non-voters that could be promoted.
    const bool last = asked_ == DrainAsked::during && verdict_.reasons.empty();
    std::string next;
    while (!r.candidates.empty() && (r.voters < kMinVoters || r.alive * 2 <= r.voters)) {
      if (last) {
        next = cat("; waiting for ", r.candidates.front(), " to be promoted to voter");
        break;
      }
      r.candidates.pop_back();
      ++r.voters;
      ++r.alive;
    }
    if (r.voters < kMinVoters) {
      add_reason(
          DrainRule::min_voters,
          cat("without ", id(), " the cluster would have ", counted(r.voters, "voter", "voters"),
              ", but it needs at least ", kMinVoters, next.empty() ? how_to_gain_voters(r) : next),
          next.empty());
    }
    if (r.alive * 2 <= r.voters) {
      const std::string names = joined(r.dead);
      add_reason(
          DrainRule::no_live_majority,
          cat("without ", id(), " only ", r.alive, " of ", r.voters,
              " voters would be alive, which is not a quorum (",
              names.empty() ? std::string("no voter remains")
                            : cat("dead or held for a stop: ", names),
              ")", next.empty() ? cat(": start them again, or decommission them first") : next),
          next.empty());
    }
  }

  const State& state_;
  const Member& member_;
  const DrainInputs& inputs_;
  const DrainAsked asked_;
  const bool wal_lost_;
  std::uint64_t outbound_ = 0, rescues_ = 0;
  std::uint64_t paused_ = 0, paused_elsewhere_ = 0, in_flight_ = 0;
  std::uint64_t stranded_ = 0;  // partitions with messages, on disks that the member is missing
  std::uint64_t replicas_ = 0;
  const Topic* widest_ = nullptr;  // the topic with the most copies among those replicas
  std::string first_stranded_, first_replica_, first_offline_;
  std::string first_used_, first_unused_, first_inbound_, first_rescue_;
  DrainVerdict verdict_;
};

}  // namespace

DrainVerdict check_drain(const State& state, const std::string& node, const DrainInputs& inputs,
                         DrainAsked asked, bool wal_lost) {
  const Member* member = state.members.find(node);
  NARAD_ASSERT(member != nullptr, node);
  return DrainCheck(state, *member, inputs, asked, wal_lost).run();
}

bool may_leave(const DrainVerdict& verdict) {
  return verdict.draining && !verdict.leaving && verdict.reasons.empty();
}

std::vector<std::string> draining_members(const State& state) {
  std::vector<std::string> dead, alive;
  state.members.for_each([&](const std::shared_ptr<const Member>& m) {
    if (!m->draining || m->leaving) return;
    (m->status == MemberStatus::dead ? dead : alive).push_back(m->id);
  });
  dead.insert(dead.end(), alive.begin(), alive.end());
  return dead;
}

}  // namespace narad::placement
