#include "internal/storage/partitions/access.h"

#include <gtest/gtest.h>

#include <string>

namespace narad::storage {
namespace {

// One letter for each purpose, in the order of the enumeration: y for yes, n for no record now, U
// for unavailable, O for not the owner, and R for being rebuilt. A w
// comes before it if the request first waits for the consumer state of the followers.
std::string answers(const Standing& standing) {
  std::string letters;
  for (const Purpose purpose :
       {Purpose::commit, Purpose::lease, Purpose::dead_letter, Purpose::settle,
        Purpose::settle_stored, Purpose::change, Purpose::inspect, Purpose::read}) {
    if (awaits_consumers(purpose, standing)) letters += 'w';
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
  EXPECT_EQ(answers({}), "yyyyyyyy");
  EXPECT_EQ(answers({.has_leader = false}), "yyyyyyyy");
  EXPECT_EQ(answers({.paused = true}), "ynyyyyyy");
  EXPECT_EQ(answers({.handing_over = true}), "ynnyyOyy");
  EXPECT_EQ(answers({.hung = true}), "ynnyyOyy");
  EXPECT_EQ(answers({.collecting = true}), "ywnwnwOwOwOwOy");
  EXPECT_EQ(answers({.collecting = true, .awaited = Error(Errc::unavailable, "n2 is silent")}),
            "ywUwnwUwUwUwUy");
  EXPECT_EQ(answers({.sealed = true}), "ynnOOyyy");
  EXPECT_EQ(answers({.blocked = Error(Errc::unavailable, "damaged")}), "yUyyyyyy");
  EXPECT_EQ(answers({.replaced = true}), "ynnyyOyy");
  EXPECT_EQ(answers({.rebuilding = true}), "yRRyyRRR");
  EXPECT_EQ(answers({.move = MoveState::frozen}), "UnnyOOyy");
  EXPECT_EQ(answers({.move = MoveState::frozen, .has_leader = false}), "UnnyOOyy");
  EXPECT_EQ(answers({.move = MoveState::unconfirmed}), "UnnUUOyy");
  EXPECT_EQ(answers({.move = MoveState::unconfirmed, .has_leader = false}), "UUUUUOyy");
  EXPECT_EQ(answers({.move = MoveState::gone}), "OOOOOOOy");
}

TEST(Access, SeveralObstacles_AnErrorIsNotHiddenByAWait) {
  EXPECT_EQ(answers({.move = MoveState::unconfirmed, .sealed = true}), "UnnUUOyy");
  EXPECT_EQ(answers({.move = MoveState::gone, .replaced = true, .paused = true}), "OOOOOOOy");
  EXPECT_EQ(answers({.move = MoveState::frozen, .rebuilding = true, .paused = true}), "URRyORRR");
}

}  // namespace
}  // namespace narad::storage
