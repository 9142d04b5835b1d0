// Tests of plan_node() on surveys that need no disk.
#include <gtest/gtest.h>

#include "internal/offline/repair/plan_parts.h"

namespace narad::repair {
namespace {

TEST(PlanNode, DiskWithOnlyTheCopyOfAReplicaThatMovesThere_GetsItsOwnIdBack) {
  const std::string first = "00000000000000d1", second = "00000000000000d2";
  Survey survey;
  survey.identity.health = survey.metastore.health = Health::intact;
  datadir::Identity& identity = survey.identity.value.emplace();
  identity.node_id = survey.metastore.log_node = "n1";
  identity.disk_ids = {first, second};
  identity.expected_disk_ids = {second};
  survey.disks = {{"/data", {Health::intact, first}, {}}, {"/disk2", {}, {}}};
  survey.disks[1].topics.push_back({"t", {}, {PartitionFacts()}});
  Assignment row;
  row.owner_node = "n2";
  row.replicas = {{"n2", "00000000000000e1"}, {"n1", first}};
  row.goal = {{"n2", ""}, {"n1", second}};
  auto topic = std::make_shared<metastore::TopicRow>();
  topic->topic.name = "t";
  topic->assignments = {row};
  survey.metastore.state.emplace().topics.put(topic);
  Plan plan;
  EXPECT_EQ(plan_node(survey, plan).disk_ids, identity.disk_ids);
}

}  // namespace
}  // namespace narad::repair
