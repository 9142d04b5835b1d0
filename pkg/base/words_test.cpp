#include "pkg/base/words.h"

#include <gtest/gtest.h>

#include <array>
#include <vector>

namespace narad {
namespace {

TEST(Counted, AnyCountButOne_TakesThePlural) {
  EXPECT_EQ(counted(0, "move"), "0 moves");
  EXPECT_EQ(counted(1, "move"), "1 move");
  EXPECT_EQ(counted(4001, "move"), "4001 moves");
  EXPECT_EQ(counted(1, "copy", "copies"), "1 copy");
  EXPECT_EQ(counted(2, "copy", "copies"), "2 copies");
}

TEST(Counted, WithCommas_GroupsThousands) {
  EXPECT_EQ(counted_with_commas(1, "record"), "1 record");
  EXPECT_EQ(counted_with_commas(999, "record"), "999 records");
  EXPECT_EQ(counted_with_commas(4001, "copy", "copies"), "4,001 copies");
  EXPECT_EQ(with_commas(100'000), "100,000");
  EXPECT_EQ(with_commas(UINT64_MAX), "18,446,744,073,709,551,615");
}

TEST(Joined, Words_HaveTheSeparatorBetweenThem) {
  using Words = std::vector<std::string>;
  EXPECT_EQ(joined(Words{}), "");
  EXPECT_EQ(joined(Words{"a"}), "a");
  EXPECT_EQ(joined(Words{"a", "b", "c"}), "a, b, c");
  EXPECT_EQ(joined(std::array<std::string_view, 2>{"a", "b"}, "; "), "a; b");
}

TEST(Joined, EmptyWords_AreSkippedOnlyAtTheStart) {
  EXPECT_EQ(joined(std::vector<std::string>{"", "a", "", "b"}), "a, , b");
}

TEST(Words, EditDistance_CountsASwapOnceAndIgnoresCase) {
  EXPECT_EQ(edit_distance("Topic", "tOPIC"), 0U);
  EXPECT_EQ(edit_distance("tpoic", "topic"), 1U);
  EXPECT_EQ(edit_distance("topics", "tropic"), 2U);
  EXPECT_EQ(edit_distance("", "pub"), 3U);
}

}  // namespace
}  // namespace narad
