// Tests of parameters, names and faults.
#include <gtest/gtest.h>

#include "internal/frontend/sqs/names.h"
#include "internal/frontend/sqs/sqs_for_test.h"
#include "pkg/base/text.h"

namespace narad::sqs {
namespace {

TEST(SqsParameters, BodyThatIsNoObject_IsMalformed) {
  EXPECT_EQ(code_of(parse_request_body("")), "ok");
  EXPECT_EQ(code_of(parse_request_body("[]")), "MalformedInput");
  EXPECT_EQ(code_of(parse_request_body("Action=ListQueues")), "MalformedInput");
  for (const char* half : {"\\ud800", "a\\uDBFFb", "\\ud800\\n", "\\udc00", "\\ud800\\u0041"}) {
    EXPECT_EQ(code_of(parse_request_body(cat(R"({"MessageBody":")", half, R"(","QueueUrl":"q"})"))),
              "InvalidMessageContents")
        << half;
  }
}

TEST(SqsParameters, NullIsAbsent_AndAnotherKindIsRefused) {
  const Body body(R"({"none":null,"n":20,"over":21,"half":1.5,"text":"t","list":[1]})");
  const Parameters& p = body.parameters;
  EXPECT_EQ(p.number("none", kWaitSeconds).value(), std::nullopt);
  EXPECT_EQ(p.number("n", kWaitSeconds).value(), 20);
  for (const char* name : {"over", "half", "text"}) {
    EXPECT_EQ(code_of(p.number(name, kWaitSeconds)), "InvalidParameterValue") << name;
  }
  EXPECT_EQ(code_of(p.required_text("none")), "MissingParameter");
  EXPECT_EQ(code_of(p.texts("list")), "InvalidParameterValue");
}

TEST(SqsParameters, Batch_HasOneToTenDistinctIds) {
  const auto code = [](const std::string& entries) {
    return code_of(Body(cat(R"({"Entries":[)", entries, "]}")).parameters.entries("Entry"));
  };
  std::string ten = R"({"Id":"0"})";
  for (int i = 1; i < 10; ++i) ten += cat(R"(,{"Id":")", i, "\"}");
  EXPECT_EQ(code(ten), "ok");
  EXPECT_EQ(code(ten + R"(,{"Id":"x"})"), "AWS.SimpleQueueService.TooManyEntriesInBatchRequest");
  EXPECT_EQ(code(""), "AWS.SimpleQueueService.EmptyBatchRequest");
  EXPECT_EQ(code(R"({"Id":"a"},{"Id":"a"})"), "AWS.SimpleQueueService.BatchEntryIdsNotDistinct");
  EXPECT_EQ(code(R"({"Id":"a.b"})"), "AWS.SimpleQueueService.InvalidBatchEntryId");
}

TEST(SqsNames, UrlOrArn_NamesTheQueueOnAnyHostAndAccount) {
  EXPECT_EQ(queue_url("https://h:1", "q"), "https://h:1/000000000000/q");
  for (const char* url : {"https://sqs.eu-west-1.amazonaws.com/123/q", "http://h/1/q/?x=/", "q"}) {
    EXPECT_EQ(name_in_url(url).value(), "q");
  }
  EXPECT_EQ(code_of(name_in_url("http://h/")), "AWS.SimpleQueueService.NonExistentQueue");
  EXPECT_EQ(name_in_arn("arn:aws-cn:sqs:cn-north-1:123:q"), "q");
  for (const char* arn : {"arn:aws:sns:r:1:q", "arn:aws:sqs:r:1:", "arn:aws:sqs:r:q", "q"}) {
    EXPECT_EQ(name_in_arn(arn), std::nullopt) << arn;
  }
}

TEST(SqsNames, ReceiptHandle_MeansNothingInAnotherQueue) {
  const ReceiptHandle handle{PartitionId(2), Offset(7), 99};
  const std::string text = receipt_text(Incarnation(5), handle);
  EXPECT_EQ(parse_receipt(Incarnation(5), text).value(), handle);
  EXPECT_EQ(code_of(parse_receipt(Incarnation(6), text)), "ReceiptHandleIsInvalid");
  EXPECT_EQ(code_of(parse_receipt(Incarnation(5), to_string(handle))), "ReceiptHandleIsInvalid");
}

TEST(SqsFaults, BrokerErrorThatMayPass_IsOneThatSdksRetry) {
  for (const Errc code : {Errc::unavailable, Errc::unknown_outcome, Errc::owner_down}) {
    EXPECT_EQ(fault_response(Error(code, "x")).status, 503);
  }
  EXPECT_EQ(fault_of(Error(Errc::busy, "x")).code, "RequestThrottled");
}

TEST(SqsFaults, Response_HasBothCodes_AndNoInternalDetails) {
  const http::Response missing = fault_response(no_such_queue());
  EXPECT_EQ(missing.headers.get("x-amzn-query-error"),
            "AWS.SimpleQueueService.NonExistentQueue;Sender");
  EXPECT_TRUE(missing.body.starts_with(R"({"__type":"com.amazonaws.sqs#QueueDoesNotExist")"));
  const http::Response failed = fault_response(Error(Errc::data_loss, "/var/lib/x", 5));
  EXPECT_EQ(failed.headers.get("x-amzn-query-error"), "InternalFailure;Receiver");
  EXPECT_EQ(failed.body.find("/var"), std::string::npos);
}

TEST(SqsParameters, UnknownOneOfADestructiveAction_IsRefused) {
  const Body body(R"({"QueueUrl":"q","none":null,"Limit":2})");
  EXPECT_FALSE(body.parameters.refuse_others({"QueueUrl"}));
  EXPECT_TRUE(body.parameters.refuse_others({"QueueUrl", "Limit"}));
}

}  // namespace
}  // namespace narad::sqs
