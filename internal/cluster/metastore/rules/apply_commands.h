#pragma once
// The implementation of apply(): one run() overload for each command, and the helpers that they
// share. Only the apply*.cpp files include this header.
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::metastore::commands {

// apply_topics.cpp
CommandResult run(State& state, RaftIndex index, const CreateTopic& c);
CommandResult run(State& state, RaftIndex index, const UpdateTopic& c);
CommandResult run(State& state, RaftIndex index, const StartExpiry& c);
CommandResult run(State& state, RaftIndex index, const RememberDeletion& c);
CommandResult run(State& state, RaftIndex index, const DeleteTopic& c);
CommandResult run(State& state, RaftIndex index, const PutSchema& c);
CommandResult run(State& state, RaftIndex index, const AssignPartition& c);
CommandResult run(State& state, RaftIndex index, const MarkUsed& c);
// The two steps of creating a topic. The first fills in `row` without assignments, or returns the
// refusal. The second places the partitions (`nodes` is CreateChild::nodes) and stores the row.
std::optional<CommandResult> new_topic_row(const State& state, RaftIndex index,
                                           const CreateTopic& c, TopicRow& row);
Topic store_new_topic(State& state, RaftIndex index, TopicRow row,
                      const std::vector<std::string>& nodes);

// apply_fanout.cpp
CommandResult run(State& state, RaftIndex index, const AttachChild& c);
CommandResult run(State& state, RaftIndex index, const CreateChild& c);
CommandResult run(State& state, RaftIndex index, const DetachChild& c);
// Takes a deleted topic off its parent, or makes its children standalone.
void remove_links(State& state, RaftIndex index, const TopicRow& deleted);
enum class OldRecords : std::uint8_t { kept, given_up };
// Sets the partition's attach offset to 0 in every child of its topic. Called when the partition
// may lose the end of its log. If it keeps old records, each child remembers its former offset.
// REQUIRES: the topic exists.
void zero_attach_offsets(State& state, RaftIndex index, const TopicPartition& partition,
                         OldRecords records);
// Marks as lost each attach offset that may have been set to 0 and forgotten. See earlier_levels.h.
void distrust_zero_attach_offsets(State& state, RaftIndex index);

// apply_moves.cpp
CommandResult run(State& state, RaftIndex index, const SetTarget& c);
CommandResult run(State& state, RaftIndex index, const ArmFreeze& c);
CommandResult run(State& state, RaftIndex index, const VoidFreeze& c);
CommandResult run(State& state, RaftIndex index, const CompleteMove& c);
CommandResult run(State& state, RaftIndex index, const ForcePromote& c);
CommandResult run(State& state, RaftIndex index, const ClearTarget& c);
CommandResult run(State& state, RaftIndex index, const ResetPartition& c);
CommandResult run(State& state, RaftIndex index, const SetMoveRate& c);
CommandResult run(State& state, RaftIndex index, const PauseMove& c);
CommandResult run(State& state, RaftIndex index, const PauseMoves& c);

// apply_replicas.cpp
CommandResult run(State& state, RaftIndex index, const ChangeReplicas& c);
CommandResult run(State& state, RaftIndex index, const PromoteReplica& c);
// SetTarget for a replicated partition.
CommandResult move_replicas(State& state, RaftIndex index, const SetTarget& c);
// Adapts the assignments of a topic whose replication factor has just changed.
void follow_factor(State& state, RaftIndex index, const std::string& topic);

// apply_members.cpp
CommandResult run(State& state, RaftIndex index, const HoldMember& c);
CommandResult run(State& state, RaftIndex index, const ReleaseMember& c);
CommandResult run(State& state, RaftIndex index, const RegisterMember& c);
CommandResult run(State& state, RaftIndex index, const Heartbeats& c);
CommandResult run(State& state, RaftIndex index, const MarkDead& c);
CommandResult run(State& state, RaftIndex index, const SetDraining& c);
CommandResult run(State& state, RaftIndex index, const SetDiskDraining& c);
CommandResult run(State& state, RaftIndex index, const Leaving& c);
CommandResult run(State& state, RaftIndex index, const RemoveMember& c);

// apply_plans.cpp
CommandResult run(State& state, RaftIndex index, const RecordPlanPart& c);
CommandResult run(State& state, RaftIndex index, const QueuePlanPart& c);
CommandResult run(State& state, RaftIndex index, const StartPlanEntry& c);
CommandResult run(State& state, RaftIndex index, const EndPlanEntries& c);
CommandResult run(State& state, RaftIndex index, const CancelPlan& c);
CommandResult run(State& state, RaftIndex index, const SetPlanRate& c);
CommandResult run(State& state, RaftIndex index, const SetPins& c);

// apply_redrives.cpp
CommandResult run(State& state, RaftIndex index, const StartRedrive& c);
CommandResult run(State& state, RaftIndex index, const AdvanceRedrive& c);
CommandResult run(State& state, RaftIndex index, const CancelRedrive& c);

// apply_tiering.cpp
CommandResult run(State& state, RaftIndex index, const SetStoreId& c);
CommandResult run(State& state, RaftIndex index, const SetRemoteLog& c);
CommandResult run(State& state, RaftIndex index, const ForgetObjects& c);
CommandResult run(State& state, RaftIndex index, const PulseStore& c);
CommandResult run(State& state, RaftIndex index, const ClaimStore& c);
CommandResult run(State& state, RaftIndex index, const AdoptTopic& c);

// apply_users.cpp
CommandResult run(State& state, RaftIndex index, const CreateUser& c);
CommandResult run(State& state, RaftIndex index, const SetUserGrants& c);
CommandResult run(State& state, RaftIndex index, const SetUserPassword& c);
CommandResult run(State& state, RaftIndex index, const AddAccessKey& c);
CommandResult run(State& state, RaftIndex index, const RemoveAccessKey& c);
CommandResult run(State& state, RaftIndex index, const DeleteUser& c);

inline CommandResult refuse(ResultCode code, std::string text, ErrorReason reason = {}) {
  return {code, std::move(text), std::monostate{}, std::string(reason.name)};
}
// For an invalid_argument or conflict error of a rule.
inline CommandResult refuse(const Error& error) {
  return {error.code() == Errc::conflict ? ResultCode::conflict : ResultCode::invalid, error.text(),
          std::monostate{}, reasons::encode(error)};
}
inline CommandResult invalid(std::string text) {
  return refuse(ResultCode::invalid, std::move(text));
}
inline CommandResult done() { return {}; }
template <class Row>
CommandResult done(Row row) {
  return {ResultCode::done, {}, std::move(row)};
}

inline CommandResult topic_not_found() {
  return refuse(ResultCode::not_found, "topic not found", reasons::kTopicNotFound);
}
inline CommandResult member_not_found(std::string_view id) {
  return refuse(ResultCode::not_found, cat("member not found: ", id));
}
inline CommandResult other_incarnation(const Topic& topic) {
  return {ResultCode::conflict,
          cat("topic ", topic.name, " was deleted and created again (it is now incarnation ",
              to_hex16(topic.incarnation.value()), ")"),
          topic};
}

inline std::string describe(const TopicPartition& tp, const Assignment& a) {
  return a.owner_node.empty()
             ? cat(to_string(tp), " is not assigned")
             : cat(to_string(tp), " is owned by ", a.owner_node, " on disk ", a.owner_disk);
}

inline void store(State& state, TopicRow row, RaftIndex index) {
  row.changed_at = index;
  state.topics.put(std::make_shared<const TopicRow>(std::move(row)));
}
inline void store(State& state, Member member) {
  state.members.put(std::make_shared<const Member>(std::move(member)));
}

// The assignment that a command refers to, or the refusal if it does not exist.
struct Place {
  const TopicRow* row = nullptr;
  const Assignment* now = nullptr;
  TopicPartition tp;
  std::optional<CommandResult> refusal;
};
template <class C>
Place place_of(const State& state, const C& c) {
  Place p;
  p.tp = TopicPartition{c.name, c.partition};
  p.row = state.topics.find(c.name);
  if (p.row == nullptr) {
    p.refusal = topic_not_found();
  } else if (p.row->topic.incarnation != c.incarnation) {
    p.refusal = other_incarnation(p.row->topic);
  } else if (c.partition.value() >= p.row->assignments.size()) {
    p.refusal = refuse(ResultCode::not_found, cat("no such partition: ", to_string(p.tp)));
  } else {
    p.now = &p.row->assignments[c.partition.value()];
  }
  return p;
}
inline CommandResult conflict_with(const Place& p, std::string why) {
  return {ResultCode::conflict, cat(to_string(p.tp), ": ", why), AssignmentRow{p.tp, *p.now}};
}
inline CommandResult unchanged(const Place& p) { return done(AssignmentRow{p.tp, *p.now}); }

// Stores the changed assignment.
inline CommandResult put(State& state, const Place& p, RaftIndex index, Assignment a) {
  TopicRow row = *p.row;
  a.changed_at = index;
  AssignmentRow result{p.tp, a};
  row.assignments[p.tp.partition.value()] = std::move(a);
  state.versions.assignments = index;
  store(state, std::move(row), index);
  return done(std::move(result));
}

// Treats the first disk of every member as replaced, because nothing has recorded which ones were.
void distrust_first_disks(State& state, RaftIndex index);

}  // namespace narad::metastore::commands
