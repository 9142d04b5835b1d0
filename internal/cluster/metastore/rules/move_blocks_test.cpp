#include "internal/cluster/metastore/rules/move_blocks.h"

#include <gtest/gtest.h>

namespace narad::metastore {
namespace {

TEST(MoveBlocks, OBS_2_EveryWord_HasItsMeaningWithTheNodes) {
  for (const BlockText& block : kBlockTexts) {
    // A move of replicas has no single source and destination.
    if (block.word == "owner_dead" || block.word == "replica_dead") continue;
    const std::string text = explain_block(block.word, "node-1", "node-2");
    EXPECT_NE(text.find("node-1"), std::string::npos) << text;
    EXPECT_NE(text.find("node-2"), std::string::npos) << text;
    EXPECT_EQ(text.find("FROM"), std::string::npos) << text;
    EXPECT_EQ(text.find("TO"), std::string::npos) << text;
  }
  EXPECT_TRUE(explain_block("source_dead", "n1", "n2").starts_with("n1, which has the partition"));
  EXPECT_EQ(explain_block("of_a_later_release", "n1", "n2"), "");
}

// The destination may have the only copy then, and an abort puts that into quarantine.
TEST(MoveBlocks, WithoutItsSource_NobodyIsSentToAbortAMove) {
  for (const char* word : {"source_dead", "source_dead_copy_behind", "source_went_back"}) {
    const std::string text = explain_block(word, "n1", "n2");
    EXPECT_NE(text.find("Do not abort"), std::string::npos) << text;
  }
}

}  // namespace
}  // namespace narad::metastore
