// Who gives way when a server has as many connections as it may.
#include <gtest/gtest.h>

#include "pkg/http/server.h"
#include "pkg/http/test_world.h"

namespace narad::http {
namespace {

Task<Response> accepted(Request) { co_return empty_response(202); }

TEST(ServerAtTheCap, NewConnection_TakesThePlaceOfTheLongestIdle) {
  TestWorld world;
  Server server(world.env, {.connections_max = 3}, [](Request&) { return Admission{}; }, accepted);
  ASSERT_TRUE(server.listen(Endpoint{"", 80}));
  const auto ask = [&](TestWorld::Peer peer) {
    peer.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
    world.poll();
    return peer.take().substr(0, 12);
  };
  auto busy = world.dial(80), idle = world.dial(80), silent = world.dial(80);
  busy.send("GET /");
  world.poll();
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

}  // namespace
}  // namespace narad::http
