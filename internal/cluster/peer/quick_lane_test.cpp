// The lane on which one connection carries many calls at once, over the simulated network.
#include "internal/cluster/peer/cluster_for_test.h"
#include "internal/core/wire/call_frame.h"

namespace narad::peer {
namespace {

using namespace testing;

std::shared_ptr<Pending<http::Response>> start_echo(TestCluster& c, std::string body,
                                                    Nanos deadline = seconds(60)) {
  return c.start(0, 1, "/peer/v1/quick/echo", Lane::quick, std::move(body), deadline);
}
std::shared_ptr<Pending<http::Response>> start_waiting(TestCluster& c,
                                                       Nanos deadline = seconds(60)) {
  return c.start(0, 1, "/peer/v1/wait", Lane::quick, "", deadline);
}

// A megabyte a second from the caller to the called node.
void make_slow(TestCluster& c) {
  c.net.faults.split_read = c.net.faults.partial_write = 0;
  sim::Link link;
  link.bytes_per_second = 1'000'000;
  c.net.set_link(0, 1, link);
}

TEST(QuickLane, Call_IsAnsweredAndNamesTheSender) {
  TestCluster c(2);
  c.boot_all();
  auto r = c.call(0, 1, "/peer/v1/quick/echo", Lane::quick, "hello");
  ASSERT_TRUE(r) << r.error().text();
  EXPECT_EQ(r.value().status, 200);
  EXPECT_EQ(r.value().body, "hello");
  EXPECT_EQ(c.setup(1).last_sender->node_id, "n0");
  EXPECT_EQ(c.setup(1).last_sender->replica, ReplicaId(100));
  c.stop_all();
}

TEST(QuickLane, CallsAtOnce_ShareOneConnectionAndGetTheirOwnAnswers) {
  TestCluster c(2);
  c.boot_all();
  std::vector<std::shared_ptr<Pending<http::Response>>> calls;
  for (int i = 0; i < 300; ++i) calls.push_back(start_echo(c, cat("call ", i)));
  for (int i = 0; i < 300; ++i) {
    const auto r = c.finish(calls[static_cast<std::size_t>(i)]);
    ASSERT_TRUE(r) << r.error().text();
    EXPECT_EQ(r.value().body, cat("call ", i));
  }
  EXPECT_EQ(c.node(0).peers.stats(Lane::quick).connects, 1u);
  EXPECT_EQ(c.node(0).peers.stats(Lane::quick).answered, 300u);
  EXPECT_EQ(c.node(1).server.stats().served, 300u);
  c.stop_all();
}

TEST(QuickLane, SlowCall_HoldsUpNoOther) {
  TestCluster c(2);
  c.boot_all();
  auto slow = start_waiting(c);
  c.sim.run_for(seconds(1));
  const Nanos before = c.sim.now();
  ASSERT_TRUE(c.echo(0, 1, Lane::quick));
  EXPECT_LT(c.sim.now() - before, milliseconds(50));
  c.node(1).release.notify_all();
  EXPECT_EQ(c.finish(slow).value().body, "released\n");
  c.stop_all();
}

TEST(QuickLane, LargeBodies_ArriveWhole) {
  TestCluster c(2);
  c.boot_all();
  std::string body;
  for (std::size_t i = 0; i < kQuickCallBytesMax; ++i) body += static_cast<char>('a' + i % 23);
  auto large = start_echo(c, body);
  auto small = start_echo(c, "small");
  EXPECT_TRUE(c.finish(large).value().body == body);
  EXPECT_EQ(c.finish(small).value().body, "small");
  c.stop_all();
}

TEST(QuickLane, DeadlinePassed_IsUnknownAndTheHandlerIsCancelled) {
  TestCluster c(2);
  c.boot_all();
  ASSERT_TRUE(c.echo(0, 1, Lane::quick));
  const Nanos before = c.sim.now();
  auto late = start_waiting(c, seconds(2));
  EXPECT_EQ(c.error_of(c.finish(late)), "unknown_outcome: no answer from n1 before the deadline");
  EXPECT_LT(c.sim.now() - before, milliseconds(2010));
  c.sim.run_for(milliseconds(100));
  EXPECT_EQ(c.setup(1).cancelled, 1);
  EXPECT_EQ(c.node(1).server.stats().late, 1u);
  c.stop_all();
}

TEST(QuickLane, OtherResponsesArriveInPieces_AHungCallKeepsItsDeadline) {
  TestCluster c(2);
  c.boot_all();
  c.on_progress = [] {};
  auto hung = c.start(0, 1, "/peer/v1/steady", Lane::quick, "", seconds(2));
  for (int i = 0; i < 50; ++i) {
    ASSERT_TRUE(c.finish(start_echo(c, std::string(4'000, 'x'))));
    c.sim.run_for(milliseconds(50));
  }
  EXPECT_TRUE(hung->done());
  c.node(1).release.notify_all();
  c.stop_all();
}

TEST(QuickLane, ResponsesQueueOnASlowLink_TheirDeadlinesArePostponed) {
  TestCluster c(2);
  c.boot_all();
  c.on_progress = [] {};
  c.net.faults.window_bytes = 4'000;
  sim::Link link;
  link.bytes_per_second = 20'000;
  c.net.set_link(1, 0, link);
  std::vector<std::shared_ptr<Pending<http::Response>>> calls(4);
  for (auto& call : calls) call = start_echo(c, std::string(30'001, 'x'), seconds(1));
  for (const auto& call : calls) EXPECT_TRUE(c.finish(call));
  EXPECT_GT(calls.back()->ended_at, seconds(5));
  c.stop_all();
}

TEST(QuickLane, CallsOnOneConnection_AreEachCancelledAtTheirOwnDeadline) {
  TestCluster c(2);
  c.boot_all();
  ASSERT_TRUE(c.echo(0, 1, Lane::quick));
  std::vector<decltype(start_waiting(c, seconds(1)))> calls;
  for (const int deadline_s : {3, 1, 2}) {
    calls.push_back(start_waiting(c, seconds(deadline_s)));
    c.sim.run_for(milliseconds(10));
  }
  ASSERT_TRUE(c.echo(0, 1, Lane::quick));  // the connection is not silent, so it stays in use
  c.sim.run_for(milliseconds(500));
  for (int cancelled = 0; cancelled <= 3; ++cancelled) {
    EXPECT_EQ(c.setup(1).cancelled, cancelled);
    c.sim.run_for(seconds(1));
  }
  c.stop_all();
}

TEST(QuickLane, DeadlinePassed_AHandlerThatRunsToItsEndIsLeftAlone) {
  TestCluster c(2);
  c.boot_all();
  EXPECT_FALSE(c.finish(c.start(0, 1, "/peer/v1/steady", Lane::quick, "", seconds(2))));
  c.sim.run_for(seconds(5));
  EXPECT_EQ(c.setup(1).cancelled, 0);
  c.node(1).release.notify_all();
  c.sim.run_for(seconds(1));
  EXPECT_EQ(c.node(1).server.stats().served, 1u);
  EXPECT_EQ(c.node(1).server.stats().late, 0u);
  c.stop_all();
}

// Its frame still waits behind larger ones when its time is over.
TEST(QuickLane, CallThatIsLateBeforeItIsSent_IsMadeOnceAndClosesNothing) {
  TestCluster c(2);
  make_slow(c);
  std::map<std::string, int> executed;
  c.setup(1).executed = &executed;
  c.boot_all();
  ASSERT_TRUE(c.echo(0, 1, Lane::quick));
  std::vector<std::shared_ptr<Pending<http::Response>>> large;
  for (int i = 0; i < 3; ++i) large.push_back(start_echo(c, std::string(kQuickCallBytesMax, 'x')));
  c.sim.run_for(milliseconds(100));
  const auto late = start_echo(c, "late", seconds(2));
  EXPECT_EQ(c.error_of(c.finish(late)), "unknown_outcome: no answer from n1 before the deadline");
  EXPECT_EQ(executed["late"], 0);
  for (const auto& call : large) EXPECT_EQ(c.error_of(c.finish(call)), "status 200");
  c.sim.run_for(seconds(5));
  EXPECT_EQ(executed["late"], 1);
  ASSERT_TRUE(c.echo(0, 1, Lane::quick));
  EXPECT_EQ(c.node(0).peers.stats(Lane::quick).connects, 1u);
  c.stop_all();
}

TEST(QuickLane, CallsThatWaitToBeSent_AreBounded) {
  TestCluster c(2);
  make_slow(c);
  c.boot_all();
  ASSERT_TRUE(c.echo(0, 1, Lane::quick));
  std::vector<std::shared_ptr<Pending<http::Response>>> calls;
  for (int i = 0; i < 12; ++i) calls.push_back(start_echo(c, std::string(kQuickCallBytesMax, 'x')));
  const auto impatient = start_echo(c, "impatient", milliseconds(500));
  c.sim.run_for(milliseconds(100));
  const auto lanes = c.node(0).peers.status();
  ASSERT_EQ(lanes.size(), 1u);
  EXPECT_EQ(lanes[0].calls, 4u) << "4 MiB";
  EXPECT_EQ(c.finish(impatient).error().code(), Errc::unavailable) << "certainly not executed";
  for (const auto& call : calls) EXPECT_EQ(c.error_of(c.finish(call)), "status 200");
  c.stop_all();
}

TEST(QuickLane, ConnectionOnWhichNothingComes_IsLeftToItsCallsAndReplaced) {
  TestCluster c(2);
  c.boot_all();
  ASSERT_TRUE(c.echo(0, 1, Lane::quick));
  auto patient = start_waiting(c);
  c.sim.run_for(seconds(1));
  auto late = start_waiting(c, seconds(2));
  EXPECT_EQ(c.finish(late).error().code(), Errc::unknown_outcome);
  ASSERT_TRUE(c.echo(0, 1, Lane::quick));
  EXPECT_EQ(c.node(0).peers.stats(Lane::quick).connects, 2u);
  c.node(1).release.notify_all();
  EXPECT_EQ(c.finish(patient).value().body, "released\n");
  c.sim.run_for(seconds(1));
  EXPECT_EQ(c.node(1).server.stats().connections, 1u);  // the first has closed
  c.stop_all();
}

TEST(QuickLane, PeerThatDies_LeavesItsCallsUnknownAndIsCalledAnew) {
  TestCluster c(2);
  c.boot_all();
  auto sent = start_waiting(c);
  c.sim.run_for(seconds(1));
  c.machine(1).kill(sim::Machine::Kill::process_exit);
  EXPECT_EQ(c.error_of(c.finish(sent)),
            "unknown_outcome: n1 closed the connection without an answer");
  EXPECT_EQ(c.echo(0, 1, Lane::quick).error().code(), Errc::unavailable);
  c.boot(1);
  c.sim.run_for(seconds(1));
  EXPECT_TRUE(c.echo(0, 1, Lane::quick));
  c.stop_all();
}

TEST(QuickLane, PowerCutThatOneLaneNotices_FailsNoCallOnTheOthers) {
  TestCluster c(2);
  c.boot_all();
  for (const Lane lane : {Lane::pulse, Lane::quick, Lane::data}) ASSERT_TRUE(c.echo(0, 1, lane));
  c.machine(1).kill(sim::Machine::Kill::power_cut);
  c.boot(1);
  c.sim.run_for(seconds(1));
  EXPECT_EQ(c.echo(0, 1, Lane::pulse).error().code(), Errc::unknown_outcome);
  EXPECT_TRUE(c.echo(0, 1, Lane::quick));
  EXPECT_TRUE(c.echo(0, 1, Lane::data));
  c.stop_all();
}

TEST(QuickLane, Idle_IsClosedByTheCaller) {
  TestCluster c(2);
  c.boot_all();
  ASSERT_TRUE(c.echo(0, 1, Lane::quick));
  c.sim.run_for(seconds(20));
  EXPECT_EQ(c.node(1).server.stats().connections, 1u);
  c.sim.run_for(seconds(30));
  EXPECT_EQ(c.node(1).server.stats().connections, 0u);
  EXPECT_EQ(c.node(1).server.stats().timed_out, 0u);
  EXPECT_EQ(c.net.open_connections(), 0u);
  ASSERT_TRUE(c.echo(0, 1, Lane::quick));
  c.stop_all();
}

TEST(QuickLane, CallerThatVanished_IsClosedByTheServer) {
  TestCluster c(2);
  c.boot_all();
  ASSERT_TRUE(c.echo(0, 1, Lane::quick));
  c.net.partition({0});
  c.machine(0).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(seconds(100));
  EXPECT_EQ(c.node(1).server.stats().connections, 0u);
  EXPECT_EQ(c.node(1).server.stats().timed_out, 1u);
  c.stop_all();
}

TEST(QuickLane, WrongRoutes_AreDeclined) {
  TestCluster c(2);
  c.boot_all();
  EXPECT_EQ(c.call(0, 1, "/peer/v1/unheard-of", Lane::quick).value().status, 400);
  EXPECT_EQ(c.call(0, 1, "/peer/v1/data/echo", Lane::quick).value().status, 400);
  c.setup(1).replicas["n0"] = ReplicaId(7);
  EXPECT_EQ(c.echo(0, 1, Lane::quick).value().status, 403);
  EXPECT_EQ(c.node(1).server.stats().declined, 3u);
  c.stop_all();
}

// Releases before this lane refuse it; so does a node that has not joined yet.
TEST(QuickLane, RefusedByTheNode_CallsGoOnAnotherLaneUntilItIsOpen) {
  TestCluster c(2);
  c.setup(1).id.cluster_id = 0;
  c.boot_all();
  const auto call = [&](std::string body) {
    return c.finish(
        c.start(0, 1, "/peer/v1/join", Lane::quick, std::move(body), seconds(5), Lane::control));
  };
  for (int i = 0; i < 3; ++i) EXPECT_EQ(c.error_of(call("older")), "status 200");
  EXPECT_EQ(c.node(0).peers.stats(Lane::quick).refused, 1u);
  EXPECT_EQ(c.node(0).peers.stats(Lane::control).connects, 1u);
  EXPECT_EQ(c.echo(0, 1, Lane::quick).error().code(), Errc::unavailable);  // the data lane, too

  c.setup(1).id.cluster_id = kCluster;
  c.sim.run_for(seconds(60));
  EXPECT_EQ(c.error_of(c.echo(0, 1, Lane::quick)), "status 200");
  EXPECT_EQ(c.node(0).peers.stats(Lane::quick).answered, 1u);
  c.stop_all();
}

TEST(QuickLane, Stop_LetsCallsFinishAndThenCancels) {
  for (const bool released : {true, false}) {
    TestCluster c(2);
    c.boot_all();
    auto sent = start_waiting(c);
    c.sim.run_for(milliseconds(500));
    const Nanos before = c.sim.now();
    const auto stopped = c.stop_server(1, seconds(5));
    c.sim.run_for(seconds(1));
    EXPECT_FALSE(*stopped);
    if (released) c.node(1).release.notify_all();
    EXPECT_TRUE(c.sim.run_until([&] { return *stopped; }, seconds(30)));
    EXPECT_LT(c.sim.now() - before, seconds(6));
    const auto r = c.finish(sent);
    EXPECT_EQ(c.error_of(r), released
                                 ? "status 200"
                                 : "unknown_outcome: n1 closed the connection without an answer");
    EXPECT_EQ(c.setup(1).cancelled, released ? 0 : 1);
    c.stop_all();
  }
}

TEST(QuickLane, StopOfTheCaller_EndsItsCalls) {
  TestCluster c(2);
  c.boot_all();
  auto sent = start_waiting(c);
  c.sim.run_for(milliseconds(500));
  const auto stopped = c.stop_peers(0);
  EXPECT_TRUE(c.sim.run_until([&] { return *stopped; }, seconds(1)));
  EXPECT_EQ(c.finish(sent).error().code(), Errc::unknown_outcome);
  EXPECT_EQ(c.echo(0, 1, Lane::quick).error().text(), "this node is shutting down");
  c.stop_all();
}

}  // namespace
}  // namespace narad::peer
