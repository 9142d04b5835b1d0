#pragma once
// Finds what a change of the metadata does that can give up unsettled messages as a side effect. It
// compares two states, so the request that leads from one to the other does not matter. Pure.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"

namespace narad::api {

// The risks for the messages that are stored in one topic. The children do not include replica
// topics, which only hold second copies.
struct LossRisk {
  metastore::TopicRowPtr row;                        // before the change
  std::optional<std::int64_t> retention_ms = {};     // set if it becomes shorter
  bool starts_fanout_only = false;                   // which settles the topic's backlog
  std::vector<std::string> unlinked_children = {};   // they never get what they lack
  std::vector<std::string> remaining_children = {};  // set only together with `retention_ms`
  metastore::TopicRowPtr parent = {};                // likewise; it has messages for the topic
};

// Returns the topics that have a risk, by name. The deletion of a topic names its own backlog,
// which includes what it has yet to get from a parent. So only the links to its children are risks.
std::vector<LossRisk> loss_risks(const metastore::State& before, const metastore::State& after);

// Returns false if the patch has no risk, whatever settings the topic has.
bool may_have_loss_risk(const metastore::UpdateTopic& patch);

}  // namespace narad::api
