// Tests the encoders and decoders of ids, headers, backlogs, peeks, purges and redrives.
#include "pkg/client/queues.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace narad::client {
namespace {

TEST(ClientMessageId, Text_RoundTripsAndNothingElseParses) {
  const auto id = MessageId::parse("0190ABCD-0000-7000-8000-00000000fF01");
  ASSERT_TRUE(id);
  EXPECT_EQ(id->text(), "0190abcd-0000-7000-8000-00000000ff01");
  for (const char* bad :
       {"", "0190abcd00000-7000-8000-00000000ff01", "0190abcd-0000-7000-8000-00000000ff0g",
        "0190abcd-0000-7000-8000-00000000ff012"}) {
    EXPECT_FALSE(MessageId::parse(bad)) << bad;
  }
}

TEST(TextBatch, Attributes_BecomeFieldsOfTheLine) {
  BatchRecord record{"", "x", {{"a", "\"\n"}, {"b", "\xff", true}}, std::chrono::seconds(2)};
  record.id.bytes.back() = 1;
  EXPECT_EQ(encode_text_batch({record}),
            R"({"value_base64":"eA==","id":"00000000-0000-0000-0000-000000000001",)"
            R"("delay_ms":2000,"headers":{"a":"\"\n","b":{"base64":"/w=="}}})"
            "\n");
}

TEST(AcceptedBatch, Ids_AreParsedOnlyIfTheyAreWanted) {
  const std::string body = R"({"accepted":1,"ids":["no UUID"]})";
  EXPECT_EQ(decode_accepted(body, nullptr).value(), 1u);
  std::vector<MessageId> ids(3);
  EXPECT_EQ(decode_accepted(body, &ids).error().code(), Errc::data_loss);
  EXPECT_EQ(decode_accepted(R"({ "accepted": 2 })", &ids).value(), 2u);
  EXPECT_TRUE(ids.empty());
  EXPECT_EQ(decode_accepted(R"({"accepted":1)", nullptr).error().code(), Errc::data_loss);
}

TEST(TopicBackoff, Settings_AreEncodedAndDecoded) {
  EXPECT_EQ(
      encode_topic_change({.redelivery_backoff_multiplier = 1.1, .redelivery_backoff_max_ms = 0}),
      R"({"redelivery_backoff_multiplier":1.1,"redelivery_backoff_max_ms":0})");
  const TopicInfo topic = decode_topic(R"({"redelivery_backoff_multiplier":1.5,)"
                                       R"("redelivery_backoff_max_ms":9,"warnings":["w"]})")
                              .value();
  EXPECT_EQ(topic.redelivery_backoff_multiplier, 1.5);
  EXPECT_EQ(topic.redelivery_backoff_max_ms, 9);
  EXPECT_THAT(topic.warnings, ::testing::ElementsAre("w"));
}

TEST(BacklogOfATopic, PartitionWithoutFigures_MakesItIncomplete) {
  const TopicInfo topic =
      decode_topic(
          R"({"partition_stats":[)"
          R"({"index":0,"high_watermark":20,"backlog":10,"in_flight":1,"delayed":2,"exhausted":3},)"
          R"({"index":1},{"index":2,"status":"owner_unavailable"},)"
          R"({"index":3,"high_watermark":5}]})")
          .value();
  EXPECT_EQ(backlog_of(topic).ready, 4u);
  EXPECT_EQ(backlog_of(topic).partitions_unavailable, 2u);
  EXPECT_TRUE(backlog_of(topic, PartitionId(0)).complete());
  EXPECT_EQ(backlog_of(topic, PartitionId(1)).messages, 0u);
}

TEST(QueueResponses, ObjectOfAnotherRoute_IsNotAnEmptyResult) {
  EXPECT_EQ(decode_peek_page("{}").error().code(), Errc::data_loss);
  EXPECT_EQ(decode_peeked("{}").error().code(), Errc::data_loss);
  EXPECT_EQ(decode_consumers("{}").error().code(), Errc::data_loss);
  EXPECT_EQ(decode_purged("{}").error().code(), Errc::data_loss);
  EXPECT_EQ(decode_redrive("{}").error().code(), Errc::data_loss);
}

TEST(PeekResponse, Page_HasStatesAndUnreadPartitions) {
  const PeekPage page =
      decode_peek_page(R"({"messages":[{"payload":1,"state":"delayed","ready_at_ms":8}],)"
                       R"("next_page_token":"1:0",)"
                       R"("unavailable_partitions":[{"partition":2,"error":"down"}]})")
          .value();
  EXPECT_EQ(page.messages.at(0).state, "delayed");
  EXPECT_EQ(page.messages.at(0).ready_at_ms, 8);
  EXPECT_EQ(page.next_page_token, "1:0");
  EXPECT_EQ(page.unavailable_partitions.at(0).partition, PartitionId(2));
}

TEST(TopicPause, Field_IsEncodedAndDecoded) {
  EXPECT_EQ(encode_topic_change({.paused = false}), R"({"paused":false})");
  EXPECT_EQ(encode_new_topic({.name = "t", .paused = true}), R"({"name":"t","paused":true})");
  EXPECT_TRUE(backlog_of(decode_topic(R"({"paused":true})").value()).paused);
}

TEST(BacklogResponse, RatesAndConsumers_AreSetOnlyIfReported) {
  const BacklogPage page =
      decode_backlog_page(R"({"topics":[{"produced_per_second":12.500,"settled_per_second":0.000,)"
                          R"("consumers":2,"paused":true},{}]})")
          .value();
  EXPECT_EQ(page.topics.at(0).produced_per_second, 12.5);
  EXPECT_EQ(page.topics.at(0).settled_per_second, 0.0);
  EXPECT_EQ(page.topics.at(0).consumers, 2u);
  EXPECT_TRUE(page.topics.at(0).paused);
  EXPECT_FALSE(page.topics.at(1).produced_per_second || page.topics.at(1).consumers);
}

TEST(ConsumersResponse, List_SaysWhatItLacks) {
  const ConsumerList list =
      decode_consumers(R"({"consumers":[{"client":"w","waiting_polls":4,"deliveries":9}],)"
                       R"("truncated":true,"unavailable_nodes":[{"node":"n3","error":"dead"}]})")
          .value();
  EXPECT_EQ(list.consumers.at(0).client, "w");
  EXPECT_EQ(list.consumers.at(0).waiting_polls, 4u);
  EXPECT_TRUE(list.truncated);
  EXPECT_EQ(list.unavailable_nodes.at(0).node, "n3");
}

TEST(RedriveRequest, EmptyListOfIds_DoesNotMeanAllMessages) {
  RedriveOptions options;
  EXPECT_EQ(encode_redrive(options), "{}");
  options.ids.emplace();
  EXPECT_EQ(encode_redrive(options), R"({"ids":[]})");
  options.ids->push_back(MessageId{{1}});
  EXPECT_EQ(encode_redrive(options), R"({"ids":["01000000-0000-0000-0000-000000000000"]})");
}

TEST(RedriveResponse, AnythingLeftBehind_IsNoSuccess) {
  const auto succeeded = [](const std::string& fields) {
    return decode_redrive(R"({"id":4,)" + fields + "}").value().succeeded();
  };
  EXPECT_TRUE(succeeded(R"("state":"done","moved":3)"));
  for (const char* fields :
       {R"("state":"running")", R"("state":"cancelled")", R"("state":"failed")",
        R"("state":"done","refused":1)", R"("state":"done","skipped":1)",
        R"("state":"done","unavailable_partitions":[0])",
        R"("state":"done","missing_ids":["0190abcd-0000-7000-8000-00000000ff01"])"}) {
    EXPECT_FALSE(succeeded(fields)) << fields;
  }
}

}  // namespace
}  // namespace narad::client
