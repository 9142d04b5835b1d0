// A salvage returns each straggler once, in order, and under the offset of its message.
#include <gmock/gmock.h>

#include "internal/offline/salvage/dump.h"
#include "internal/offline/salvage/message_reader.h"
#include "internal/offline/salvage/selection.h"
#include "internal/offline/salvage/store_for_test.h"
#include "internal/storage/delivery/consumer_state.h"
#include "internal/storage/fanout_cursors/cursor_file.h"

namespace narad::salvage {
namespace {

using namespace testing;
using ::testing::ElementsAre;

class StragglersOfACopy : public ::testing::Test {
 protected:
  // The log has the records 20 to 24, and stand-ins for 7, 3, 22 and again 7 from offset 25 on.
  void write(const std::string& directory, bool with_stand_ins = true) {
    const auto log = open_copy(fs, {.directory = directory, .replicated = true});
    must(log->append_marker(RaftIndex(1)));
    append_until(*log, 20);
    must(log->seal());
    append_until(*log, 25);
    for (const std::uint64_t first : {7U, 3U, 22U, 7U}) {
      if (!with_stand_ins) break;
      const std::string payload = payload_of(first);
      seglog::AppendBatch batch{.records = {{Sequence(0), {"key", payload}}}};
      batch.stand_ins.originals = {{Offset(first), UnixMillis(1'700'000'000'000)}};
      must(log->stage({batch}, UnixMillis(1'700'000'000'500)));
      log->publish();
    }
    log->set_committed(log->hwm());
    must(log->retain({.settled_below = Offset(20), .stand_ins_end = Offset(29)}));
    must(log->close());
  }
  std::vector<std::uint64_t> selected(SelectionOptions options) {
    Selection selection(fs, must(describe_source(fs, kCopy)), std::move(options));
    std::vector<std::uint64_t> numbers;
    while (const std::optional<Record> record = selection.next()) {
      EXPECT_EQ(record->payload, payload_of(record->number));
      numbers.push_back(record->number);
    }
    gaps = selection.tally().damaged_gaps;
    return numbers;
  }

  sim::SimFs fs;
  std::uint64_t gaps = 0;
};

TEST_F(StragglersOfACopy, ComeFirstAndOnce) {
  write(kCopy);
  EXPECT_THAT(selected({}), ElementsAre(3, 7, 20, 21, 22, 23, 24));
  const auto resumed = read_messages(fs, must(describe_copy(fs, kCopy)), {.from = {0, 4}});
  EXPECT_EQ(std::get<Record>(resumed->next().value()).number, 7U);
}

TEST_F(StragglersOfACopy, AreAckedByTheOffsetsOfTheirMessages) {
  write(kCopy);
  const delivery::ConsumerPositions acks{Offset(7),
                                         {{Offset(8), Offset(24)}, {Offset(25), Offset(29)}}};
  put(fs, join_path(kCopy, delivery::kSnapshotFileName),
      as_chars(delivery::encode_snapshot({kIncarnation.value(), 1}, acks)));
  EXPECT_THAT(selected({.unacked = true}), ElementsAre(7, 24));

  // A child still lacks the records from its cursor on, or all of them if that is damaged.
  const std::string cursor = join_path(kCopy, fanout::cursor_file_name("child"));
  put(fs, cursor, as_chars(fanout::encode_cursor_file({1, 1, Offset(22), "child"}, kIncarnation)));
  EXPECT_THAT(selected({.unacked = true}), ElementsAre(7, 22, 23, 24));
  put(fs, cursor, "damaged");
  EXPECT_THAT(selected({.unacked = true}), ElementsAre(3, 7, 20, 21, 22, 23, 24));
}

TEST_F(StragglersOfACopy, AreStrandedIfTheOwnerLacksTheirStandIns) {
  write(kCopy);
  write("/owner");
  write("/promoted", false);
  EXPECT_THAT(selected({.against = must(describe_copy(fs, "/owner"))}), ElementsAre());
  EXPECT_THAT(selected({.against = must(describe_copy(fs, "/promoted"))}), ElementsAre(3, 7));
}

TEST_F(StragglersOfACopy, ThatHasTheOriginals_AreStrandedIfTheOwnersStandInIsDamaged) {
  const auto older = open_copy(fs, {.directory = kCopy, .replicated = true});
  must(older->append_marker(RaftIndex(1)));
  append_until(*older, 20);
  must(older->close());
  write("/owner");
  EXPECT_THAT(selected({.against = must(describe_copy(fs, "/owner"))}), ElementsAre());
  const std::string segment = join_path("/owner", seglog::segment_name(Offset(20)));
  const Bytes bytes = fs.seen_bytes(segment).value();
  ASSERT_TRUE(fs.corrupt(segment, as_chars(bytes).find(payload_of(3)), std::byte{1}));
  EXPECT_THAT(selected({.against = must(describe_copy(fs, "/owner"))}), ::testing::Contains(3));
}

TEST_F(StragglersOfACopy, ThatEndsBeforeTheirStandIns_AreAGap) {
  write(kCopy, false);
  EXPECT_THAT(selected({}), ElementsAre(20, 21, 22, 23, 24));
  EXPECT_EQ(gaps, 1U);
}

TEST_F(StragglersOfACopy, AreShownInADumpAsTheyAreStored) {
  write(kCopy);
  std::string text;
  DumpOptions options;
  options.json = true;
  options.emit = [&](const std::string& line) {
    text += line;
    return true;
  };
  ASSERT_TRUE(dump(fs, kCopy, options));
  EXPECT_THAT(text, ::testing::HasSubstr(R"("offset":26,"stands_in_for":3)"));
  EXPECT_THAT(text, ::testing::HasSubstr(R"("stand_ins":true)"));
}

}  // namespace
}  // namespace narad::salvage
