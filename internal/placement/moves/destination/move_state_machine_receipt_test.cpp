// The receipt that a flip records for its move.
#include <gtest/gtest.h>

#include "internal/placement/moves/destination/move_state_machine.h"

namespace narad::moves {
namespace {

using namespace std::chrono_literals;

TEST(MoveStateMachineReceipt, OfTheFlip_CountsTheFreezeUpToTheFlip) {
  Nanos now = 100s;
  MoveStateMachine m({}, {}, now);
  m.on_frozen(now, 5, true, 30s);
  now += 4ms;
  m.on_verified(now, 0s, "", Offset(1000), Offset(1000));
  const MoveReceipt marked = m.receipt(now);
  EXPECT_EQ(marked.frozen_ms, 4u);
  now += 9ms;
  const MoveReceipt told = m.receipt_of_flip(now, marked);
  EXPECT_EQ(told.frozen_ms, 13u);
  EXPECT_EQ(told.install_ms, 9u);
}

TEST(MoveStateMachineReceipt, OfACopyMadeByAnEarlierProcess_IsThatOfTheCopy) {
  const MoveStateMachine m({}, {}, 100s);
  MoveReceipt marked;
  marked.frozen_ms = 7;
  EXPECT_EQ(m.receipt_of_flip(200s, marked), marked);
}

}  // namespace
}  // namespace narad::moves
