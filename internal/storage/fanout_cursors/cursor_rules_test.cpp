#include "internal/storage/fanout_cursors/cursor_rules.h"

#include <gtest/gtest.h>

#include "pkg/base/text.h"

namespace narad::fanout {
namespace {

using From = CursorStart::From;

const ChildLink kA{"orders-a", "000000000000000a"};
const ChildLink kAgain{"orders-a", "00000000000000aa"};  // attached anew
const ChildLink kB{"orders-b", "000000000000000b"};
constexpr Offset kOldest{40}, kHwm{100};
constexpr Incarnation kIncarnation{7};

FanoutCursor cursor(const ChildLink& link, std::uint64_t next) {
  return {3, *parse_hex16(link.epoch), Offset(next), link.child};
}
CursorStart start(const LinkRecords& records, const ChildLink& link) {
  return cursor_start(records, {link}, kOldest, kHwm);
}
CursorStart start(const LinkRecords& records, const ChildLink& link, std::uint64_t attach) {
  return cursor_start(records, {link, Offset(attach)}, kOldest, kHwm);
}

TEST(CursorRules, PresentLinks_LackTheRecordsFromTheirCursorsOrAttachOffsets) {
  LinkRecords records;
  records.cursors = {cursor(kA, 70), cursor(kB, 90)};
  const auto lacked_by = [&](const PartitionLink& link) { return uncopied_from(records, {link}); };
  EXPECT_EQ(uncopied_from(records, {}), Offset(UINT64_MAX));
  EXPECT_EQ(lacked_by({kB, Offset(10)}), Offset(90));
  EXPECT_EQ(lacked_by({kAgain, Offset(80)}), Offset(80));
  EXPECT_EQ(lacked_by({kAgain}), Offset(0));
}

TEST(CursorRules, WithoutTheMetadata_EveryCursorFileCountsAsALink) {
  LinkRecords records;
  records.cursors = {cursor(kB, 90), cursor(kA, 70)};
  EXPECT_EQ(uncopied_from(records, presumed_links(records)), Offset(70));
  records.damaged = {cursor_file_name("orders-c")};
  EXPECT_EQ(uncopied_from(records, presumed_links(records)), Offset(0));
}

TEST(CursorRules, CUR_7_CUR_9_CUR_10_LinkWithoutItsCursor_BeginsAtItsAttachOffset) {
  std::vector<LinkRecords> cases(5);
  cases[1].installed = {kAgain};
  cases[2].damaged = {cursor_file_name(kAgain.child)};
  cases[3].marker_unreadable = true;
  cases[4].cursors = {cursor(kA, 90)};
  for (const LinkRecords& records : cases) {
    EXPECT_EQ(start(records, kAgain, 60), (CursorStart{From::attach, Offset(60)}));
    EXPECT_EQ(start(records, kAgain, 10), (CursorStart{From::attach, Offset(10)}));
    EXPECT_EQ(start(records, kAgain, 101), (CursorStart{From::attach, kHwm}));
  }
  EXPECT_EQ(start(cases[4], kA, 60), (CursorStart{From::cursor, Offset(90)}));
}

TEST(CursorRules, CUR_7_AnchorOfALinkWithOffsets_IsItsAttachOffsetAndNotTheWatermark) {
  Topic child;
  child.name = kA.child;
  child.attach_epoch = kA.epoch;
  child.attach_offsets = {Offset(55), Offset(60)};
  const auto anchor = [&](std::uint32_t partition) {
    const auto all = with_anchors({}, {}, {partition_link(child, PartitionId(partition))},
                                  kIncarnation, kOldest, kHwm);
    return decode_cursor_file(as_bytes(all.at(0).bytes), kIncarnation)->next;
  };
  EXPECT_EQ(anchor(1), Offset(60));
  EXPECT_EQ(anchor(2), Offset(0)) << "a partition that was added after the attach";
}

TEST(CursorRules, CUR_3_StoredPosition_IsGoneOnFrom) {
  LinkRecords records;
  records.cursors = {cursor(kB, 50), cursor(kA, 70)};
  for (const bool installed : {false, true}) {
    if (installed) records.installed = {kA, kB};
    EXPECT_EQ(start(records, kA), (CursorStart{From::cursor, Offset(70)}));
    EXPECT_EQ(start(records, kB), (CursorStart{From::cursor, Offset(50)}));
  }
}

TEST(CursorRules, StoredPositionBelowWhatIsRetained_IsKept_SoThatWhatWasMissedCanBeCounted) {
  LinkRecords records;
  records.cursors = {cursor(kA, 10)};
  EXPECT_EQ(start(records, kA), (CursorStart{From::cursor, Offset(10)}));
}

TEST(CursorRules, CUR_6_StoredPositionPastTheWatermark_IsLoweredToIt) {
  LinkRecords records;
  records.cursors = {cursor(kA, 101)};
  EXPECT_EQ(start(records, kA), (CursorStart{From::cursor, kHwm}));
}

TEST(CursorRules, CUR_7_CUR_9_LinkOfTheMarkerWithoutACursor_BeginsAtTheOldestAndNeverAtTheTail) {
  LinkRecords records;
  records.installed = {kB, kA};
  EXPECT_EQ(start(records, kA), (CursorStart{From::oldest, kOldest}));
  records.cursors = {cursor(kB, 70)};
  EXPECT_EQ(start(records, kA), (CursorStart{From::oldest, kOldest}));
}

TEST(CursorRules, CUR_7_CursorThatDoesNotVerify_WasSomewhereBehindTheTail) {
  LinkRecords records;
  records.damaged = {cursor_file_name(kA.child)};
  EXPECT_EQ(start(records, kA), (CursorStart{From::oldest, kOldest}));
  EXPECT_EQ(start(records, kB), (CursorStart{From::tail, kHwm}));
}

TEST(CursorRules, CUR_7_MarkerThatCannotBeRead_MayHaveNamedIt) {
  LinkRecords records;
  records.marker_unreadable = true;
  EXPECT_EQ(start(records, kA), (CursorStart{From::oldest, kOldest}));
}

TEST(CursorRules, CUR_10_LinkAttachedLater_BeginsAtTheTail) {
  LinkRecords records;
  EXPECT_EQ(start(records, kA), (CursorStart{From::tail, kHwm})) << "no move brought this copy";
  records.installed = {kA, kB};
  records.cursors = {cursor(kA, 50), cursor(kB, 60)};
  EXPECT_EQ(start(records, kAgain), (CursorStart{From::tail, kHwm}))
      << "neither marker nor cursor of an earlier attachment speak of it";
}

TEST(CursorRules, LinkWithoutACursor_IsAnchoredWhereItWouldStartAtTheSource) {
  LinkRecords records;
  records.cursors = {cursor(kA, 50)};
  records.installed = {kB};
  const ChildLink fresh{"orders-c", "000000000000000c"};
  const std::vector<Sidecar> shipped{{kA.child, "as it is"}};
  const auto all =
      with_anchors(shipped, records, {{kA}, {kB}, {fresh}}, kIncarnation, kOldest, kHwm);
  ASSERT_EQ(all.size(), 3u);
  EXPECT_EQ(all[0], shipped[0]);
  const auto lost = decode_cursor_file(as_bytes(all[1].bytes), kIncarnation);
  const auto at_tail = decode_cursor_file(as_bytes(all[2].bytes), kIncarnation);
  EXPECT_EQ(lost, (FanoutCursor{1, 0xb, kOldest, kB.child})) << "it came without, too";
  EXPECT_EQ(at_tail, (FanoutCursor{1, 0xc, kHwm, fresh.child}));
}

TEST(CursorRules, CursorOfAnEarlierAttachment_MakesWayForTheAnchor) {
  LinkRecords records;
  records.cursors = {cursor(kA, 50)};
  const std::vector<Sidecar> shipped{{kA.child, "of the attachment before"}};
  const auto all =
      with_anchors(shipped, records, {PartitionLink{kAgain}}, kIncarnation, kOldest, kHwm);
  ASSERT_EQ(all.size(), 1u);
  EXPECT_EQ(decode_cursor_file(as_bytes(all[0].bytes), kIncarnation),
            (FanoutCursor{1, 0xaa, kHwm, kA.child}));
}

TEST(CursorRules, Links_AreJoinedByChildAndEpoch) {
  EXPECT_EQ(joined_links({kA}, {kB, kA, kAgain}), (std::vector{kA, kB, kAgain}));
  EXPECT_EQ(joined_links({}, {}), std::vector<ChildLink>{});
}

}  // namespace
}  // namespace narad::fanout
