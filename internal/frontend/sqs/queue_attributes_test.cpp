// Tests of a queue's attributes, policies and tags.
#include "internal/frontend/sqs/queue_attributes.h"

#include <gtest/gtest.h>

#include "internal/frontend/sqs/policies.h"
#include "internal/frontend/sqs/sqs_for_test.h"
#include "pkg/base/text.h"

namespace narad::sqs {
namespace {

constexpr const char* kToDead =
    R"({ "maxReceiveCount": "3", "deadLetterTargetArn": "arn:aws:sqs:eu-west-1:123:dead" })";

TEST(SqsAttributes, EachThatIsSet_ReadsBackEqual) {
  const TextMap given{{"VisibilityTimeout", "0"},
                      {"MessageRetentionPeriod", "60"},
                      {"DelaySeconds", "900"},
                      {"MaximumMessageSize", "1024"},
                      {"ReceiveMessageWaitTimeSeconds", "20"},
                      {"KmsMasterKeyId", "alias/k"},
                      {"KmsDataKeyReusePeriodSeconds", "60"},
                      {"SqsManagedSseEnabled", "false"},
                      {"Policy", R"({"Statement": {"Effect": "Deny"}})"},
                      {"RedriveAllowPolicy", R"({"redrivePermission": "denyAll"})"},
                      {"RedrivePolicy", kToDead}};
  const Topic topic = with_attributes({}, given).value();
  EXPECT_EQ(topic.dead_letter_topic, "dead");
  EXPECT_EQ(topic.max_deliveries, 3u);
  EXPECT_EQ(topic.retention_ms, 60'000);
  const TextMap got = attributes_of(topic, "r");
  for (const auto& [name, value] : given) EXPECT_EQ(got.at(name), value);
  EXPECT_EQ(first_difference(topic, given), std::nullopt);
  EXPECT_EQ(first_difference(topic, {{"DelaySeconds", "0"}}), "DelaySeconds");

  const Topic cleared = with_attributes(topic, {{"RedrivePolicy", ""}, {"Policy", ""}}).value();
  EXPECT_EQ(cleared.max_deliveries, 0u);
  EXPECT_FALSE(attributes_of(cleared, "r").contains("RedrivePolicy"));
  EXPECT_FALSE(attributes_of(cleared, "r").contains("Policy"));
}

TEST(SqsAttributes, RedrivePolicy_FollowsANativeChange) {
  Topic topic = with_attributes({}, {{"RedrivePolicy", kToDead}}).value();
  topic.max_deliveries = 9;
  EXPECT_EQ(attributes_of(topic, "r").at("RedrivePolicy"),
            R"({"deadLetterTargetArn":"arn:aws:sqs:r:000000000000:dead","maxReceiveCount":9})");
}

TEST(SqsAttributes, WhatNaradWouldNotHonour_IsRefusedByName) {
  const std::array<const char*, 3> refused[] = {
      {"FifoQueue", "true", "InvalidAttributeName"},
      {"ContentBasedDeduplication", "true", "InvalidAttributeName"},
      {"QueueArn", "x", "InvalidAttributeName"},
      {"Policy", R"({"Statement":[{"Effect":"Deny"},{"Effect":"Allow"}]})",
       "InvalidAttributeValue"},
      {"VisibilityTimeout", "43201", "InvalidAttributeValue"},
      {"MessageRetentionPeriod", "59", "InvalidAttributeValue"},
      {"SqsManagedSseEnabled", "yes", "InvalidAttributeValue"},
      {"RedrivePolicy", R"({"maxReceiveCount":1})", "InvalidParameterValue"},
      {"RedriveAllowPolicy", R"({"redrivePermission":"byQueue"})", "InvalidParameterValue"}};
  for (const auto& [name, value, code] : refused) {
    EXPECT_EQ(code_of(with_attributes({}, {{name, value}})), code) << name;
  }
  EXPECT_EQ(
      code_of(with_attributes({}, {{"KmsMasterKeyId", "k"}, {"SqsManagedSseEnabled", "true"}})),
      "InvalidAttributeName");
  EXPECT_EQ(code_of(refuse_fifo("q.fifo", {{"FifoQueue", "true"}})),
            "AWS.SimpleQueueService.UnsupportedOperation");
  EXPECT_EQ(code_of(refuse_fifo("q.fifo", {})), "InvalidParameterValue");
  EXPECT_EQ(code_of(refuse_fifo("q", {{"FifoQueue", "True"}})), "InvalidParameterValue");
}

TEST(SqsPolicies, RedriveAllowPolicy_AllowsOnlyTheListedSources) {
  const char* policy = R"({"redrivePermission":"byQueue","sourceQueueArns":["arn:aws:sqs:r:1:a"]})";
  EXPECT_TRUE(allows_source(policy, "a").value());
  EXPECT_FALSE(allows_source(policy, "b").value());
}

TEST(SqsPolicies, RemovingAStatement_KeepsTheRest) {
  const auto rest =
      without_statement(R"({"Version":"1","Statement":[{"Sid":"a"},{"Sid":"b"}]})", "a");
  EXPECT_EQ(rest, R"({"Version":"1","Statement":[{"Sid":"b"}]})");
  EXPECT_EQ(without_statement(rest.value_or(""), "a"), std::nullopt);
  EXPECT_EQ(without_statement(rest.value_or(""), "b"), "");
}

TEST(SqsTags, LimitsCountCharacters_AndTheExistingTags) {
  TextMap fifty;
  for (int i = 0; i < 50; ++i) fifty[cat(i)];
  EXPECT_TRUE(tag_annotations({{"0", "new value"}}, fifty));
  EXPECT_FALSE(tag_annotations({{"another", ""}}, fifty));
  std::string key;
  for (int i = 0; i < 128; ++i) key += "é";
  EXPECT_TRUE(tag_annotations({{key, ""}}, {}));
  EXPECT_FALSE(tag_annotations({{key + 'x', ""}}, {}));
  EXPECT_FALSE(tag_annotations({{"aws:x", ""}}, {}));
}

TEST(SqsTags, TagWithTheNameOfAnAttribute_IsOnlyATag) {
  Topic topic;
  topic.annotations = tag_annotations({{"sqs:DelaySeconds", "5"}}, {}).value();
  EXPECT_EQ(stored_number(topic, "DelaySeconds"), 0);
  EXPECT_EQ(tags_of(topic), (TextMap{{"sqs:DelaySeconds", "5"}}));
}

}  // namespace
}  // namespace narad::sqs
