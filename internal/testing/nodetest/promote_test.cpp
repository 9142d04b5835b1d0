// An operator promotes the incomplete copy of a move whose source is dead, on whole nodes.
#include <gmock/gmock.h>

#include "internal/placement/moves/destination/install.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using wire::PromoteOutcome;
using Kill = sim::Machine::Kill;

constexpr std::uint64_t kPromotedRecords = 200;
// Somewhat longer than the wait for a force-promote, which is four times timing.dead_after.
constexpr Nanos kWait = 14s;

// Partition 0 of "t" moves slowly from `from` to `to`. Node 1 is neither.
struct Accident {
  Accident() {
    for (int i = 1; i <= 3; ++i) {
      Config config = cluster_config(cat("n", i), 3);
      config.timing.heartbeat = 500ms;
      config.timing.dead_after = 3s;
      config.timing.move_tick = 200ms;
      NodeOptions options = Running::options();
      options.log.segment_bytes = 100'000;  // more than one chunk, so that a chunk splits a frame
      c.machine(i).boot([=](Env& env) { return std::make_shared<Running>(env, config, options); });
    }
    NARAD_ASSERT(c.sim.run_until([&] { return c.all_ready(); }, 1min));
    topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
    order_move(c, topic, from);
    for (std::uint64_t i = 0; i < kPromotedRecords; ++i) {
      const std::string payload = cat(i, std::string(3000, 'x'));
      EXPECT_TRUE(c.on(1, c.broker(1).produce(message_for(topic, PartitionId(0), payload))));
      sent.insert(payload);
    }
    c.sim.run_for(1s);
  }
  std::vector<std::string> staged() { return segments_in(c.machine(to), "/.moves/"); }
  void start_slow_move() {
    NARAD_ASSERT(c.on(1, c.admin(1).set_move_rate(64'000)).has_value());
    order_move(c, topic, to);
  }
  // Kills the source when the fourth segment is partly copied, and waits until it is marked dead.
  void lose_source() {
    start_slow_move();
    NARAD_ASSERT(c.sim.run_until([&] { return staged().size() == 4; }, 1min));
    c.machine(from).kill(Kill::power_cut);
    c.sim.run_for(5s);
  }
  wire::Promotion ask(bool accept_loss, wire::PromoteRequest request = {}) {
    request.partition = {"t", PartitionId(0)};
    request.accept_loss = accept_loss;
    request.by = "ann";
    return c.on(1, c.admin(1).promote_move(std::move(request))).value();
  }
  std::string installed_directory() {
    return parent_path(segments_in(c.machine(to), "/topics/").at(0));
  }
  bool installed() { return !segments_in(c.machine(to), "/topics/").empty(); }
  void bring_source_back() {
    NARAD_ASSERT(c.on(1, c.admin(1).set_move_rate(0)).has_value());
    c.machine(from).boot();
    c.sim.run_for(30s);
  }

  Cluster c{1};
  Topic topic;
  std::set<std::string> sent;
  const int from = 2;
  const int to = 3;
};

class Promote : public testing::Test, protected Accident {};

TEST_F(Promote, PartlyCopied_KeepsTheWholeFramesAndTheReturningSourceIsQuarantined) {
  lose_source();
  const wire::Promotion early = ask(false);
  ASSERT_EQ(early.outcome, PromoteOutcome::planned) << early.detail;
  const Offset end = early.copy.end;
  EXPECT_GT(early.wait_ms, 6'000u);
  EXPECT_EQ(early.copy.records, end.value());
  EXPECT_EQ(early.copy.missing, (std::vector<OffsetRange>{{end, Offset(kPromotedRecords)}}));
  EXPECT_EQ(ask(true).rule, "too_early");
  c.sim.run_for(2 * kWait);
  ASSERT_EQ(owner_of(c, topic), from) << "neither a refused request nor time promotes the copy";

  const std::uint64_t staged_bytes = c.machine(to).disk().seen_size(staged().back());
  const wire::Promotion done = ask(true);
  ASSERT_EQ(done.outcome, PromoteOutcome::promoted) << done.detail;
  EXPECT_EQ(done.copy, early.copy);
  EXPECT_LT(c.machine(to).disk().seen_size(segments_in(c.machine(to), "/topics/").back()),
            staged_bytes);
  const auto marker = *moves::read_marker(c.machine(to).disk(), installed_directory()).value();
  EXPECT_EQ(marker.promoted_hwm, end);
  EXPECT_EQ(marker.receipt.records, end.value());
  c.sim.run_for(1s);
  c.broker(1).view()->moves.for_each([&](const auto& move) {
    if (move->move_id == done.move_id) EXPECT_THAT(move->why, HasSubstr("loss accepted by ann"));
  });
  EXPECT_EQ(consume_all(c, 1, topic).size(), end.value());
  EXPECT_EQ(ask(true).rule, "no_move");

  const auto later = produce_some(c, topic, 0, 3);
  EXPECT_EQ(consume_all(c, 1, topic), later);
  bring_source_back();
  const auto copies = c.on(1, c.admin(1).quarantine({"n2"}, 2s)).at("n2").value().copies;
  ASSERT_EQ(copies.size(), 1u);
  EXPECT_THAT(copies[0].why,
              HasSubstr(cat("stranded above that: ", kPromotedRecords - end.value())));
  EXPECT_FALSE(has_trouble(c, from, "restored"));
}

TEST_F(Promote, ConsumersWereBeyondTheCopy_NewRecordsAreDelivered) {
  ASSERT_EQ(consume_all(c, 1, topic), sent);
  lose_source();
  c.sim.run_for(kWait);
  const wire::Promotion done = ask(true);
  ASSERT_EQ(done.outcome, PromoteOutcome::promoted) << done.detail;
  EXPECT_EQ(done.copy.acked_below, Offset(kPromotedRecords));
  const auto later = produce_some(c, topic, 0, 5);
  EXPECT_EQ(consume_all(c, 1, topic), later);
}

TEST_F(Promote, DamageAndAMissingSegment_AreListedAndEveryOtherRecordIsDelivered) {
  lose_source();
  ASSERT_TRUE(c.machine(to).disk().corrupt(staged().at(0), 2000, std::byte{4}));
  ASSERT_TRUE(c.machine(to).disk().remove(staged().at(2)));
  c.sim.run_for(kWait);
  const wire::Promotion done = ask(true);
  ASSERT_EQ(done.outcome, PromoteOutcome::promoted) << done.detail;
  EXPECT_EQ(done.copy.missing.size(), 3u);
  EXPECT_EQ(done.copy.records + done.copy.missing_records, kPromotedRecords);
  const auto delivered = consume_all(c, 1, topic);
  EXPECT_EQ(delivered.size(), done.copy.records);
  EXPECT_TRUE(std::ranges::includes(sent, delivered));
}

TEST_F(Promote, NothingCopied_NamesAbortAndReset) {
  c.machine(from).kill(Kill::power_cut);
  order_move(c, topic, to);
  c.sim.run_for(2 * kWait);
  const wire::Promotion answer = ask(true);
  EXPECT_EQ(answer.rule, "nothing_staged");
  EXPECT_THAT(answer.detail,
              HasSubstr("moves abort t 0 and then narad cluster reset-partition t 0"));
}

TEST_F(Promote, StaleOrImpossibleRequests_AreRefusedAndChangeNothing) {
  start_slow_move();
  EXPECT_EQ(ask(true).rule, "source_alive");
  lose_source();
  c.sim.run_for(kWait);
  const wire::Promotion plan = ask(false);
  EXPECT_EQ(ask(true, {.partition = {}, .move_id = plan.move_id.next()}).rule, "move_changed");
  EXPECT_EQ(ask(true, {.partition = {}, .dead_mark = RaftIndex(1)}).rule, "move_changed");
  EXPECT_EQ(ask(true, {.partition = {}, .records = plan.copy.records + 1}).rule, "copy_changed");
  metastore::PauseRequest pause;
  pause.pause = true;
  pause.node = "n3";
  ASSERT_TRUE(c.on(1, c.admin(1).pause_moves(pause)));
  EXPECT_THAT(ask(true).detail, HasSubstr("narad cluster moves resume --node n3"));
  pause.pause = false;
  ASSERT_TRUE(c.on(1, c.admin(1).pause_moves(pause)));
  bring_source_back();
  EXPECT_EQ(owner_of(c, topic), to);
  EXPECT_EQ(consume_all(c, 1, topic), sent);
}

// Starts a request that accepts the loss, without waiting for its outcome.
void start_promotion(Accident& a) {
  using Answer = std::optional<Result<wire::Promotion>>;
  auto call = a.c.admin(1).promote_move({{"t", PartitionId(0)}, true});
  a.c.running(1).tasks.spawn("promote", keep(std::move(call), std::make_shared<Answer>()));
}

TEST_F(Promote, SourceReturnsWhileTheInstalledCopyAwaitsItsFlip_NothingIsLost) {
  lose_source();
  c.sim.run_for(kWait);
  start_promotion(*this);
  ASSERT_TRUE(c.sim.run_until([&] { return installed(); }, 20s));
  c.machine(to).kill(Kill::process_exit);
  // The source runs and dies again, so the acceptance is for an earlier dead mark.
  c.machine(from).boot();
  c.sim.run_for(5s);
  ASSERT_EQ(owner_of(c, topic), from);
  c.machine(from).kill(Kill::power_cut);
  c.machine(to).boot();
  c.sim.run_for(2 * kWait);
  ASSERT_EQ(owner_of(c, topic), from);
  bring_source_back();
  EXPECT_EQ(owner_of(c, topic), to);
  EXPECT_EQ(consume_all(c, 1, topic), sent);
}

// Each cut needs a cluster of its own, so only every seventh call is tried.
TEST(PromoteCrash, PowerCutsDuringTheDestinationsDiskCalls_LosesNothingMore) {
  for (std::uint64_t call = 1;; call += 7) {
    SCOPED_TRACE(call);
    Accident a;
    a.lose_source();
    a.c.sim.run_for(kWait);
    const std::uint64_t records = a.ask(false).copy.records;
    a.c.machine(a.to).kill_at_disk_call(call);
    start_promotion(a);
    const auto over = [&] { return !a.c.machine(a.to).up() || owner_of(a.c, a.topic) == a.to; };
    ASSERT_TRUE(a.c.sim.run_until(over, 1min));
    if (a.c.machine(a.to).up()) break;
    a.c.sim.run_for(10ms);  // the killed process is torn down
    a.c.machine(a.to).boot();
    a.c.sim.run_for(kWait + 2s);
    if (owner_of(a.c, a.topic) != a.to) ASSERT_EQ(a.ask(true).outcome, PromoteOutcome::promoted);
    a.c.sim.run_for(1s);
    ASSERT_EQ(consume_all(a.c, 1, a.topic).size(), records);
  }
}

}  // namespace
}  // namespace narad::node
