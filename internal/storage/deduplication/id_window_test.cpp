#include "internal/storage/deduplication/id_window.h"

#include <gtest/gtest.h>

namespace narad::deduplication {
namespace {

using namespace std::chrono_literals;

TEST(IdWindow, IdIsStoredAgain_TheLaterRecordOutlivesTheEarlier) {
  IdWindow window;
  const Digest id{1, 2}, other{1, 3};
  window.add(id, Offset(0), {}, 1s);
  window.add(other, Offset(1), {}, 2s);
  window.add(id, Offset(2), {}, 3s);
  window.add(id, Offset(0), {}, 1s);
  EXPECT_EQ(window.find(other)->offset, Offset(1));
  window.expire(2s);
  EXPECT_FALSE(window.find(other));
  EXPECT_EQ(window.find(id)->offset, Offset(2));
  window.expire(3s);
  EXPECT_FALSE(window.find(id));
  EXPECT_EQ(window.size(), 0u);
}

TEST(IdWindow, Copies_AreCountedUntilTheyExpire) {
  IdWindow window;
  window.add({1, 2}, Offset(0), {}, 1s, true);
  window.add({1, 3}, Offset(1), {}, 2s, false);
  EXPECT_EQ(window.copies(), 1u);
  window.expire(1s);
  EXPECT_EQ(window.copies(), 0u);
}

TEST(IdWindow, Digest_KeepsKeyAndIdApart) {
  const Digest seeds{5, 6};
  EXPECT_EQ(digest_of(seeds, "ab", "c"), digest_of(seeds, "ab", "c"));
  EXPECT_NE(digest_of(seeds, "ab", "c"), digest_of(seeds, "a", "bc"));
}

TEST(IdWindow, CommitTimeFarAhead_TheRecordAgesByItsId) {
  const UnixMillis now(1'800'000'000'000);
  StoredRecord record;
  record.id = MessageIdSource(1, 2).next(now.plus(-20'000));
  record.commit_time = now.plus(-5'000);
  EXPECT_EQ(age_of(record, now, 30'000), 5s);
  record.commit_time = now.plus(10'000);
  EXPECT_EQ(age_of(record, now, 30'000), 0s);
  record.commit_time = now.plus(3'600'000);
  EXPECT_EQ(age_of(record, now, 30'000), 20s);
}

}  // namespace
}  // namespace narad::deduplication
