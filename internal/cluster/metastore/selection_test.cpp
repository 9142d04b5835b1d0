#include "internal/cluster/metastore/selection.h"

#include <gtest/gtest.h>

#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

class UsedPartitions : public ::testing::Test {
 protected:
  // Each letter is a partition; 'u' marks a used one.
  void put(const std::string& name, std::string_view partitions) {
    TopicRow row;
    row.topic.name = name;
    for (const char letter : partitions) row.assignments.emplace_back().used = letter == 'u';
    state.topics.put(std::make_shared<const TopicRow>(std::move(row)));
  }
  std::string listed() {
    tests = 0;
    std::string text;
    used.for_each(state, [&](const TopicRow& row, PartitionId p, const Assignment& a) {
      EXPECT_EQ(&a, state.assignment(row.topic.name, p));
      text += cat(row.topic.name, "/", p, " ");
    });
    return text;
  }

  State state;
  int tests = 0;
  Selection used{[this](const Topic&, const Assignment& a) {
    ++tests;
    return a.used;
  }};
};

TEST_F(UsedPartitions, TopicsChange_OnlyThoseAreTestedAgain) {
  for (int i = 0; i < 500; ++i) put(cat("idle", i), "--");
  put("b", "u-u");
  EXPECT_EQ(listed(), "b/0 b/2 ");
  EXPECT_EQ(tests, 1003);
  EXPECT_EQ(listed(), "b/0 b/2 ");
  EXPECT_EQ(tests, 0);

  put("a", "-u");
  put("b", "-uuu");
  EXPECT_EQ(listed(), "a/1 b/1 b/2 b/3 ");
  EXPECT_EQ(tests, 6);

  put("a", "--");
  state.topics.erase("b");
  EXPECT_EQ(listed(), "");
  EXPECT_EQ(tests, 2);
}

TEST_F(UsedPartitions, StateIsReplacedOrOlder_TheListFollowsIt) {
  put("a", "u");
  const State older = state;
  put("b", "u");
  EXPECT_EQ(listed(), "a/0 b/0 ");
  state = older;
  EXPECT_EQ(listed(), "a/0 ");
  state = {};
  put("a", "-u");
  EXPECT_EQ(listed(), "a/1 ");
}

}  // namespace
}  // namespace narad::metastore
