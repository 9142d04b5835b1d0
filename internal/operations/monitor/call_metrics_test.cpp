#include "internal/operations/monitor/call_metrics.h"

#include <gtest/gtest.h>

namespace narad::monitor {
namespace {

TEST(CallMetrics, OperationName_HasNoTopicNodeOrNumber) {
  EXPECT_EQ(operation_of("/peer/v1/commit"), "commit");
  EXPECT_EQ(operation_of("/peer/v1/fanout/lag"), "fanout_lag");
  EXPECT_EQ(operation_of("/peer/v1/members/n1/silence"), "members_silence");
  EXPECT_EQ(operation_of("/peer/v1/partitions/orders/3/segments/40?from=a/b"),
            "partitions_segments");
  EXPECT_EQ(operation_of("/peer/v1/partitions/7/3/segments/40/digests"),
            "partitions_segments_digests");
}

}  // namespace
}  // namespace narad::monitor
