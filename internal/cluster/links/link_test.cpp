// Steps the decisions about links on a scripted network, without a node.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/cluster/links/link_table.h"

namespace narad::links {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using wire::LinkStatus;

// Node a's view of a cluster of three. A probe that works is answered at once, and any other never.
class SteppedLinks : public ::testing::Test {
 protected:
  SteppedLinks() {
    table.set_members({"a", "b", "c"}, {"a", "b", "c"});
    run_for(1s);
  }

  void run_for(Time span) {
    for (const Time end = now + span; now < end; now += 25ms) {
      if (b_calls) link().on_called(now);
      if (b_answers) link().on_answer(now);
      if (c_says) table.on_report("c", {{{"b", *c_says}}}, now);
      link().on_use();
      if (link().next_look() > now) continue;
      if (link().look(now) != Link::Change::none) ++changes;
      table.judge("b", now);
      for (const Route& route : table.routes_to_probe("b", now)) {
        link().on_probe_sent(route, now);
        if (working.contains(route)) link().on_probe_ended(route, true, now, now);
      }
    }
  }
  Link& link() { return *table.link("b"); }

  const Route direct{}, reverse{Route::Kind::reverse}, relayed{Route::Kind::relay, "c"};
  LinkTable table{"a", 500ms};
  Time now = 1h;
  std::set<Route> working{direct, relayed};
  bool b_calls = false, b_answers = false;
  std::optional<LinkStatus> c_says;
  int changes = 0;
};

TEST_F(SteppedLinks, DirectRouteFails_DetourIsTakenBeforeAFailoverAndIsNamed) {
  working = {relayed};
  run_for(1400ms);
  EXPECT_EQ(link().route(), relayed);
  EXPECT_THAT(table.broken_links(), ElementsAre("a cannot call b directly, and goes through c"));
}

TEST_F(SteppedLinks, DirectRouteFlaps_DetourStaysUntilItHasWorkedForLong) {
  for (int i = 0; i < 10; ++i) {
    working = {relayed};
    run_for(2s);
    working = {direct, relayed};
    run_for(2s);
  }
  EXPECT_EQ(changes, 1);
  EXPECT_TRUE(table.broken_links().empty());
  run_for(30s);
  EXPECT_EQ(link().route(), direct);
}

TEST_F(SteppedLinks, RelayStillTakesADetourItself_IsTriedToo) {
  c_says = LinkStatus::relayed;
  working = {relayed};
  run_for(1400ms);
  EXPECT_EQ(link().route(), relayed);
}

TEST_F(SteppedLinks, RelayFails_AnotherRouteIsTaken) {
  working = {relayed};
  run_for(2s);
  working = {reverse};
  run_for(2s);
  EXPECT_EQ(link().route(), reverse);
}

TEST_F(SteppedLinks, ProbeIsLateWhileCallsAreAnswered_RouteGetsMoreTime) {
  b_answers = true;
  working = {relayed};
  run_for(1400ms);
  EXPECT_EQ(link().route(), direct);
  run_for(1s);
  EXPECT_EQ(link().route(), relayed);
}

TEST_F(SteppedLinks, NodeWithoutARoute_IsExcludedOnlyIfItStillCallsAndAMajorityAgrees) {
  working.clear();
  c_says = LinkStatus::unreachable;
  run_for(5s);
  EXPECT_FALSE(table.excludes("b")) << "it is merely down";
  c_says.reset();
  run_for(5s);
  b_calls = true;
  run_for(5s);
  EXPECT_FALSE(table.excludes("b")) << "only this node has trouble";
  c_says = LinkStatus::unreachable;
  run_for(3s);
  EXPECT_TRUE(table.excludes("b"));
  working = {direct};
  run_for(3s);
  EXPECT_FALSE(table.excludes("b"));
}

TEST_F(SteppedLinks, OtherEndHasTakenTheReverseRoute_DetourEndsAtOnceAndConnectionsAreOffered) {
  for (const Route& detour : {reverse, relayed}) {
    working = {detour};
    run_for(2s);
    working = {direct, detour};
    run_for(5s);
    ASSERT_EQ(link().route(), detour);
    table.on_report("b", {{{"a", LinkStatus::reversed}}}, now);
    run_for(1s);
    EXPECT_EQ(link().route(), direct);
    EXPECT_TRUE(table.should_offer("b", now));
  }
}

TEST_F(SteppedLinks, ReportsAboutThisNode_CountOnlyWhileTheyAreFresh) {
  table.on_report("b", {{{"a", LinkStatus::relayed}}}, now);
  EXPECT_FALSE(table.should_offer("b", now));
  table.on_report("b", {{{"a", LinkStatus::excluded}}}, now);
  EXPECT_TRUE(table.should_offer("b", now));
  EXPECT_TRUE(table.probes_are_large("b", now));
  working.clear();
  run_for(1200ms);
  EXPECT_NE(table.why_excluded(now), "");
  EXPECT_EQ(table.why_excluded(now + 5s), "");
}

TEST_F(SteppedLinks, RelayOfFourNodes_IsNeededUnlessAnotherMemberCanTakeItsPlace) {
  table.set_members({"a", "b", "c", "d"}, {"a", "b", "c"});
  table.on_report("c", {{{"b", LinkStatus::relayed}}}, now);
  EXPECT_EQ(table.why_needed_as_relay("d", {}, now), "");
  EXPECT_EQ(table.why_needed_as_relay("a", {"d"}, now), "c calls b through a");
  table.on_report("c", {{{"a", LinkStatus::relayed}, {"b", LinkStatus::relayed}}}, now);
  EXPECT_THAT(table.why_needed_as_relay("d", {}, now + 5s), ::testing::EndsWith("through d"));
}

TEST_F(SteppedLinks, ExclusionThatIsLearnedAfterTheRepair_IsNeverBelieved) {
  working.clear();
  run_for(4s);
  working = {direct};
  for (int i = 0; i < 80; ++i) {
    table.on_report("b", {{{"a", LinkStatus::excluded}}}, now);
    ASSERT_EQ(table.why_excluded(now), "") << i;
    run_for(25ms);
  }
}

}  // namespace
}  // namespace narad::links
