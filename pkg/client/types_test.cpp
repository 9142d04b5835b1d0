#include "pkg/client/types.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/client/server_url.h"

namespace narad::client {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(ServerUrl, CommonForms_Parse) {
  auto plain = parse_server_url("http://127.0.0.1:7942/");
  ASSERT_TRUE(plain);
  EXPECT_EQ(plain.value().endpoint, (Endpoint{"127.0.0.1", 7942}));
  EXPECT_EQ(plain.value().base, "");
  auto bare = parse_server_url("broker");
  ASSERT_TRUE(bare);
  EXPECT_EQ(bare.value().endpoint, (Endpoint{"broker", 80}));
  auto prefix = parse_server_url("http://[::1]:80/narad//");
  ASSERT_TRUE(prefix);
  EXPECT_EQ(prefix.value().endpoint, (Endpoint{"::1", 80}));
  EXPECT_EQ(prefix.value().base, "/narad");
}

TEST(ServerUrl, WhatCannotBeReached_IsRefusedWithAReason) {
  for (const char* text : {"", "http://", "ftp://a", "http://a:b", "http://:7942", "http://a?b"}) {
    auto url = parse_server_url(text);
    ASSERT_FALSE(url) << text;
    EXPECT_EQ(url.error().code(), Errc::invalid_argument) << text;
  }
  const auto secure = parse_server_url("https://a/x");
  ASSERT_TRUE(secure) << secure.error().text();
  EXPECT_TRUE(secure.value().tls);
  EXPECT_EQ(secure.value().endpoint.port, 443);
  EXPECT_FALSE(parse_server_url("http://a").value().tls);
}

TEST(Batch, Records_AreLengthPrefixed) {
  std::string bytes = encode_batch({{"k", "vv"}, {"", "x"}});
  EXPECT_EQ(bytes, std::string("NRB1\2\0\0\0\1\0\0\0\2\0\0\0kvv\0\0\0\0\1\0\0\0x", 28));
}

TEST(NewTopic, OnlyWhatIsSet_IsSent) {
  EXPECT_EQ(encode_new_topic({.name = "a\"b"}), R"({"name":"a\"b"})");
  EXPECT_EQ(encode_new_topic({.name = "a", .partitions = 3, .retention_ms = -1, .schema = "true"}),
            R"({"name":"a","partitions":3,"retention_ms":-1,"schema":true})");
  EXPECT_EQ(encode_topic_change({}), "{}");
}

TEST(Message, Base64Payload_IsDecodedToTheBytes) {
  auto m = decode_received(
      R"({"topic":"t","partition":2,"offset":7,"key":"k","payload":"AP8=",)"
      R"("payload_encoding":"base64","timestamp":5,"receipt_handle":"2:7:9","later":[1]})");
  ASSERT_TRUE(m) << m.error().text();
  EXPECT_EQ(m.value().payload, std::string("\0\xff", 2));
  EXPECT_EQ(m.value().partition, PartitionId(2));
  EXPECT_EQ(m.value().offset, Offset(7));
  EXPECT_EQ(m.value().receipt_handle, "2:7:9");
}

TEST(Message, PlainPayload_IsTakenAsItStands) {
  EXPECT_EQ(decode_received(R"({"payload":{"a": 1}})").value().payload, R"({"a": 1})");
  EXPECT_EQ(decode_received(R"({"payload":"a\n"})").value().payload, "a\n");
}

TEST(Message, MalformedAnswers_AreDataLossAndSayWhy) {
  for (const char* text : {"", "[]", "{}", R"({"payload":"*","payload_encoding":"base64"})",
                           R"({"payload":1,"offset":"3"})", R"({"payload":1,"offset":1.5})"}) {
    auto m = decode_received(text);
    ASSERT_FALSE(m) << text;
    EXPECT_EQ(m.error().code(), Errc::data_loss) << text;
  }
  for (const char* text : {"{}", "[]"})
    EXPECT_EQ(decode_received_list(text).error().code(), Errc::data_loss) << text;
}

TEST(Topic, Replication_IsWrittenAndRead) {
  EXPECT_EQ(encode_new_topic({.name = "t", .replication_factor = 3, .min_in_sync = 1}),
            R"({"name":"t","replication_factor":3,"min_in_sync":1})");
  EXPECT_EQ(encode_topic_change({.min_in_sync = 2}), R"({"min_in_sync":2})");
  EXPECT_EQ(decode_topic("{}").value().replication_factor, 1u);
  const TopicInfo t = decode_topic(R"({"min_in_sync":2,"partition_stats":[
    {"replica_nodes":["a","b"],"in_sync_nodes":["b"],"owner_epoch":7}]})")
                          .value();
  EXPECT_EQ(t.min_in_sync, 2u);
  EXPECT_EQ(t.stats.at(0).replica_nodes.size(), 2u);
  EXPECT_EQ(t.stats.at(0).in_sync_nodes, std::vector<std::string>{"b"});
  EXPECT_EQ(t.stats.at(0).owner_epoch, 7u);
}

TEST(Topic, PartitionStats_AreRead) {
  auto t = decode_topic(
      R"({"name":"orders","partitions":3,"retention_ms":1,"created_at":9,"role":"parent",)"
      R"("children":["a","b"],"partition_stats":[{"index":1,"segments":2,"oldest_offset":3,)"
      R"("next_offset":5,"high_watermark":4,"size_bytes":180,"owner_node":"n1"}]})");
  ASSERT_TRUE(t) << t.error().text();
  EXPECT_THAT(t.value().children, ElementsAre("a", "b"));
  ASSERT_EQ(t.value().stats.size(), 1u);
  EXPECT_EQ(t.value().stats[0].high_watermark, Offset(4));
  EXPECT_EQ(t.value().stats[0].owner_node, "n1");
}

TEST(ErrorText, ErrorMemberThenBodyThenPlaceholder_IsChosen) {
  EXPECT_EQ(error_text("{\"error\":\"topic not found\"}\n"), "topic not found");
  EXPECT_EQ(error_text("  404 page not found\n"), "404 page not found");
  EXPECT_EQ(error_text("{\"other\":1}"), "{\"other\":1}");
  EXPECT_EQ(error_text(R"({"error":"a","hint":"b","code":"no_move"})"), "a: b");
  EXPECT_EQ(error_text(" \n"), "<empty body>");
}

TEST(ErrorText, PageOfAProxy_BecomesOneShortLine) {
  EXPECT_EQ(error_text("<html><body><h1>504</h1>\nTry later.</body></html>"), "504 Try later.");
  EXPECT_EQ(error_text("<html></html>"), "<empty body>");
  EXPECT_EQ(error_text(std::string(100'000, 'x')), std::string(1000, 'x') + "...");
}

TEST(Fanout, Requests_NameOnlyWhatIsSet) {
  EXPECT_EQ(encode_attach("kid", {}), R"({"child":"kid"})");
  EXPECT_EQ(encode_attach("kid", {5, true}), R"({"child":"kid","delay_ms":5,"from":"earliest"})");
  EXPECT_EQ(encode_new_topic({.name = "c", .parent = "p", .from_earliest = true, .replica = true}),
            R"({"name":"c","parent":"p","from":"earliest","replica":true})");
}

TEST(Fanout, ChildrenAndCopies_AreDecoded) {
  const auto children = decode_children(
      R"({"children":[{"name":"kid","delay_ms":5,"lag_messages":7,"lag_complete":true}]})");
  ASSERT_TRUE(children && children.value().size() == 1);
  const ChildInfo& child = children.value()[0];
  EXPECT_EQ(std::tuple(child.name, child.delay_ms, child.lag_messages, child.lag_complete),
            std::tuple("kid", 5, 7u, true));
  const auto topic = decode_topic(
      R"({"name":"c","replica":true,"partition_stats":[{"copies":[{"topic":"p","role":"parent"},)"
      R"({"topic":"c","role":"replica","owner_node":"n2","lag_messages":3}]}]})");
  ASSERT_TRUE(topic && topic.value().replica);
  const std::vector<PartitionCopy>& copies = topic.value().stats.at(0).copies;
  EXPECT_EQ(copies.at(0).lag_messages, std::nullopt);
  EXPECT_EQ(copies.at(1).lag_messages, 3u);
  EXPECT_EQ(copies.at(1).owner_node, "n2");
}

TEST(Message, List_GivesBinaryKeysAndDeliveryCounts) {
  const auto messages = decode_received_list(
      R"({"messages":[{"key":"/wA=","key_encoding":"base64","payload":1,"delivery_count":2}]})");
  ASSERT_TRUE(messages && messages.value().size() == 1);
  EXPECT_EQ(messages.value()[0].key, std::string("\xff\0", 2));
  EXPECT_EQ(messages.value()[0].delivery_count, 2u);
}

TEST(Topic, RetrySettingsSchemasAndUnavailablePartitions_AreEncodedAndDecoded) {
  EXPECT_EQ(encode_new_topic({.name = "a", .max_deliveries = 3, .dead_letter_topic = "d"}),
            R"({"name":"a","max_deliveries":3,"dead_letter_topic":"d"})");
  EXPECT_EQ(
      encode_topic_change({.schema = "true", .schema_base_version = 0, .redelivery_backoff_ms = 0}),
      R"({"schema":true,"schema_base_version":0,"redelivery_backoff_ms":0})");
  const auto t = decode_topic(
      R"({"schema_version":2,"schema":{"a":1},"max_deliveries":3,"partial":true,"partition_stats":[)"
      R"({"status":"ok"},{"status":"owner_unavailable","owner_liveness":"dead"},{}]})");
  ASSERT_TRUE(t) << t.error().text();
  const TopicInfo& info = t.value();
  EXPECT_EQ(std::tuple(info.schema_version, info.schema, info.max_deliveries, info.partial),
            std::tuple(2u, R"({"a":1})", 3u, true));
  EXPECT_TRUE(info.stats.at(0).available() && info.stats.at(2).available());
  EXPECT_EQ(info.stats.at(1).owner_liveness, "dead");
  const auto history = decode_schema_history(R"({"versions":[{"version":1,"schema":true}]})");
  ASSERT_TRUE(history);
  EXPECT_EQ(history.value().at(0).schema, "true");
}

TEST(Topic, KeepAckedAndLimits_AreWrittenAndRead) {
  using enum KeepAcked::Mode;
  for (const auto& [keep, sent] : {std::pair(KeepAcked{off}, "null"),
                                   {KeepAcked{time, 0}, "0"},
                                   {KeepAcked{retention}, R"("retention")"},
                                   {KeepAcked{forever}, "-1"}}) {
    EXPECT_EQ(encode_topic_change({.keep_acked = keep}),
              std::string(R"({"keep_acked_ms":)") + sent + "}");
  }
  EXPECT_EQ(encode_topic_change({.max_size_bytes = 0, .fanout_only = false}),
            R"({"max_size_bytes":0,"fanout_only":false})");
  EXPECT_EQ(decode_topic("{}").value().keep_acked, KeepAcked{off});
  EXPECT_EQ(decode_topic(R"({"keep_acked_ms":0})").value().keep_acked, KeepAcked{time});
  EXPECT_EQ(decode_topic(R"({"keep_acked_ms":-1})").value().keep_acked, KeepAcked{forever});
  const TopicInfo topic = decode_topic(R"({"keep_acked_ms":9,"keep_acked_follows_retention":true,
      "max_backlog_messages":5,"expiring":{"messages":3,"complete":false}})")
                              .value();
  EXPECT_EQ(topic.keep_acked, (KeepAcked{retention, 9}));
  EXPECT_EQ(topic.max_backlog_messages, 5);
  EXPECT_EQ(topic.expiring.value().messages, 3u);
  EXPECT_FALSE(topic.expiring.value().complete);
}

TEST(Topic, TieredTopic_IsWrittenAndRead) {
  EXPECT_EQ(encode_new_topic({.name = "a", .local_retention_ms = 1000}),
            R"({"name":"a","local_retention_ms":1000})");
  EXPECT_EQ(encode_topic_change({.local_retention_ms = 0}), R"({"local_retention_ms":0})");
  const TopicInfo topic =
      decode_topic(R"({"local_retention_ms":1000,"partition_stats":[{"remote_bytes":1,)"
                   R"("remote_segments":2,"upload_lag_bytes":3,"upload_lag_ms":4}]})")
          .value();
  const PartitionStats& p = topic.stats.at(0);
  EXPECT_EQ(topic.local_retention_ms, 1000);
  EXPECT_EQ(std::tuple(p.remote_bytes, p.remote_segments, p.upload_lag_bytes, p.upload_lag_ms),
            std::tuple(1u, 2u, 3u, 4u));
}

}  // namespace
}  // namespace narad::client
