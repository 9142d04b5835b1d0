// Tests the operator's side of a plan for replicated topics.
#include <gmock/gmock.h>

#include "internal/placement/plans/cost.h"
#include "internal/placement/plans/generate.h"
#include "internal/placement/plans/layout_for_test.h"
#include "internal/placement/plans/plan_file.h"
#include "internal/placement/plans/resolve.h"
#include "pkg/base/text.h"

namespace narad::plans {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Five nodes. The four partitions of "orders" are on n0, n1 and n2, and "single" has one copy.
class ReplicaPlanFiles : public ::testing::Test {
 protected:
  ReplicaPlanFiles() {
    add_topic(layout, "single", {"n0"});
    LayoutTopic& topic = add_topic(layout, "orders", {"n0", "n0", "n0", "n0"});
    topic.replication_factor = 3;
    for (LayoutPartition& p : topic.partitions)
      p.replicas = {{"n0", "a"}, {"n1", "a"}, {"n2", "a"}};
  }
  // `fields` follow the topic and partition in the file's only entry.
  Resolved resolved(std::string_view topic, std::string_view fields,
                    const ResolveOptions& options = {}) const {
    const std::string text =
        cat(R"({"partitions": [{"topic": ")", topic, R"(", "partition": 0, )", fields, "}]}");
    return resolve(read_plan_file(text).value(), layout, options);
  }
  std::vector<MoveKind> kinds(std::string_view fields) const {
    const Resolved plan = resolved("orders", fields, {.change_replicas = true});
    std::vector<MoveKind> found;
    for (const MoveCost& move : estimate_cost(plan.request, layout).moves)
      found.push_back(move.kind);
    return found;
  }

  Layout layout = layout_of({"n0", "n1", "n2", "n3", "n4"});
};

TEST_F(ReplicaPlanFiles, BothFormats_NameTheReplicasAndTheirDisks) {
  const Placement wanted{{"orders", PartitionId(0)}, "n1", "", true, {{"n2", "b"}, {"n4", ""}}};
  for (const char* fields : {R"("replicas": [1, 2, 4], "log_dirs": ["any", "/mnt/b", "any"])",
                             R"("to": ["n1", "n2", "n4"], "disk": ["any", "b", "any"])"}) {
    EXPECT_THAT(resolved("orders", fields).request.entries, ElementsAre(wanted)) << fields;
  }
  const PlanFile file = to_file({wanted}, layout);
  for (const PlanFile& form : {file, to_kafka_form(file, layout, {})}) {
    const PlanFile read = read_plan_file(write_plan_file(form)).value();
    EXPECT_THAT(resolve(read, layout, {}).request.entries, ElementsAre(wanted));
  }
}

TEST_F(ReplicaPlanFiles, ListOfAnotherLength_ChangesTheFactorOnlyWithAFlag) {
  const char* four = R"("replicas": [0, 1, 2, 3])";
  EXPECT_THAT(resolved("orders", four).problems.at(0).detail, HasSubstr("--change-replicas"));
  EXPECT_THAT(resolved("orders", four, {.change_replicas = true}).request.factor_changes,
              ElementsAre(FactorChange{"orders", 4}));

  const PlanRequest children = resolved("single", four, {.change_replicas = true}).request;
  EXPECT_EQ(children.replica_changes.size(), 3u);
  EXPECT_TRUE(children.factor_changes.empty());
  const PlanRequest real = resolved("single", four, {.replicate = true}).request;
  EXPECT_TRUE(real.replica_changes.empty());
  EXPECT_THAT(real.factor_changes, ElementsAre(FactorChange{"single", 4}));
}

TEST_F(ReplicaPlanFiles, Cost_CountsOnlyNewReplicasAndChargesTheOwner) {
  using enum MoveKind;
  EXPECT_THAT(kinds(R"("replicas": [0, 1, 2])"), ElementsAre());
  EXPECT_THAT(kinds(R"("to": "n2")"), ElementsAre(hand_over));
  EXPECT_THAT(kinds(R"("replicas": [0, 4])"), ElementsAre(copy, removal));
  const Cost cost = estimate_cost(resolved("orders", R"("replicas": [0, 3, 4])").request, layout);
  EXPECT_EQ(cost.bytes, 2000u);
  EXPECT_EQ(cost.nodes[0].bytes_out, 2000u);
  EXPECT_EQ(cost.nodes[1].partitions_after, 3u);
  EXPECT_EQ(cost.moves[0].freeze_ms, 0u);
}

TEST_F(ReplicaPlanFiles, Cost_WarnsOfAZoneThatIsLeftOut) {
  for (LayoutMember& member : layout.members) member.zone = member.id == "n4" ? "b" : "a";
  const auto warnings = [&](const char* fields) {
    return estimate_cost(resolved("orders", fields).request, layout).warnings;
  };
  EXPECT_THAT(warnings(R"("replicas": [0, 1, 3])"), Contains(HasSubstr("same zone")));
  EXPECT_THAT(warnings(R"("replicas": [0, 1, 4])"), ::testing::Not(Contains(HasSubstr("zone"))));
}

TEST_F(ReplicaPlanFiles, Generate_RespectsZonesUnlessToldNotTo) {
  for (LayoutMember& member : layout.members) member.zone = member.id == "n4" ? "b" : "a";
  const auto replicas_on_n4 = [&](bool ignore_zones) {
    const Generated plan =
        generate(layout, {.topics = {"orders"}, .ignore_zones = ignore_zones}).value();
    return std::ranges::count_if(plan.placements, [](const Placement& p) {
      return p.to == "n4" || entry_on(p.followers, "n4") != nullptr;
    });
  };
  EXPECT_EQ(replicas_on_n4(false), 4);
  EXPECT_EQ(replicas_on_n4(true), 2);
}

TEST_F(ReplicaPlanFiles, Generate_DrainMovesOnlyThatNodesReplicasAndNeedsEnoughNodes) {
  const Generated plan = generate(layout, {.drain = {"n2"}}).value();
  ASSERT_EQ(plan.placements.size(), 4u);
  for (const Placement& placement : plan.placements) {
    EXPECT_EQ(placement.to, "n0");
    EXPECT_THAT(nodes_in(placement.followers), ElementsAre("n1", ::testing::AnyOf("n3", "n4")));
  }
  EXPECT_THAT(generate(layout, {.drain = {"n2", "n3", "n4"}}).error().text(),
              HasSubstr("only 2 can hold them"));
}

TEST_F(ReplicaPlanFiles, Generate_LeavesPinnedReplicas) {
  for (LayoutPartition& partition : layout.topics[0].partitions) partition.pinned = true;
  const Generated plan = generate(layout, {.topics = {"orders"}}).value();
  EXPECT_TRUE(plan.placements.empty());
  EXPECT_THAT(plan.notices, Contains(HasSubstr("--move-pinned")));
}

}  // namespace
}  // namespace narad::plans
