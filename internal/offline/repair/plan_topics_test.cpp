// Tests of plan_topics() on surveys that need no disk.
#include <gmock/gmock.h>

#include "internal/offline/repair/plan_parts.h"

namespace narad::repair {
namespace {

// Plans for a partition with one copy whose offsets 10 to 49 are in the object store.
Plan plan_for_tiered(const PartitionFacts& partition) {
  const std::string disk = "00000000000000d1";
  Assignment row;
  row.incarnation = Incarnation(7);
  row.owner_node = "n1";
  row.owner_disk = disk;
  row.used = true;
  row.remote = {.version = RaftIndex(9), .start = Offset(10), .end = Offset(50), .last = 1};
  auto topic = std::make_shared<metastore::TopicRow>();
  topic->topic.name = "t";
  topic->assignments = {row};
  metastore::State state;
  state.topics.put(topic);
  Survey survey;
  survey.disks = {{"/data", {Health::intact, disk}, {}}};
  survey.disks[0].topics.push_back({"t", {Health::intact, row.incarnation}, {partition}});
  Plan plan;
  plan_topics(survey, {"n1", {disk}, &state}, plan);
  return plan;
}

TEST(PlanTopics, TieredPartitionWithoutSegments_AdvisesAResetThatKeepsItsObjects) {
  EXPECT_THAT(plan_for_tiered({}).obstacles.at(0).advice,
              ::testing::HasSubstr("reset-partition t 0 --accept-loss --from-store"));
}

TEST(PlanTopics, TieredPartitionLosesItsAcks_WarnsOfTheRemoteRecordsToo) {
  PartitionFacts partition;
  partition.hwm = {Health::intact, LogId(3)};
  partition.segments.emplace_back().base = Offset(50);
  partition.consumer.problem = "consumer.offset is damaged";
  EXPECT_THAT(plan_for_tiered(partition).steps.at(0).consequences,
              ::testing::ElementsAre("All records from offset 10 on are delivered again"));
}

}  // namespace
}  // namespace narad::repair
