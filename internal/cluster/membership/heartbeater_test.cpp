// The clock of a node whose leader runs a release that sends no bounds of the time.
#include "internal/cluster/membership/heartbeater.h"

#include <gtest/gtest.h>

#include "internal/cluster/membership/world_for_test.h"
#include "internal/core/model/feature_level.h"
#include "internal/core/wire/move_messages.h"

namespace narad::cluster {
namespace {

using namespace std::chrono_literals;

// Sends heartbeats of n2 to a leader that responds like release 0.13.0.
class OlderLeader : public ::testing::Test, public peer::Caller {
 protected:
  void SetUp() override {
    ASSERT_TRUE(world.form());
    world.raft_group.elect("n1");
    metastore::State& state = world.raft_group.state;
    auto leader = std::make_shared<metastore::Member>(*state.members.find("n1"));
    state.feature_level = leader->feature_level = kOrderingFeatureLevel;
    state.members.put(std::move(leader));
    world.raft_group.tell_all();
    testing::TestNode& n = world.node("n2");
    clock.emplace(n.env.clock);
    heartbeater.emplace(
        n.env, n.consensus, *this, n.membership.service(), [&n] { return n.member_info(); },
        [] { return wire::DrainStatus(); }, [] { return std::vector<std::string>(); },
        [](const wire::MemberRefusal&) {});
    heartbeater->exchange_time(*clock, [] { return UnixMillis(0); });
    heartbeater->start();
  }
  void TearDown() override { world.kill("n2"); }

  Task<Result<http::Response>> call(std::string node, peer::Lane, peer::Call call, Nanos) override {
    if (node == "n3" && is_n3_down) co_return Error(Errc::unavailable, "it is down");
    if (call.target == "/peer/v1/moves") {
      wire::MoveReports report;
      report.host = {UnixMillis((true_time() + (node == "n3" ? error_of_n3 : 0s)) / 1ms)};
      co_return http::json_response(200, wire::encode(report));
    }
    wire::HeartbeatAnswer answer;
    answer.term = world.raft_group.term;
    answer.leader = "n1";
    // Of two clocks, it reports the slower.
    const Nanos own = is_n3_down ? clock->machine().wall() : true_time();
    answer.wall = UnixMillis(std::min(true_time(), own) / 1ms);
    co_return http::json_response(200, wire::encode(answer));
  }
  bool tell(const std::string&, peer::Lane, std::string_view, std::string_view) override {
    return false;
  }
  Task<Result<peer::Answer>> call_address(Endpoint, peer::Lane, peer::Call, Nanos) override {
    co_return Error(Errc::unavailable, "not used");
  }

  Nanos true_time() { return world.machine("n1").clock().wall(); }
  void step(Nanos by) { world.machine("n2").clock().step_wall(by); }
  Nanos error_after(Nanos time) {
    world.sim.run_for(time);
    return std::chrono::abs(clock->wall() - true_time());
  }

  testing::World world{3};
  Nanos error_of_n3 = 0s;
  bool is_n3_down = false;
  std::optional<NodeClock> clock;
  std::optional<Heartbeater> heartbeater;
};

TEST_F(OlderLeader, WrongClockAtTheStart_IsCorrected) {
  step(24h);
  EXPECT_LT(error_after(1s), 2s);
}

TEST_F(OlderLeader, StepsOfTheOwnClock_AreIgnored) {
  world.sim.run_for(1s);
  step(24h);
  EXPECT_LT(error_after(0s), 2s);
  EXPECT_LT(error_after(NodeClock::kValidity + 1min), 2s);
  step(-48h);
  EXPECT_LT(error_after(1min), 2s);
}

TEST_F(OlderLeader, WrongClockOfAnotherMember_ChangesNothing) {
  for (const Nanos error : {Nanos(-24h), Nanos(24h)}) {
    error_of_n3 = error;
    EXPECT_LT(error_after(1min), 2s);
  }
}

TEST_F(OlderLeader, ThatReportsThisNodesSlowClock_IsNotFollowed) {
  world.sim.run_for(1s);
  is_n3_down = true;
  step(-24h);
  EXPECT_LT(error_after(1min), 2s);
}

// The later time keeps this node's files from looking old once its clock is corrected.
TEST_F(OlderLeader, SlowClockFromTheStartAndOneOther_TheLaterTimeIsKnown) {
  is_n3_down = true;
  step(-2h);
  world.sim.run_for(1s);
  EXPECT_FALSE(clock->is_confirmed());
  EXPECT_GT(heartbeater->last().value().latest, UnixMillis((true_time() - 2s) / 1ms));
}

TEST_F(OlderLeader, OwnClockDrifts_TheErrorStaysBounded) {
  for (int i = 0; i < 20; ++i, step(1s)) EXPECT_LT(error_after(5s), 4s);
}

}  // namespace
}  // namespace narad::cluster
