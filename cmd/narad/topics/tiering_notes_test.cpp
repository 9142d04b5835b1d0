#include "cmd/narad/topics/tiering_notes.h"

#include <gtest/gtest.h>

namespace narad::cli {
namespace {

TEST(TieringNote, Partitions_AreSummedWithTheOldestLag) {
  client::TopicInfo topic =
      client::decode_topic(
          R"({"local_retention_ms":1000,"partition_stats":[)"
          R"({"size_bytes":100,"remote_bytes":1024,"upload_lag_bytes":10,"upload_lag_ms":61500},)"
          R"({"size_bytes":200,"remote_bytes":512,"upload_lag_bytes":20,"upload_lag_ms":5}]})")
          .value();
  EXPECT_EQ(tiering_note(topic),
            "note: 300B local, 1.5KiB in the object store; upload lag 30B and 1m1s\n");
  topic.local_retention_ms = 0;
  EXPECT_EQ(tiering_note(topic),
            "note: 300B local, 1.5KiB in the object store; uploads are turned off\n");
}

TEST(TieringNote, OwnerIsDown_ClaimsNoCompleteFigures) {
  const auto topic = client::decode_topic(R"({"local_retention_ms":1000,"partial":true})");
  EXPECT_EQ(tiering_note(topic.value()),
            "note: at least 0B local, 0B in the object store; upload lag unknown\n");
}

TEST(TieringNote, TopicWasNeverTiered_IsEmpty) {
  EXPECT_EQ(tiering_note(client::decode_topic(R"({"partition_stats":[{"size_bytes":1}]})").value()),
            "");
}

}  // namespace
}  // namespace narad::cli
