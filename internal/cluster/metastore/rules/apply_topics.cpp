// Applies the commands that change topics, schemas and partition assignments.
#include <algorithm>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/apply_commands.h"
#include "internal/cluster/metastore/rules/earlier_levels.h"
#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "internal/cluster/metastore/rules/fault_rules.h"
#include "internal/cluster/metastore/rules/move_history.h"
#include "internal/cluster/metastore/rules/plan_tracking.h"
#include "internal/cluster/metastore/rules/protection_rules.h"
#include "internal/cluster/metastore/rules/replica_rules.h"
#include "internal/cluster/metastore/rules/retry_rules.h"
#include "internal/cluster/metastore/rules/topic_rules.h"
#include "internal/cluster/metastore/topic_settings.h"
#include "pkg/base/text.h"

namespace narad::metastore::commands {
namespace {

// Returns the first rule that the topic's settings violate, or an empty string.
std::string settings_problem(const State& state, const Topic& t) {
  if (t.partitions < 1 || t.partitions > kTopicPartitionsMax) {
    return cat("partitions must be between 1 and ", kTopicPartitionsMax);
  }
  // The minimum retention is checked by internal/frontend/api.
  if (t.retention_ms < 0) return "retention_ms must not be negative (0 keeps for ever)";
  if (t.visibility_timeout_ms < 0) return "visibility_timeout_ms must not be negative";
  if (t.max_in_flight_per_partition < 1) return "max_in_flight_per_partition must be at least 1";
  if (t.max_acked_ahead_per_partition < 1) {
    return "max_acked_ahead_per_partition must be at least 1";
  }
  if (t.tiered() && t.local_retention_ms < kLocalRetentionMillisMin) {
    return cat("local_retention_ms must be at least ", kLocalRetentionMillisMin, ", or 0");
  }
  if (t.retention_ms != 0 && t.local_retention_ms > t.retention_ms) {
    return cat("local_retention_ms (", t.local_retention_ms, ") must not exceed retention_ms (",
               t.retention_ms, "), which is the total");
  }
  if (t.keep_acked < kKeepAckedNone) return "keep_acked_ms must not be negative";
  if (t.max_backlog_messages < 0) return "max_backlog_messages must not be negative";
  if (t.max_size_bytes < 0) return "max_size_bytes must not be negative";
  if (t.max_in_flight_per_key < 0) return "max_in_flight_per_key must not be negative";
  if (t.max_rate_per_key < 0 || t.max_rate_per_key > kRatePerKeyMax)
    return "max_rate_per_key must be from 0 to 1000000";
  if (t.is_fair() && t.ordering.ordered) {
    return "an ordered topic takes none of fair, max_in_flight_per_key and max_rate_per_key: its "
           "keys already take turns, each with one consumer at a time";
  }
  // The object store has one start for a log, so its records cannot expire and stay.
  if (t.tiered() && t.retention_ms != 0 &&
      (t.keep_acked > t.retention_ms || t.keep_acked == kKeepAckedForever)) {
    return "keep_acked_ms of a tiered topic must not exceed retention_ms: raise the retention";
  }
  if (t.tiered() && state.store_id == 0) return "the cluster has no object store yet";
  if (const auto valid = check_ordering(t.ordering, t.partitions); !valid)
    return valid.error().text();
  return replication_problem(t);
}

// Returns the topics whose partitions hold the same records as those of `child`: its parent first,
// then the parent's replicas. There are none unless it is a child with its parent's partition
// count.
std::vector<const TopicRow*> other_copies(const State& state, const Topic& child) {
  const TopicRow* parent =
      child.role == TopicRole::child ? state.topics.find(child.parent) : nullptr;
  if (parent == nullptr || parent->topic.partitions != child.partitions) return {};
  std::vector<const TopicRow*> copies{parent};
  for (const TopicRow* replica : replicas_of(state, *parent)) {
    if (replica->topic.name != child.name) copies.push_back(replica);
  }
  return copies;
}

// Rates a node as the owner of one more copy of partition `p`; 0 is best. Sharing the parent's node
// is worse than sharing with all other copies, and a node that a copy is moving to is avoided too.
std::size_t sharing_cost(const std::vector<const TopicRow*>& copies, PartitionId p,
                         const std::string& node) {
  std::size_t cost = 0;
  for (const TopicRow* copy : copies) {
    if (p.value() >= copy->assignments.size()) continue;
    const Assignment& a = copy->assignments[p.value()];
    const std::size_t weight = copy == copies.front() ? 2 * copies.size() : 1;
    if (a.owner_node == node) cost += 2 * weight;
    if (a.target_node == node) cost += weight;
  }
  return cost;
}

// Creates the assignments that the row lacks. Partitions go round-robin to the members that can
// receive them (new_homes()), in id order, and round-robin to each member's disks. If there
// is no such member, they stay unassigned. A child's partition passes over the members that hold
// another copy of it, unless `nodes` names its owner. A replicated partition then gets its
// followers, and is never left unassigned.
void place(State& state, TopicRow& row, RaftIndex index, const std::vector<std::string>& nodes) {
  const std::vector<NewHome> receivers =
      row.topic.tiered() ? with_store(new_homes(state)) : new_homes(state);
  const std::vector<const TopicRow*> copies = other_copies(state, row.topic);
  while (row.assignments.size() < row.topic.partitions) {
    const PartitionId p(static_cast<std::uint32_t>(row.assignments.size()));
    Assignment& a = row.assignments.emplace_back();
    a.incarnation = row.topic.incarnation;
    a.changed_at = index;
    const bool replicated = row.topic.replicated();
    if (receivers.empty() && !replicated) continue;
    const auto cost = [&](const NewHome& r) -> std::size_t {
      const bool named = p.value() < nodes.size() && nodes[p.value()] == r.member->id;
      return named ? 0 : 1 + sharing_cost(copies, p, r.member->id);
    };
    if (!receivers.empty()) {
      const std::uint64_t turn = state.placed;
      const NewHome* best = &receivers[turn % receivers.size()];
      for (std::size_t i = 1; i < receivers.size(); ++i) {
        const NewHome& next = receivers[(turn + i) % receivers.size()];
        if (cost(next) < cost(*best)) best = &next;
      }
      a.owner_node = best->member->id;
      a.owner_disk = best->disks[turn / receivers.size() % best->disks.size()];
    }
    if (replicated) place_replicas(state, index, row.topic, a);
    ++state.placed;
  }
}

// Returns an error unless the topic, and the replica children that grow with it, have enough
// members for new partitions.
Result<void> check_room_to_grow(const State& state, const TopicRow& row) {
  for (const TopicRow* child : replicas_of(state, row)) {
    NARAD_TRY(check_room_for_replicas(state, child->topic));
  }
  return check_room_for_replicas(state, row.topic);
}

// Gives the replicas of a topic that has grown its new partition count.
void grow_replicas(State& state, RaftIndex index, const std::string& name) {
  const TopicRowPtr parent = state.topics.get(name);
  for (const TopicRow* old : replicas_of(state, *parent)) {
    TopicRow replica = *old;
    replica.topic.partitions = parent->topic.partitions;
    place(state, replica, index, {});
    store(state, std::move(replica), index);
  }
}

void add_schema(State& state, RaftIndex index, TopicRow row,
                std::shared_ptr<const SchemaVersion> version) {
  row.schemas.push_back(std::move(version));
  store(state, std::move(row), index);
}

// Marks the dead-letter topic as deleted in each topic that sends its dead letters there.
void unbind_dead_letter_topic(State& state, RaftIndex index, const Topic& deleted) {
  for (const TopicRowPtr& old : dead_letter_sources(state, deleted)) {
    TopicRow source = *old;
    source.topic.dead_letter_incarnation = Incarnation(0);
    store(state, std::move(source), index);
  }
}

void remember_deleted(State& state, DeletedTopic deleted) {
  state.deleted.put(std::make_shared<const DeletedTopic>(std::move(deleted)));
  if (state.deleted.size() <= kDeletedTopicsKept) return;
  const DeletedTopic* oldest = nullptr;
  state.deleted.for_each([&](const std::shared_ptr<const DeletedTopic>& d) {
    if (!d->has_objects && (oldest == nullptr || d->deleted_at < oldest->deleted_at))
      oldest = d.get();
  });
  if (oldest == nullptr) return;
  const std::string key = oldest->id;
  state.deleted.erase(key);
}

Result<void> annotate(Topic& topic, const AnnotationPatch& patch) {
  NARAD_TRY(topic.annotations, patched(std::move(topic.annotations), patch));
  return ok();
}

}  // namespace

std::optional<CommandResult> new_topic_row(const State& state, RaftIndex index,
                                           const CreateTopic& c, TopicRow& row) {
  if (auto name = validate_topic_name(c.name); !name) return invalid(name.error().text());
  if (c.incarnation.value() == 0) return invalid("incarnation must not be 0");
  row.topic.name = c.name;
  row.topic.incarnation = c.incarnation;
  row.topic.partitions = c.partitions;
  row.topic.created_at_s = c.created_at_s;
  copy_settings(c, row.topic);
  row.topic.fair = row.topic.is_fair();
  row.topic.min_in_sync = resolve_min_in_sync(c.min_in_sync, row.topic);
  if (auto problem = settings_problem(state, row.topic); !problem.empty()) return invalid(problem);
  if (c.schema && (c.schema->empty() || c.schema->size() > kSchemaBytesMax)) {
    return invalid(cat("schema must have 1 to ", kSchemaBytesMax, " bytes"));
  }
  if (const TopicRow* old = state.topics.find(c.name)) {
    return CommandResult{ResultCode::exists, "topic already exists", old->topic};
  }
  if (auto room = check_room_for_replicas(state, row.topic); !room) return refuse(room.error());
  if (c.check_letter_case) {
    if (auto unique = check_letter_case(state, c.name); !unique) return refuse(unique.error());
  }
  if (state.was_deleted(c.name, c.incarnation)) {
    return refuse(ResultCode::conflict,
                  "a deleted topic of this name had the same incarnation: retry with a new one");
  }
  if (auto set = set_retries(state, c.retries, row.topic); !set) return refuse(set.error());
  if (auto set = annotate(row.topic, {c.annotations}); !set) return refuse(set.error());
  if (c.schema) {
    if (!earlier_levels::first_schemas_are_unlimited(state)) {
      const auto fits = check_schema_room(state, nullptr, c.schema->size());
      if (!fits) return refuse(fits.error());
    }
    row.schemas.push_back(
        std::make_shared<const SchemaVersion>(SchemaVersion{1, *c.schema, index, c.strict_schema}));
  }
  return std::nullopt;
}

Topic store_new_topic(State& state, RaftIndex index, TopicRow row,
                      const std::vector<std::string>& nodes) {
  place(state, row, index, nodes);
  if (!row.schemas.empty()) state.versions.schemas = index;
  state.versions.topics = index;
  state.versions.assignments = index;
  Topic topic = row.topic;
  store(state, std::move(row), index);
  return topic;
}

CommandResult run(State& state, RaftIndex index, const CreateTopic& c) {
  TopicRow row;
  if (auto refusal = new_topic_row(state, index, c, row)) return std::move(*refusal);
  return done(store_new_topic(state, index, std::move(row), {}));
}

CommandResult run(State& state, RaftIndex index, const UpdateTopic& c) {
  const TopicRow* old = state.topics.find(c.name);
  if (old == nullptr) return topic_not_found();
  if (old->topic.incarnation != c.incarnation) return other_incarnation(old->topic);
  TopicRow row = *old;
  copy_settings(c, row.topic);
  if (auto allowed = check_protection_of_change(state, *old, row.topic); !allowed)
    return refuse(allowed.error());
  row.topic.fair = row.topic.is_fair();
  if (c.fair == false && row.topic.fair) return invalid(std::string(kLimitsNeedFair));
  if (c.owner && !c.owner->empty() && !state.users.contains(*c.owner)) {
    return invalid(cat("the new owner ", *c.owner, " is not a user: create it first"));
  }
  if (auto valid = patched(old->topic.ordering, c.ordering, row.topic.partitions); !valid)
    return refuse(valid.error());
  if (auto set = set_retries(state, c.retries, row.topic); !set) return refuse(set.error());
  if (auto set = annotate(row.topic, c.annotations); !set) return refuse(set.error());
  if (auto set = set_replication(state, *old, c, row.topic); !set) return refuse(set.error());
  const bool other_factor = row.topic.replication_factor != old->topic.replication_factor;
  const std::uint32_t before = row.topic.partitions;
  if (c.partitions) {
    if (row.topic.replica) {
      return refuse(ResultCode::conflict,
                    cat(c.name, " is a replica and grows with its parent: add partitions to ",
                        row.topic.parent));
    }
    if (row.topic.ordering.deduplicates()) {
      return refuse(ResultCode::conflict,
                    "a topic with a deduplication window keeps its partition count, because keys "
                    "would change their partitions: create a new topic");
    }
    if (*c.partitions <= before) {
      return invalid(cat("partitions can only grow: the topic has ", before));
    }
    if (auto room = check_room_to_grow(state, row); !room) return refuse(room.error());
    row.topic.partitions = *c.partitions;
  }

  if (auto problem = settings_problem(state, row.topic); !problem.empty()) return invalid(problem);
  if (row.topic == old->topic) return done(row.topic);
  for (const TopicRow* child : children_of(state, row)) {
    const auto covered = check_retention_covers(row.topic, child->topic.fanout_delay_ms);
    if (!covered) return refuse(covered.error().with_context(cat("child ", child->topic.name)));
  }
  if (c.partitions) {
    place(state, row, index, {});
    state.versions.assignments = index;
  }
  state.versions.topics = index;
  if (!other_factor) raise_pending_min_in_sync(state, index, row);
  store(state, std::move(row), index);
  if (other_factor) follow_factor(state, index, c.name);
  if (c.partitions) grow_replicas(state, index, c.name);
  return done(state.topics.find(c.name)->topic);
}

CommandResult run(State& state, RaftIndex, const StartExpiry& c) {
  if (state.expiry_since == UnixMillis(0)) state.expiry_since = c.now;
  return done();
}

CommandResult run(State& state, RaftIndex index, const DeleteTopic& c) {
  const TopicRow* old = state.topics.find(c.name);
  if (old == nullptr) return topic_not_found();
  if (old->topic.incarnation != c.incarnation) return other_incarnation(old->topic);
  if (auto allowed = check_protection_of_deletion(state, *old); !allowed)
    return refuse(allowed.error());
  Topic topic = old->topic;
  const bool has_objects =
      std::ranges::any_of(old->assignments, &RemoteLog::may_have_objects, &Assignment::remote);
  end_move_records(state, *old, index);
  remove_links(state, index, *old);
  if (!old->schemas.empty()) state.versions.schemas = index;
  state.versions.topics = index;
  state.versions.assignments = index;
  drop_plan_entries(state, index, c.name);
  state.topics.erase(c.name);
  unbind_dead_letter_topic(state, index, topic);
  remember_deleted(state, {deleted_id(topic.name, topic.incarnation), index, has_objects});
  return done(std::move(topic));
}

CommandResult run(State& state, RaftIndex index, const PutSchema& c) {
  const TopicRow* old = state.topics.find(c.name);
  if (old == nullptr) return topic_not_found();
  if (old->topic.incarnation != c.incarnation) return other_incarnation(old->topic);
  if (c.schema.empty() || c.schema.size() > kSchemaBytesMax) {
    return invalid(cat("schema must have 1 to ", kSchemaBytesMax, " bytes"));
  }
  if (old->topic.role == TopicRole::child) {
    return refuse(ResultCode::conflict,
                  "cannot change the schema of a child topic: it uses its parent's schema");
  }
  const std::uint64_t next = old->schemas.size() + 1;
  if (c.version != next) {
    const std::string text =
        cat("the schema of ", c.name, " was changed concurrently: the next version is ", next);
    if (old->schemas.empty()) return refuse(ResultCode::conflict, text);
    return {ResultCode::conflict, text, *old->schema()};
  }
  const std::vector<const TopicRow*> children = children_of(state, *old);
  if (!earlier_levels::topics_have_no_schema_limit(state)) {
    const auto fits = check_schema_room(state, old, c.schema.size());
    if (!fits) return refuse(fits.error());
  } else if (!children.empty()) {
    const auto fits = check_schema_budget(state, c.schema.size() * (children.size() + 1));
    if (!fits) return refuse(fits.error());
  }
  const auto version =
      std::make_shared<const SchemaVersion>(SchemaVersion{c.version, c.schema, index, c.strict});
  for (const TopicRow* child : children) add_schema(state, index, *child, version);
  add_schema(state, index, *old, version);
  state.versions.schemas = index;
  return done(*version);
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
  if (auto why = why_faulty(*member, c.disk); !why.empty()) {
    return {ResultCode::conflict, std::move(why), *member};
  }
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
  if (member->is_draining(c.disk)) {
    return {ResultCode::conflict, cat("disk ", c.disk, " of member ", c.node, " is draining"),
            *member};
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
  if (c.version != RaftIndex(0) && c.version != current.changed_at) {
    return {ResultCode::conflict,
            cat("the assignment of ", to_string(tp), " changed while its log was being created"),
            AssignmentRow{tp, current}};
  }
  const Member* owner = state.members.find(c.node);
  if (owner != nullptr && owner->held() && !current.replicated()) {
    // An operator was told that this member is safe to stop, so it must not acquire the only copy.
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

CommandResult run(State& state, RaftIndex, const RememberDeletion& c) {
  const std::optional<MessageId> id = parse_message_id(c.message_id);
  if (!id || c.before <= UnixMillis(0))
    return refuse(Error(Errc::invalid_argument, "a deletion needs a message id and a time"));
  state.deletions.put(
      std::make_shared<const Deletion>(Deletion{deletion_key(c.incarnation, *id), c.before}));
  return done();
}

}  // namespace narad::metastore::commands
