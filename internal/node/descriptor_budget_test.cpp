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

NodeOptions fitted(std::uint64_t limit_mib, const Config& config = {}) {
  NodeOptions o;
  fit_to_memory(config, o, limit_mib << 20U);
  return o;
}

std::uint64_t budget_mib(std::uint64_t limit_mib, const Config& config = {}) {
  const NodeOptions o = fitted(limit_mib, config);
  const std::uint64_t for_tiering = o.store_cache_bytes_max + o.uploads_max * o.log.segment_bytes;
  return (o.cache_bytes + 2 * o.read_ahead_bytes + o.ingress.memory_bytes_max +
          o.dispatch.plan.loaded_bytes_max + body_budget(config, o) + o.response_bytes +
          o.peer_body_bytes + api_options(config, o).decompressed_bytes_max + o.ordering_bytes_max +
          o.fair_bytes_max + o.mirror_queue_bytes + o.schema_cache_bytes + o.reason_bytes +
          (config.tiering.store.empty() ? 0 : for_tiering)) >>
         20U;
}

TEST(MemoryBudgets, UnderALimit_TakeThreeQuartersOfItBetweenTheirMinimumAndTheirDefault) {
  EXPECT_EQ(budget_mib(65'536), 2752U);
  EXPECT_NEAR(static_cast<double>(budget_mib(1024)), 767.5, 0.5);
  EXPECT_EQ(budget_mib(0), 236U);
}

TEST(MemoryBudgets, SmallestNodeWithTiering_FitsAndUploadsOneSegmentAtATime) {
  Config config;
  config.tiering.store = "s3://bucket";
  EXPECT_LE(budget_mib(512, config), 384U);
  EXPECT_EQ(fitted(512, config).uploads_max, 1U);
  EXPECT_EQ(fitted(65'536, config).uploads_max, config.tiering.max_uploads);
}

TEST(MemoryBudgets, IdsAndKeys_GetTheirSharesBeforeTheCaches) {
  EXPECT_EQ(fitted(1024).ordering_bytes_max, 256U << 20U);
  EXPECT_EQ(fitted(1024).fair_bytes_max, 128U << 20U);
}

}  // namespace
}  // namespace narad::node
