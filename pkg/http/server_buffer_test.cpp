// Tests requests that are larger than the buffer of an idle connection.
#include <gtest/gtest.h>

#include "pkg/base/text.h"
#include "pkg/http/server.h"
#include "pkg/http/test_world.h"

namespace narad::http {
namespace {

Task<Response> echoed(Request r) { co_return json_response(200, cat(r.body.size(), ':', r.body)); }

class ServerBuffer : public testing::Test {
 protected:
  ServerBuffer() { EXPECT_TRUE(server.listen(Endpoint{"", 80})); }
  ~ServerBuffer() override { EXPECT_TRUE(world.run(server.stop(Nanos(0)))); }

  std::string exchange(TestWorld::Peer& peer, std::string_view bytes) {
    peer.send(bytes);
    world.poll();
    return peer.take();
  }

  TestWorld world;
  Server server{world.env, {}, [](Request&) { return Admission{}; }, echoed};
};

// The room that a connection waits with follows its last request: the next may end anywhere in it.
TEST_F(ServerBuffer, RequestsAroundTheSizesOfTheBuffer_AreAnsweredWhateverCameBefore) {
  auto peer = world.dial(80);
  const auto echo = [&](std::size_t padding, std::size_t bytes) {
    const std::string body(bytes, 'b');
    const std::string answer =
        exchange(peer, cat("POST /echo HTTP/1.1\r\nHost: x\r\nPad: ", std::string(padding, 'p'),
                           "\r\nContent-Length: ", bytes, "\r\n\r\n", body));
    EXPECT_TRUE(answer.ends_with(cat("\r\n\r\n", bytes, ':', body))) << padding << ' ' << bytes;
  };
  for (const std::size_t before : {1u, 1'000u, 10'000u}) {
    for (const std::size_t room : {512u, 4'096u}) {
      for (std::size_t n = room - 80; n <= room; ++n) {
        echo(1, before);
        echo(n, 5);
        echo(1, before);
        echo(1, n);
      }
    }
  }
}

TEST_F(ServerBuffer, LastRequestWithBytesBehindItsBody_IsNotEndedByAReset) {
  auto peer = world.dial(80);
  const std::string answer = exchange(
      peer,
      cat("POST /echo HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 1000\r\n\r\n",
          std::string(1000, 'b'), "\r\n"));
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 200"));
  EXPECT_FALSE(peer.from->reset);
}

}  // namespace
}  // namespace narad::http
