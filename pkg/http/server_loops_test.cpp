// Tests what a server with I/O loops must coordinate between them: shared limits, calls to the
// server's own loop, cancellation and stopping. The loops share one thread, so a test can interrupt
// the server after any handler.
#include <gtest/gtest.h>

#include <set>

#include "pkg/http/server_for_test.h"

namespace narad::http {
namespace {

using std::chrono::seconds;
using Peer = TestWorld::Peer;

constexpr std::string_view kWaitRequest = "GET /wait HTTP/1.1\r\nHost: x\r\n\r\n";
constexpr std::string_view kWatchedRequest = "GET /watched HTTP/1.1\r\nHost: x\r\n\r\n";

std::string post(std::string_view target, std::size_t bytes) {
  return cat("POST ", target, " HTTP/1.1\r\nHost: x\r\nContent-Length: ", bytes, "\r\n\r\n",
             std::string(bytes, 'x'));
}

// Runs at most `handlers` handlers. Returns false if fewer were ready.
bool run_only(TestWorld& world, int handlers) {
  for (int i = 0; i < handlers; ++i) {
    world.context.restart();
    if (world.context.poll_one() == 0) return false;
  }
  return true;
}

void expect_nothing_in_use(const TestServer& t) {
  const ServerStats stats = t.server->stats();
  EXPECT_EQ(stats.connections, 0u);
  EXPECT_EQ(stats.requests, 0u);
  EXPECT_EQ(stats.buffered_bytes, 0u);
  EXPECT_EQ(t.waiting, 0);
}

void destroy_and_expect_no_leak(TestServer& t) {
  t.server.reset();
  t.last = {};
  EXPECT_EQ(t.token.use_count(), 1);
}

TEST(ServerLoops, AtTheCap_TheLongestIdleConnectionOfAnyLoopIsReplaced) {
  TestServer t(3);
  t.start({.connections_max = 3});
  std::vector<Peer> peers{t.world.dial(80), t.world.dial(80), t.world.dial(80)};  // one on each
  const std::vector<std::size_t> order{1, 2, 0};
  for (const std::size_t i : order) {
    t.exchange(peers[i], kInfoRequest);
    t.world.run_for(seconds(3));
  }
  for (const std::size_t i : order) {
    EXPECT_FALSE(peers[i].closed()) << i;
    EXPECT_EQ(t.ask(kInfoRequest), kInfoAnswer);
    EXPECT_TRUE(peers[i].closed()) << i;
    EXPECT_EQ(t.server->stats().connections, 3u);
  }
}

TEST(ServerLoops, BodyOnOneLoop_CountsAgainstTheBudgetOfAnother) {
  TestServer t(2);
  t.start({.buffered_bytes_max = 250'000});
  const std::string request = post("/echo", 100'000);
  Peer first = t.world.dial(80);
  t.exchange(first, request.substr(0, request.size() - 1));
  EXPECT_EQ(status_of(t.ask(request)), 503);
  EXPECT_EQ(status_of(t.exchange(first, "x")), 200);
  for (int loop = 0; loop < 2; ++loop) EXPECT_EQ(status_of(t.ask(request)), 200);
}

// A check whose outcome is the request's query.
Task<std::optional<Response>> check_by_query(TestServer& t, const Request& request) {
  co_await t.release.wait();
  if (request.query() == "throw") throw std::runtime_error("a bug in the check");
  if (request.query() == "refuse") co_return error_response(401, "log in");
  co_return std::nullopt;
}

class LargeBodyCheck : public testing::TestWithParam<std::size_t>, public TestServer {
 protected:
  LargeBodyCheck() : TestServer(GetParam()) {
    before_large_body = [this](const Request& request) { return check_by_query(*this, request); };
    start();
  }
  // Sends a large request, and returns once its check is waiting.
  Peer send_large(std::string_view query) {
    Peer peer = world.dial(80);
    EXPECT_EQ(exchange(peer, post(cat("/echo?", query), Admission::kSmallBodyMax + 1)), "");
    EXPECT_EQ(release.waiters(), 1u);
    EXPECT_EQ(server->stats().buffered_bytes, 0u);
    return peer;
  }
  std::string answer_after_check(Peer& peer) {
    release.notify_all();
    world.poll();
    return peer.take();
  }
};
INSTANTIATE_TEST_SUITE_P(Loops, LargeBodyCheck, testing::Values(0, 2),
                         testing::PrintToStringParamName());

TEST_P(LargeBodyCheck, SmallBody_IsNotChecked) {
  EXPECT_EQ(status_of(ask(post("/echo?refuse", Admission::kSmallBodyMax))), 200);
}

TEST_P(LargeBodyCheck, Passed_TheHandlerGetsTheWholeRequest) {
  Peer peer = send_large("pass");
  EXPECT_EQ(status_of(answer_after_check(peer)), 200);
  EXPECT_EQ(last.target, "/echo?pass");
  EXPECT_EQ(last.body.size(), Admission::kSmallBodyMax + 1);
}

TEST_P(LargeBodyCheck, Refused_ItsResponseIsSentInPlaceOfTheHandlers) {
  Peer peer = send_large("refuse");
  EXPECT_EQ(status_of(answer_after_check(peer)), 401);
  EXPECT_TRUE(peer.closed());
  EXPECT_EQ(handled, 0);
}

TEST_P(LargeBodyCheck, Exception_FailsTheSessionsTask) {
  Peer peer = send_large("throw");
  EXPECT_EQ(answer_after_check(peer), "");
  EXPECT_EQ(std::exchange(world.exit_reason, {}), "task http session failed: a bug in the check");
  EXPECT_EQ(handled, 0);
}

TEST_P(LargeBodyCheck, Stop_CancelsIt) {
  const Peer peer = send_large("pass");
  EXPECT_TRUE(world.run(server->stop(seconds(1))));
  EXPECT_EQ(release.waiters(), 0u);
  EXPECT_TRUE(peer.closed());
}

TEST(ServerLoops, Worker_IsReusedAfterAnExceptionButNotAfterACancellation) {
  TestServer t(2);
  t.start();
  // Each loop keeps a connection, so only idle workers change the number of parked tasks.
  Peer kept = t.world.dial(80);
  t.world.dial(80);
  t.world.poll();
  const std::size_t others = t.world.parking.size();
  const auto idle_workers = [&] { return t.world.parking.size() - others; };

  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(status_of(t.exchange(kept, "GET /throw HTTP/1.1\r\nHost: x\r\n\r\n")), 500);
    EXPECT_EQ(idle_workers(), 1u);
  }
  Peer gone = t.world.dial(80);
  t.exchange(gone, kWatchedRequest);
  gone.reset();
  t.world.poll();
  EXPECT_EQ(idle_workers(), 0u);
  EXPECT_EQ(t.exchange(kept, kInfoRequest), kInfoAnswer);
  EXPECT_EQ(idle_workers(), 1u);
}

// The worker of the first request may already have the next request when the cancellation arrives.
TEST(ServerLoops, HangUpThatRacesTheReply_NeverCancelsAnotherRequest) {
  std::set<bool> answered;
  for (const bool hang_up_first : {false, true}) {
    bool more = true;
    for (int step = 0; more; ++step) {
      SCOPED_TRACE(cat("hang-up first: ", int{hang_up_first}, ", step ", step));
      TestServer t(2);
      t.start();
      Peer gone = t.world.dial(80), next = t.world.dial(80);
      t.exchange(gone, kWatchedRequest);
      hang_up_first ? gone.shutdown() : t.release.notify_all();
      more = run_only(t.world, step);
      next.send(kWaitRequest);
      hang_up_first ? t.release.notify_all() : gone.shutdown();
      t.world.poll();
      const std::string answer = gone.take();
      EXPECT_TRUE(answer.empty() || answer.ends_with("released\n")) << answer;
      answered.insert(!answer.empty());
      EXPECT_EQ(t.server->stats().connections, 1u);
      EXPECT_EQ(t.waiting, 1);
      t.release.notify_all();
      t.world.poll();
      EXPECT_EQ(status_of(next.take()), 200);
    }
  }
  EXPECT_EQ(answered.size(), 2u) << "each side must win some of the races";
}

// Starts a server with two idle connections and one free slot, and begins three more connections.
// The first takes the free slot, and the others replace the idle ones.
std::vector<Peer> begin_connections_at_the_cap(TestServer& t) {
  t.start({.connections_max = 3});
  std::vector<Peer> peers{t.world.dial(80), t.world.dial(80)};
  t.world.run_for(seconds(4));
  const std::string body = post("/echo", 10'000);
  for (const std::string_view request : {kWatchedRequest, std::string_view(body), kWaitRequest}) {
    peers.emplace_back(t.world.dial(80)).send(request);
  }
  return peers;
}

TEST(ServerLoops, StopAtEveryStepOfAcceptingAndEvicting_ClosesEverything) {
  bool more = true;
  for (int step = 0; more; ++step) {
    SCOPED_TRACE(step);
    TestServer t(2);
    std::vector<Peer> peers = begin_connections_at_the_cap(t);
    more = run_only(t.world, step);
    if (!more) EXPECT_EQ(t.handled, 3);
    ASSERT_TRUE(t.world.run(t.server->stop(seconds(1))));
    expect_nothing_in_use(t);
    for (Peer& peer : peers) {
      peer.take();
      EXPECT_TRUE(peer.closed());
    }
    destroy_and_expect_no_leak(t);
  }
}

TEST(ServerLoops, NodeKilledAtEveryStep_LeaksNothing) {
  for (const bool stopping : {false, true}) {
    bool more = true;
    for (int step = 0; more; ++step) {
      SCOPED_TRACE(cat("stopping: ", int{stopping}, ", step ", step));
      TestServer t(2);
      begin_connections_at_the_cap(t);
      TaskGroup group(t.world.env);
      if (stopping) {
        t.world.poll();
        group.spawn("stop", t.server->stop(Nanos(0)));
      }
      more = run_only(t.world, step);
      t.world.die();
      expect_nothing_in_use(t);
      destroy_and_expect_no_leak(t);
    }
  }
}

TEST(ServerLoops, TwoStopsAtOnce_BothWaitForTheLastRequest) {
  TestServer t(2);
  t.start();
  Peer peer = t.world.dial(80);
  t.exchange(peer, kWaitRequest);
  TaskGroup stops(t.world.env);
  for (int i = 0; i < 2; ++i) stops.spawn("stop", t.server->stop(seconds(10)));
  t.world.run_for(seconds(5));
  EXPECT_EQ(stops.size(), 2u);
  t.release.notify_all();
  t.world.poll();
  EXPECT_EQ(status_of(peer.take()), 200);
  peer.shutdown();
  t.world.poll();
  EXPECT_EQ(stops.size(), 0u);
  expect_nothing_in_use(t);
}

TEST(ServerWrites, HandlersThatAreReadyTogether_AllEndBeforeTheFirstResponseIsWritten) {
  TestServer t;
  t.start();
  std::vector<Peer> peers{t.world.dial(80), t.world.dial(80), t.world.dial(80)};
  for (Peer& peer : peers) {
    peer.from->takes_at_once = true;
    t.exchange(peer, kWaitRequest);
  }
  t.release.notify_all();
  while (t.waiting > 0) ASSERT_TRUE(run_only(t.world, 1));
  for (Peer& peer : peers) EXPECT_EQ(peer.take(), "");
  t.world.poll();
  for (Peer& peer : peers) EXPECT_EQ(status_of(peer.take()), 200);
}

// Like a produce whose record is already being written.
Task<Response> accept_despite_cancellation(Event& never) {
  try {
    co_await never.wait();
  } catch (const boost::system::system_error&) {
    co_return empty_response(202);
  }
  co_return empty_response(500);
}

TEST(ServerWrites, HandlerThatEndsAfterTheGracePeriod_IsStillAnswered) {
  for (const bool with_loops : {false, true}) {
    TestWorld world;
    SharedIoLoops loops(world.env, 1);
    Event never(world.env);
    Server server(
        world.env, {.groups_writes = true, .io_loops = with_loops ? &loops : nullptr},
        [](Request&) { return Admission{}; },
        [&never](Request&&) { return accept_despite_cancellation(never); });
    ASSERT_TRUE(server.listen(Endpoint{"", 80}));
    std::vector<Peer> peers{world.dial(80), world.dial(80)};
    for (Peer& peer : peers) {
      peer.from->takes_at_once = true;
      peer.send(kWaitRequest);
    }
    world.poll();
    EXPECT_TRUE(world.run(server.stop(Nanos(0))));
    for (Peer& peer : peers) EXPECT_EQ(status_of(peer.take()), 202) << with_loops;
  }
}

}  // namespace
}  // namespace narad::http
