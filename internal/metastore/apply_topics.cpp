// Applies the commands that change topics, schemas and partition assignments.
#include <algorithm>

#include "internal/metastore/apply.h"
#include "internal/metastore/apply_commands.h"
#include "internal/metastore/move_history.h"
#include "pkg/base/text.h"

namespace narad::metastore::commands {
namespace {

// Returns the first rule that the topic's settings violate, or an empty string.
std::string settings_problem(const Topic& t) {
  if (t.partitions < 1 || t.partitions > kTopicPartitionsMax) {
    return cat("partitions must be between 1 and ", kTopicPartitionsMax);
  }
  // The minimum retention is checked by internal/api.
  if (t.retention_ms < 0) return "retention_ms must not be negative (0 keeps for ever)";
  if (t.visibility_timeout_ms < 0) return "visibility_timeout_ms must not be negative";
  if (t.max_in_flight_per_partition < 1) return "max_in_flight_per_partition must be at least 1";
  if (t.max_acked_ahead_per_partition < 1) {
    return "max_acked_ahead_per_partition must be at least 1";
  }
  return {};
}

// Creates row.assignments from `first` on. Partitions go round-robin to the members that can
// receive them (Member::receives()), in id order, and round-robin to each member's disks. If there
// is no such member, they stay unassigned.
void place(State& state, TopicRow& row, std::uint32_t first, RaftIndex index) {
  std::vector<const Member*> receivers;
  state.members.for_each([&](const std::shared_ptr<const Member>& m) {
    if (m->receives()) receivers.push_back(m.get());
  });
  row.assignments.resize(row.topic.partitions);
  for (std::uint32_t p = first; p < row.topic.partitions; ++p) {
    Assignment& a = row.assignments[p];
    a.incarnation = row.topic.incarnation;
    a.changed_at = index;
    if (receivers.empty()) continue;
    const std::uint64_t turn = state.placed++;
    const Member& member = *receivers[turn % receivers.size()];
    a.owner_node = member.id;
    a.owner_disk = member.disks[turn / receivers.size() % member.disks.size()];
  }
}

void remember_deleted(State& state, const Topic& topic, RaftIndex index) {
  state.deleted.put(std::make_shared<const DeletedTopic>(
      DeletedTopic{deleted_id(topic.name, topic.incarnation), index}));
  if (state.deleted.size() <= kDeletedTopicsKept) return;
  const DeletedTopic* oldest = nullptr;
  state.deleted.for_each([&](const std::shared_ptr<const DeletedTopic>& d) {
    if (oldest == nullptr || d->deleted_at < oldest->deleted_at) oldest = d.get();
  });
  const std::string key = oldest->id;
  state.deleted.erase(key);
}

}  // namespace

CommandResult run(State& state, RaftIndex index, const CreateTopic& c) {
  if (auto name = validate_topic_name(c.name); !name) return invalid(name.error().text());
  if (c.incarnation.value() == 0) return invalid("incarnation must not be 0");
  TopicRow row;
  row.topic.name = c.name;
  row.topic.incarnation = c.incarnation;
  row.topic.partitions = c.partitions;
  row.topic.retention_ms = c.retention_ms;
  row.topic.visibility_timeout_ms = c.visibility_timeout_ms;
  row.topic.max_in_flight_per_partition = c.max_in_flight_per_partition;
  row.topic.max_acked_ahead_per_partition = c.max_acked_ahead_per_partition;
  row.topic.created_at_s = c.created_at_s;
  row.topic.owner = c.owner;
  if (auto problem = settings_problem(row.topic); !problem.empty()) return invalid(problem);
  if (c.schema && (c.schema->empty() || c.schema->size() > kSchemaBytesMax)) {
    return invalid(cat("schema must have 1 to ", kSchemaBytesMax, " bytes"));
  }
  if (const TopicRow* old = state.topics.find(c.name)) {
    return {ResultCode::exists, "topic already exists", old->topic};
  }
  if (state.was_deleted(c.name, c.incarnation)) {
    return refuse(ResultCode::conflict,
                  "a deleted topic of this name had the same incarnation: retry with a new one");
  }
  if (c.schema) {
    row.schemas.push_back(
        std::make_shared<const SchemaVersion>(SchemaVersion{1, *c.schema, index}));
    state.versions.schemas = index;
  }
  place(state, row, 0, index);
  state.versions.topics = index;
  state.versions.assignments = index;
  Topic topic = row.topic;
  store(state, std::move(row), index);
  return done(std::move(topic));
}

CommandResult run(State& state, RaftIndex index, const UpdateTopic& c) {
  const TopicRow* old = state.topics.find(c.name);
  if (old == nullptr) return topic_not_found();
  if (old->topic.incarnation != c.incarnation) return other_incarnation(old->topic);
  TopicRow row = *old;
  if (c.retention_ms) row.topic.retention_ms = *c.retention_ms;
  if (c.visibility_timeout_ms) row.topic.visibility_timeout_ms = *c.visibility_timeout_ms;
  if (c.max_in_flight_per_partition) {
    row.topic.max_in_flight_per_partition = *c.max_in_flight_per_partition;
  }
  if (c.max_acked_ahead_per_partition) {
    row.topic.max_acked_ahead_per_partition = *c.max_acked_ahead_per_partition;
  }
  const std::uint32_t before = row.topic.partitions;
  if (c.partitions) {
    if (*c.partitions <= before) {
      return invalid(cat("partitions can only grow: the topic has ", before));
    }
    row.topic.partitions = *c.partitions;
  }
  if (auto problem = settings_problem(row.topic); !problem.empty()) return invalid(problem);
  if (row.topic == old->topic) return done(row.topic);
  if (c.partitions) {
    place(state, row, before, index);
    state.versions.assignments = index;
  }
  state.versions.topics = index;
  Topic topic = row.topic;
  store(state, std::move(row), index);
  return done(std::move(topic));
}

CommandResult run(State& state, RaftIndex index, const DeleteTopic& c) {
  const TopicRow* old = state.topics.find(c.name);
  if (old == nullptr) return topic_not_found();
  if (old->topic.incarnation != c.incarnation) return other_incarnation(old->topic);
  Topic topic = old->topic;
  end_move_records(state, *old, index);
  if (!old->schemas.empty()) state.versions.schemas = index;
  state.versions.topics = index;
  state.versions.assignments = index;
  state.topics.erase(c.name);
  remember_deleted(state, topic, index);
  return done(std::move(topic));
}

CommandResult run(State& state, RaftIndex index, const PutSchema& c) {
  const TopicRow* old = state.topics.find(c.name);
  if (old == nullptr) return topic_not_found();
  if (old->topic.incarnation != c.incarnation) return other_incarnation(old->topic);
  if (c.schema.empty() || c.schema.size() > kSchemaBytesMax) {
    return invalid(cat("schema must have 1 to ", kSchemaBytesMax, " bytes"));
  }
  const std::uint64_t next = old->schemas.size() + 1;
  if (c.version != next) {
    const std::string text =
        cat("the schema of ", c.name, " was changed concurrently: the next version is ", next);
    if (old->schemas.empty()) return refuse(ResultCode::conflict, text);
    return {ResultCode::conflict, text, *old->schema()};
  }
  TopicRow row = *old;
  SchemaVersion version{c.version, c.schema, index};
  row.schemas.push_back(std::make_shared<const SchemaVersion>(version));
  state.versions.schemas = index;
  store(state, std::move(row), index);
  return done(std::move(version));
}

CommandResult run(State& state, RaftIndex index, const AssignPartition& c) {
  const TopicPartition tp{c.name, c.partition};
  const TopicRow* old = state.topics.find(c.name);
  if (old == nullptr) return topic_not_found();
  if (old->topic.incarnation != c.incarnation) return other_incarnation(old->topic);
  if (c.partition.value() >= old->assignments.size()) {
    return refuse(ResultCode::not_found, cat("no such partition: ", to_string(tp)));
  }
  const Assignment& current = old->assignments[c.partition.value()];
  if (!state.needs_home(current)) {
    return {ResultCode::conflict, describe(tp, current), AssignmentRow{tp, current}};
  }
  const Member* member = state.members.find(c.node);
  if (member == nullptr) return member_not_found(c.node);
  if (!member->receives()) {
    return {ResultCode::conflict,
            cat("member ", c.node, " cannot take partitions: it is ",
                member->status == MemberStatus::dead ? "dead"
                : member->held()                     ? "held for a stop"
                                                     : "draining"),
            *member};
  }
  if (std::find(member->disks.begin(), member->disks.end(), c.disk) == member->disks.end()) {
    return {ResultCode::conflict, cat("member ", c.node, " has no disk ", c.disk), *member};
  }
  TopicRow row = *old;
  Assignment& a = row.assignments[c.partition.value()];
  a.owner_node = c.node;
  a.owner_disk = c.disk;
  a.changed_at = index;
  ++state.placed;
  AssignmentRow result{tp, a};
  state.versions.assignments = index;
  store(state, std::move(row), index);
  return done(std::move(result));
}

CommandResult run(State& state, RaftIndex index, const MarkUsed& c) {
  const TopicPartition tp{c.name, c.partition};
  const TopicRow* old = state.topics.find(c.name);
  if (old == nullptr) return topic_not_found();
  if (old->topic.incarnation != c.incarnation) return other_incarnation(old->topic);
  if (c.partition.value() >= old->assignments.size()) {
    return refuse(ResultCode::not_found, cat("no such partition: ", to_string(tp)));
  }
  const Assignment& current = old->assignments[c.partition.value()];
  if (current.owner_node.empty() || current.owner_node != c.node || current.owner_disk != c.disk) {
    return {ResultCode::conflict, describe(tp, current), AssignmentRow{tp, current}};
  }
  if (current.log != c.log) {
    return {ResultCode::conflict, cat(to_string(tp), " was reset by entry ", current.reset_id),
            AssignmentRow{tp, current}};
  }
  if (current.used) return done(AssignmentRow{tp, current});
  if (const Member* owner = state.members.find(c.node); owner != nullptr && owner->held()) {
    // An operator was told that this member is safe to stop, so it must not acquire data.
    return {ResultCode::conflict,
            cat(to_string(tp), " will be reassigned: its owner ", c.node, " is held for a stop"),
            AssignmentRow{tp, current}};
  }
  TopicRow row = *old;
  Assignment& a = row.assignments[c.partition.value()];
  a.used = true;
  a.changed_at = index;
  AssignmentRow result{tp, a};
  state.versions.assignments = index;
  store(state, std::move(row), index);
  return done(std::move(result));
}

}  // namespace narad::metastore::commands
