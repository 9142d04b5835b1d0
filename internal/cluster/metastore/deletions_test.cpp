#include "internal/cluster/metastore/deletions.h"

#include <gtest/gtest.h>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/storage/snapshot.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

class RememberedDeletions : public ::testing::Test {
 protected:
  RememberedDeletions() { state.feature_level = kSupportedFeatureLevel; }
  bool remember(std::int64_t before) {
    const Command command = RememberDeletion{Incarnation(1), to_string(id), UnixMillis(before)};
    return metastore::apply(state, state.applied.next(), command).done();
  }
  MessagePtr copy_at(std::int64_t time, Incarnation topic = Incarnation(1)) const {
    return std::make_shared<const Message>(
        Message{topic, "t", PartitionId(0), "", UnixMillis(time), std::string("m"), id});
  }
  bool drops(const MessagePtr& message, OriginId origin = OriginId(7)) const {
    CommitBatch batch{message->incarnation, RaftIndex(0), origin, true, {{Sequence(1), message}}};
    state.deletions.drop_covered(batch);
    return batch.records.empty();
  }

  State state;
  MessageId id = MessageIdSource(1, 2).next(UnixMillis(1));
};

TEST_F(RememberedDeletions, Batch_LosesOnlyEarlierCopiesFromAWal) {
  ASSERT_TRUE(remember(9000) && remember(8000));
  EXPECT_TRUE(drops(copy_at(8999)));
  EXPECT_FALSE(drops(copy_at(9000)));
  EXPECT_FALSE(drops(copy_at(8999, Incarnation(2))));
  EXPECT_FALSE(drops(copy_at(8999), OriginId(0)));
  id = MessageIdSource(3, 4).next(UnixMillis(1));
  EXPECT_FALSE(drops(copy_at(8999)));
}

TEST_F(RememberedDeletions, LaterMessageFromASlowClock_IsKept) {
  MessagePtr unconfirmed = copy_at(5), corrected = copy_at(5), informed = copy_at(5);
  state.deletions.correct_accept_time(unconfirmed, std::nullopt);
  state.deletions.correct_accept_time(corrected, UnixMillis(9500));
  ASSERT_TRUE(remember(9000));
  state.deletions.correct_accept_time(informed, UnixMillis(5));
  EXPECT_FALSE(drops(unconfirmed));
  EXPECT_FALSE(drops(corrected));
  EXPECT_FALSE(drops(informed));
}

TEST_F(RememberedDeletions, BeyondTheLimit_TheEarliestIsForgotten) {
  ASSERT_TRUE(remember(10) && remember(9000));
  for (std::size_t n = 0; n < kDeletionsKept; ++n)
    state.deletions.put(
        std::make_shared<const Deletion>(Deletion{cat(n), UnixMillis(n == 7 ? 20 : 30)}));
  state.deletions.check_invariants();
  EXPECT_FALSE(state.deletions.rows().contains("7"));
  EXPECT_TRUE(drops(copy_at(8999)));
}

TEST_F(RememberedDeletions, Snapshot_CarriesThem) {
  ASSERT_TRUE(remember(9000));
  SnapshotReader reader;
  ASSERT_TRUE(write_snapshot(state, [&](ByteView bytes) { return reader.feed(bytes); }));
  state = reader.finish().value();
  EXPECT_TRUE(drops(copy_at(8999)));
}

TEST_F(RememberedDeletions, Command_NeedsATime) { EXPECT_FALSE(remember(0)); }

}  // namespace
}  // namespace narad::metastore
