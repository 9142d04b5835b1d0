#include "internal/cluster/metastore/rules/protection_rules.h"

#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::metastore {
namespace {

Result<void> check_children(const State& state, const TopicRow& row, std::string_view verb) {
  for (const TopicRow* child : children_of(state, row)) {
    NARAD_TRY(check_unprotected(
        child->topic, cat(verb, " its parent ", row.topic.name, ", where its messages may wait")));
  }
  return ok();
}

// The backlog of a parent with fanout_only is what its children have yet to get.
Result<void> check_parent(const State& state, const Topic& child, std::string_view verb) {
  const TopicRow* parent = state.topics.find(child.parent);
  if (parent == nullptr || !parent->topic.fanout_only) return ok();
  return check_unprotected(parent->topic, cat(verb, " its child ", child.name));
}

}  // namespace

bool shortens_retention(const Topic& topic, std::optional<std::int64_t> retention_ms) {
  return retention_ms > 0 && (topic.retention_ms == 0 || retention_ms < topic.retention_ms);
}

Result<void> check_unprotected(const Topic& topic, std::string_view action) {
  if (!topic.is_protected) return ok();
  return Error(Errc::conflict,
               cat("topic ", topic.name, " is protected, so you cannot ", action,
                   ": an admin must first run narad topic edit ", topic.name, " --protected=false"))
      .with_reason(reasons::kTopicProtected)
      .with_reason(reasons::kNothingChanged);
}

Result<void> check_protection_of_deletion(const State& state, const TopicRow& row) {
  NARAD_TRY(check_unprotected(row.topic, "delete it"));
  NARAD_TRY(check_parent(state, row.topic, "delete"));
  return check_children(state, row, "delete");
}

Result<void> check_protection_of_detaching(const State& state, const Topic& child) {
  NARAD_TRY(check_unprotected(child, "detach it from its parent"));
  return check_parent(state, child, "detach");
}

Result<void> check_protection_of_change(const State& state, const TopicRow& row,
                                        const Topic& changed) {
  if (changed.fanout_only && !row.topic.fanout_only) {
    NARAD_TRY(check_unprotected(row.topic, "turn on fanout_only"));
  }
  if (!shortens_retention(row.topic, changed.retention_ms)) return ok();
  NARAD_TRY(check_unprotected(row.topic, "shorten its retention"));
  return check_children(state, row, "shorten the retention of");
}

}  // namespace narad::metastore
