// Applies the commands that link and unlink fan-out children, and keeps the links valid when other
// commands change a parent or a child.
#include <algorithm>

#include "internal/cluster/metastore/rules/apply_commands.h"
#include "internal/cluster/metastore/rules/earlier_levels.h"
#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "internal/cluster/metastore/rules/protection_rules.h"
#include "internal/cluster/metastore/rules/retry_rules.h"

namespace narad::metastore::commands {
namespace {

std::optional<CommandResult> refuse_offsets(const TopicRow& parent, const NewLink& link) {
  if (link.offsets.size() != link.owned_by_move.size() ||
      link.offsets.size() > parent.assignments.size()) {
    return invalid("a link needs one offset and one ownership for each partition of the parent");
  }
  // After a reset or a force-promote, new records may lie below an offset that was read before it,
  // and a cursor that began there would skip them.
  for (std::size_t p = 0; p < link.offsets.size(); ++p) {
    if (link.offsets[p] == Offset(0)) continue;
    if (parent.assignments[p].owned_by_move == link.owned_by_move[p]) continue;
    return refuse(ResultCode::conflict,
                  cat(link.parent, "/", p, " changed its owner after its offsets were read"));
  }
  return std::nullopt;
}

// Returns why the link cannot be made from `parent`, which may be null, to `child`.
std::optional<CommandResult> refuse_link(const State& state, const TopicRow* parent,
                                         const TopicRow& child, const NewLink& link) {
  if (parent == nullptr) {
    return refuse(ResultCode::not_found, cat("parent topic not found: ", link.parent),
                  reasons::kTopicNotFound);
  }
  if (parent->topic.incarnation != link.parent_incarnation) return other_incarnation(parent->topic);
  if (auto allowed = check_link(state, *parent, &child, link.delay_ms); !allowed) {
    return refuse(allowed.error());
  }
  const auto kept = check_link_keeps_dead_letters(state, parent->topic, child.topic, link.delay_ms);
  if (!kept) return refuse(kept.error());
  return refuse_offsets(*parent, link);
}

// Fills in the child's side of the link. The caller stores the child.
void link_child(State& state, RaftIndex index, const TopicRow& parent, TopicRow& child,
                const NewLink& link) {
  Topic& topic = child.topic;
  topic.role = TopicRole::child;
  topic.parent = link.parent;
  topic.attach_epoch = to_hex16(link.epoch);
  topic.fanout_delay_ms = link.delay_ms;
  topic.attach_offsets = link.offsets;
  topic.attach_offsets.resize(parent.topic.partitions, Offset(0));
  topic.former_attach_offsets.clear();
  if (!child.schemas.empty()) return;
  for (const auto& schema : parent.schemas) {
    child.schemas.push_back(std::make_shared<const SchemaVersion>(
        SchemaVersion{schema->version, schema->text, index, schema->strict}));
    state.versions.schemas = index;
  }
}

// Stores the parent's side of the link, and returns the parent.
Topic link_parent(State& state, RaftIndex index, TopicRow parent, const std::string& child) {
  parent.topic.role = TopicRole::parent;
  parent.topic.children.push_back(child);
  Topic topic = parent.topic;
  state.versions.topics = index;
  store(state, std::move(parent), index);
  return topic;
}

void unlink_child(State& state, RaftIndex index, TopicRow child) {
  Topic& topic = child.topic;
  topic.role = TopicRole::standalone;
  topic.parent.clear();
  topic.attach_epoch.clear();
  topic.attach_offsets.clear();
  topic.former_attach_offsets.clear();
  topic.fanout_delay_ms = 0;
  topic.replica = false;
  store(state, std::move(child), index);
}

void unlink_parent(State& state, RaftIndex index, const Topic& child) {
  const TopicRow* old = state.topics.find(child.parent);
  if (old == nullptr) return;
  TopicRow parent = *old;
  std::erase(parent.topic.children, child.name);
  if (parent.topic.children.empty()) parent.topic.role = TopicRole::standalone;
  store(state, std::move(parent), index);
}

// No attach offset was beyond the end that the log has later, so that end can stand in for it.
CommandResult store_replacements(State& state, RaftIndex index, const TopicRow& parent,
                                 TopicRow child, const NewLink& link) {
  if (auto refusal = refuse_offsets(parent, link)) return std::move(*refusal);
  std::vector<Offset>& former = child.topic.former_attach_offsets;
  for (std::size_t p = 0; p < std::min(former.size(), link.offsets.size()); ++p) {
    if (former[p] == kLostAttachOffset) former[p] = link.offsets[p];
  }
  Topic unchanged = parent.topic;
  state.versions.topics = index;
  store(state, std::move(child), index);
  return done(std::move(unchanged));
}

}  // namespace

void remove_links(State& state, RaftIndex index, const TopicRow& deleted) {
  if (deleted.topic.role == TopicRole::child) unlink_parent(state, index, deleted.topic);
  for (const TopicRow* child : children_of(state, deleted)) unlink_child(state, index, *child);
}

void zero_attach_offsets(State& state, RaftIndex index, const TopicPartition& partition,
                         OldRecords records) {
  const TopicRowPtr parent = state.topics.get(partition.topic);
  const PartitionId p = partition.partition;
  const bool remembers =
      records == OldRecords::kept && !earlier_levels::attach_offsets_are_forgotten(state);
  for (const TopicRow* old : children_of(state, *parent)) {
    if ((remembers ? old->topic.attach_offset(p) : old->topic.copied_from(p)) == Offset(0))
      continue;
    TopicRow child = *old;
    std::vector<Offset>& former = child.topic.former_attach_offsets;
    if (remembers) former.resize(child.topic.attach_offsets.size(), Offset(0));
    if (p.value() < former.size())
      former[p.value()] = remembers ? old->topic.attach_offset(p) : Offset(0);
    child.topic.attach_offsets[p.value()] = Offset(0);
    state.versions.topics = index;
    store(state, std::move(child), index);
  }
}

void distrust_zero_attach_offsets(State& state, RaftIndex index) {
  std::vector<TopicRow> changed;
  state.topics.for_each([&](const TopicRowPtr& row) {
    const std::vector<Offset>& offsets = row->topic.attach_offsets;
    std::vector<Offset> former;
    for (std::size_t p = 0; p < offsets.size(); ++p) {
      const Assignment& a = state.topics.find(row->topic.parent)->assignments[p];
      // A force-promote and a reset raise the freeze epoch, as does every move of one copy.
      if (offsets[p] != Offset(0) || (a.promoted_epoch == RaftIndex(0) && a.freeze_epoch == 0))
        continue;
      former.resize(offsets.size(), Offset(0));
      former[p] = kLostAttachOffset;
    }
    if (!former.empty()) changed.emplace_back(*row).topic.former_attach_offsets = std::move(former);
  });
  for (TopicRow& child : changed) {
    state.versions.topics = index;
    store(state, std::move(child), index);
  }
}

CommandResult run(State& state, RaftIndex index, const AttachChild& c) {
  const TopicRow* old = state.topics.find(c.name);
  if (old == nullptr) return refuse(ResultCode::not_found, cat("child topic not found: ", c.name));
  if (old->topic.incarnation != c.incarnation) return other_incarnation(old->topic);
  const TopicRow* parent = state.topics.find(c.link.parent);
  if (parent != nullptr && old->topic.parent == c.link.parent &&
      old->topic.attach_epoch == to_hex16(c.link.epoch)) {
    if (c.replaces == old->topic.attach_epoch && !earlier_levels::attach_offsets_stay_lost(state))
      return store_replacements(state, index, *parent, *old, c.link);
    return done(parent->topic);
  }
  if (!c.replaces.empty()) {
    if (parent == nullptr || parent->topic.incarnation != c.link.parent_incarnation ||
        old->topic.parent != c.link.parent || old->topic.attach_epoch != c.replaces) {
      return refuse(ResultCode::conflict, cat("the link of ", c.name, " has changed meanwhile"));
    }
    if (c.link.delay_ms != old->topic.fanout_delay_ms) return invalid("the delay cannot change");
    if (!earlier_levels::skips_ignore_protection(state)) {
      const auto allowed = check_protection_of_skipping(state, old->topic);
      if (!allowed) return refuse(allowed.error());
    }
    if (auto refusal = refuse_offsets(*parent, c.link)) return std::move(*refusal);
    Topic unchanged = parent->topic;
    TopicRow child = *old;
    link_child(state, index, *parent, child, c.link);
    state.versions.topics = index;
    store(state, std::move(child), index);
    return done(std::move(unchanged));
  }
  if (auto refusal = refuse_link(state, parent, *old, c.link)) return std::move(*refusal);
  TopicRow child = *old;
  link_child(state, index, *parent, child, c.link);
  store(state, std::move(child), index);
  return done(link_parent(state, index, *parent, c.name));
}

CommandResult run(State& state, RaftIndex index, const CreateChild& c) {
  TopicRow child;
  if (auto refusal = new_topic_row(state, index, c.topic, child)) return std::move(*refusal);
  const TopicRow* parent = state.topics.find(c.link.parent);
  if (auto refusal = refuse_link(state, parent, child, c.link)) return std::move(*refusal);
  if (c.replica && c.link.delay_ms != 0) return invalid("a replica cannot have a delay");
  if (c.replica && c.topic.partitions != parent->topic.partitions) {
    return refuse(ResultCode::conflict,
                  cat("a replica must have as many partitions as its parent, and ", c.link.parent,
                      " has ", parent->topic.partitions, ": leave out the partition count"));
  }
  if (c.replica && c.topic.ordering != Ordering() && c.topic.ordering != parent->topic.ordering) {
    return refuse(
        ResultCode::conflict,
        "a replica has its parent's settings for order and deduplication: leave them out");
  }
  if (c.replica) child.topic.ordering = parent->topic.ordering;
  link_child(state, index, *parent, child, c.link);
  child.topic.replica = c.replica;
  Topic topic = store_new_topic(state, index, std::move(child), c.nodes);
  link_parent(state, index, *parent, topic.name);
  return done(std::move(topic));
}

CommandResult run(State& state, RaftIndex index, const DetachChild& c) {
  const TopicRowPtr child = state.topics.get(c.name);
  if (child == nullptr) {
    return refuse(ResultCode::not_found, cat("child topic not found: ", c.name));
  }
  if (child->topic.incarnation != c.incarnation) return other_incarnation(child->topic);
  if (child->topic.role != TopicRole::child || child->topic.attach_epoch != c.attach_epoch) {
    return refuse(ResultCode::not_found, cat(c.name, " was already detached"));
  }
  if (auto allowed = check_protection_of_detaching(state, child->topic); !allowed)
    return refuse(allowed.error());
  unlink_parent(state, index, child->topic);
  unlink_child(state, index, *child);
  state.versions.topics = index;
  return done();
}

}  // namespace narad::metastore::commands
