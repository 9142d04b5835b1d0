// Tests how the server ends a connection, and what it reports about its own responses.
#include "pkg/http/server_for_test.h"

namespace narad::http {
namespace {

using namespace std::chrono_literals;

// The parameter is the number of I/O loops.
class ServerClose : public testing::TestWithParam<std::size_t> {
 protected:
  // Its response takes a slow client four seconds.
  static std::string large_echo(std::string_view headers) {
    return cat("POST /echo HTTP/1.1\r\nHost: x\r\n", headers, "Content-Length: ", 512 << 10,
               "\r\n\r\n", std::string(512 << 10, 'x'));
  }
  // Returns whether the server still reads. On a closed socket, the input would cause a reset.
  bool takes_input(TestWorld::Peer& peer) {
    peer.send(kInfoRequest);
    t.world.poll();
    return peer.to->bytes.empty() && !peer.to->reset;
  }
  void begin_stop() {
    asio::co_spawn(t.world.context, t.server->stop(10s),
                   [this](const std::exception_ptr&) { stopped = true; });
    t.world.poll();
  }

  bool stopped = false;
  std::vector<std::string> refusals;
  TestServer t{GetParam()};
};
INSTANTIATE_TEST_SUITE_P(Loops, ServerClose, testing::Values(0, 2),
                         testing::PrintToStringParamName());

TEST_P(ServerClose, LateHandler_IsAnsweredForAndCancelledOnlyIfItsRouteAllowsThat) {
  t.deadline = {20s, [] { return error_response(503, "late"); }};
  t.start();
  auto write = t.world.dial(80), poll = t.world.dial(80);
  t.exchange(write, "GET /wait HTTP/1.1\r\nHost: x\r\n\r\n");
  t.exchange(poll, "GET /watched HTTP/1.1\r\nHost: x\r\n\r\n");
  t.world.run_for(19s);
  EXPECT_EQ(write.take(), "");
  t.world.run_for(3s);
  for (auto* peer : {&write, &poll}) {
    EXPECT_EQ(status_of(peer->take()), 503);
    EXPECT_TRUE(peer->closed());
  }
  EXPECT_EQ(t.waiting, 1);
  t.release.notify_all();
  t.world.poll();
  EXPECT_EQ(write.take(), "");
  EXPECT_EQ(t.server->stats().connections, 0u);
}

TEST_P(ServerClose, InputAfterTheLastResponse_IsDiscardedForAShortTime) {
  t.start();
  for (const char* request :
       {"GET /info HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", "GET /info HTTP/1.0\r\n\r\n",
        "GET /close HTTP/1.1\r\nHost: x\r\n\r\n"}) {
    auto peer = t.world.dial(80);
    EXPECT_EQ(status_of(t.exchange(peer, request)), 200);
    EXPECT_TRUE(peer.closed());
    EXPECT_TRUE(takes_input(peer)) << request;
    t.world.run_for(5s);
    EXPECT_EQ(t.server->stats().connections, 0u);
  }
  EXPECT_EQ(t.handled, 3);
}

TEST_P(ServerClose, LargeLastResponse_GivesASlowClientMoreTime) {
  t.start();
  auto peer = t.world.dial(80);
  peer.send(large_echo("Connection: close\r\n"));
  t.world.run_for(5s);
  EXPECT_TRUE(takes_input(peer));
  t.world.run_for(5s);
  EXPECT_EQ(t.server->stats().connections, 0u);
}

TEST_P(ServerClose, StopDuringAWrite_DiscardsTheNextRequest) {
  t.start();
  auto peer = t.world.dial(80);
  peer.from->window = kInfoAnswer.size() - 1;
  std::string answer;
  peer.send(kInfoRequest);
  t.world.poll();
  begin_stop();
  answer += peer.take();
  t.world.poll();
  EXPECT_TRUE(takes_input(peer));
  EXPECT_EQ(answer + peer.take(), kInfoAnswer);
  t.world.run_for(5s);
  EXPECT_TRUE(stopped);
}

TEST_P(ServerClose, StopAfterALargeResponse_DiscardsTheNextRequest) {
  t.start();
  auto peer = t.world.dial(80);
  EXPECT_EQ(status_of(t.exchange(peer, large_echo(""))), 200);
  begin_stop();
  EXPECT_TRUE(peer.closed());
  EXPECT_TRUE(takes_input(peer));
  t.world.run_for(3s);
  EXPECT_TRUE(stopped);
  EXPECT_EQ(t.handled, 1);
}

TEST_P(ServerClose, LingeringConnection_DoesNotKeepANewOneOut) {
  t.start({.connections_max = 1});
  for (int i = 0; i < 3; ++i) EXPECT_EQ(status_of(t.ask("GET /info HTTP/1.0\r\n\r\n")), 200);
}

TEST_P(ServerClose, ResponsesOfTheServerItself_AreReportedWithTheirRoute) {
  ServerOptions options{.connections_max = 1, .buffered_bytes_max = 8};
  options.served_when_full = [](std::string_view) { return false; };
  options.on_refusal = [this](const Refusal& refusal) {
    EXPECT_GT(refusal.body_bytes, 0u);
    refusals.push_back(cat(refusal.status, ' ', refusal.route ? refusal.route->pattern : "-"));
  };
  t.start(options);
  for (const std::string_view request :
       {"nonsense\r\n\r\n", "GET /throw HTTP/1.1\r\nHost: x\r\n\r\n",
        "GET /info HTTP/1.1\r\nHost: x\r\n\r\n",
        "POST /tiny HTTP/1.1\r\nHost: x\r\nContent-Length: 11\r\n\r\n",
        "POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello"}) {
    auto peer = t.world.dial(80);
    t.exchange(peer, request);
    peer.shutdown();
    t.world.poll();
  }
  t.ask("GET /wait HTTP/1.1\r\nHost: x\r\n\r\n");
  t.ask(kInfoRequest);
  EXPECT_EQ(refusals, (std::vector<std::string>{"400 -", "500 GET /throw", "413 POST /tiny",
                                                "503 POST /echo", "503 GET /info"}));
}

}  // namespace
}  // namespace narad::http
