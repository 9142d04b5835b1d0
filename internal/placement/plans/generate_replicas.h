#pragma once
// The part of generate() that places the replicas of replicated topics. Pure.
#include <vector>

#include "internal/placement/plans/generate.h"

namespace narad::plans {

// What a generated plan may do with a node.
struct NodeRole {
  bool receives = false;
  bool must_empty = false;
};

// Adds the entries for `topics` to `out`. `roles` is in the order of the layout's members. Returns
// conflict if too few nodes are left for a partition, and unavailable if a needed size is unknown.
Result<void> generate_replicas(const Layout& layout, const GenerateOptions& options,
                               const std::vector<NodeRole>& roles,
                               const std::vector<const LayoutTopic*>& topics, Generated& out);

}  // namespace narad::plans
