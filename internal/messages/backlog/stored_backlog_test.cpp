#include "internal/messages/backlog/stored_backlog.h"

#include <gtest/gtest.h>

#include "internal/storage/delivery/history_file.h"
#include "pkg/seglog/names.h"
#include "pkg/sim/solo.h"

namespace narad::backlog {
namespace {

TEST(StoredBacklog, WaitsDatedByAFasterClock_EndWhenTheyWouldInTheOpenPartition) {
  sim::Solo solo;
  FileSystem& fs = solo.env().fs;
  const std::string directory = "/partition";
  ASSERT_TRUE(make_directories(fs, directory));
  for (const Offset base : {Offset(0), Offset(2)})
    ASSERT_TRUE(replace_file(fs, join_path(directory, seglog::segment_name(base)), {}));
  Assignment row;
  row.incarnation = Incarnation(7);
  const UnixMillis now(1'000'000);
  const delivery::DeliveryHistory history{{{Offset(0), 1, 0}, {Offset(1), 1, 5'000}}, {}};
  ASSERT_TRUE(delivery::store_history(fs, directory, 7, history, now.plus(1'500)));

  const StoredBacklog stored =
      read_stored_backlog(fs, directory, row, {}, Tail::skip, {now}).value();
  EXPECT_EQ(stored.figures.backlog, 2U);
  EXPECT_EQ(stored.figures.delayed, 1U) << "a record without a wait is ready";
  EXPECT_EQ(stored.next_due, now.plus(6'500));
}

}  // namespace
}  // namespace narad::backlog
