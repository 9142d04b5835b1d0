// Tests that a wrong wall clock deletes nothing: first TrustedClock's rules, then whole nodes.
#include "internal/storage/clock_watch.h"

#include <gtest/gtest.h>

#include "internal/cluster/member_clocks.h"
#include "internal/metastore/topics.h"
#include "internal/nodetest/cluster_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using Reading = storage::TrustedClock::Reading;
using Memory = storage::TrustedClock::Memory;

constexpr Nanos kDay = 24h;
constexpr Nanos kNow = 20'000 * kDay;  // the true time when the steady clock shows 0

// One node; `off` is how far its wall clock is from the truth.
struct MembershipService {
  storage::TrustedClock clock;
  Nanos steady{0};
  bool alone = true;

  Reading at(Nanos off) const { return {steady, kNow + steady + off}; }
  // Looks now and every minute until `time` has passed.
  bool runs(Nanos time, Nanos off) {
    for (const Nanos end = steady + time; steady < end; steady += 1min) clock.check(at(off), alone);
    return clock.check(at(off), alone);
  }
};

TEST(TrustedClock, InACluster_IsTrustedWhileItAgreesWithTheOthers) {
  struct Row {
    const char* what;
    Nanos others, own;  // off by
    bool trusted;
  };
  for (const Row& row :
       {Row{"both right", 0s, 0s, true}, Row{"a little ahead", 0s, 4min, true},
        Row{"a little behind", 0s, -4min, true}, Row{"ahead", 0s, 6min, false},
        Row{"behind", 0s, -6min, false}, Row{"a year ahead", 0s, 365 * kDay, false},
        Row{"the others are ahead", 365 * kDay, 0s, false}}) {
    MembershipService d;
    d.alone = false;
    EXPECT_FALSE(d.runs(10 * kDay, row.own)) << "nobody has said anything yet";
    d.clock.heard(d.steady, kNow + d.steady + row.others);
    EXPECT_EQ(d.runs(5min, row.own), row.trusted) << row.what;
    EXPECT_EQ(d.runs(10 * kDay, row.own), row.trusted) << row.what << ", and nobody answers";
    d.clock.heard(d.steady, kNow + d.steady + row.own);
    EXPECT_TRUE(d.runs(0s, row.own)) << row.what << ", and then they agree";
    EXPECT_FALSE(d.runs(0s, row.own + 6min)) << "a step";
    EXPECT_TRUE(d.runs(0s, row.own)) << "and back";
  }
}

TEST(TrustedClock, Alone_IsHeldAgainstWhatWasKnown) {
  struct Row {
    const char* what;
    Nanos off;  // at the start, from what was written down last
    bool at_once, after_an_hour, after_a_day;
  };
  for (const Row& row :
       {Row{"a restart", 10s, true, true, true}, Row{"a slow reboot", 14min, true, true, true},
        Row{"off for hours, or a wrong time zone", 2h, false, false, true},
        Row{"a year ahead", 365 * kDay, false, false, true},
        Row{"behind what was written here", -10min, false, false, true}}) {
    MembershipService d;
    d.clock.recall(d.at(0s), {kNow, kNow, 0s, {}});
    EXPECT_EQ(d.runs(0s, row.off), row.at_once) << row.what;
    EXPECT_EQ(d.runs(1h, row.off), row.after_an_hour) << row.what;
    EXPECT_EQ(d.runs(23h, row.off), row.after_a_day) << row.what;
    EXPECT_FALSE(d.runs(0s, row.off + 14min)) << "only a start may be late: " << row.what;
  }
}

TEST(TrustedClock, Alone_PutRightInTime_IsTrustedAtOnce) {
  MembershipService d;
  d.clock.recall(d.at(0s), {kNow, kNow, 0s, {}});
  EXPECT_FALSE(d.runs(23h, 365 * kDay));
  EXPECT_TRUE(d.runs(0s, 3min));
  EXPECT_EQ(d.clock.misdated().by, 0s) << "what was written while it was ahead looks too young";
}

TEST(TrustedClock, Alone_ADayOfDoubtGoesOnInTheNextLife) {
  MembershipService d;
  EXPECT_FALSE(d.runs(kDay - 2h, 0s)) << "nothing is known";
  const Memory memory = d.clock.memory(d.at(0s));
  EXPECT_EQ(memory.right, 0s);
  MembershipService later;
  later.clock.recall(later.at(0s), memory);
  EXPECT_FALSE(later.runs(1h, 30h)) << "a pause of some hours";
  EXPECT_TRUE(later.runs(2h, 30h));
  MembershipService stepped;
  stepped.clock.recall(stepped.at(0s), memory);
  EXPECT_FALSE(stepped.runs(3h, 365 * kDay)) << "another clock begins another day";
  EXPECT_TRUE(stepped.runs(22h, 365 * kDay));
}

TEST(TrustedClock, PutForward_SaysThatFilesLookTooOld) {
  for (const bool alone : {true, false}) {
    MembershipService d;
    d.alone = alone;
    d.clock.heard(0s, kNow);
    EXPECT_FALSE(d.runs(1min, -2h));
    const storage::TrustedClock::Misdated at_once{kNow + d.steady, 2h};
    EXPECT_EQ(d.clock.misdated(), at_once) << "the next process may start with the right time";
    EXPECT_TRUE(d.runs(0s, 0s));
    const storage::TrustedClock::Misdated expected{kNow + d.steady, 2h};
    EXPECT_EQ(d.clock.misdated(), expected);
    MembershipService next;
    next.clock.recall(next.at(0s), d.clock.memory(d.at(0s)));
    EXPECT_EQ(next.clock.misdated(), expected);
  }
}

TEST(TrustedClock, BelievedAndThenPutForward_SaysItToo) {
  MembershipService d;
  d.clock.believe(d.at(-365 * kDay));
  EXPECT_TRUE(d.runs(1min, -365 * kDay));
  EXPECT_FALSE(d.runs(kDay - 1min, 0s));
  EXPECT_TRUE(d.runs(2min, 0s));
  EXPECT_EQ(d.clock.misdated().by, 365 * kDay);
}

TEST(TrustedClock, BehindInItsFirstLife_IsSaidByTheNextThatHadToWait) {
  MembershipService first;
  first.clock.believe(first.at(-365 * kDay));
  EXPECT_TRUE(first.runs(1min, -365 * kDay));
  MembershipService next;
  next.clock.recall(next.at(0s), first.clock.memory(first.at(-365 * kDay)));
  EXPECT_FALSE(next.runs(kDay - 1min, 0s));
  EXPECT_TRUE(next.runs(2min, 0s));
  EXPECT_GT(next.clock.misdated().by, 364 * kDay);
}

TEST(TrustedClock, Misdated_IsForgottenOnceAllFromThenIsTooOld) {
  MembershipService d;
  d.clock.believe(d.at(0s));
  EXPECT_FALSE(d.runs(1min, -365 * kDay));
  EXPECT_TRUE(d.runs(0s, 0s));
  EXPECT_TRUE(d.runs(7 * kDay, 0s));
  d.clock.forget(d.at(0s).wall, 7 * kDay);
  EXPECT_EQ(d.clock.misdated().by, 365 * kDay);
  EXPECT_TRUE(d.runs(1min, 0s));
  d.clock.forget(d.at(0s).wall, 7 * kDay);
  EXPECT_EQ(d.clock.misdated(), storage::TrustedClock::Misdated{});
  EXPECT_FALSE(d.runs(1min, -1h));
  EXPECT_TRUE(d.runs(0s, 0s));
  EXPECT_EQ(d.clock.misdated().by, 1h) << "and not what was forgotten";
}

TEST(TrustedClock, WhatCountedAsRightWasAhead_MisdatedEndsNow) {
  MembershipService d;
  d.clock.believe(d.at(365 * kDay));
  EXPECT_FALSE(d.runs(kDay - 1min, 0s));
  EXPECT_TRUE(d.runs(2min, 0s));
  EXPECT_LE(d.clock.misdated().until, d.at(0s).wall) << "else nothing expires for a year";
}

// Members that tell their leader every minute what they vouch for.
struct Site {
  std::vector<MembershipService> desks = std::vector<MembershipService>(3);
  cluster::MemberClocks leader;
  std::vector<raft::Member> members;

  Site() {
    for (std::size_t i = 0; i < desks.size(); ++i) {
      desks[i].alone = false;
      members.push_back({raft::ReplicaId(i + 1), cat("n", i), raft::MemberRole::voter});
    }
  }
  void recall() {
    for (MembershipService& d : desks) d.clock.recall(d.at(0s), {kNow, kNow, 0s, {}});
  }
  // Each with its own error, for so long; answers how many trust their clocks then.
  int run(Nanos time, const std::vector<Nanos>& off) {
    int trusted = 0;
    for (const Nanos end = desks[0].steady + time; desks[0].steady < end;) {
      trusted = 0;
      for (std::size_t i = 0; i < desks.size(); ++i) {
        MembershipService& d = desks[i];
        d.steady += 1min;
        const Reading now = d.at(off[i]);
        (void)d.clock.check(now, false);
        if (d.clock.vouches(now)) {
          const auto wall = std::chrono::duration_cast<std::chrono::milliseconds>(now.wall);
          leader.heard(members[i].node, now.steady, UnixMillis(wall.count()));
        }
        if (const auto time_is = leader.reached(members, now.steady)) {
          d.clock.heard(now.steady, std::chrono::milliseconds(time_is->value()));
        }
        trusted += d.clock.check(now, false) ? 1 : 0;
      }
    }
    return trusted;
  }
};

TEST(TrustedClock, TimeServerOfAllMembersStepsAhead_NobodyTrustsItForADay) {
  constexpr Nanos kYear = 365 * kDay;
  Site site;
  for (MembershipService& d : site.desks) d.clock.believe(d.at(0s));
  EXPECT_EQ(site.run(5min, {0s, 0s, 0s}), 3);
  EXPECT_EQ(site.run(1min, {0s, 0s, kYear}), 2);
  EXPECT_EQ(site.run(1min, {0s, kYear, kYear}), 1);
  EXPECT_EQ(site.run(20h, {kYear, kYear, kYear}), 0);
  site.leader = {};  // another leads
  EXPECT_EQ(site.run(1h, {kYear, kYear, kYear}), 0);
  EXPECT_EQ(site.run(2min, {0s, 0s, 0s}), 3) << "put right";
  EXPECT_EQ(site.run(23h, {kYear, kYear, kYear}), 0);
  EXPECT_EQ(site.run(2h, {kYear, kYear, kYear}), 3) << "or else it is taken as it is";
}

TEST(TrustedClock, WholeSiteStarts) {
  struct Row {
    const char* what;
    Nanos off;  // from what was written down last
    int at_once, after_a_day;
  };
  for (const Row& row : {Row{"a restart", 1min, 3, 3}, Row{"a slow one", 14min, 3, 3},
                         Row{"off for hours", 10h, 0, 3}, Row{"a year ahead", 365 * kDay, 0, 3},
                         Row{"a year behind", -365 * kDay, 0, 3}}) {
    Site site;
    site.recall();
    EXPECT_EQ(site.run(5min, {row.off, row.off, row.off}), row.at_once) << row.what;
    EXPECT_EQ(site.run(25h, {row.off, row.off, row.off}), row.after_a_day) << row.what;
  }
}

TEST(TrustedClock, MemberThatWasOffForDays_BelievesTheOthersAtOnce) {
  Site site;
  for (std::size_t i = 0; i < 2; ++i) site.desks[i].clock.believe(site.desks[i].at(0s));
  MembershipService& late = site.desks[2];
  late.clock.recall(late.at(0s), {kNow - 3 * kDay, kNow - 3 * kDay, 0s, {}});
  EXPECT_EQ(site.run(3min, {0s, 0s, 0s}), 3);
  EXPECT_EQ(late.clock.misdated(), storage::TrustedClock::Misdated{});
}

TEST(TrustedClock, WordOfOneThatIsBehind_IsNotLearned) {
  MembershipService d;
  d.alone = false;
  d.clock.heard(0s, kNow);
  EXPECT_TRUE(d.runs(1min, 0s));
  d.clock.heard(d.steady, kNow + d.steady - 365 * kDay);
  EXPECT_FALSE(d.runs(1min, 0s)) << "who knows";
  EXPECT_TRUE(d.clock.vouches(d.at(0s)));
  d.clock.heard(d.steady, kNow + d.steady);
  EXPECT_TRUE(d.runs(0s, 0s));
}

// ---- whole nodes -------------------------------------------------------------------------------

NodeOptions small_segments() {
  NodeOptions o = Running::options();
  o.log.segment_bytes = 4096;
  o.log.frame_raw_bytes = 2048;
  return o;
}

// Segments of a topic that keeps its records for ten minutes.
Task<void> fill(Running* r) {
  api::Broker& broker = r->node.broker();
  metastore::TopicSpec spec;
  spec.name = "orders";
  spec.partitions = 1;
  spec.retention_ms = 600'000;
  spec.visibility_timeout_ms = 30'000;
  spec.max_in_flight_per_partition = spec.max_acked_ahead_per_partition = 100;
  auto topic = co_await broker.create_topic(std::move(spec));
  for (int i = 0; topic && i < 50; ++i) {
    auto message = std::make_shared<Message>();
    message->topic = "orders";
    message->incarnation = topic.value().incarnation;
    message->key = "k";
    message->payload = std::string(1000, 'x');
    if (!co_await broker.produce(std::move(message))) co_return;
  }
}

std::size_t segments(sim::Machine& machine) {
  std::size_t n = 0;
  const auto names = machine.disk().list("/data/topics/orders/p00000");
  if (!names) return 0;
  for (const std::string& name : names.value()) n += name.ends_with(".log") ? 1 : 0;
  return n;
}

class LoneNode : public testing::Test {
 protected:
  void boot() {
    machine.boot([](Env& env) {
      Config c;
      c.storage.data_dir = "/data";
      return std::make_shared<Running>(env, c, small_segments());
    });
    const auto up = [this] {
      return running().outcome && running().node.broker().readiness().ready;
    };
    ASSERT_TRUE(sim.run_until(up, 1min));
  }
  Running& running() { return machine.component<Running>(); }
  void write() {
    running().tasks.spawn("fill", fill(&running()));
    ASSERT_TRUE(sim.run_until([&] { return segments(machine) > 9; }, 1min));
    sim.run_for(1s);
  }
  void restart(Nanos clock_steps) {
    machine.kill(sim::Machine::Kill::power_cut);
    machine.clock().step_wall(clock_steps);
    boot();
  }
  bool trusted() { return running().node.metrics().gauge("narad_clock_trusted").value() == 1; }

  sim::Sim sim{7};
  sim::SimNet net{sim};
  sim::Machine machine{sim, net, 0, "n1"};
};

TEST_F(LoneNode, ClockAheadAtItsStart_DeletesNothingForADay) {
  boot();
  write();
  const std::size_t all = segments(machine);
  sim.run_for(2min);
  EXPECT_TRUE(trusted());
  restart(365 * kDay);
  sim.run_for(20min);
  EXPECT_FALSE(trusted());
  EXPECT_GE(segments(machine), all);
  machine.clock().step_wall(-365 * kDay);  // NTP
  sim.run_for(5min);
  EXPECT_TRUE(trusted());
  EXPECT_EQ(segments(machine), 1u) << "they are old by now";
}

TEST_F(LoneNode, ClockBehindAtItsStart_WhatIsWrittenThenIsNotAsOldAsItLooks) {
  boot();
  restart(-365 * kDay);
  write();
  const std::size_t all = segments(machine);
  machine.clock().step_wall(365 * kDay);
  sim.run_for(5min);
  EXPECT_TRUE(trusted());
  restart(0s);
  sim.run_for(3min);
  EXPECT_TRUE(trusted());
  EXPECT_GE(segments(machine), all);
  sim.run_for(15min);
  EXPECT_EQ(segments(machine), 1u);
}

TEST_F(LoneNode, ClockBehindUntilItsNextStart_DeletesNothingFromThen) {
  boot();
  restart(-365 * kDay);
  write();
  const std::size_t all = segments(machine);
  restart(365 * kDay);
  sim.run_for(3min);
  EXPECT_TRUE(trusted());
  EXPECT_GE(segments(machine), all);
  sim.run_for(15min);
  EXPECT_EQ(segments(machine), 1u);
}

// Three nodes, one of which begins to fill a topic.
bool begin(Cluster& c) {
  for (int i = 1; i <= 3; ++i) {
    c.machine(i).boot([i](Env& env) {
      return std::make_shared<Running>(env, cluster_config(cat("n", i), 3), small_segments());
    });
  }
  if (!c.sim.run_until([&] { return c.all_ready(); }, 2min)) return false;
  c.running(1).tasks.spawn("fill", fill(&c.running(1)));
  return true;
}

TEST(ClusterClock, AllStepAheadAndStartSo_DeleteNothing) {
  Cluster c(5);
  ASSERT_TRUE(begin(c));
  c.sim.run_for(70s);
  const auto count = [&] {
    std::size_t n = 0;
    for (int i = 1; i <= 3; ++i) n += segments(c.machine(i));
    return n;
  };
  const auto trusted = [&] {
    int n = 0;
    for (int i = 1; i <= 3; ++i) {
      n += c.running(i).node.metrics().gauge("narad_clock_trusted").value() == 1 ? 1 : 0;
    }
    return n;
  };
  const std::size_t all = count();
  ASSERT_GT(all, 9u);
  EXPECT_EQ(trusted(), 3);
  for (int i = 1; i <= 3; ++i) c.machine(i).clock().step_wall(365 * kDay);
  c.sim.run_for(3min);
  EXPECT_EQ(trusted(), 0);
  EXPECT_GE(count(), all);

  for (int i = 1; i <= 3; ++i) c.machine(i).kill(sim::Machine::Kill::power_cut);
  for (int i = 1; i <= 3; ++i) c.machine(i).boot();
  c.sim.run_for(3min);
  ASSERT_TRUE(c.all_ready());
  EXPECT_EQ(trusted(), 0);
  EXPECT_GE(count(), all);

  for (int i = 1; i <= 3; ++i) c.machine(i).clock().step_wall(-365 * kDay);
  c.sim.run_for(1min);
  EXPECT_EQ(trusted(), 3);
  c.sim.run_for(10min);
  EXPECT_EQ(count(), 1u);
}

TEST(ClusterClock, MemberThatStartsAhead_DeletesNothingUntilItAgrees) {
  Cluster c(5);
  ASSERT_TRUE(begin(c));
  c.sim.run_for(10s);
  const auto* row = c.broker(1).view()->assignment("orders", PartitionId(0));
  ASSERT_NE(row, nullptr);
  const int ahead = row->owner_node.back() - '0';
  sim::Machine& machine = c.machine(ahead);
  const std::size_t all = segments(machine);
  ASSERT_GT(all, 9u);
  const auto trusted = [&](int i) {
    return c.running(i).node.metrics().gauge("narad_clock_trusted").value() == 1;
  };
  c.sim.run_for(1min);
  for (int i = 1; i <= 3; ++i) EXPECT_TRUE(trusted(i)) << i;

  machine.kill(sim::Machine::Kill::power_cut);
  machine.clock().step_wall(365 * kDay);
  machine.boot();
  c.sim.run_for(5min);
  ASSERT_TRUE(c.all_ready());
  for (int i = 1; i <= 3; ++i) EXPECT_EQ(trusted(i), i != ahead) << "regardless of the leader";
  EXPECT_GE(segments(machine), all);

  machine.clock().step_wall(-365 * kDay);
  c.sim.run_for(1min);
  EXPECT_TRUE(trusted(ahead));
  EXPECT_GE(segments(machine), all);
  c.sim.run_for(10min);
  EXPECT_EQ(segments(machine), 1u);
}

}  // namespace
}  // namespace narad::node
