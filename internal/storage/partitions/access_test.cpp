#include "internal/storage/partitions/access.h"

#include <gtest/gtest.h>

#include <string>

namespace narad::storage {
namespace {

// One letter for each purpose, in the order of the enumeration: y for yes, n for no record now, U
// for unavailable, O for not the owner, and R for being rebuilt.
std::string answers(const Standing& standing) {
  std::string letters;
  for (const Purpose purpose :
       {Purpose::commit, Purpose::lease, Purpose::dead_letter, Purpose::settle,
        Purpose::settle_stored, Purpose::change, Purpose::inspect}) {
    const Result<bool> may = may_serve(purpose, standing);
    if (may) {
      letters += may.value() ? 'y' : 'n';
    } else if (may.error().code() == Errc::unavailable) {
      letters += may.error().has(kRebuilding) ? 'R' : 'U';
    } else {
      letters += may.error().code() == Errc::not_owner ? 'O' : '?';
    }
  }
  return letters;
}

TEST(Access, EachStanding_AllowsWhatItsRowSays) {
  EXPECT_EQ(answers({}), "yyyyyyy");
  EXPECT_EQ(answers({.has_leader = false}), "yyyyyyy");
  EXPECT_EQ(answers({.paused = true}), "ynyyyyy");
  EXPECT_EQ(answers({.handing_over = true}), "ynnyyOy");
  EXPECT_EQ(answers({.replaced = true}), "ynnyyOy");
  EXPECT_EQ(answers({.rebuilding = true}), "yRRyyRR");
  EXPECT_EQ(answers({.move = MoveState::frozen}), "UnnyOOy");
  EXPECT_EQ(answers({.move = MoveState::frozen, .has_leader = false}), "UnnyOOy");
  EXPECT_EQ(answers({.move = MoveState::unconfirmed}), "UnnUUOy");
  EXPECT_EQ(answers({.move = MoveState::unconfirmed, .has_leader = false}), "UUUUUOy");
  EXPECT_EQ(answers({.move = MoveState::gone}), "OOOOOOy");
}

TEST(Access, SeveralObstacles_AnErrorIsNotHiddenByAWait) {
  EXPECT_EQ(answers({.move = MoveState::gone, .replaced = true, .paused = true}), "OOOOOOy");
  EXPECT_EQ(answers({.move = MoveState::frozen, .rebuilding = true, .paused = true}), "URRyORR");
}

}  // namespace
}  // namespace narad::storage
