#include "internal/frontend/api/topics/loss_risks.h"

#include <utility>

#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "internal/cluster/metastore/rules/protection_rules.h"

namespace narad::api {
namespace {

// Returns null if `state` no longer has that topic.
const Topic* same_topic_in(const metastore::State& state, const Topic& topic) {
  const metastore::TopicRow* row = state.topics.find(topic.name);
  return row != nullptr && row->topic.incarnation == topic.incarnation ? &row->topic : nullptr;
}

}  // namespace

std::vector<LossRisk> loss_risks(const metastore::State& before, const metastore::State& after) {
  std::vector<LossRisk> risks;
  before.topics.for_each([&](const metastore::TopicRowPtr& row) {
    LossRisk risk{row};
    if (const Topic* changed = same_topic_in(after, row->topic)) {
      if (metastore::shortens_retention(row->topic, changed->retention_ms))
        risk.retention_ms = changed->retention_ms;
      if (risk.retention_ms && !changed->replica && !changed->parent.empty())
        risk.parent = before.topics.get(changed->parent);
      risk.starts_fanout_only = changed->fanout_only && !row->topic.fanout_only;
    }
    for (const metastore::TopicRow* child : metastore::children_of(before, *row)) {
      const Topic* changed = same_topic_in(after, child->topic);
      if (changed == nullptr || child->topic.replica) continue;
      if (changed->attach_epoch != child->topic.attach_epoch) {
        risk.unlinked_children.push_back(child->topic.name);
      } else if (risk.retention_ms) {
        risk.remaining_children.push_back(child->topic.name);
      }
    }
    if (risk.retention_ms || risk.starts_fanout_only || !risk.unlinked_children.empty())
      risks.push_back(std::move(risk));
  });
  return risks;
}

bool may_have_loss_risk(const metastore::UpdateTopic& patch) {
  return patch.retention_ms.value_or(0) > 0 || patch.fanout_only.value_or(false);
}

}  // namespace narad::api
