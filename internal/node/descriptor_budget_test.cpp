#include "internal/node/descriptor_budget.h"
#include "internal/node/http_options.h"
#include "internal/node/node.h"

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

std::uint64_t budget_mib(std::uint64_t limit_mib) {
  NodeOptions o;
  fit_to_memory(o, limit_mib << 20U);
  return (o.cache_bytes + 2 * o.read_ahead_bytes + o.ingress.memory_bytes_max +
          o.dispatch.plan.loaded_bytes_max + o.request_body_bytes + o.response_bytes +
          o.peer_body_bytes + api_options(Config(), o).decompressed_bytes_max) >>
         20U;
}

TEST(MemoryBudgets, UnderALimit_TakeHalfOfItBetweenTheirMinimumAndTheirDefault) {
  EXPECT_EQ(budget_mib(65'536), 1664U);
  EXPECT_NEAR(static_cast<double>(budget_mib(1024)), 511.5, 0.5);
  EXPECT_EQ(budget_mib(100), 276U);
  EXPECT_EQ(budget_mib(0), 276U);
}

}  // namespace
}  // namespace narad::node
