#include "internal/storage/tiering/format/settled.h"

#include <gtest/gtest.h>

namespace narad::tiering {
namespace {

TEST(SettledProof, Name_IsStableAndNothingElseParses) {
  const SettledProof proof{Offset(1234), 0xabc};
  const std::string name = "settled-00000000000000001234-0000000000000abc";
  EXPECT_EQ(settled_name(proof), name);
  EXPECT_EQ(parse_settled_name(name), proof);
  EXPECT_EQ(parse_settled_name(name + ".tmp-0123456789abcdef"), std::nullopt);
  for (std::size_t size = 0; size < name.size(); ++size)
    EXPECT_EQ(parse_settled_name(name.substr(0, size)), std::nullopt) << size;
  EXPECT_EQ(end_in_name(name), std::nullopt) << "expiry must not take it for a segment";
}

TEST(SettledProof, OfAnotherClaim_CountsOnlyIfAnyDoes) {
  const std::vector<SettledProof> proofs = {{Offset(30), 1}, {Offset(10), 2}};
  EXPECT_EQ(settled_below(proofs), Offset(30));
  EXPECT_EQ(settled_below(proofs, 2), Offset(10));
  EXPECT_EQ(settled_below(proofs, 3), Offset(0));
}

TEST(SettledProof, Start_PassesOnlyTheFirstMissingObjectsBelowIt) {
  RemoteLog remote;
  std::vector<RemoteSegment> all;
  for (std::uint64_t base = 0; base < 30; base += 10) {
    all.push_back({.base = Offset(base),
                   .end = Offset(base + 10),
                   .index_bytes = 1,
                   .previous = remote.last});
    remote = with_segment(remote, all.back());
  }
  EXPECT_EQ(start_after_freed(remote, all, Offset(30)), Offset(0));
  EXPECT_EQ(start_after_freed(remote, {all[0], all[2]}, Offset(30)), Offset(0));
  EXPECT_EQ(start_after_freed(remote, {all[1], all[2]}, Offset(20)), Offset(10));
  EXPECT_EQ(start_after_freed(remote, {all[2]}, Offset(10)), Offset(10));
  EXPECT_EQ(start_after_freed(remote, {}, Offset(90)), Offset(30));
  EXPECT_EQ(start_after_freed(remote, {}, Offset(0)), Offset(0));
}

}  // namespace
}  // namespace narad::tiering
