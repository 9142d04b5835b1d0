// Tests which connection is closed when the server is at its connection limit, and the headers
// that the server adds to a response.
#include <gtest/gtest.h>

#include "pkg/env/io_loops.h"
#include "pkg/http/server.h"
#include "pkg/http/test_world.h"

namespace narad::http {
namespace {

Task<Response> accepted(Request) { co_return empty_response(202); }

Task<Response> uncacheable(Request) {
  Response response = empty_response(204);
  response.no_store = true;
  co_return response;
}

TEST(ResponseHeaders, Date_FollowsTheClock) {
  EXPECT_EQ(format_date(784'111'777), "Sun, 06 Nov 1994 08:49:37 GMT");
  TestWorld world;
  Server server(world.env, {}, [](Request&) { return Admission{}; }, uncacheable);
  ASSERT_TRUE(server.listen(Endpoint{"", 80}));
  world.run_for(std::chrono::hours(1));
  auto peer = world.dial(80);
  for (int i = 0; i < 2; ++i) {
    peer.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
    world.poll();
    const std::string now = format_date(world.env.clock.wall_millis().value() / 1000);
    EXPECT_EQ(peer.take(),
              "HTTP/1.1 204 No Content\r\nCache-Control: no-store\r\nDate: " + now + "\r\n\r\n");
    world.run_for(std::chrono::seconds(5));
  }
  EXPECT_TRUE(world.run(server.stop(Nanos(0))));
}

// The parameter is the number of I/O loops.
class ServerAtTheCap : public testing::TestWithParam<std::size_t> {
 protected:
  TestWorld world;
  SharedIoLoops loops{world.env, GetParam()};
  ServerOptions options{.io_loops = GetParam() > 0 ? &loops : nullptr};
};
INSTANTIATE_TEST_SUITE_P(Loops, ServerAtTheCap, testing::Values(0, 2, 3),
                         testing::PrintToStringParamName());

TEST_P(ServerAtTheCap, NewConnection_TakesThePlaceOfTheLongestIdle) {
  options.connections_max = 3;
  Server server(world.env, options, [](Request&) { return Admission{}; }, accepted);
  ASSERT_TRUE(server.listen(Endpoint{"", 80}));
  const auto ask = [&](TestWorld::Peer peer) {
    peer.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
    world.poll();
    return peer.take().substr(0, 12);
  };
  auto busy = world.dial(80), idle = world.dial(80), silent = world.dial(80);
  busy.send("GET /");
  world.run_for(std::chrono::seconds(1));
  ask(idle);
  world.run_for(std::chrono::seconds(4));
  for (const auto* next : {&silent, &idle}) {
    EXPECT_FALSE(next->closed());
    EXPECT_EQ(ask(world.dial(80)), "HTTP/1.1 202");
    EXPECT_TRUE(next->closed());
  }
  EXPECT_EQ(ask(world.dial(80)), "HTTP/1.1 503") << "all are in use";
  EXPECT_FALSE(busy.closed());
  EXPECT_TRUE(world.run(server.stop(Nanos(0))));
}

TEST_P(ServerAtTheCap, LimitThatChanges_IsObeyedAndProbesAreStillServed) {
  std::size_t allowed = 1;
  options.connections_allowed = [&] { return allowed; };
  options.served_when_full = [](std::string_view path) { return path == "/healthz"; };
  Server server(world.env, options, [](Request&) { return Admission{}; }, accepted);
  ASSERT_TRUE(server.listen(Endpoint{"", 80}));
  const auto ask = [&](TestWorld::Peer peer, const std::string& path) {
    peer.send("GET " + path + " HTTP/1.1\r\nHost: x\r\n\r\n");
    world.poll();
    return peer.take().substr(0, 12);
  };
  EXPECT_EQ(ask(world.dial(80), "/"), "HTTP/1.1 202");
  EXPECT_EQ(ask(world.dial(80), "/"), "HTTP/1.1 503");
  EXPECT_EQ(ask(world.dial(80), "/healthz"), "HTTP/1.1 202");
  for (std::size_t n = 0; n < 2 * options.turned_away_max; ++n) {
    world.dial(80);
    world.poll();
  }
  EXPECT_EQ(ask(world.dial(80), "/healthz"), "HTTP/1.1 202") << "beside silent connections";
  allowed = 2;
  EXPECT_EQ(ask(world.dial(80), "/"), "HTTP/1.1 202");
  EXPECT_TRUE(world.run(server.stop(Nanos(0))));
}

}  // namespace
}  // namespace narad::http
