// The clock of a node whose leader runs a release that sends no bounds of the time.
#include "internal/cluster/membership/heartbeater.h"

#include <gtest/gtest.h>

#include "internal/cluster/membership/world_for_test.h"
#include "internal/core/model/feature_level.h"

namespace narad::cluster {
namespace {

using namespace std::chrono_literals;

// Sends heartbeats of n2 to a leader that responds like release 0.13.0.
class OlderLeader : public ::testing::Test, public peer::Caller {
 protected:
  void SetUp() override {
    ASSERT_TRUE(world.form());
    world.raft_group.elect("n1");
    set_level(kOrderingFeatureLevel);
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

  Task<Result<http::Response>> call(std::string, peer::Lane, peer::Call, Nanos) override {
    wire::HeartbeatAnswer answer;
    answer.term = world.raft_group.term;
    answer.leader = "n1";
    answer.wall = UnixMillis((true_time() + reported_error) / 1ms);
    co_return http::json_response(200, wire::encode(answer));
  }
  bool tell(const std::string&, peer::Lane, std::string_view, std::string_view) override {
    return false;
  }
  Task<Result<peer::Answer>> call_address(Endpoint, peer::Lane, peer::Call, Nanos) override {
    co_return Error(Errc::unavailable, "not used");
  }

  void set_level(std::uint64_t level) {
    world.raft_group.state.feature_level = level;
    world.raft_group.tell_all();
  }
  Nanos true_time() { return world.machine("n1").clock().wall(); }
  void step(Nanos by) { world.machine("n2").clock().step_wall(by); }
  Nanos error_after(Nanos time) {
    world.sim.run_for(time);
    return std::chrono::abs(clock->wall() - true_time());
  }

  testing::World world{3};
  Nanos reported_error = 0s;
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

// A new leader that has heard only two of three members reports the slower clock.
TEST_F(OlderLeader, SlowClockOfAnotherMember_ChangesNothing) {
  world.sim.run_for(1s);
  reported_error = -24h;
  EXPECT_LT(error_after(1min), 2s);
}

TEST_F(OlderLeader, ThatMayReportItsOwnFastClock_IsNotFollowed) {
  set_level(kBaseFeatureLevel);
  reported_error = 24h;
  EXPECT_LT(error_after(1min), 2s);
}

}  // namespace
}  // namespace narad::cluster
