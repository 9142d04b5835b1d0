#include "internal/storage/tiering/format/position.h"

#include <gtest/gtest.h>

namespace narad::tiering {
namespace {

TEST(Position, Name_IdentifiesTheObjectOfTheLastAckedRecord) {
  Chain chain;
  chain.segments = {{.end = Offset(10), .index_bytes = 1, .sha256 = objstore::sha256({})}};
  const std::string name = "acked-00000000000000000010-e3b0c44298fc1c14.position.json";
  EXPECT_EQ(position_name(Offset(10), chain), name);
  EXPECT_EQ(position_name(Offset(11), chain), std::nullopt);
  EXPECT_EQ(offset_in_position_name(name), Offset(10));
  EXPECT_EQ(offset_in_position_name(name + ".tmp-0123456789abcdef"), std::nullopt);
  EXPECT_EQ(offset_in_position_name(kPositionName), std::nullopt);
  EXPECT_EQ(end_in_name(name), std::nullopt) << "expiry must not take it for a segment";
}

}  // namespace
}  // namespace narad::tiering
