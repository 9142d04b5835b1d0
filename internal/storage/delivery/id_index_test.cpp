#include "internal/storage/delivery/id_index.h"

#include <gtest/gtest.h>

namespace narad::delivery {
namespace {

MessageId id_made_at(std::int64_t ms) { return MessageIdSource(1, 1).next(UnixMillis(ms)); }

IdSummary summary_of(const MessageId& id, std::uint64_t bytes = 10) {
  IdSummary summary;
  summary.add(id, bytes);
  return summary;
}

TEST(IdIndex, RecordsInOrder_AreJoinedAndOnlyOneRangeIsRead) {
  IdIndex index;
  for (std::uint64_t n = 0; n < 10'240; ++n)
    index.add({Offset(n), Offset(n + 1)}, summary_of(id_made_at(static_cast<std::int64_t>(n))));
  EXPECT_EQ(index.ranges(), 10u);
  const IdIndex::Wanted wanted({id_made_at(5000)});
  EXPECT_EQ(index.next_to_read(Offset(3), wanted), (OffsetRun{Offset(4096), Offset(5120)}));
  EXPECT_EQ(index.next_to_read(Offset(5120), wanted).begin, Offset(10'240));
  index.forget_below(Offset(5000));
  EXPECT_EQ(index.ranges(), 6u);
}

TEST(IdIndex, GapsAndOtherVersions_AreNeverRuledOut) {
  const MessageId untimed = derived_id(Incarnation(1), PartitionId(0), Offset(0), UnixMillis(0));
  IdIndex index;
  index.add({Offset(0), Offset(5)}, summary_of(id_made_at(1)));
  index.add({Offset(8), Offset(9)}, summary_of(untimed));
  index.add({Offset(6), Offset(10)}, summary_of(id_made_at(2)));  // overlaps, so it is left out
  EXPECT_EQ(index.next_to_read(Offset(0), IdIndex::Wanted({id_made_at(7)})),
            (OffsetRun{Offset(5), Offset(8)}));
  EXPECT_EQ(index.next_to_read(Offset(8), IdIndex::Wanted({untimed})),
            (OffsetRun{Offset(8), Offset(9)}));
  EXPECT_EQ(index.next_to_read(Offset(8), IdIndex::Wanted({id_made_at(1)})).begin, Offset(9));
}

TEST(IdIndex, LargeRecords_MakeShortRanges) {
  IdIndex index;
  for (std::uint64_t n = 0; n < 8; ++n)
    index.add({Offset(n), Offset(n + 1)}, summary_of(id_made_at(1), kIdRangeBytes / 2));
  EXPECT_EQ(index.ranges(), 4u);
}

}  // namespace
}  // namespace narad::delivery
