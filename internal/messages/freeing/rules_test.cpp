#include "internal/messages/freeing/rules.h"

#include "internal/messages/freeing/steady_ages.h"

#include <gmock/gmock.h>

namespace narad::freeing {
namespace {

using ::testing::ElementsAre;

// Three sealed segments of 100 records and 1,000 bytes, written at 10, 20 and 30, and an active one
// from 35 to 40.
LogFacts acked_below(std::uint64_t frontier) {
  LogFacts log;
  for (std::uint64_t i = 0; i < 4; ++i) {
    log.segments.push_back({Offset(100 * i), Offset(100 * i + 100), 1000,
                            UnixMillis(10 + 10 * static_cast<std::int64_t>(i))});
  }
  log.active_since = UnixMillis(35);
  log.acks.frontier = Offset(frontier);
  return log;
}

// The same with every record acked, except those of the run.
LogFacts all_acked_but(std::uint64_t begin, std::uint64_t end) {
  LogFacts log = acked_below(begin);
  log.acks.acked_ahead = {{Offset(end), Offset(400)}};
  return log;
}

constexpr Terms kAtOnce{.kept_after = kAnyTime, .gain_min = 500};
constexpr Terms kWithCarries{.kept_after = kAnyTime, .frees = true, .gain_min = 500};

TEST(FreeingRules, LogMustFit_OnlyTheSegmentsThatAreTooManyGo) {
  EXPECT_EQ(end_that_fits(acked_below(300), 4000), Offset(0));
  EXPECT_EQ(end_that_fits(acked_below(300), 2500), Offset(200));
  EXPECT_EQ(end_that_fits(acked_below(300), 900), Offset(0));
}

TEST(FreeingRules, SegmentsInDoubt_AreTheSealedLocalOnesInTheRangeWithoutAMark) {
  LogFacts log = acked_below(400);
  const auto bases = [&](std::uint64_t begin, std::uint64_t end, const std::set<Offset>& marks) {
    std::vector<std::uint64_t> found;
    for (const auto& segment : segments_in_doubt(log, {Offset(begin), Offset(end)}, marks))
      found.push_back(segment.base.value());
    return found;
  };
  EXPECT_THAT(bases(0, 400, {}), ElementsAre(0, 100, 200));
  EXPECT_THAT(bases(100, 201, {}), ElementsAre(100, 200));
  EXPECT_THAT(bases(0, 400, {Offset(100)}), ElementsAre(0, 200));
  EXPECT_THAT(bases(150, 120, {}), ElementsAre());
  log.objects = 2;
  EXPECT_THAT(bases(0, 400, {}), ElementsAre(200));
}

TEST(FreeingRules, WithoutATrustedClock_TheSteadyClockProvesTheAges) {
  const LogFacts log = acked_below(400);
  Terms terms{.kept_after = kNoTime, .window_after = kNoTime, .gain_min = 500};
  EXPECT_EQ(plan_freeing(log, terms).free_below, Offset(0));
  std::vector<Offer> offers;
  add_offers(log, terms, 0, offers);
  ASSERT_EQ(offers.size(), 1U);
  EXPECT_EQ(certain_bytes(offers), 0U);
  terms.kept_from = Offset(300);
  terms.window_from = Offset(250);
  EXPECT_EQ(plan_freeing(log, terms).free_below, Offset(200));
  terms.kept_from = terms.window_from = Offset(301);
  EXPECT_TRUE(plan_freeing(log, terms).seal);
}

TEST(SteadyAges, Segments_CountFromTheFirstLookThatFoundThemCommitted) {
  using namespace std::chrono_literals;
  const std::vector<seglog::SegmentInfo> segments = acked_below(0).segments;
  SteadyAges ages;
  ages.note({segments[0], segments[1]}, Offset(200), 100s);
  ages.note(segments, Offset(299), 110s);
  ages.note(segments, Offset(400), 120s);
  EXPECT_EQ(ages.older_than(30s, 130s), Offset(0));
  EXPECT_EQ(ages.older_than(15s, 130s), Offset(200));
  EXPECT_EQ(ages.older_than(5s, 130s), Offset(400));
}

TEST(FreeingRules, Frontier_FreesOnlyWholeSegmentsBelowIt) {
  EXPECT_EQ(plan_freeing(acked_below(99), kAtOnce).free_below, Offset(0));
  EXPECT_EQ(plan_freeing(acked_below(100), kAtOnce).free_below, Offset(100));
  const Plan plan = plan_freeing(all_acked_but(299, 300), kAtOnce);
  EXPECT_EQ(plan.free_below, Offset(200));
  EXPECT_FALSE(plan.seal);
  EXPECT_EQ(plan.held, (HeldSpace{HeldSpace::By::message, Offset(299), "", 1990}));
}

TEST(FreeingRules, SlowChild_HoldsWhatItLacks) {
  LogFacts log = acked_below(400);
  log.slowest_child = {"feed", Offset(150)};
  const Plan plan = plan_freeing(log, kAtOnce);
  EXPECT_EQ(plan.free_below, Offset(100));
  EXPECT_EQ(plan.held, (HeldSpace{HeldSpace::By::child, Offset(150), "feed", 3000}));
  EXPECT_EQ(plan.kept_bytes, 2500U);
}

TEST(FreeingRules, UnreadableRecord_HoldsItsSegment) {
  LogFacts log = acked_below(400);
  log.unreadable = Offset(100);
  const Plan plan = plan_freeing(log, kAtOnce);
  EXPECT_EQ(plan.free_below, Offset(100));
  EXPECT_EQ(plan.held.by, HeldSpace::By::unreadable);
}

TEST(FreeingRules, Window_HoldsItsSegmentsEvenIfSpaceIsShort) {
  LogFacts log = acked_below(400);
  const Terms terms{.window_after = UnixMillis(25), .wanted = Offset(400)};
  EXPECT_EQ(plan_freeing(log, terms).free_below, Offset(200));
  EXPECT_EQ(plan_freeing(log, terms).kept_bytes, 2000U);
  log.late_commits = {{Offset(150), Offset(160), UnixMillis(26)}};
  EXPECT_EQ(plan_freeing(log, terms).free_below, Offset(100));
}

TEST(FreeingRules, ActiveSegmentInAWindow_IsSealedBeforeSpaceIsShort) {
  LogFacts log = acked_below(400);
  Terms terms{.window_after = UnixMillis(34), .frees = true, .gain_min = 500};
  EXPECT_FALSE(plan_freeing(log, terms).seal);
  terms.limit = 8000;
  EXPECT_TRUE(plan_freeing(log, terms).seal);
  terms.limit = 8008;
  EXPECT_FALSE(plan_freeing(log, terms).seal);
  terms.spare = 256'000;
  EXPECT_TRUE(plan_freeing(log, terms).seal);
  std::vector<Offer> offers;
  add_offers(log, terms, 0, offers);
  ASSERT_EQ(offers.size(), 4U);
  EXPECT_FALSE(offers.back().certain);
  terms.window_after = kAnyTime;
  EXPECT_FALSE(plan_freeing(log, terms).seal);
}

TEST(FreeingRules, YoungSegments_StayUnlessTheirSpaceIsWanted) {
  Terms terms{.kept_after = UnixMillis(19)};
  const Plan plan = plan_freeing(acked_below(400), terms);
  EXPECT_EQ(plan.free_below, Offset(100));
  EXPECT_EQ(plan.waits_for, UnixMillis(20));
  EXPECT_EQ(plan.held, HeldSpace());
  terms.wanted = Offset(200);
  EXPECT_EQ(plan_freeing(acked_below(400), terms).free_below, Offset(200));
  EXPECT_EQ(plan_freeing(acked_below(400), Terms()).free_below, Offset(0));
}

TEST(FreeingRules, ActiveSegment_IsSealedOnceItIsWorthIt) {
  EXPECT_TRUE(plan_freeing(acked_below(375), kAtOnce).seal);
  EXPECT_FALSE(plan_freeing(acked_below(374), kAtOnce).seal);
  Terms terms = kAtOnce;
  terms.gain_min = 1001;
  EXPECT_FALSE(plan_freeing(acked_below(400), terms).seal);
  terms = kAtOnce;
  terms.sealed_until = UnixMillis(34);
  EXPECT_FALSE(plan_freeing(acked_below(400), terms).seal);
  EXPECT_EQ(plan_freeing(acked_below(400), terms).waits_for, UnixMillis(35));
  terms.wanted = Offset(400);
  EXPECT_TRUE(plan_freeing(acked_below(400), terms).seal);
}

TEST(FreeingRules, FanoutOnly_SettlesWhatEveryChildHasAndNothingWithoutOne) {
  Terms terms = kAtOnce;
  terms.fanout_only = true;
  LogFacts log = acked_below(0);
  EXPECT_EQ(plan_freeing(log, terms).copied, Offset(0));
  EXPECT_EQ(plan_freeing(log, terms).free_below, Offset(0));
  log.slowest_child = {"feed", Offset(250)};
  log.copied_from = Offset(250);
  EXPECT_EQ(plan_freeing(log, terms).copied, Offset(0));
  log.copied_from = Offset(100);
  EXPECT_EQ(plan_freeing(log, terms).copied, Offset(250));
  EXPECT_EQ(plan_freeing(log, terms).free_below, Offset(0));
  terms.examined = Offset(250);
  EXPECT_EQ(plan_freeing(log, terms).copied, Offset(0));
}

TEST(FreeingRules, FrozenPartition_FreesButNeitherSealsNorCarries) {
  Terms terms = kWithCarries;
  ASSERT_TRUE(plan_freeing(acked_below(400), terms).seal);
  ASSERT_GT(plan_freeing(all_acked_but(0, 100), terms).carry_below, Offset(0));
  terms.is_frozen = true;
  EXPECT_EQ(plan_freeing(acked_below(400), terms).free_below, Offset(300));
  EXPECT_FALSE(plan_freeing(acked_below(400), terms).seal);
  EXPECT_EQ(plan_freeing(all_acked_but(0, 100), terms).carry_below, Offset(0));
}

TEST(FreeingRules, Objects_GoEarlyOnlyWithALocalSegmentAndTakeNoLocalSpace) {
  const Terms wanted{.kept_after = UnixMillis(10), .wanted = Offset(400), .gain_min = 500};
  LogFacts log = acked_below(299);
  log.objects = 2;
  EXPECT_EQ(plan_freeing(log, wanted).free_below, Offset(100));
  log.acks.frontier = Offset(300);
  EXPECT_EQ(plan_freeing(log, wanted).free_below, Offset(300));
  log.slowest_child = {"feed", Offset(0)};
  EXPECT_EQ(plan_freeing(log, wanted).kept_bytes, 1000U);
}

TEST(FreeingRules, CopiesThatMayNotBeUploaded_HoldEverythingUntilTheyAreSettledOrSpaceIsShort) {
  LogFacts log = acked_below(200);
  log.awaited_end = Offset(350);
  const Plan waiting = plan_freeing(log, kAtOnce);
  EXPECT_TRUE(waiting.awaits_upload && waiting.seal);
  EXPECT_EQ(waiting.free_below, Offset(0));
  Terms wanted = kAtOnce;
  wanted.wanted = Offset(200);
  EXPECT_EQ(plan_freeing(log, wanted).free_below, Offset(200));
  log.acks.frontier = Offset(350);
  EXPECT_EQ(plan_freeing(log, kAtOnce).free_below, Offset(300));
  log.acks.frontier = Offset(50);
  EXPECT_FALSE(plan_freeing(log, kAtOnce).seal) << "nothing waits for the upload";
}

TEST(FreeingRules, Carry_MustFreeFourTimesWhatItWrites) {
  const Plan few = plan_freeing(all_acked_but(10, 11), kWithCarries);
  EXPECT_EQ(few.carry_below, Offset(300));
  EXPECT_FALSE(few.seal);
  const Plan many = plan_freeing(all_acked_but(0, 100), kWithCarries);
  EXPECT_EQ(many.carry_below, Offset(400));
  EXPECT_TRUE(many.seal);
  EXPECT_EQ(plan_freeing(all_acked_but(0, 101), kWithCarries).carry_below, Offset(0));
  Terms large = kWithCarries;
  large.carried_bytes = 1001;
  EXPECT_EQ(plan_freeing(all_acked_but(10, 11), large).carry_below, Offset(0));
}

TEST(FreeingRules, CarryThatTheEstimateRejects_AsksForAMeasurementAndFollowsIt) {
  LogFacts log = acked_below(0);
  log.segments.resize(2);
  log.acks.acked_ahead = {{Offset(90), Offset(100)}};
  Terms terms = kWithCarries;
  terms.carried_bytes = 1000;
  const Plan estimated = plan_freeing(log, terms);
  EXPECT_EQ(estimated.carry_below, Offset(0));
  ASSERT_EQ(estimated.to_measure.size(), 1U);
  EXPECT_EQ(estimated.to_measure[0].base, Offset(0));
  log.measures[Offset(0)] = {{{Offset(0), Offset(100)}, 1000, 10, 750}};
  EXPECT_EQ(plan_freeing(log, terms).carry_below, Offset(100));
  log.measures[Offset(0)][0].settled_bytes = 749;
  EXPECT_EQ(plan_freeing(log, terms).carry_below, Offset(0));
  EXPECT_TRUE(plan_freeing(log, terms).to_measure.empty());
}

TEST(FreeingRules, SegmentWithTheFloor_IsMeasuredOnlyIfItMattersToALimit) {
  LogFacts log = acked_below(310);
  Terms terms = kAtOnce;
  EXPECT_TRUE(plan_freeing(log, terms).to_measure.empty());
  terms.limit = 16'000;
  ASSERT_EQ(plan_freeing(log, terms).to_measure.size(), 1U);
  EXPECT_FALSE(plan_freeing(log, terms).seal);
  log.measures[Offset(300)] = {{{Offset(300), Offset(310)}, 900, 10, 900}};
  EXPECT_TRUE(plan_freeing(log, terms).to_measure.empty());
  EXPECT_TRUE(plan_freeing(log, terms).seal);
}

TEST(SegmentSizes, FrameWithBothKindsOfRecords_IsDividedByTheirSizes) {
  const seglog::SegmentInfo segment{Offset(10), Offset(20), 3000};
  delivery::ConsumerPositions acks{Offset(11), {{Offset(13), Offset(15)}}};
  PieceBuilder builder(segment, acks, {});
  EXPECT_EQ(builder.end(), Offset(15));
  ASSERT_TRUE(builder.divides({Offset(10), Offset(14)}));
  builder.add({Offset(10), Offset(14)}, 1024, std::vector<std::uint64_t>{500, 8, 8, 508});
  ASSERT_FALSE(builder.divides({Offset(14), Offset(15)}));
  builder.add({Offset(14), Offset(15)}, 976, {});
  const SegmentSizes sizes(segment, {{segment.base, builder.pieces()}});
  EXPECT_EQ(sizes.below(Offset(11)), 500U);
  EXPECT_EQ(sizes.below(Offset(16)), 2200U);
  EXPECT_EQ(sizes.settled_below(segment.end, acks), 1984U);
  EXPECT_TRUE(sizes.knows_settled(acks));
  acks.frontier = Offset(12);
  EXPECT_EQ(sizes.settled_below(segment.end, acks), 1992U);
  EXPECT_FALSE(sizes.knows_settled(acks));
}

TEST(FreeingRules, CarryOnAFullDisk_TakesASmallGainButNeedsRoomForItsCopies) {
  const LogFacts log = all_acked_but(0, 300);
  Terms terms = kWithCarries;
  EXPECT_EQ(plan_freeing(log, terms).held.by, HeldSpace::By::many);
  terms.wanted = Offset(400);
  terms.room = 1000;
  EXPECT_EQ(plan_freeing(log, terms).carry_below, Offset(400));
  terms.room = 999;
  EXPECT_EQ(plan_freeing(log, terms).carry_below, Offset(0));
}

TEST(FreeingRules, SegmentThatARedriveIsPassingThrough_IsNotCopiedEvenIfSpaceIsShort) {
  Terms terms{.wanted = Offset(400), .frees = true, .gain_min = 100};
  EXPECT_EQ(plan_freeing(acked_below(40), terms).carry_below, Offset(100));
  terms.is_redriven = true;
  EXPECT_EQ(plan_freeing(acked_below(40), terms).carry_below, Offset(0));
  EXPECT_GT(plan_freeing(all_acked_but(40, 50), terms).carry_below, Offset(0));
}

TEST(FreeingRules, Carry_StopsBeforeWhatItCannotFree) {
  LogFacts log = all_acked_but(10, 11);
  log.slowest_child = {"feed", Offset(250)};
  EXPECT_EQ(plan_freeing(log, kWithCarries).carry_below, Offset(200));
  log.unreadable = Offset(10);
  EXPECT_EQ(plan_freeing(log, kWithCarries).carry_below, Offset(0));
}

TEST(FreeingRules, FullDisk_TakesTheOldestCertainOffersFirst) {
  std::vector<Offer> offers;
  LogFacts younger = acked_below(400);
  for (seglog::SegmentInfo& segment : younger.segments) segment.mtime = segment.mtime.plus(15);
  add_offers(younger, Terms(), 0, offers);
  add_offers(all_acked_but(200, 201), Terms(), 1, offers);
  const auto chosen = [&](std::uint64_t bytes) {
    std::vector<std::pair<std::size_t, std::uint64_t>> ends;
    for (const Offer& offer : choose_offers(offers, bytes))
      ends.emplace_back(offer.replica, offer.end.value());
    return ends;
  };
  EXPECT_THAT(chosen(2001), ElementsAre(std::pair(1, 100), std::pair(1, 200), std::pair(0, 100)));
  EXPECT_EQ(chosen(6000).size(), 6U);
  EXPECT_EQ(chosen(6001).size(), 8U);
}

TEST(FreeingRules, RoomOnFollowers_IsThatOfTheFullestWhichACommitNeeds) {
  const Shortage fuller{10}, emptier{20};
  const Nanos later = kShortageReportTime;
  EXPECT_EQ(room_on_followers({}, 0, later), UINT64_MAX);
  EXPECT_EQ(room_on_followers({fuller}, 1, later / 2), 10U);
  EXPECT_EQ(room_on_followers({fuller}, 1, later), UINT64_MAX);
  EXPECT_EQ(room_on_followers({emptier, fuller}, 0, later), 10U);
  EXPECT_EQ(room_on_followers({emptier, fuller}, 1, later), 20U);
}

TEST(FreeingRules, Shortfall_BeginsBeforeTheWalRefuses) {
  EXPECT_EQ(shortfall(1000, 100), 0U);
  EXPECT_EQ(shortfall(1000, 99), 26U);
  constexpr std::uint64_t kGiB = 1 << 30;
  EXPECT_EQ(shortfall(1000 * kGiB, 52 * kGiB), 0U);
  EXPECT_EQ(shortfall(1000 * kGiB, 51 * kGiB), 2 * kGiB);
}

}  // namespace
}  // namespace narad::freeing
