#include "pkg/base/doubling.h"

#include <gtest/gtest.h>

namespace narad {
namespace {

TEST(Doubling, Values_GoFromTheFirstToTheLimitUntilReset) {
  Doubling<int> value{.first = 3, .max = 20};
  for (const int expected : {3, 6, 12, 20, 20}) EXPECT_EQ(value.next(), expected);
  value.reset();
  EXPECT_EQ(value.next(), 3);
}

TEST(Doubling, LoweredValue_DoublesFromThere) {
  Doubling<int> value{.first = 1, .max = 64, .last = 5};
  EXPECT_EQ(value.next(), 10);
}

}  // namespace
}  // namespace narad
