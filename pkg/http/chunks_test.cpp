#include <gtest/gtest.h>

#include "pkg/http/request_parser.h"
#include "pkg/http/response_parser.h"

namespace narad::http {
namespace {

template <class Parser>
void feed_byte_by_byte(Parser& parser, const std::string& head, std::string_view body) {
  using Step = typename Parser::Step;
  std::size_t used = 0;
  ASSERT_EQ(parser.feed_head(head + "Transfer-Encoding: chunked\r\n\r\n", used), Step::head_done);
  std::string input;
  for (std::size_t i = 0; i < body.size(); ++i) {
    input += body[i];
    ASSERT_EQ(parser.feed_chunks(input, used),
              i + 1 < body.size() ? Step::need_more : Step::body_done)
        << body << i;
    input.erase(0, used);
  }
}

TEST(Chunks, ThatBeginWithAZero_MayComeByteByByte) {
  const std::pair<std::string_view, std::string_view> cases[] = {{"0\r\n\r\n", ""},
                                                                 {"00\r\n\r\n", ""},
                                                                 {"0\r\nX: y\r\n\r\n", ""},
                                                                 {"01\r\n0\r\n0\r\n\r\n", "0"},
                                                                 {"2\r\n0\n\r\n0\r\n\r\n", "0\n"}};
  for (const auto& [body, content] : cases) {
    RequestParser request(1024);
    feed_byte_by_byte(request, "POST / HTTP/1.1\r\nHost: x\r\n", body);
    EXPECT_EQ(request.request().body, content);
    ResponseParser response(1024, false);
    feed_byte_by_byte(response, "HTTP/1.1 200 OK\r\n", body);
    EXPECT_EQ(response.response().body, content);
  }
}

}  // namespace
}  // namespace narad::http
