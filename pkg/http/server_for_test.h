#pragma once
// TestServer is a Server in a TestWorld, on port 80, with one route of each kind. It records what
// its handlers saw. Its I/O loops, if it has any, all run on the world's one thread.
#include <gtest/gtest.h>

#include "pkg/async/event.h"
#include "pkg/base/text.h"
#include "pkg/env/io_loops.h"
#include "pkg/http/server.h"
#include "pkg/http/test_world.h"

namespace narad::http {

struct TestServer {
  enum Ids { kEcho = 1, kInfo, kWait, kWatched, kThrow, kLarge, kClose, kEmpty, kTiny };

  explicit TestServer(std::size_t io_loops = 0) : loops(world.env, io_loops), release(world.env) {}

  void start(ServerOptions options = {}) {
    options.sends_date = false;  // the tests compare whole responses
    if (loops.size() > 0) options.io_loops = &loops;
    options.groups_writes = true;  // as for clients; the other tests of the server leave it off
    router.add("POST /echo", kEcho);
    router.add("PUT /echo", kEcho);
    router.add("GET /info", kInfo);
    router.add("GET /info/{name}", kInfo);
    router.add("GET /wait", kWait);
    router.add("GET /throw", kThrow);
    router.add("GET /close", kClose);
    router.add("POST /empty", kEmpty);
    RouteOptions watched;
    watched.cancel_when_gone = true;
    router.add("GET /watched", kWatched, watched);
    router.add("GET /watched/info", kInfo, watched);
    RouteOptions large;
    large.body_bytes_max = 10;
    large.handler_refuses_large = true;
    router.add("POST /large", kLarge, large);
    RouteOptions tiny;
    tiny.body_bytes_max = 10;
    router.add("POST /tiny", kTiny, tiny);
    auto admit = [this, route = admit_with(router), token = token](Request& r) {
      Admission admission = route(r);
      admission.before_large_body = before_large_body;
      admission.deadline = deadline;
      r.charge = token;
      return admission;
    };
    auto handler = [this, token = token](Request r) { return handle(*this, std::move(r)); };
    server = std::make_unique<Server>(world.env, options, std::move(admit), std::move(handler));
    ASSERT_TRUE(server->listen(Endpoint{"", 80}));
    world.poll();
  }

  ~TestServer() {
    if (server) EXPECT_TRUE(world.run(server->stop(Nanos(0))));
    EXPECT_EQ(world.exit_reason, "");
  }

  static Task<Response> handle(TestServer& t, Request r) {
    ++t.handled;
    t.last = r;
    if (!r.match) co_return t.router.refuse(r.method, r.target);
    switch (r.match.route->id) {
      case kEcho:
      case kTiny:
        co_return json_response(200, cat(r.body.size(), ':', std::string(r.body)));
      case kInfo:
        co_return json_response(200, "info\n");
      case kThrow:
        throw std::runtime_error("a bug");
      case kClose: {
        Response response = json_response(200, "bye\n");
        response.close = true;
        co_return response;
      }
      case kEmpty:
        co_return empty_response(202);
      case kLarge:
        if (r.body_too_large) co_return error_response(413, "handler says too large");
        co_return json_response(200, "fits\n");
      case kWait:
      case kWatched: {
        ++t.waiting;
        struct Leave {
          int& waiting;
          ~Leave() { --waiting; }
        } leave{t.waiting};
        co_await t.release.wait();
        co_return json_response(200, "released\n");
      }
    }
    co_return error_response(500, "no such route");
  }

  // Sends, lets the server act, takes what it answered.
  std::string exchange(TestWorld::Peer& peer, std::string_view bytes) {
    peer.send(bytes);
    world.poll();
    return peer.take();
  }
  std::string ask(std::string_view bytes) {
    auto peer = world.dial(80);
    return exchange(peer, bytes);
  }

  TestWorld world;
  SharedIoLoops loops;
  Router router;
  Event release;
  std::unique_ptr<Server> server;
  int handled = 0;
  int waiting = 0;
  Request last;
  decltype(Admission::before_large_body) before_large_body;  // for every route
  HandlerDeadline deadline;                                  // likewise
  // The server's callbacks and all requests hold a copy, so that a test can detect leaks.
  const std::shared_ptr<const void> token = std::make_shared<int>();
};

inline constexpr std::string_view kInfoRequest = "GET /info HTTP/1.1\r\nHost: x\r\n\r\n";
inline constexpr std::string_view kInfoAnswer =
    "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 5\r\n\r\ninfo\n";
inline constexpr std::string_view kEchoAnswer =
    "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 7\r\n\r\n5:hello";

inline int status_of(std::string_view answer) {
  if (!answer.starts_with("HTTP/1.1 ")) return 0;
  return std::atoi(std::string(answer.substr(9, 3)).c_str());
}

}  // namespace narad::http
