// Applies the commands that change cluster members.
#include <algorithm>
#include <vector>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/apply_commands.h"
#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/earlier_levels.h"
#include "internal/cluster/metastore/rules/replica_rules.h"
#include "internal/cluster/metastore/rules/wal_copies.h"
#include "pkg/base/text.h"

namespace narad::metastore::commands {
namespace {

// Returns the first limit that the registration violates, or an empty string.
std::string member_problem(const RegisterMember& c) {
  if (c.id.empty() || c.disks.empty()) return "a member needs an id and a disk";
  if (c.id.size() > kMemberIdBytesMax) {
    return cat("a member id has at most ", kMemberIdBytesMax, " bytes");
  }
  if (c.disks.size() > kMemberDisksMax) {
    return cat("a member has at most ", kMemberDisksMax, " disks");
  }
  for (const std::string& disk : c.disks) {
    if (disk.empty()) return "a disk needs an id";
    if (disk.size() > kMemberIdBytesMax) return "the id of a disk is too long";
  }
  if (!c.disk_paths.empty() && c.disk_paths.size() != c.disks.size()) {
    return "a member needs one path for each disk, or none";
  }
  for (const std::string& path : c.disk_paths) {
    if (path.size() > kMemberAddressBytesMax) return "the path of a disk is too long";
  }
  if (!c.disk_faults.empty() && c.disk_faults.size() != c.disks.size()) {
    return "a member needs one fault for each disk, or none";
  }
  for (const std::string& fault : c.disk_faults) {
    if (fault.size() > disk_fault::kCodeBytesMax) return "the fault of a disk is too long";
  }
  if (c.store_fault.size() > store_fault::kCodeBytesMax) return "the store fault is too long";
  if (c.zone.size() > kZoneBytesMax) return "the zone of the member is too long";
  if (c.version.size() > kVersionBytesMax) return "the version of the member is too long";
  for (const std::string* text : {&c.http_addr, &c.cluster_addr, &c.boot_id}) {
    if (text->size() > kMemberAddressBytesMax) return "an address of the member is too long";
  }
  return {};
}

// Ends the drains of the disks that have been taken out of the member. An absent disk that still
// holds partitions may only be unmounted, so its drain continues when it is back.
void forget_removed_disks(const State& state, Member& m) {
  std::erase_if(m.draining_disks, [&](const std::string& disk) {
    return std::ranges::find(m.disks, disk) == m.disks.end() &&
           disk_loads(state)[m.id][disk].partitions == 0;
  });
}

void end_hold(Member& m) {
  m.hold_id = RaftIndex(0);
  m.hold_ms = 0;
  m.held_at = UnixMillis(0);
}

// Returns the data that makes the member unsafe to stop, or an empty string.
std::string stop_blocker(const State& state, std::string_view id) {
  std::string why;
  state.topics.for_each([&](const TopicRowPtr& row) {
    for (std::uint32_t p = 0; why.empty() && p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      const std::string name = to_string(TopicPartition{row->topic.name, PartitionId(p)});
      if (needs_replica_on(state, row->topic, a, id)) {
        why = cat(name, " would have fewer than ", row->topic.min_in_sync, " in sync without it");
      }
      if (a.replicated()) continue;
      if (a.owner_node == id && a.used) why = cat("it owns ", name);
      if (a.target_node == id) why = cat(name, " is moving to it");
    }
  });
  return why;
}

// Returns why the member is not in the drain `drain_id`, or an empty string.
std::string not_under_drain(const Member& m, RaftIndex drain_id) {
  if (!m.draining) return cat("member ", m.id, " is not draining");
  if (m.drain_id != drain_id) {
    return cat("member ", m.id, " is draining under entry ", m.drain_id, ", not ", drain_id,
               ": its drain was cancelled and restarted in the meantime");
  }
  return {};
}

}  // namespace

CommandResult run(State& state, RaftIndex index, const HoldMember& c) {
  if (c.hold_ms < kHoldMsMin || c.hold_ms > kHoldMsMax) {
    return invalid(cat("a hold must last between ", kHoldMsMin, " and ", kHoldMsMax, " ms"));
  }
  const Member* old = state.members.find(c.id);
  if (old == nullptr) return member_not_found(c.id);
  const auto refused = [&](std::string why) -> CommandResult {
    return {ResultCode::conflict, cat("member ", c.id, " cannot be held for a stop: ", why), *old};
  };
  if (state.versions.members != c.members) {
    return refused("the cluster members changed during the check");
  }
  if (old->status == MemberStatus::dead) return refused("it is dead");
  if (auto why = stop_blocker(state, c.id); !why.empty()) return refused(std::move(why));
  Member member = *old;
  member.hold_id = index;
  member.hold_ms = c.hold_ms;
  member.held_at = c.now;
  member.changed_at = index;
  state.versions.members = index;
  store(state, member);
  return done(std::move(member));
}

CommandResult run(State& state, RaftIndex index, const ReleaseMember& c) {
  const Member* old = state.members.find(c.id);
  if (old == nullptr) return member_not_found(c.id);
  if (!old->held() || old->hold_id != c.hold_id) return done(*old);
  Member member = *old;
  end_hold(member);
  member.changed_at = index;
  state.versions.members = index;
  store(state, member);
  return done(std::move(member));
}

CommandResult run(State& state, RaftIndex index, const RegisterMember& c) {
  if (auto problem = member_problem(c); !problem.empty()) return invalid(problem);
  if (const Tombstone* t = state.tombstones.find(c.id)) {
    return refuse(ResultCode::conflict,
                  cat("member ", c.id, " was removed from this cluster (entry ", t->removed_at,
                      "): start the machine under a new node id with an empty data directory"));
  }
  const Member* old = state.members.find(c.id);
  Member member = old != nullptr ? *old : Member{};
  member.id = c.id;
  member.http_addr = c.http_addr;
  member.cluster_addr = c.cluster_addr;
  member.boot_id = c.boot_id;
  member.disks = c.disks;
  member.disk_paths = c.disk_paths;
  member.disk_faults = c.disk_faults;
  member.zone = c.zone;
  member.store_fault = c.store_fault;
  member.outlived = std::max(member.outlived, c.outlived);
  if (old != nullptr && !old->disks.empty() && old->disks.front() != c.disks.front() &&
      !earlier_levels::replaced_disks_are_forgotten(state)) {
    member.first_disk_since = index;
    member.outlived = c.outlived;  // the stored value describes the other disk
  }
  // A new member has shared no record with those that left before it came.
  if (old == nullptr && state.tombstones.size() > 0 &&
      !earlier_levels::new_members_outlive_nobody(state)) {
    member.outlived = index;
  }
  forget_removed_disks(state, member);
  member.version = c.version;
  member.feature_level = c.feature_level;
  member.status = MemberStatus::alive;
  member.dead_mark = RaftIndex(0);
  member.wal_lost = false;  // it is back, and so is its WAL
  if (old != nullptr && old->boot_id != c.boot_id) end_hold(member);
  if (old == nullptr || member != *old) {
    member.changed_at = index;
    state.versions.members = index;
  }
  member.last_seen = c.now;
  member.stamp = index;
  store(state, member);
  return done(std::move(member));
}

CommandResult run(State& state, RaftIndex index, const Heartbeats& c) {
  for (const std::string& id : c.ids) {
    const Member* old = state.members.find(id);
    if (old == nullptr || old->status != MemberStatus::alive) continue;
    Member member = *old;
    member.last_seen = c.now;
    member.stamp = index;
    store(state, std::move(member));
  }
  return done();
}

CommandResult run(State& state, RaftIndex index, const MarkDead& c) {
  const Member* old = state.members.find(c.id);
  if (old == nullptr) return member_not_found(c.id);
  if (old->status == MemberStatus::dead) return done(*old);
  if (old->stamp != c.stamp) {
    return {ResultCode::conflict, cat("member ", c.id, " was seen again (entry ", old->stamp, ")"),
            *old};
  }
  Member member = *old;
  member.status = MemberStatus::dead;
  member.dead_mark = index;
  member.changed_at = index;
  state.versions.members = index;
  store(state, member);
  return done(std::move(member));
}

CommandResult run(State& state, RaftIndex index, const SetDraining& c) {
  const Member* old = state.members.find(c.id);
  if (old == nullptr) return member_not_found(c.id);
  if (c.wal_lost && !c.draining) return invalid("wal_lost cannot be set when cancelling a drain");
  if (c.wal_lost && old->status != MemberStatus::dead) {
    return {
        ResultCode::conflict,
        cat("member ", c.id, " is alive: its ingress WAL is not lost and will empty automatically"),
        *old};
  }
  if (old->draining == c.draining && (!c.wal_lost || old->wal_lost)) return done(*old);
  if (!c.draining && old->leaving) {
    return {ResultCode::conflict,
            cat("member ", c.id, " is leaving: its drain can no longer be cancelled"), *old};
  }
  Member member = *old;
  member.draining = c.draining;
  if (member.draining != old->draining) member.drain_id = c.draining ? index : RaftIndex(0);
  member.wal_lost = c.draining && (old->wal_lost || c.wal_lost);
  member.changed_at = index;
  state.versions.members = index;
  store(state, member);
  return done(std::move(member));
}

CommandResult run(State& state, RaftIndex index, const SetDiskDraining& c) {
  const Member* old = state.members.find(c.node);
  if (old == nullptr) return member_not_found(c.node);
  if (old->is_draining(c.disk) == c.draining) return done(*old);
  Member member = *old;
  if (c.draining) {
    if (std::ranges::find(old->disks, c.disk) == old->disks.end()) {
      return {ResultCode::conflict, cat("member ", c.node, " has no disk ", c.disk), *old};
    }
    if (auto why = why_not_drainable(state, *old, c.disk))
      return {ResultCode::conflict, *why, *old};
    member.draining_disks.push_back(c.disk);
  } else {
    std::erase(member.draining_disks, c.disk);
  }
  member.changed_at = index;
  state.versions.members = index;
  store(state, member);
  return done(std::move(member));
}

CommandResult run(State& state, RaftIndex index, const Leaving& c) {
  const Member* old = state.members.find(c.id);
  if (old == nullptr) return member_not_found(c.id);
  if (auto why = not_under_drain(*old, c.drain_id); !why.empty()) {
    return {ResultCode::conflict, why, *old};
  }
  if (old->leaving) return done(*old);
  if (old->dead_mark != c.dead_mark) {
    return {ResultCode::conflict, cat("member ", c.id, " died or returned since it was checked"),
            *old};
  }
  if (auto partition = state.partition_naming(c.id)) {
    return {ResultCode::conflict,
            cat("member ", c.id, " still owns or receives ", to_string(*partition)), *old};
  }
  Member member = *old;
  member.leaving = true;
  member.changed_at = index;
  state.versions.members = index;
  store(state, member);
  return done(std::move(member));
}

CommandResult run(State& state, RaftIndex index, const RemoveMember& c) {
  if (state.tombstones.contains(c.id)) return done();
  const Member* old = state.members.find(c.id);
  if (old == nullptr) return member_not_found(c.id);
  if (auto why = not_under_drain(*old, c.drain_id); !why.empty()) {
    return {ResultCode::conflict, why, *old};
  }
  if (!old->leaving) {
    return {ResultCode::conflict, cat("member ", c.id, " is not leaving yet"), *old};
  }
  Member gone = *old;
  // Proof that the member is empty: `leaving` was set while no assignment named it, and no command
  // gives a partition to a leaving member.
  state.members.erase(c.id);
  const bool was_empty = !earlier_levels::tombstones_are_never_empty(state) &&
                         gone.status == MemberStatus::alive && is_outlived(state, gone);
  state.tombstones.put(std::make_shared<const Tombstone>(Tombstone{c.id, index, c.now, was_empty}));
  state.versions.members = index;
  return done(std::move(gone));
}

void distrust_first_disks(State& state, RaftIndex index) {
  if (state.topics.size() == 0) return;  // no WAL or mirror holds a message
  std::vector<Member> members;
  state.members.for_each([&](const auto& member) { members.push_back(*member); });
  for (Member& member : members) {
    member.first_disk_since = member.changed_at = state.versions.members = index;
    store(state, std::move(member));
  }
}

}  // namespace narad::metastore::commands
