#include "internal/messages/freeing/places.h"

#include <gmock/gmock.h>

namespace narad::freeing {
namespace {

using delivery::ConsumerPositions;
using ::testing::ElementsAre;

void add_stand_ins(StandInIndex& index, std::uint64_t own,
                   const std::vector<std::uint64_t>& firsts) {
  seglog::StandInFrame frame{{Offset(0), 0, Offset(own)}, {}};
  for (const std::uint64_t first : firsts) frame.table.originals.push_back({Offset(first)});
  index.add(frame);
}

// The messages 3, 7 and 40 are unsettled, and so are all from 60 on.
const ConsumerPositions kThreeUnsettled{
    Offset(3), {{Offset(4), Offset(7)}, {Offset(8), Offset(40)}, {Offset(41), Offset(60)}}};

TEST(Places, NewestStandInOfAnUnsettledMessage_IsItsOnlyPlace) {
  StandInIndex index;
  add_stand_ins(index, 20, {3, 5, 7});
  add_stand_ins(index, 60, {7});
  const ConsumerPositions places = by_place(kThreeUnsettled, index);
  EXPECT_EQ(places,
            (ConsumerPositions{Offset(20), {{Offset(21), Offset(40)}, {Offset(41), Offset(60)}}}));
  EXPECT_THAT(messages_below(Offset(61), places, index, 10),
              ElementsAre(Offset(3), Offset(7), Offset(40)));
  EXPECT_THAT(messages_below(Offset(61), places, index, 2), ElementsAre(Offset(3), Offset(40)));
  EXPECT_THAT(messages_below(Offset(40), places, index, 10), ElementsAre(Offset(3)));
}

TEST(Places, MessageWithoutAStandIn_HoldsItsOwnOffset) {
  StandInIndex index;
  add_stand_ins(index, 60, {7});
  EXPECT_EQ(by_place(kThreeUnsettled, index).frontier, Offset(3));
}

TEST(Places, RemovedSegment_TakesOnlyTheStandInsThatNoLaterOneReplaces) {
  StandInIndex index;
  add_stand_ins(index, 20, {3, 5, 7});
  add_stand_ins(index, 60, {3, 7});
  index.remove_below(Offset(30));
  EXPECT_EQ(index.find(Offset(5)), nullptr);
  EXPECT_EQ(index.find(Offset(7))->own, Offset(61));
  EXPECT_EQ(index.first_needed([](Offset offset) { return offset == Offset(3); }), Offset(61));
  EXPECT_LE(index.memory_bytes(), 2 * 64U);
}

}  // namespace
}  // namespace narad::freeing
