#include "internal/node/descriptor_budget.h"

#include <gtest/gtest.h>

namespace narad::node {
namespace {

TEST(DescriptorBudget, ConnectionsAndPartitions_NeverExceedTheLimitTogether) {
  for (const std::uint64_t limit : {128u, 256u, 1024u, 65536u}) {
    const DescriptorBudget budget(limit);
    for (std::uint64_t partitions = 0; partitions <= budget.partitions_max(0); ++partitions) {
      const std::uint64_t connections = budget.connections_max(partitions);
      ASSERT_GT(connections, 0u) << "partitions shut clients out";
      ASSERT_GT(budget.partitions_max(connections), 0u) << "clients shut partitions out";
      const std::uint64_t open = std::max(partitions, budget.partitions_max(connections));
      ASSERT_LE(connections + open * DescriptorBudget::kPerPartition + 64, limit);
    }
  }
}

}  // namespace
}  // namespace narad::node
