#include "internal/cluster/metastore/rules/protection_rules.h"

#include <string_view>

#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::metastore {
namespace {

// `action` completes the sentence "you cannot ...".
Result<void> check_unprotected(const Topic& topic, std::string_view action) {
  if (!topic.is_protected) return ok();
  return Error(Errc::conflict,
               cat("topic ", topic.name, " is protected, so you cannot ", action,
                   ": an admin must first run narad topic edit ", topic.name, " --protected=false"))
      .with_reason(reasons::kTopicProtected)
      .with_reason(reasons::kNothingChanged);
}

// A link holds the messages that the child has yet to get. They belong to the child's backlog, and
// are the backlog of a parent with fanout_only.
Result<void> check_end_of_link(const State& state, const Topic& child,
                               std::string_view action_for_child,
                               std::string_view action_for_parent) {
  NARAD_TRY(check_unprotected(child, action_for_child));
  const TopicRow* parent = state.topics.find(child.parent);
  if (parent == nullptr || !parent->topic.fanout_only) return ok();
  return check_unprotected(parent->topic, action_for_parent);
}

Result<void> check_children(const State& state, const TopicRow& row, std::string_view verb) {
  for (const TopicRow* child : children_of(state, row)) {
    NARAD_TRY(check_unprotected(
        child->topic, cat(verb, " its parent ", row.topic.name, ", where its messages may wait")));
  }
  return ok();
}

}  // namespace

bool shortens_retention(const Topic& topic, std::optional<std::int64_t> retention_ms) {
  return retention_ms > 0 && (topic.retention_ms == 0 || retention_ms < topic.retention_ms);
}

Result<void> check_protection_of_deletion(const State& state, const TopicRow& row) {
  NARAD_TRY(
      check_end_of_link(state, row.topic, "delete it", cat("delete its child ", row.topic.name)));
  return check_children(state, row, "delete");
}

Result<void> check_protection_of_detaching(const State& state, const Topic& child) {
  return check_end_of_link(state, child, "detach it from its parent",
                           cat("detach its child ", child.name));
}

Result<void> check_protection_of_skipping(const State& state, const Topic& child) {
  return check_end_of_link(state, child, "purge it", cat("purge its delay child ", child.name));
}

Result<void> check_protection_of_purge(const State& state, const Topic& topic) {
  if (topic.fanout_delay_ms > 0) return check_protection_of_skipping(state, topic);
  return check_unprotected(topic, "purge it");
}

Result<void> check_protection_of_discarding(const State& /*state*/, const Topic& topic) {
  return check_unprotected(topic, "discard its messages");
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
