#include "internal/frontend/sqs/deadlines.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <utility>

namespace narad::sqs {
namespace {

TEST(Deadlines, LateBody_IsServiceUnavailableInTheProtocolOfTheRequest) {
  const http::Admit admit =
      with_deadline([](http::Request&) { return http::Admission(); }, std::chrono::seconds(30));
  for (const auto& [is_json, start] : {std::pair(true, R"({"__type":)"), std::pair(false, "<")}) {
    http::Request request;
    request.method = http::Method::post;
    request.target = "/";
    request.headers.add("Content-Type", is_json ? "application/x-amz-json-1.0"
                                                : "application/x-www-form-urlencoded");
    if (is_json) request.headers.add("X-Amz-Target", "AmazonSQS.SendMessage");
    const http::Response response = admit(request).unavailable("the body is late");
    EXPECT_EQ(response.status, 503);
    EXPECT_THAT(response.body,
                testing::AllOf(testing::StartsWith(start), testing::HasSubstr("ServiceUnavailable"),
                               testing::HasSubstr("the body is late")));
  }
}

}  // namespace
}  // namespace narad::sqs
