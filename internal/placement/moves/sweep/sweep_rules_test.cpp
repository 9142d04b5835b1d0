#include "internal/placement/moves/sweep/sweep_rules.h"

#include <gtest/gtest.h>

#include <functional>

#include "pkg/seglog/segment_age.h"

namespace narad::moves {
namespace {

constexpr std::int64_t kHour = 3'600'000;
constexpr LogId kLog{7};

SweepTerms terms() {
  SweepTerms t;
  t.self = "old";
  t.now = UnixMillis(100 * kHour);
  t.retention_ms = 10 * kHour;
  t.clock_trusted = true;
  return t;
}

// Three segments, of records 0 to 29, all young.
LocalCopy copy() {
  LocalCopy c;
  c.log = kLog;
  for (const std::uint64_t base : {0, 10, 20}) {
    c.segments.push_back({Offset(base), 1000 + base, base != 20, UnixMillis(99 * kHour)});
  }
  c.end = Offset(30);
  return c;
}

// The owner after a move from "old" at offset 30; it has gone on since.
Listing owner() {
  Listing l;
  l.incarnation = Incarnation(5);
  l.log = kLog;
  l.hwm = Offset(50);
  for (const LocalSegment& s : copy().segments) {
    l.segments.push_back({s.base, s.sealed ? s.bytes : s.bytes + 500, s.sealed, s.mtime});
  }
  MoveMarker marker;
  marker.source = "old";
  marker.self = "new";
  marker.incarnation = Incarnation(5);
  marker.promoted_hwm = Offset(30);
  marker.durable_at = UnixMillis(98 * kHour);
  l.marker = marker;
  return l;
}

SweepVerdict verdict(const LocalCopy& c, const Listing& l) {
  return classify_stale_copy(c, l, terms()).verdict;
}

TEST(SweepRules, SWP_7_everything_vouched_for_is_reclaimed) {
  EXPECT_EQ(verdict(copy(), owner()), SweepVerdict::reclaim);
}

TEST(SweepRules, SWP_3_SWP_4_beyond_the_lower_of_hwm_and_promotion_is_quarantined) {
  LocalCopy longer = copy();
  longer.end = Offset(31);
  EXPECT_EQ(verdict(longer, owner()), SweepVerdict::quarantine);
  Listing behind = owner();
  behind.hwm = Offset(29);
  EXPECT_EQ(verdict(copy(), behind), SweepVerdict::quarantine);
  Listing promoted_less = owner();
  promoted_less.marker->promoted_hwm = Offset(25);
  promoted_less.marker->force_promoted = true;
  EXPECT_EQ(verdict(copy(), promoted_less), SweepVerdict::quarantine);
}

TEST(SweepRules, SWP_6a_an_owner_without_records_vouches_for_nothing) {
  Listing empty = owner();
  empty.segments.clear();
  empty.hwm = Offset(0);
  EXPECT_EQ(verdict(copy(), empty), SweepVerdict::quarantine);
  Listing all_expired = owner();
  all_expired.segments = {{Offset(50), 100, false, UnixMillis(99 * kHour)}};
  EXPECT_EQ(verdict(copy(), all_expired), SweepVerdict::quarantine);
  // Also of segments that are about to expire, which an owner with records may lack.
  LocalCopy old = copy();
  for (LocalSegment& s : old.segments) s.mtime = UnixMillis(90 * kHour + 1000);
  EXPECT_EQ(verdict(old, all_expired), SweepVerdict::quarantine);
  Listing with_a_record = all_expired;
  with_a_record.hwm = Offset(51);
  EXPECT_EQ(verdict(old, with_a_record), SweepVerdict::reclaim);
}

TEST(SweepRules, SWP_6b_MRK_7_an_owner_without_marker_did_not_get_its_records_here) {
  Listing unmarked = owner();
  unmarked.marker.reset();
  EXPECT_EQ(verdict(copy(), unmarked), SweepVerdict::quarantine);
}

TEST(SweepRules, SWP_6c_a_marker_from_another_node_vouches_for_that_node) {
  Listing onward = owner();
  onward.marker->source = "third";
  EXPECT_EQ(verdict(copy(), onward), SweepVerdict::quarantine);
}

TEST(SweepRules, SWP_6d_a_missing_or_shorter_segment_is_quarantined) {
  Listing hole = owner();
  hole.segments.erase(hole.segments.begin() + 1);
  EXPECT_EQ(verdict(copy(), hole), SweepVerdict::quarantine);
  Listing shorter = owner();
  shorter.segments[0].bytes -= 1;
  EXPECT_EQ(verdict(copy(), shorter), SweepVerdict::quarantine);
  Listing active_shorter = owner();  // its size is not compared
  active_shorter.segments[2].bytes = 10;
  EXPECT_EQ(verdict(copy(), active_shorter), SweepVerdict::reclaim);
  active_shorter.segments[2].sealed = true;  // as recovery leaves a file that has lost its end
  EXPECT_EQ(verdict(copy(), active_shorter), SweepVerdict::quarantine);
}

TEST(SweepRules, SegmentsThatTheOwnerHasFreed_AreReclaimedOnlyIfTheyWereTheSame) {
  Listing freed = owner();
  freed.opening = 1;
  freed.segments = {{Offset(50), 100, false, std::nullopt}};
  EXPECT_EQ(verdict(copy(), freed), SweepVerdict::quarantine);
  freed.settled_below = Offset(50);
  EXPECT_EQ(verdict(copy(), freed), SweepVerdict::quarantine);
  SweepTerms known = terms();
  known.kinship = {.same_log = true, .shared_end = Offset(29), .presumed_end = Offset(50)};
  EXPECT_EQ(classify_stale_copy(copy(), freed, known).verdict, SweepVerdict::quarantine);
  known.kinship.shared_end = Offset(30);
  EXPECT_EQ(classify_stale_copy(copy(), freed, known).verdict, SweepVerdict::reclaim);
  freed.settled_below = Offset(29);
  EXPECT_EQ(classify_stale_copy(copy(), freed, known).verdict, SweepVerdict::quarantine);
}

TEST(SweepRules, SWP_9_a_leftover_install_is_judged_like_any_copy) {
  // This node was a destination once: the owner never got its records from it.
  Listing never_moved = owner();
  never_moved.marker->source = "elsewhere";
  EXPECT_EQ(verdict(copy(), never_moved), SweepVerdict::quarantine);
}

TEST(SweepRules, ALeftoverInstall_IsReclaimedIfTheOwnerHasAllOfIt) {
  LocalCopy installed = copy();
  installed.copied_from = "new";
  Listing source = owner();
  source.marker.reset();
  source.opening = 1;
  SweepTerms t = terms();
  t.owner = "new";
  const auto judged = [&] { return classify_stale_copy(installed, source, t).verdict; };
  EXPECT_EQ(judged(), SweepVerdict::reclaim);
  source.hwm = Offset(29);
  EXPECT_EQ(judged(), SweepVerdict::quarantine) << "the source has lost its end";
  source.hwm = Offset(30);
  source.opening = 0;
  EXPECT_EQ(judged(), SweepVerdict::quarantine) << "the bytes cannot be compared";
  source.opening = 1;
  t.owner = "third";
  EXPECT_EQ(judged(), SweepVerdict::reclaim) << "the partition has moved on";
  source.hwm = Offset(29);
  EXPECT_EQ(judged(), SweepVerdict::quarantine) << "it has moved on without the last record";
}

// It was called dead and went on serving: what it took after the promotion is nowhere else.
TEST(SweepRules, SRC_15_a_cut_off_source_keeps_what_it_took_after_the_promotion) {
  Listing promoted = owner();
  promoted.marker->force_promoted = true;
  promoted.marker->promoted_hwm = Offset(25);
  promoted.hwm = Offset(90);  // the same offsets are other records there
  EXPECT_EQ(verdict(copy(), promoted), SweepVerdict::quarantine);
  EXPECT_TRUE(
      classify_stale_copy(copy(), promoted, terms()).why.ends_with("stranded above that: 5"));
  LocalCopy stopped = copy();
  stopped.end = Offset(25);
  EXPECT_EQ(verdict(stopped, promoted), SweepVerdict::reclaim) << "it took nothing more";
}

TEST(SweepRules, SWP_5_only_unexpired_records_count) {
  LocalCopy old = copy();
  for (LocalSegment& s : old.segments) s.mtime = UnixMillis(80 * kHour);
  Listing unmarked = owner();
  unmarked.marker.reset();
  EXPECT_FALSE(holds_wanted_records(old, terms()));
  EXPECT_EQ(verdict(old, unmarked), SweepVerdict::reclaim);
  SweepTerms distrusted = terms();
  distrusted.clock_trusted = false;
  EXPECT_TRUE(holds_wanted_records(old, distrusted));
  EXPECT_EQ(classify_stale_copy(old, unmarked, distrusted).verdict, SweepVerdict::quarantine);
  SweepTerms for_ever = terms();
  for_ever.retention_ms = 0;
  EXPECT_TRUE(holds_wanted_records(old, for_ever));
  // One in the future has no age.
  old.segments[2].mtime = UnixMillis(200 * kHour);
  EXPECT_TRUE(holds_wanted_records(old, terms()));
}

TEST(SweepRules, SegmentThatExpiresWithinMinutes_MayBeGoneAtTheOwner) {
  LocalCopy c = copy();
  c.segments[0].mtime = UnixMillis(90 * kHour + 60'000);  // expires in a minute
  Listing l = owner();
  l.segments.erase(l.segments.begin());
  EXPECT_EQ(verdict(c, l), SweepVerdict::reclaim);
  c.segments[0].mtime = UnixMillis(90 * kHour + 10 * 60'000);  // in ten
  EXPECT_EQ(verdict(c, l), SweepVerdict::quarantine);
}

TEST(SweepRules, PaddedSegmentWithARetentionOfSeconds_MayBeGoneAtTheOwner) {
  SweepTerms brief = terms();
  brief.retention_ms = 2'000;
  LocalCopy c = copy();
  Listing l = owner();
  l.segments.erase(l.segments.begin());
  c.segments[0].mtime = brief.now.plus(seglog::kPaddedTimeLagMs - 3'000);
  EXPECT_EQ(classify_stale_copy(c, l, brief).verdict, SweepVerdict::reclaim);
  c.segments[0].mtime = brief.now.plus(seglog::kPaddedTimeLagMs + 1);
  EXPECT_EQ(classify_stale_copy(c, l, brief).verdict, SweepVerdict::quarantine);
}

TEST(SweepRules, DUR_5_an_undurable_copy_is_left_five_minutes) {
  Listing undurable = owner();
  undurable.marker->durable_at.reset();
  EXPECT_EQ(verdict(copy(), undurable), SweepVerdict::defer);
  undurable.marker_age_ms = 5 * 60 * 1000 - 1;
  EXPECT_EQ(verdict(copy(), undurable), SweepVerdict::defer);
  undurable.marker_age_ms = 5 * 60 * 1000;
  EXPECT_EQ(verdict(copy(), undurable), SweepVerdict::reclaim);
}

TEST(SweepRules, AnotherLogOrAnotherIncarnation_IsNeverReclaimed) {
  Listing other_log = owner();
  other_log.log = LogId(8);
  EXPECT_EQ(verdict(copy(), other_log), SweepVerdict::quarantine);
  LocalCopy nameless = copy();
  nameless.log.reset();
  EXPECT_EQ(verdict(nameless, owner()), SweepVerdict::quarantine);
  Listing other_life = owner();
  other_life.marker->incarnation = Incarnation(4);
  EXPECT_EQ(verdict(copy(), other_life), SweepVerdict::quarantine);
  Listing older_peer = owner();  // says nothing of its log
  older_peer.log = LogId(0);
  EXPECT_EQ(verdict(copy(), older_peer), SweepVerdict::reclaim);
}

TEST(SweepRules, SegmentOfAnUnknownLog_MayHoldRecords) {
  LocalCopy nameless;
  nameless.segments = {{Offset(0), 5000, false, UnixMillis(99 * kHour)}};
  EXPECT_EQ(verdict(nameless, owner()), SweepVerdict::quarantine);
  EXPECT_EQ(classify_unused_copy(nameless).verdict, SweepVerdict::quarantine);
}

TEST(SweepRules, FormerReplica_NeedsNothingThatTheOwnersRetentionHasRemoved) {
  LocalCopy replica = copy();
  replica.committed = seglog::Position{Offset(20), 1020, Offset(30)};
  SweepTerms replicated = terms();
  replicated.replicated = true;
  replicated.cuts_matter = false;
  Listing trimmed = owner();
  const auto verdict_on = [&](const LocalCopy& c) {
    return classify_stale_copy(c, trimmed, replicated).verdict;
  };
  for (const std::uint64_t oldest : {20, 40}) {
    trimmed.segments = {{Offset(oldest), 2000, false, UnixMillis(99 * kHour)}};
    EXPECT_EQ(verdict_on(replica), SweepVerdict::quarantine);
    EXPECT_EQ(verdict_on(committed_part(replica, trimmed, replicated).value()),
              SweepVerdict::reclaim);
  }
  Listing lacking = trimmed;
  lacking.stand_ins_end = lacking.hwm.next();
  EXPECT_EQ(committed_part(replica, lacking, replicated).value().segments.front().base,
            replica.segments.front().base)
      << "it may have the last originals of unsettled messages";
  replicated.cuts_matter = true;
  EXPECT_FALSE(committed_part(replica, trimmed, replicated));
}

TEST(SweepRules, DirectoryWithoutSegments_GoesOnlyIfItIsEmpty) {
  LocalCopy nothing;
  nothing.empty_directory = true;
  EXPECT_EQ(verdict(nothing, owner()), SweepVerdict::reclaim);
  nothing.empty_directory = false;  // its segments are gone, or something else lies there
  EXPECT_EQ(verdict(nothing, owner()), SweepVerdict::quarantine);
  LocalCopy never_written = copy();
  never_written.segments = {{Offset(0), 60, false, UnixMillis(99 * kHour)}};
  never_written.end = Offset(0);
  Listing unmarked = owner();
  unmarked.marker.reset();
  EXPECT_EQ(verdict(never_written, unmarked), SweepVerdict::reclaim);
}

TEST(SweepRules, NeverUsedPartition_GoesUnlessARecordIsFound) {
  LocalCopy copy;
  copy.empty_directory = true;
  EXPECT_EQ(classify_unused_copy(copy).verdict, SweepVerdict::reclaim);
  copy.empty_directory = false;
  EXPECT_EQ(classify_unused_copy(copy).verdict, SweepVerdict::reclaim);
  copy.segments = {{Offset(0), 60, false, UnixMillis(1)}};
  EXPECT_EQ(classify_unused_copy(copy).verdict, SweepVerdict::reclaim);
  copy.end = Offset(1);
  EXPECT_EQ(classify_unused_copy(copy).verdict, SweepVerdict::quarantine);
  copy.segments = {{Offset(0), 60, true, UnixMillis(1)}, {Offset(1), 60, false, UnixMillis(1)}};
  EXPECT_EQ(classify_unused_copy(copy).verdict, SweepVerdict::quarantine) << "a sealed segment";
}

TEST(SweepRules, FormerReplica_NeedsTheSameLogAndAfterAPromotionNoCutFile) {
  SweepTerms replicated = terms();
  replicated.replicated = true;
  Listing listing = owner();
  listing.marker.reset();
  const auto verdict_after = [&](const std::function<void(LocalCopy&)>& edit) {
    LocalCopy local = copy();
    edit(local);
    return classify_stale_copy(local, listing, replicated).verdict;
  };
  EXPECT_EQ(verdict_after([](LocalCopy&) {}), SweepVerdict::reclaim);
  EXPECT_EQ(verdict_after([](LocalCopy& c) { c.end = Offset(51); }), SweepVerdict::quarantine);
  EXPECT_EQ(verdict_after([](LocalCopy& c) { c.log = LogId(8); }), SweepVerdict::quarantine);
  const auto with_cut_files = [](LocalCopy& c) { c.has_cut_files = true; };
  EXPECT_EQ(verdict_after(with_cut_files), SweepVerdict::reclaim);
  replicated.cuts_matter = true;
  EXPECT_EQ(verdict_after(with_cut_files), SweepVerdict::quarantine);
}

}  // namespace
}  // namespace narad::moves
