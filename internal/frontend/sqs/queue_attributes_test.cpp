// Tests of a queue's attributes, policies and tags.
#include "internal/frontend/sqs/queue_attributes.h"

#include <gtest/gtest.h>

#include "internal/core/model/topics/exact_visibility.h"
#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/sqs/policies.h"
#include "internal/frontend/sqs/sqs_for_test.h"
#include "internal/frontend/sqs/unbound_sources.h"
#include "pkg/base/text.h"
#include "pkg/json/text.h"

namespace narad::sqs {
namespace {

constexpr const char* kToDead =
    R"({ "maxReceiveCount": 3, "deadLetterTargetArn": "arn:aws:sqs:eu-west-1:123:dead" })";

TEST(SqsAttributes, Import_StoresThoseThatWorkAndNotesTheOthers) {
  api::Options options;
  options.check_queue_attribute = check_imported_attribute;
  api::Fixture f(options);
  const std::string policy = json::quote(kToDead);
  const http::Response response = f.post("/v1/cluster/import", cat(R"({"topics":[{"name":"dead"},
      {"name":"good","ordered":true,"max_deliveries":3,"dead_letter_topic":"dead","sqs_attributes":
        {"DelaySeconds":"5","ContentBasedDeduplication":"true","ExactVisibilityTimeout":"true",
         "LastModifiedTimestamp":"7","RedrivePolicy":)",
                                                                   policy, R"(}},
      {"name":"bad","sqs_attributes":{"VisibilityTimeout":"600","MaximumMessageSize":"0",
        "ContentBasedDeduplication":"true","Colour":"red","RedrivePolicy":)",
                                                                   policy, "}}]}"));
  ASSERT_EQ(response.status, 200) << response.body;
  EXPECT_EQ(f.broker.view()->topics.find("good")->topic.annotations.size(), 5u);
  EXPECT_TRUE(f.broker.view()->topics.find("bad")->topic.annotations.empty());
  for (const char* why : {"set visibility_timeout_ms instead", "an integer from 1024",
                          "only for FIFO", "Unknown Attribute Colour", "set max_deliveries and"})
    EXPECT_NE(response.body.find(why), std::string::npos) << why;

  EXPECT_NE(f.post("/v1/cluster/export").body.find("RedrivePolicy"), std::string::npos);
  ASSERT_EQ(
      f.post("/v1/cluster/import", R"({"topics":[{"name":"good","max_deliveries":7}]})").status,
      200);
  EXPECT_EQ(f.post("/v1/cluster/export").body.find("RedrivePolicy"), std::string::npos)
      << "the stored policy is out of date";
}

TEST(SqsAttributes, ImportOfAnExactVisibilityBelowItsLevel_IsRefusedAndChangesNothing) {
  api::Fixture f;
  f.broker.set_level(kExactVisibilityLevel - 1);
  const http::Response response = f.post(
      "/v1/cluster/import",
      R"({"topics":[{"name":"a"},{"name":"b","sqs_attributes":{"ExactVisibilityTimeout":"true"}}]})");
  EXPECT_EQ(response.status, 409) << response.body;
  EXPECT_EQ(response.headers.get("X-Narad-Reason"), cat("feature_level=", kExactVisibilityLevel));
  EXPECT_EQ(f.broker.view()->topics.size(), 0u);
}

TEST(SqsAttributes, EachThatIsSet_ReadsBackEqual) {
  const TextMap given{{"VisibilityTimeout", "0"},
                      {"MessageRetentionPeriod", "60"},
                      {"DelaySeconds", "900"},
                      {"MaximumMessageSize", "1024"},
                      {"ReceiveMessageWaitTimeSeconds", "20"},
                      {"KmsDataKeyReusePeriodSeconds", "60"},
                      {"SqsManagedSseEnabled", "false"},
                      {"Policy", R"({"Statement": {"Effect": "Allow"}})"},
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

TEST(SqsAttributes, RedrivePolicy_ReportsItsCountAsANumber) {
  const TextMap given{
      {"RedrivePolicy", R"({"maxReceiveCount":"3","deadLetterTargetArn":"arn:aws:sqs:x:1:dead"})"}};
  const Topic topic = with_attributes({}, given).value();
  EXPECT_EQ(attributes_of(topic, "r").at("RedrivePolicy"),
            R"({"deadLetterTargetArn":"arn:aws:sqs:x:1:dead","maxReceiveCount":3})");
  EXPECT_EQ(first_difference(topic, given), std::nullopt);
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
      {"Policy", R"({"statement":[{"Effect":"Deny"}]})", "InvalidAttributeValue"},
      {"Policy", R"({"Statement":["Deny"]})", "InvalidAttributeValue"},
      {"KmsMasterKeyId", "alias/k", "InvalidAttributeValue"},
      {"SqsManagedSseEnabled", "True", "InvalidAttributeValue"},
      {"VisibilityTimeout", "43201", "InvalidAttributeValue"},
      {"MessageRetentionPeriod", "59", "InvalidAttributeValue"},
      {"SqsManagedSseEnabled", "yes", "InvalidAttributeValue"},
      {"RedrivePolicy", R"({"maxReceiveCount":1})", "InvalidParameterValue"},
      {"RedriveAllowPolicy", R"({"redrivePermission":"byQueue"})", "InvalidParameterValue"}};
  for (const auto& [name, value, code] : refused) {
    EXPECT_EQ(code_of(with_attributes({}, {{name, value}})), code) << name;
  }
}

TEST(SqsFifo, NameAndAttribute_MustAgree) {
  const TextMap fifo{{"FifoQueue", "True"}};
  EXPECT_TRUE(blank_queue(std::string(75, 'q') + ".fifo", fifo).value().ordering.ordered);
  EXPECT_FALSE(blank_queue("q", {}).value().ordering.deduplicates());
  for (const std::string& name :
       {std::string(76, 'q') + ".fifo", std::string(".fifo"), std::string("q")})
    EXPECT_EQ(code_of(blank_queue(name, fifo)), "InvalidParameterValue") << name;
  EXPECT_EQ(code_of(blank_queue("q.fifo", {})), "InvalidParameterValue");
}

TEST(SqsAttributes, StoredProtection_IsNotReportedAndCanBeRemoved) {
  Topic queue;
  queue.annotations = {{"sqs:KmsMasterKeyId", "k"},
                       {"sqs:Policy", R"({"Statement":[{"Effect":"Deny"}]})"},
                       {"sqs:SqsManagedSseEnabled", "true"}};
  EXPECT_EQ(attributes_of(queue, "r"), attributes_of(Topic(), "r"));
  for (const auto& [name, value] : queue.annotations)
    EXPECT_FALSE(check_imported_attribute(queue, name.substr(4), value)) << name;
  EXPECT_EQ(code_of(with_attributes(queue, {{"DelaySeconds", "1"}})), "ok");

  const TextMap off{{"KmsMasterKeyId", ""}, {"Policy", ""}, {"SqsManagedSseEnabled", "false"}};
  const Topic cleared = with_attributes(queue, off).value();
  for (const auto& [name, value] : off) EXPECT_EQ(stored_attribute(cleared, name), value);
}

TEST(UnboundSources, FollowChangesAmongManyTopics) {
  metastore::State state;
  const auto put = [&state](int number, std::string target, std::uint64_t incarnation) {
    metastore::TopicRow row;
    row.topic.name = cat('t', number);
    row.topic.dead_letter_topic = std::move(target);
    row.topic.dead_letter_incarnation = Incarnation(incarnation);
    state.topics.put(std::make_shared<const metastore::TopicRow>(std::move(row)));
  };
  for (int n = 0; n < 1000; ++n) put(n, "dead", 1);
  UnboundSources sources;
  EXPECT_EQ(sources.of(state, "dead").size(), 0u);
  const metastore::State before = state;
  for (const int n : {5, 500, 2000}) put(n, "dead", 0);
  std::size_t examined = 0;
  state.topics.for_each_since(before.topics, [&examined](const auto&) { ++examined; });
  EXPECT_LT(examined, 200u);
  EXPECT_EQ(sources.of(state, "other").size(), 0u);
  EXPECT_EQ(sources.of(state, "dead").size(), 3u);
  put(5, "dead", 2);
  state.topics.erase("t500");
  EXPECT_EQ(sources.of(state, "dead").at(0)->topic.name, "t2000");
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
