// The model of "swarm" against planted faults of a broker, and its table of exemptions.
#include "internal/testing/simtest/checks/queue.h"

#include <gmock/gmock.h>

#include <fstream>
#include <iterator>

#include "internal/testing/simtest/checks/turn_bounds.h"
#include "pkg/base/text.h"

namespace narad::simtest::swarm {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

TEST(TurnBounds, KeyOrPriorityThatIsPassedOver_IsReportedAtItsBound) {
  const auto passes_until_reported = [](int priority) {
    TurnBounds bounds(3, 2, 1);
    bounds.waits({.id = {}, .key = "small", .priority = priority});
    int passes = 0;
    while (bounds.delivered({.id = {}, .key = "flood", .priority = 1}, false).empty()) ++passes;
    return passes;
  };
  EXPECT_EQ(passes_until_reported(1), 120);
  EXPECT_EQ(passes_until_reported(5), 80);
}

class QueueModel : public ::testing::Test {
 protected:
  Response response(int status) const { return {status, {now, now}, 0, false, ""}; }
  static Content content(std::size_t number) { return {number, 10, cat("id", number), "key"}; }
  Sighting sighting(std::size_t number, std::int64_t count = 1) const {
    const Content sent = content(number);
    return {number,         sent.id, sent.key,
            sent.payload(), false,   {0, static_cast<std::int64_t>(number)},
            "ready",        count,   {"handle", false, now, {now + 30s, now + 30s}}};
  }
  // Accepts two messages, and delivers the first.
  void begin() {
    for (const std::size_t number : {1, 2}) queue.accepted(content(number), response(202));
    deliver(sighting(1));
  }
  void deliver(const Sighting& seen) { (void)queue.delivered({seen}, response(200)); }
  void settle(const Settlement& how) { queue.settled(*queue.open().front(), how, response(204)); }
  void change(const std::function<void(Settings&)>& edit) {
    Settings settings = queue.settings();
    edit(settings);
    queue.changed(settings);
  }
  // Every difference is final.
  void peek(Queue& topic, const std::vector<Sighting>& listed) const {
    std::vector<Queue::Difference> differences;
    (void)topic.compare(listed, {now + 1ms, now + 1ms}, differences);
    for (const Queue::Difference& difference : differences) topic.broken(difference);
  }
  // The node stays down for a minute, and is replaced after a second.
  Incident crash_of_owner(unsigned partition) const {
    return {kCrash, {now, now + 1min}, {1}, {{{"jobs", partition}, now + 1s}}};
  }

  Time now = 100s;
  Judge judge{[this] { return now; }};
  Queue queue{judge, "jobs", {}};
};

TEST_F(QueueModel, LeaseRunsOut_TheMessageMayComeAgainWithTheNextCount) {
  begin();
  now += 31s;
  deliver(sighting(1, 2));
  EXPECT_EQ(judge.violation(), "");
  now += 31s;
  deliver(sighting(1, 2));
  EXPECT_THAT(judge.violation(), HasSubstr("failures forgotten"));
}

TEST_F(QueueModel, EarlierAttemptOfAResentMessage_IsADuplicate) {
  Content resent = content(1);
  resent.tagged = resent.was_resent = true;
  queue.accepted(resent, response(202));
  Sighting seen = sighting(1);
  seen.tagged = true;
  seen.id = "another";
  deliver(seen);
  EXPECT_THAT(judge.violation(), HasSubstr("stored twice"));
}

TEST_F(QueueModel, OtherId_IsAnAlteration) {
  queue.accepted(content(1), response(202));
  Sighting seen = sighting(1);
  seen.id = "another";
  deliver(seen);
  EXPECT_THAT(judge.violation(), HasSubstr("altered"));
}

TEST_F(QueueModel, SecondHolder_IsALostLease) {
  begin();
  deliver(sighting(1, 2));
  EXPECT_THAT(judge.violation(), HasSubstr("lease lost"));
}

TEST_F(QueueModel, ReplacedOwnerRefusesARunningLease_IsNotExcused) {
  judge.incidents.push_back({kSilence, {now - 5s, now + 1min}, {0}, {{{"jobs", 0}, now - 3s}}});
  begin();
  queue.settled(*queue.open().front(), {"ack"}, response(410));
  EXPECT_THAT(judge.violation(), HasSubstr("a replaced owner refuses a running lease"));
}

TEST_F(QueueModel, DeliveryDuringABackoff_IsEarly) {
  change([](Settings& settings) { settings.backoff = 2s; });
  begin();
  settle({"nack"});
  now += 1s;
  deliver(sighting(1, 2));
  EXPECT_THAT(judge.violation(), HasSubstr("before the end of its wait"));
}

TEST_F(QueueModel, SecondLeaseOfAKey_BreaksTheOrder) {
  change([](Settings& settings) { settings.ordered = true; });
  begin();
  deliver(sighting(2));
  EXPECT_THAT(judge.violation(), HasSubstr("out of order"));
}

TEST_F(QueueModel, SecondLeaseOfAKey_BreaksALimitOfOne) {
  change([](Settings& settings) { settings.key_in_flight_max = 1; });
  begin();
  deliver(sighting(2));
  EXPECT_THAT(judge.violation(), HasSubstr("limit exceeded"));
}

TEST_F(QueueModel, MessageThatWasRefused_MustNotAppear) {
  deliver(sighting(1));
  EXPECT_THAT(judge.violation(), HasSubstr("never accepted"));
}

TEST_F(QueueModel, Counts_MustAgreeWithTheStates) {
  begin();
  EXPECT_EQ(queue.compare(Counts{1, 1, 0}, {now, now}), "");
  EXPECT_THAT(queue.compare(Counts{2, 0, 0}, {now, now}), HasSubstr("2 ready instead of 1 to 1"));
}

TEST_F(QueueModel, MessageIsInNoPeek_NoCrashExcusesIt) {
  begin();
  judge.incidents.push_back(crash_of_owner(0));
  now += 1s;
  std::vector<Queue::Difference> differences;
  (void)queue.compare({}, {now, now}, differences);
  for (const Queue::Difference& difference : differences) queue.broken(difference);
  EXPECT_THAT(judge.violation(), HasSubstr("lost: message 1"));
}

TEST_F(QueueModel, CommittedMessageIsMissingFromOnePeek_ThatIsFinal) {
  queue.accepted(content(1), response(202));
  std::vector<Queue::Difference> differences;
  (void)queue.compare({sighting(1, 0)}, {now, now}, differences);
  EXPECT_EQ(judge.violation(), "");
  (void)queue.compare({}, {now, now}, differences);
  EXPECT_THAT(judge.violation(), HasSubstr("missing from a peek"));
}

TEST_F(QueueModel, LaterMessageOfAKeyComesFirst_ItHasOvertaken) {
  for (const std::size_t number : {1, 2}) queue.accepted(content(number), response(202));
  deliver(sighting(2));
  deliver(sighting(1));
  EXPECT_THAT(judge.violation(), HasSubstr("overtaken: message 1"));
}

TEST_F(QueueModel, SizeLimit_CountsWhatIsUnfinishedOrInTheWindow) {
  change([](Settings& settings) {
    settings.bytes_max = 300;
    settings.keep_acked = 0s;
    settings.window = 30s;
  });
  begin();
  deliver(sighting(2));
  for (int i = 0; i < 2; ++i) settle({"ack"});
  now += 20s;
  EXPECT_TRUE(queue.may_be_full());
  now += 1min;
  EXPECT_FALSE(queue.may_be_full());
}

TEST_F(QueueModel, AckedMessageReturns_OnlyACrashOfItsOwnerSoonAfterTheAckExcusesIt) {
  struct Case {
    unsigned partition;
    Time after;
    bool is_excused;
  };
  for (const Case& c :
       {Case{0, 1s, true}, Case{1, 1s, false}, Case{0, 10s, false}, Case{0, -10s, false}}) {
    Judge own([this] { return now; });
    Queue jobs(own, "jobs", {});
    jobs.accepted(content(1), response(202));
    (void)jobs.delivered({sighting(1)}, response(200));
    jobs.settled(*jobs.open().front(), {"ack"}, response(204));
    now += c.after;
    own.incidents.push_back(crash_of_owner(c.partition));
    now += 1min;
    EXPECT_EQ(jobs.delivered({sighting(1)}, response(200)).size(), 1U);
    EXPECT_EQ(own.violation().empty(), c.is_excused) << own.violation();
  }
}

TEST_F(QueueModel, ConsumeLeasesALaterMessageUnseen_OnlyABrokenLinkAndACrashExcuseIt) {
  for (const bool has_broken_link : {false, true}) {
    Judge own([this] { return now; });
    Queue jobs(own, "jobs", {});
    if (has_broken_link) own.incidents.push_back({kSilence, {now - 1s, now + 5s}, {0}});
    (void)jobs.delivered({}, response(204));
    now += 1s;
    jobs.accepted(content(1), response(202));
    now += 5s;
    own.incidents.push_back({kCrash, {now, now + 1s}, {0}});
    now += 1min;
    Sighting seen = sighting(1);
    seen.state = "leased";
    std::vector<Queue::Difference> differences;
    (void)jobs.compare({seen}, {now, now}, differences);
    for (const Queue::Difference& difference : differences) jobs.broken(difference);
    EXPECT_EQ(own.violation().empty(), has_broken_link) << own.violation();
  }
}

TEST_F(QueueModel, RecordOfAnOpenMessageGoes_IsAViolation) {
  begin();
  queue.removed({now, {0, 1}});
  EXPECT_EQ(judge.violation(), "");
  queue.removed({now, {0, 2}});
  EXPECT_THAT(judge.violation(), HasSubstr("removed early: message 1"));
}

TEST_F(QueueModel, AckedRecordGoesWithinTheWindow_IsAViolation) {
  Settings settings;
  settings.keep_acked = 0s;
  settings.window = 30s;
  for (const Time age : {29s, 20s}) {
    Queue windowed(judge, "jobs", settings);
    windowed.accepted(content(1), response(202));
    (void)windowed.delivered({sighting(1)}, response(200));
    windowed.settled(*windowed.open().front(), {"ack"}, response(204));
    windowed.removed({now + age, {0, 2}});
    EXPECT_EQ(judge.violation().empty(), age == 29s) << judge.violation();
  }
}

TEST_F(QueueModel, ConcurrentPeekLacksAMessage_IsAViolationIfThatWasSeenBefore) {
  begin();
  settle({"release"});
  queue.compare_concurrent({}, {now - 1s, now});
  EXPECT_EQ(judge.violation(), "");
  queue.compare_concurrent({}, {now + 1s, now + 2s});
  EXPECT_THAT(judge.violation(), HasSubstr("missing from a peek: message 1"));
}

TEST_F(QueueModel, NewTopicHasAnUnchosenRetention_IsAViolation) {
  queue.created_without_retention({});
  EXPECT_EQ(judge.violation(), "");
  change([](Settings& settings) { settings.retention = 7 * 24h; });
  queue.created_without_retention({});
  EXPECT_THAT(judge.violation(), HasSubstr("a retention that nobody has chosen"));
}

TEST_F(QueueModel, NewChildHasFewerCopiesThanItsParent_IsAViolation) {
  Settings parent;
  parent.copies = 3;
  queue.created_without_copies(parent);
  EXPECT_THAT(judge.violation(), HasSubstr("1 copies instead of 3"));
}

TEST_F(QueueModel, MessageIsGoneAfterEightDays_OnlyAChosenRetentionExcusesIt) {
  queue.accepted(content(1), response(202));
  Settings settings;
  settings.retention = 7 * 24h;
  Queue expiring(judge, "expiring", settings);
  expiring.accepted(content(1), response(202));
  now += 8 * 24h;
  peek(expiring, {});
  EXPECT_EQ(judge.violation(), "");
  peek(queue, {});
  EXPECT_THAT(judge.violation(), HasSubstr("lost: message 1 of jobs"));
}

TEST_F(QueueModel, RetentionFromBeforeADrain_ExcusesNoLaterLoss) {
  change([](Settings& settings) { settings.retention = 60s; });
  change([](Settings& settings) { settings.retention = kForever; });
  queue.forget_former_retentions();
  queue.accepted(content(1), response(202));
  now += 8 * 24h;
  peek(queue, {});
  EXPECT_THAT(judge.violation(), HasSubstr("lost: message 1"));
}

TEST_F(QueueModel, MessageIsGoneShortlyBeforeItsRetention_IsEarly) {
  Settings settings;
  settings.retention = 60s;
  for (const Time age : {58s, 54s}) {
    Queue expiring(judge, "jobs", settings);
    expiring.accepted(content(1), response(202));
    peek(expiring, {sighting(1, 0)});
    now += age;
    peek(expiring, {});
    EXPECT_EQ(judge.violation().empty(), age == 58s);
  }
  EXPECT_THAT(judge.violation(), HasSubstr("message 1 is gone at the age of 54."));
}

TEST_F(QueueModel, DelayOutlastsTheRetentionOfAChild_MustNotBeAccepted) {
  Settings settings;
  settings.retention = 60s;
  Queue child(judge, "child", settings);
  queue.attached(child, false);
  Content reminder = content(1);
  reminder.delay = 10min;
  queue.accepted(reminder, response(202));
  EXPECT_THAT(judge.violation(), HasSubstr("expires in child before it is due"));
}

TEST_F(QueueModel, DelayChildOfAProtectedParent_MustNotBePurgedOnceThatIsFanoutOnly) {
  Settings settings;
  settings.child_delay = 2s;
  Queue child(judge, "child", settings);
  queue.attached(child, false);
  change([](Settings& parent) { parent.is_protected = true; });
  EXPECT_FALSE(child.is_protected_from(Loss::purge));
  change([](Settings& parent) { parent.fanout_only = true; });
  ASSERT_TRUE(child.is_protected_from(Loss::purge));
  child.answered_forbidden("a purge", response(409));
  EXPECT_EQ(judge.violation(), "");
  child.answered_forbidden("a purge", response(200));
  EXPECT_THAT(judge.violation(), HasSubstr("despite its protection, a purge"));
}

TEST_F(QueueModel, FanoutOnlyWithoutConsent_MustEndNoMessage) {
  Queue child(judge, "child", {});
  queue.attached(child, false);
  Settings next;
  next.fanout_only = true;
  queue.changes_without_consent(next);
  EXPECT_EQ(judge.violation(), "");
  queue.accepted(content(1), response(202));
  peek(queue, {sighting(1, 0)});
  queue.changes_without_consent(next);
  EXPECT_THAT(judge.violation(), HasSubstr("fanout_only ends it without consent"));
}

TEST_F(QueueModel, ShorterRetentionWithoutConsent_MustOutlastEveryWait) {
  queue.accepted(content(1), response(202));
  peek(queue, {sighting(1, 0)});
  Settings next;
  next.retention = 1h;
  queue.changes_without_consent(next);
  EXPECT_EQ(judge.violation(), "");
  queue.rescheduled(*queue.open().front(), 2h, false, response(204));
  queue.changes_without_consent(next);
  EXPECT_THAT(judge.violation(), HasSubstr("a shorter retention ends it before it is due"));
}

TEST(Exemptions, EachRow_QuotesTheManualAndNeedsAFault) {
  for (const BreachRule& rule : exemptions()) {
    std::ifstream page(cat("docs/", rule.page));
    EXPECT_THAT(std::string(std::istreambuf_iterator<char>(page), {}), HasSubstr(rule.sentence));
    EXPECT_NE(rule.causes, 0U) << rule.name;
    // A stop excuses only the partitions that it blocks, which safe-to-stop refuses.
    EXPECT_TRUE((rule.causes & kOrderlyStop) == 0 || rule.roles == BreachRule::kNeededOnPath)
        << rule.name;
    EXPECT_TRUE((rule.promises & kDelayHolds) == 0 || rule.causes == kLoneWrongClock) << rule.name;
    EXPECT_EQ(rule.promises & (kNotLost | kNotAltered | kOrderHolds | kKeptForItsTime), 0U)
        << rule.name;
  }
}

TEST(Exemptions, RepeatedCopyInATopicWithAWindow_IsExcusedOnlyByALongerOutage) {
  const auto is_excused = [](Time window, Time outage_ends) {
    const std::vector<Incident> incidents{{.cause = kOrderlyStop,
                                           .span = {10s, outage_ends},
                                           .nodes = {1},
                                           .needing = {{"child", 1}}}};
    const Breach breach{.promise = kStoredOnce,
                        .window = window,
                        .path = {{"child", 1}},
                        .moments = {{Moment::Of::copy, {11s, 11s}}}};
    return find_rule(exemptions(), breach, incidents) != nullptr;
  };
  EXPECT_TRUE(is_excused(0s, 12s));
  EXPECT_FALSE(is_excused(30s, 39s));
  EXPECT_FALSE(is_excused(30s, Time::max()));
  EXPECT_TRUE(is_excused(30s, 41s));
}

TEST(Exemptions, FormerOwnerWhoseDiskStalls_IsExcusedOnlyUntilItNoticesTheStall) {
  const Incident pause{kSilence, {10s, 12s}, {1}, {{{"jobs", 0}, 11s}}};
  const auto is_excused = [&](Time at, std::optional<Incident> stall) {
    std::vector<Incident> incidents{pause};
    if (stall) incidents.push_back(*stall);
    const Breach breach{.promise = kLeaseHolds,
                        .home = {{"jobs", 1}},
                        .moments = {{Moment::Of::change, {at, at}, 1}}};
    return find_rule(exemptions(), breach, incidents) != nullptr;
  };
  const Incident stall{kStalledDisk, {12s, 1min}, {1}};
  EXPECT_TRUE(is_excused(18s, stall));
  EXPECT_FALSE(is_excused(20s, stall));
  EXPECT_FALSE(is_excused(18s, std::nullopt));
  EXPECT_FALSE(is_excused(18s, Incident{kStalledDisk, {12s, 1min}, {2}}));
  EXPECT_FALSE(is_excused(18s, Incident{kStalledDisk, {16s, 1min}, {1}}));
}

}  // namespace
}  // namespace narad::simtest::swarm
