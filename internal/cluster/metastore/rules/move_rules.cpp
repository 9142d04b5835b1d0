#include "internal/cluster/metastore/rules/move_rules.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/fault_rules.h"
#include "internal/cluster/metastore/rules/replica_rules.h"
#include "internal/core/model/topics/holders.h"
#include "internal/core/model/topics/replica_moves.h"
#include "pkg/base/assert.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

MoveRefusal not_found(std::string rule, std::string detail) {
  return {Errc::not_found, std::move(rule), std::move(detail)};
}
MoveRefusal conflict(std::string rule, std::string detail) {
  return {Errc::conflict, std::move(rule), std::move(detail)};
}

MoveRefusal no_move(const TopicPartition& partition, const Assignment& row) {
  return conflict("no_move",
                  cat("no move of ", to_string(partition), " is in progress: its owner is ",
                      row.owner_node.empty() ? "not assigned yet" : row.owner_node));
}

// The partition's rows, or the refusal if it does not exist.
struct Found {
  const TopicRow* topic = nullptr;
  const Assignment* row = nullptr;
  std::optional<MoveRefusal> refusal;
};
Found find(const State& state, const TopicPartition& partition) {
  Found found;
  found.topic = state.topics.find(partition.topic);
  if (found.topic == nullptr) {
    found.refusal = not_found("no_such_topic", "topic not found");
  } else if (partition.partition.value() >= found.topic->assignments.size()) {
    found.refusal = not_found("no_such_partition",
                              cat("topic ", partition.topic, " has ",
                                  found.topic->assignments.size(), " partitions, numbered from 0"));
  } else {
    found.row = &found.topic->assignments[partition.partition.value()];
  }
  return found;
}

bool is_at(const MoveRequest& request, const std::string& node, const std::string& disk) {
  return node == request.to && (request.disk.empty() || request.disk == disk);
}

// Counts partitions as the planner does: a moving partition counts at its destination.
// REQUIRES: a disk of the member receives partitions.
std::string emptiest_disk(const State& state, const Member& m) {
  std::map<std::string, DiskLoad> loads = disk_loads(state)[m.id];
  return *std::ranges::min_element(m.disks, {}, [&](const std::string& disk) {
    const DiskLoad& load = loads[disk];
    return std::tuple(!m.receives_on(disk), !m.fault_of(disk).empty(),
                      load.partitions - load.outbound + load.inbound);
  });
}

StartVerdict refused(const Assignment& row, MoveRefusal refusal) {
  StartVerdict verdict;
  verdict.row = row;
  verdict.refusal = std::move(refusal);
  return verdict;
}
StartVerdict decided(const Assignment& row, StartDecision decision) {
  StartVerdict verdict;
  verdict.row = row;
  verdict.decision = decision;
  return verdict;
}

MoveRefusal no_such_member(const std::string& name) {
  return not_found("no_such_member",
                   cat("no member is called ", name, "; narad cluster members lists them"));
}

StartVerdict ordered(const Found& found, const MoveRequest& request,
                     const PartitionReplica& target) {
  StartVerdict verdict = decided(*found.row, StartDecision::start);
  verdict.order.name = request.partition.topic;
  verdict.order.incarnation = found.topic->topic.incarnation;
  verdict.order.partition = request.partition.partition;
  verdict.order.owner_node = found.row->owner_node;
  verdict.order.move_id = found.row->move_id;
  verdict.order.target_node = target.node;
  verdict.order.target_disk = target.disk;
  verdict.order.reason = kByOperator;
  verdict.order.max_bytes_per_second = request.max_bytes_per_second;
  return verdict;
}

// `request` names a disk by its id.
StartVerdict decide_replica_start(const State& state, const Found& found,
                                  const MoveRequest& request) {
  const Assignment& row = *found.row;
  const std::uint32_t factor = found.topic->topic.replication_factor;
  ReplicaList wanted;
  for (const std::string& node : request.replicas) wanted.push_back({node, {}});
  if (wanted.empty()) {
    wanted = replicas_led_by(row, {request.to, request.disk});
  } else if (const std::string why = replica_list_problem(wanted);
             !why.empty() || wanted.size() != factor) {
    return refused(
        row,
        conflict(
            "copies_differ",
            why.empty()
                ? cat("the topic's replication factor is ", factor,
                      ", so name that many nodes; narad topic edit --replication-factor changes it")
                : why));
  }
  if (row.moving() && satisfies(planned_replicas(row), wanted))
    return decided(row, StartDecision::on_its_way);
  if (!row.moving() && satisfies(row.replicas, wanted) && row.owner_node == wanted.front().node) {
    return decided(row, StartDecision::there);
  }
  if (awaits_promotion(row))
    return refused(row, conflict("no_owner", std::string(kAwaitsPromotion)));
  for (PartitionReplica& place : wanted) {
    const bool is_new = row.replica_on(place.node) == nullptr;
    if (!is_new && &place != &wanted.front()) continue;
    const Member* member = state.members.find(place.node);
    if (member == nullptr) return refused(row, no_such_member(place.node));
    if (auto why = check_receiver(*member, place.disk)) return refused(row, *why);
    if (is_new && place.disk.empty()) place.disk = emptiest_disk(state, *member);
  }
  StartVerdict verdict = ordered(found, request, wanted.front());
  verdict.order.replicas = std::move(wanted);
  return verdict;
}

bool same_ownership(const Assignment& a, const Assignment& b) {
  // A flip between two disks of one node leaves the node's name as it was.
  return a.incarnation == b.incarnation && a.owner_node == b.owner_node &&
         a.owner_disk == b.owner_disk && a.owned_by_move == b.owned_by_move;
}

}  // namespace

std::string_view standing_of(const State& state, std::string_view node) {
  const Member* member = state.members.find(node);
  if (member == nullptr) return "not_a_member";
  if (member->status == MemberStatus::dead) return "dead";
  return member->draining || member->leaving ? "draining" : "alive";
}

bool source_is_lost(const State& state, const Assignment& assignment) {
  const Member* source = state.members.find(assignment.owner_node);
  return source == nullptr || source->status == MemberStatus::dead;
}

std::string move_rate_problem(std::uint64_t bytes_per_second) {
  if (bytes_per_second != 0 && bytes_per_second < kMoveRateMin) {
    return cat("the move rate must be at least ", kMoveRateMin, " bytes per second (0: no limit)");
  }
  if (bytes_per_second > kMoveRateMax) {
    return cat("the move rate must be at most ", kMoveRateMax, " bytes per second");
  }
  return {};
}

std::vector<std::string_view> blocks_of(const State& state, const Assignment& move) {
  NARAD_ASSERT(move.moving());
  std::vector<std::string_view> blocks;
  if (move.replicated()) {
    const auto is_dead = [&](const auto& wanted) {
      return standing_of(state, wanted.node) == "dead";
    };
    if (source_is_lost(state, move)) return {"owner_dead"};
    if (std::ranges::any_of(move.goal, is_dead)) return {"replica_dead"};
    return {};
  }
  if (source_is_lost(state, move)) blocks.emplace_back("source_dead");
  const std::string_view target = standing_of(state, move.target_node);
  if (target == "dead") blocks.emplace_back("target_dead");
  if (target == "not_a_member") blocks.emplace_back("target_not_member");
  return blocks;
}

std::vector<std::string_view> pauses_of(const State& state, const Assignment& move) {
  NARAD_ASSERT(move.moving());
  const auto paused = [&](const std::string& node) {
    const Member* member = state.members.find(node);
    return member != nullptr && member->moves_paused;
  };
  std::vector<std::string_view> by;
  if (move.paused) by.emplace_back("move");
  if (state.restores_a_copy(move)) return by;
  const MoveEnds ends = ends_of(move);
  if (paused(ends.from.node)) by.emplace_back("source");
  if (paused(ends.to.node)) by.emplace_back("target");
  if (state.moves_paused) by.emplace_back("cluster");
  return by;
}

std::optional<MoveRefusal> check_receiver(const Member& m, const std::string& disk) {
  if (m.status == MemberStatus::dead) {
    return conflict("target_dead",
                    cat("node ", m.id, " is dead: start it, or choose another node"));
  }
  if (m.leaving) {
    return conflict("target_leaving", cat("node ", m.id, " is leaving the cluster"));
  }
  if (m.draining) {
    return conflict("target_draining",
                    cat("node ", m.id, " is draining: cancel the drain with ",
                        shell_command("narad cluster decommission", {m.id}, "--cancel"),
                        ", or choose another node"));
  }
  if (m.held()) {
    return conflict("target_held",
                    cat("node ", m.id, " is held for a stop: release it with ",
                        shell_command("narad cluster safe-to-stop", {m.id}, "--release"),
                        ", or choose another node"));
  }
  if (disk.empty() && m.all_disks_drain()) {
    return conflict("disk_draining", cat("every disk of node ", m.id, " is draining"));
  }
  if (const std::string why = why_faulty(m, disk); !why.empty()) {
    return conflict("target_faulty",
                    cat(why, ": fix that, or choose another ", m.faulty() ? "node" : "disk"));
  }
  if (disk.empty()) return std::nullopt;
  if (const auto found = find_disk(m, disk); !found) {
    return conflict("no_such_disk", std::string(found.error().text()));
  }
  if (!m.is_draining(disk)) return std::nullopt;
  return conflict("disk_draining",
                  cat("disk ", describe_disk(m, disk), " of node ", m.id,
                      " is draining: cancel the drain with ",
                      shell_command("narad cluster disks drain", {m.id, disk}, "--cancel"),
                      ", or choose another disk"));
}

StartVerdict decide_start(const State& state, const MoveRequest& asked) {
  MoveRequest request = asked;
  const Found found = find(state, request.partition);
  if (found.refusal) return refused({}, *found.refusal);
  const Assignment& row = *found.row;
  if (!request.replicas.empty() && !row.replicated()) {
    return refused(row, conflict("not_replicated",
                                 "the partition has one copy, so name one destination; narad topic "
                                 "edit --replication-factor adds copies"));
  }
  if (request.to.empty()) request.to = row.owner_node;
  const Member* target = state.members.find(request.to);
  if (target == nullptr && !request.to.empty()) {
    return refused(row, no_such_member(request.to));
  }
  if (row.owner_node.empty() || target == nullptr) {
    return refused(row, conflict("no_owner",
                                 "the partition has no owner yet: the leader assigns one as soon "
                                 "as a live member can take it"));
  }
  const Result<std::string> disk =
      request.disk.empty() ? Result<std::string>(std::string()) : find_disk(*target, request.disk);
  if (disk) request.disk = disk.value();  // an unknown disk is refused by check_receiver()
  const Member* next_owner =
      request.replicas.empty() ? target : state.members.find(request.replicas.front());
  const Member* owner = state.members.find(row.owner_node);
  if (needs_store(found.topic->topic, row) && next_owner != nullptr && next_owner->lacks_store() &&
      (owner == nullptr || !owner->lacks_store())) {
    return refused(
        row, conflict("target_faulty", cat("node ", next_owner->id,
                                           " cannot use the object store, which this topic needs: "
                                           "see narad cluster doctor, or choose another node")));
  }
  if (row.replicated()) return decide_replica_start(state, found, request);
  const bool moves = !row.target_node.empty();
  if (moves && is_at(request, row.target_node, row.target_disk)) {
    return decided(row, StartDecision::on_its_way);
  }
  if (is_at(request, row.owner_node, row.owner_disk)) {
    if (!moves) return decided(row, StartDecision::there);
    return refused(
        row, conflict("moves_away", cat("the partition is already there, but move ", row.move_id,
                                        " is taking it to ", row.target_node,
                                        ": abort that move to keep it there")));
  }

  if (auto why = check_receiver(*target, request.disk)) return refused(row, *why);
  if (moves && source_is_lost(state, row)) {
    return refused(row,
                   conflict("source_dead",
                            cat("the owner ", row.owner_node, " is dead, and the data that move ",
                                row.move_id, " has copied to ", row.target_node,
                                " may be the last copy: wait until that node has taken over or the "
                                "owner is back, then move the partition")));
  }
  return ordered(found, request,
                 {request.to, request.disk.empty() ? emptiest_disk(state, *target) : request.disk});
}

AbortVerdict decide_abort(const State& state, const AbortRequest& request) {
  AbortVerdict verdict;
  const Found found = find(state, request.partition);
  verdict.refusal = found.refusal;
  if (verdict.refusal) return verdict;
  verdict.row = *found.row;
  const Assignment& row = verdict.row;
  if (!row.moving()) {
    verdict.refusal = no_move(request.partition, row);
    return verdict;
  }
  const MoveEnds ends = ends_of(row);
  if (request.target && *request.target != ends.to.node && !is_adding(row, *request.target)) {
    verdict.refusal = conflict("other_target", cat(to_string(request.partition), " is moving from ",
                                                   ends.from.node, " to ", ends.to.node, " (move ",
                                                   row.move_id, "), not to ", *request.target));
    return verdict;
  }
  verdict.order.name = request.partition.topic;
  verdict.order.incarnation = found.topic->topic.incarnation;
  verdict.order.partition = request.partition.partition;
  verdict.order.target_node = ends.to.node;
  verdict.order.move_id = row.move_id;
  return verdict;
}

AbortStatus classify_aborted(const State& now, const TopicPartition& partition,
                             const Assignment& read) {
  NARAD_ASSERT(read.moving());
  const Assignment* row = now.assignment(partition.topic, partition.partition);
  if (row == nullptr || row->incarnation != read.incarnation) return AbortStatus::gone;
  if (read.replicated()) {
    if (row->move_id == read.move_id) return AbortStatus::under_way;
    const MoveRecord* record = now.moves.find(move_key(read.move_id));
    if (record != nullptr && record->outcome == MoveOutcome::moved) return AbortStatus::moved;
    return row->goal == read.goal ? AbortStatus::set_again : AbortStatus::aborted;
  }
  if (!same_ownership(*row, read)) return AbortStatus::moved;
  if (row->target_node != read.target_node) return AbortStatus::aborted;
  return row->move_id == read.move_id ? AbortStatus::under_way : AbortStatus::set_again;
}

namespace {

PauseVerdict decide_pause_of_one(const State& state, const TopicPartition& partition, bool pause) {
  PauseVerdict verdict;
  const Found found = find(state, partition);
  verdict.refusal = found.refusal;
  if (verdict.refusal) return verdict;
  verdict.row = *found.row;
  if (!verdict.row.moving()) {
    verdict.refusal = no_move(partition, verdict.row);
    return verdict;
  }
  verdict.holds = verdict.row.paused == pause;
  PauseMove order;
  order.name = partition.topic;
  order.incarnation = found.topic->topic.incarnation;
  order.partition = partition.partition;
  order.move_id = verdict.row.move_id;
  order.paused = pause;
  verdict.order = std::move(order);
  return verdict;
}

}  // namespace

PauseVerdict decide_pause(const State& state, const PauseRequest& request) {
  if (request.partition) return decide_pause_of_one(state, *request.partition, request.pause);
  PauseVerdict verdict;
  verdict.order = PauseMoves{request.node, request.pause};
  if (request.node.empty()) {
    verdict.holds = state.moves_paused == request.pause;
    return verdict;
  }
  const Member* member = state.members.find(request.node);
  if (member == nullptr) {
    verdict.refusal = no_such_member(request.node);
    return verdict;
  }
  verdict.holds = member->moves_paused == request.pause;
  return verdict;
}

}  // namespace narad::metastore
