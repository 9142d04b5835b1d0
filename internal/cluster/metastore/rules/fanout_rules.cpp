#include "internal/cluster/metastore/rules/fanout_rules.h"

#include <algorithm>
#include <limits>

#include "internal/cluster/metastore/rules/earlier_levels.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"
#include "pkg/jsonschema/equality.h"

namespace narad::metastore {
namespace {

Error link_conflict(std::string text) { return {Errc::conflict, std::move(text)}; }

// Returns a text that is equal for two documents exactly when they are equal as JSON values, or
// nothing if `text` is not JSON.
std::optional<std::string> canonical(const std::string& text, jsonschema::Precision precision) {
  const auto document = json::Document::parse(text, json::kBodyDepthMax);
  if (!document) return std::nullopt;
  std::string out;
  jsonschema::append_canonical(out, document.value().root(), precision,
                               std::numeric_limits<std::uint32_t>::max());
  return out;
}

bool same_json(const std::string& a, const std::string& b, jsonschema::Precision precision) {
  if (a == b) return true;
  const auto first = canonical(a, precision);
  return first && first == canonical(b, precision);
}

std::uint64_t schema_bytes(const TopicRow& row) {
  std::uint64_t bytes = 0;
  for (const auto& schema : row.schemas) bytes += schema->text.size();
  return bytes;
}

Result<void> check_roles(const Topic& parent, const Topic* child) {
  if (parent.role == TopicRole::child) {
    return link_conflict(cat(parent.name, " is a child of ", parent.parent,
                             ", and a child cannot have children: use ", parent.parent,
                             " as the parent"));
  }
  if (child != nullptr && child->role == TopicRole::parent) {
    return link_conflict(
        cat(child->name, " has children, so it cannot be a child: detach them first"));
  }
  if (child != nullptr && child->role == TopicRole::child) {
    return link_conflict(cat(child->name, " is already a child of ", child->parent,
                             child->parent == parent.name ? "" : ": detach it first"));
  }
  if (parent.children.size() >= kChildrenMax) {
    return link_conflict(
        cat(parent.name, " already has ", kChildrenMax, " children, which is the limit"));
  }
  return ok();
}

// REQUIRES: the child has a schema.
Result<void> check_same_schemas(const State& state, const TopicRow& parent, const TopicRow& child) {
  const auto precision = earlier_levels::schemas_compare_floats(state)
                             ? jsonschema::Precision::floats
                             : jsonschema::Precision::exact;
  const auto differ = [&](std::string_view how) {
    return link_conflict(cat("the schemas of ", parent.topic.name, " and ", child.topic.name,
                             " differ (", how,
                             "): a child must have no schema, or the same versions as its parent"));
  };
  if (parent.schemas.empty()) return differ("the parent has none");
  if (parent.schemas.size() != child.schemas.size()) {
    return differ(cat("the parent is at version ", parent.schemas.size(),
                      " and the child at version ", child.schemas.size()));
  }
  for (std::size_t i = 0; i < child.schemas.size(); ++i) {
    if (!same_json(parent.schemas[i]->text, child.schemas[i]->text, precision)) {
      return differ(cat("in version ", i + 1));
    }
  }
  return ok();
}

void check_child_invariants(const State& state, const TopicRow& row) {
  const Topic& t = row.topic;
  const TopicRow* parent = state.topics.find(t.parent);
  NARAD_ASSERT(parent != nullptr, t.name);
  NARAD_ASSERT(std::ranges::count(parent->topic.children, t.name) == 1, t.name);
  NARAD_ASSERT(parse_hex16(t.attach_epoch).has_value(), t.name);
  NARAD_ASSERT(t.attach_offsets.size() <= parent->topic.partitions, t.name);
  NARAD_ASSERT(t.former_attach_offsets.size() <= t.attach_offsets.size(), t.name);
  NARAD_ASSERT(check_delay(t.fanout_delay_ms).has_value(), t.name);
  NARAD_ASSERT(check_retention_covers(parent->topic, t.fanout_delay_ms).has_value(), t.name);
  NARAD_ASSERT(row.schemas.size() == parent->schemas.size(), t.name);
  if (t.replica) {
    NARAD_ASSERT(t.fanout_delay_ms == 0 && t.partitions == parent->topic.partitions, t.name);
  }
}

}  // namespace

std::vector<const TopicRow*> children_of(const State& state, const TopicRow& parent) {
  std::vector<const TopicRow*> children;
  for (const std::string& name : parent.topic.children) {
    if (const TopicRow* child = state.topics.find(name)) children.push_back(child);
  }
  return children;
}

std::vector<const TopicRow*> replicas_of(const State& state, const TopicRow& parent) {
  std::vector<const TopicRow*> children = children_of(state, parent);
  std::erase_if(children, [](const TopicRow* child) { return !child->topic.replica; });
  return children;
}

std::vector<AttachChild> replace_lost_offsets(const State& state, const TopicPartition& partition,
                                              Offset end) {
  const TopicRow& parent = *state.topics.find(partition.topic);
  std::vector<AttachChild> commands;
  for (const TopicRow* row : children_of(state, parent)) {
    const Topic& child = row->topic;
    if (child.copied_from(partition.partition) != kLostAttachOffset) continue;
    NewLink link{partition.topic,
                 parent.topic.incarnation,
                 parse_hex16(child.attach_epoch).value_or(0),
                 child.fanout_delay_ms,
                 {},
                 {}};
    for (std::uint32_t p = 0; p <= partition.partition.value(); ++p) {
      link.offsets.push_back(PartitionId(p) == partition.partition ? end : kLostAttachOffset);
      link.owned_by_move.push_back(parent.assignments[p].owned_by_move);
    }
    commands.push_back({child.name, child.incarnation, std::move(link), child.attach_epoch});
  }
  return commands;
}

Result<void> check_delay(std::int64_t delay_ms) {
  if (delay_ms >= 0 && delay_ms <= kFanoutDelayMillisMax) return ok();
  return Error(Errc::invalid_argument,
               cat("the delay must be between 0 and ", kFanoutDelayMillisMax, " ms (one year)"));
}

Result<void> check_retention_covers(const Topic& parent, std::int64_t delay_ms) {
  const std::int64_t needed_ms = delay_ms + kRetentionMillisMin;
  if (delay_ms == 0 || parent.retention_ms == 0 || parent.retention_ms >= needed_ms) return ok();
  return link_conflict(cat(
      "a retention of ", parent.retention_ms, " ms is too short for ", parent.name,
      ": delayed messages wait in the parent, so a child with a delay of ",
      format_duration(std::chrono::milliseconds(delay_ms)), " needs a retention of at least ",
      format_duration(std::chrono::milliseconds(needed_ms)), " (retention_ms ", needed_ms, ")"));
}

Result<void> check_schema_budget(const State& state, std::uint64_t bytes) {
  if (bytes == 0) return ok();
  std::uint64_t total = bytes;
  state.topics.for_each([&](const TopicRowPtr& row) { total += schema_bytes(*row); });
  if (total <= kClusterSchemaBytesMax) return ok();
  return link_conflict(cat("with the copies for children, the cluster's schemas would take ", total,
                           " bytes, and the limit is ", kClusterSchemaBytesMax,
                           ": delete topics with large schemas"));
}

Result<void> check_schema_room(const State& state, const TopicRow* row, std::uint64_t bytes) {
  if (row == nullptr) return check_schema_budget(state, bytes);
  const std::string& name = row->topic.name;
  if (row->schemas.size() >= kSchemaVersionsMax) {
    return link_conflict(cat(name, " has ", row->schemas.size(),
                             " schema versions, and the limit is ", kSchemaVersionsMax,
                             ": continue with a new topic"));
  }
  if (const std::uint64_t total = schema_bytes(*row) + bytes; total > kTopicSchemaBytesMax) {
    return link_conflict(cat("the schema versions of ", name, " would take ", total,
                             " bytes, and the limit is ", kTopicSchemaBytesMax,
                             ": continue with a new topic"));
  }
  return check_schema_budget(state, bytes * (row->topic.children.size() + 1));
}

Result<void> check_link(const State& state, const TopicRow& parent, const TopicRow* child,
                        std::int64_t delay_ms) {
  if (child != nullptr && child->topic.name == parent.topic.name) {
    return Error(Errc::invalid_argument, "a topic cannot be its own parent");
  }
  NARAD_TRY(check_delay(delay_ms));
  NARAD_TRY(check_roles(parent.topic, child != nullptr ? &child->topic : nullptr));
  NARAD_TRY(check_retention_covers(parent.topic, delay_ms));
  if (child == nullptr || child->schemas.empty()) {
    return check_schema_budget(state, schema_bytes(parent));
  }
  NARAD_TRY(check_same_schemas(state, parent, *child));
  const bool is_new = !state.topics.contains(child->topic.name);
  return check_schema_budget(state, is_new ? schema_bytes(*child) : 0);
}

void check_link_invariants(const State& state, const TopicRow& row) {
  const Topic& t = row.topic;
  NARAD_ASSERT((t.role == TopicRole::parent) == !t.children.empty(), t.name);
  NARAD_ASSERT((t.role == TopicRole::child) == !t.parent.empty(), t.name);
  NARAD_ASSERT(t.children.size() <= kChildrenMax, t.name);
  for (const std::string& name : t.children) {
    const TopicRow* child = state.topics.find(name);
    NARAD_ASSERT(child != nullptr && child->topic.parent == t.name, name);
  }
  if (t.role == TopicRole::child) {
    check_child_invariants(state, row);
    return;
  }
  NARAD_ASSERT(t.attach_epoch.empty() && t.attach_offsets.empty(), t.name);
  NARAD_ASSERT(t.fanout_delay_ms == 0 && !t.replica, t.name);
}

}  // namespace narad::metastore
