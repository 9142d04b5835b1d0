#include "internal/messages/queue_admin/absent_wal.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>

namespace narad::queue_admin {
namespace {

// Two members, and a topic whose messages have always had a mirror.
class AbsentWal : public ::testing::Test {
 protected:
  AbsentWal() {
    state.feature_level = 15;
    row.topic.name = "jobs";
    row.topic.min_in_sync = 2;
    state.topics.put(std::make_shared<const metastore::TopicRow>(row));
    for (const char* id : {"n1", "n2"}) {
      metastore::Member member;
      member.id = id;
      member.outlived = RaftIndex(10);
      state.members.put(std::make_shared<const metastore::Member>(member));
    }
  }
  void remove_third(RaftIndex at, bool was_empty) {
    const metastore::Tombstone gone{"n3", at, UnixMillis(0), was_empty};
    state.tombstones.put(std::make_shared<const metastore::Tombstone>(gone));
  }
  std::string doubt() const {
    const Result<void> covered = check_mirrors_cover(state, row.topic, "n1");
    return covered ? "" : covered.error().text();
  }

  metastore::State state;
  metastore::TopicRow row;
};

TEST_F(AbsentWal, MirrorWasRemovedWhileDead_IsInDoubtUntilItIsOutlived) {
  remove_third(RaftIndex(11), false);
  EXPECT_THAT(doubt(), ::testing::HasSubstr("n3 may have lost"));
  remove_third(RaftIndex(10), false);
  EXPECT_EQ(doubt(), "");
  remove_third(RaftIndex(11), true);
  EXPECT_EQ(doubt(), "");
}

TEST_F(AbsentWal, ClusterMayHaveNodesOfThePreviousRelease_IsInDoubt) {
  state.feature_level = 14;
  EXPECT_THAT(doubt(), ::testing::HasSubstr("feature level 15"));
}

TEST_F(AbsentWal, NoOtherMember_IsInDoubt) {
  state.members.erase("n2");
  EXPECT_THAT(doubt(), ::testing::HasSubstr("no mirrors"));
}

TEST(MirrorReports, RestartedMirror_CountsOnlyIfSomeMemberSawTheWalDispatchedSince) {
  const auto check = [](RaftIndex dispatched_at) {
    return check_mirror_reports(
        {{"n2", {0, RaftIndex(20), RaftIndex(0)}}, {"n3", {0, RaftIndex(0), dispatched_at}}});
  };
  EXPECT_THAT(check(RaftIndex(19)).error().text(), ::testing::HasSubstr("n2 has restarted"));
  EXPECT_TRUE(check(RaftIndex(20)));
}

}  // namespace
}  // namespace narad::queue_admin
