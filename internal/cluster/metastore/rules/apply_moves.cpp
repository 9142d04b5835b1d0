// Applies the commands that move and reset partitions.
#include <algorithm>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/apply_commands.h"
#include "internal/cluster/metastore/rules/earlier_levels.h"
#include "internal/cluster/metastore/rules/fault_rules.h"
#include "internal/cluster/metastore/rules/move_history.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/plan_tracking.h"
#include "internal/cluster/metastore/rules/replica_rules.h"
#include "internal/core/model/topics/replica_moves.h"
#include "pkg/base/text.h"

namespace narad::metastore::commands {
namespace {

std::string describe_move(const Assignment& a) {
  if (!a.moving()) return "no move is in progress";
  return cat("move ", a.move_id, " to ", ends_of(a).to.node, " is in progress");
}

using commands::put;

// Like put(), for a change that starts or ends a move, which a plan may have to follow.
CommandResult put(State& state, const Place& p, RaftIndex index, Assignment a, MoveEvent event,
                  std::string_view reason, UnixMillis now) {
  const bool planned = find_running_plan(state, a.plan) != nullptr;
  CommandResult result = put(state, p, index, std::move(a));
  if (!planned) return result;
  follow_move(state, index, now, p.tp, event, reason);
  return done(AssignmentRow{p.tp, *state.assignment(p.tp.topic, p.tp.partition)});
}

// Ends the armed freeze, if any. A source that is still frozen sees the higher epoch and unfreezes.
void end_freeze(Assignment& a) {
  if (a.freeze_armed) ++a.freeze_epoch;
  a.freeze_armed = false;
}
void flip(Assignment& a) {
  a.owner_node = a.target_node;
  a.owner_disk = a.target_disk;
  a.owned_by_move = a.move_id;
  a.pinned = a.pin_on_arrival;
  a.freeze_armed = false;  // the freeze has led to its flip, so the epoch stays
  clear_move(a);
}

// Begins move `index`. An operator's move pins the partition. Any other move keeps a pin only if it
// stays on the same node.
template <class C>
void set_target(const State& state, RaftIndex index, const C& c, Assignment& a) {
  const bool pins = c.reason == kByOperator && !earlier_levels::moves_do_not_pin(state);
  a.pin_on_arrival = pins || (a.pinned && c.target_node == a.owner_node);
  a.target_node = c.target_node;
  a.target_disk = c.target_disk;
  a.move_id = index;
}

// Returns why the member cannot receive a partition on that disk, or an empty string.
std::string not_a_receiver(const Member& m, const std::string& disk) {
  if (m.status == MemberStatus::dead) return cat("member ", m.id, " is dead");
  if (m.leaving) return cat("member ", m.id, " is leaving");
  if (m.draining) return cat("member ", m.id, " is draining");
  if (m.held()) return cat("member ", m.id, " is held for a stop");
  if (std::find(m.disks.begin(), m.disks.end(), disk) == m.disks.end()) {
    return cat("member ", m.id, " has no disk ", disk);
  }
  if (m.is_draining(disk)) return cat("disk ", disk, " of member ", m.id, " is draining");
  return why_faulty(m, disk);
}

}  // namespace

CommandResult run(State& state, RaftIndex index, const SetTarget& c) {
  if (auto problem = move_rate_problem(c.max_bytes_per_second); !problem.empty())
    return invalid(problem);
  const Place p = place_of(state, c);
  if (p.refusal) return *p.refusal;
  if (p.now->replicated()) return move_replicas(state, index, c);
  if (!c.replicas.empty()) return conflict_with(p, "it has only one copy");
  if (c.target_node.empty() || c.target_disk.empty())
    return invalid("a move target needs a node and a disk");
  if (p.now->owner_node.empty() || p.now->owner_node != c.owner_node) {
    return conflict_with(p, describe(p.tp, *p.now));
  }
  if (p.now->move_id != c.move_id) return conflict_with(p, describe_move(*p.now));
  if (c.target_node == p.now->owner_node && c.target_disk == p.now->owner_disk) {
    return conflict_with(p, "the partition is already on that node and disk");
  }
  const Member* target = state.members.find(c.target_node);
  if (target == nullptr) return member_not_found(c.target_node);
  if (auto why = not_a_receiver(*target, c.target_disk); !why.empty()) return conflict_with(p, why);
  Assignment a = *p.now;
  a.paused = false;  // a pause applies only to the move that is being replaced
  begin_move_record(state, a,
                    {index, c.name, c.partition, c.target_node, c.target_disk, c.reason, c.now});
  end_freeze(a);
  set_target(state, index, c, a);
  if (!a.used) {
    // The partition was never written to, so there is nothing to copy. The old owner cannot write a
    // first frame either: it must apply MarkUsed first, which is refused from this entry on.
    end_move_record(state, index, {index, MoveOutcome::given, c.now, {}, {}});
    flip(a);  // gives the new ownership a unique owned_by_move
  } else {
    a.move_rate = c.max_bytes_per_second;
  }
  return put(state, p, index, std::move(a), MoveEvent::placed, c.reason, c.now);
}

CommandResult run(State& state, RaftIndex index, const ArmFreeze& c) {
  const Place p = place_of(state, c);
  if (p.refusal) return *p.refusal;
  if (p.now->owner_node != c.owner_node) return conflict_with(p, describe(p.tp, *p.now));
  if (p.now->target_node.empty() || p.now->move_id != c.move_id) {
    return conflict_with(p, describe_move(*p.now));
  }
  Assignment a = *p.now;
  ++a.freeze_epoch;
  a.freeze_armed = true;
  return put(state, p, index, std::move(a));
}

CommandResult run(State& state, RaftIndex index, const VoidFreeze& c) {
  const Place p = place_of(state, c);
  if (p.refusal) return *p.refusal;
  if (p.now->owner_node != c.owner_node) return conflict_with(p, describe(p.tp, *p.now));
  if (!p.now->freeze_armed || p.now->freeze_epoch != c.epoch) return unchanged(p);
  Assignment a = *p.now;
  end_freeze(a);
  return put(state, p, index, std::move(a));
}

CommandResult run(State& state, RaftIndex index, const CompleteMove& c) {
  const Place p = place_of(state, c);
  if (p.refusal) return *p.refusal;
  if (c.move_id.value() == 0) return invalid("move_id must not be 0");
  if (p.now->owned_by_move == c.move_id) return unchanged(p);
  if (p.now->owner_node != c.source_node) return conflict_with(p, describe(p.tp, *p.now));
  if (p.now->move_id != c.move_id) return conflict_with(p, describe_move(*p.now));
  if (!p.now->freeze_armed || p.now->freeze_epoch != c.epoch) {
    return conflict_with(p, "the freeze under which the copy was finished has ended");
  }
  if (!state.members.contains(p.now->target_node)) {
    return conflict_with(p, cat("the destination ", p.now->target_node, " is no longer a member"));
  }
  Assignment a = *p.now;
  end_move_record(state, a.move_id, {index, MoveOutcome::moved, c.now, {}, c.receipt});
  flip(a);
  return put(state, p, index, std::move(a), MoveEvent::flipped, {}, c.now);
}

CommandResult run(State& state, RaftIndex index, const ForcePromote& c) {
  const Place p = place_of(state, c);
  if (p.refusal) return *p.refusal;
  if (p.now->replicated()) {
    return conflict_with(p, "it is replicated, so only one of its replicas can be promoted");
  }
  if (c.move_id.value() == 0) return invalid("move_id must not be 0");
  if (p.now->owned_by_move == c.move_id) return unchanged(p);
  if (p.now->owner_node != c.source_node) return conflict_with(p, describe(p.tp, *p.now));
  if (p.now->move_id != c.move_id) return conflict_with(p, describe_move(*p.now));
  if (!state.members.contains(p.now->target_node)) {
    return conflict_with(p, cat("the destination ", p.now->target_node, " is no longer a member"));
  }
  if (p.now->target_node == p.now->owner_node) {
    return conflict_with(p, "a move between two disks of one node is never force-promoted");
  }
  const Member* source = state.members.find(c.source_node);
  const RaftIndex mark = source == nullptr ? RaftIndex(0) : source->dead_mark;
  if (mark != c.dead_mark || (source != nullptr && source->status != MemberStatus::dead)) {
    return conflict_with(p, cat("source ", c.source_node,
                                " is alive, or was not marked dead by entry ", c.dead_mark));
  }
  Assignment a = *p.now;
  end_move_record(state, a.move_id, {index, MoveOutcome::promoted, c.now, c.reason, c.receipt});
  zero_attach_offsets(state, index, p.tp, OldRecords::kept);  // the new owner's log may be shorter
  ++a.freeze_epoch;
  flip(a);
  return put(state, p, index, std::move(a), MoveEvent::flipped, {}, c.now);
}

CommandResult run(State& state, RaftIndex index, const ClearTarget& c) {
  const Place p = place_of(state, c);
  if (p.refusal) return *p.refusal;
  const bool other_target = !p.now->replicated() && p.now->target_node != c.target_node;
  if (!p.now->moving() || p.now->move_id != c.move_id || other_target) {
    return conflict_with(p, describe_move(*p.now));
  }
  Assignment a = *p.now;
  end_move_record(state, a.move_id, {index, MoveOutcome::cleared, c.now, c.reason, {}});
  abandon_move(state, index, p.row->topic, a);
  return put(state, p, index, std::move(a), MoveEvent::cleared, c.reason, c.now);
}

CommandResult run(State& state, RaftIndex index, const ResetPartition& c) {
  const Place p = place_of(state, c);
  if (p.refusal) return *p.refusal;
  if (c.log == LogId(0)) return invalid("the log id must not be 0");
  if (p.now->log == c.log) return unchanged(p);
  if (p.now->changed_at != c.version) {
    return conflict_with(p, "its assignment has changed since it was checked");
  }
  if (!p.now->used) return conflict_with(p, "it holds no messages");
  if (auto why = why_replicas_survive(state, *p.now); !why.empty()) return conflict_with(p, why);
  if (auto room = check_room_for_replicas(state, p.row->topic); !room) {
    return conflict_with(p, room.error().text());
  }
  const Member* owner = state.members.find(p.now->owner_node);
  if (owner != nullptr && (owner->dead_mark != c.dead_mark || owner->boot_id != c.boot_id)) {
    return conflict_with(
        p, cat("its owner ", owner->id, " has died, returned or restarted since it was checked"));
  }
  const Member* target = state.members.find(c.target_node);
  if (target == nullptr) return member_not_found(c.target_node);
  if (!receives_reset(*target, c.target_disk, *p.now)) {
    return conflict_with(p, not_a_receiver(*target, c.target_disk));
  }
  Assignment a = *p.now;
  begin_move_record(state, a,
                    {index, c.name, c.partition, c.target_node, c.target_disk, c.reason, c.now});
  end_move_record(state, index, {index, MoveOutcome::reset, c.now, c.why, {}});
  set_target(state, index, c, a);
  flip(a);  // a new period of ownership, even for the same node and disk
  ++a.freeze_epoch;
  a.used = false;
  zero_attach_offsets(state, index, p.tp, c.from_store ? OldRecords::kept : OldRecords::given_up);
  a.reset_id = index;
  a.log = c.log;
  // The offsets begin again, so the objects that are given up must not share a prefix with new
  // ones.
  // An adopted series is an index of another cluster.
  if (!c.from_store && a.remote.may_have_objects())
    a.remote = {.series = std::max(index, a.remote.series.next())};
  if (a.replicated()) {
    place_replicas(state, index, p.row->topic, a);
    ++state.placed;
  }
  return put(state, p, index, std::move(a), MoveEvent::placed, c.reason, c.now);
}

CommandResult run(State& state, RaftIndex, const SetMoveRate& c) {
  const auto problem = move_rate_problem(c.bytes_per_second.value_or(0));
  if (!problem.empty()) return invalid(problem);
  if (c.gentle && c.bytes_per_second) return invalid("a gentle throttle has no rate");
  state.move_rate = c.bytes_per_second;
  state.moves_gentle = c.gentle;
  return done();
}

CommandResult run(State& state, RaftIndex index, const PauseMove& c) {
  const Place p = place_of(state, c);
  if (p.refusal) return *p.refusal;
  if (c.move_id.value() == 0) return invalid("move_id must not be 0");
  if (p.now->move_id != c.move_id) return conflict_with(p, describe_move(*p.now));
  if (p.now->paused == c.paused) return unchanged(p);
  Assignment a = *p.now;
  a.paused = c.paused;
  return put(state, p, index, std::move(a));
}

CommandResult run(State& state, RaftIndex index, const PauseMoves& c) {
  if (c.node.empty()) {
    state.moves_paused = c.paused;
    return done();
  }
  const Member* old = state.members.find(c.node);
  if (old == nullptr) return member_not_found(c.node);
  if (old->moves_paused == c.paused) return done(*old);
  Member member = *old;
  member.moves_paused = c.paused;
  member.changed_at = index;
  state.versions.members = index;
  store(state, member);
  return done(std::move(member));
}

}  // namespace narad::metastore::commands
