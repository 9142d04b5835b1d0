// Mirrors of the ingress WAL, on whole nodes. Node 1 accepts the messages, and node 2 is its first
// mirror.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/replication/mirror/takeover.h"
#include "internal/testing/nodetest/traffic_for_test.h"
#include "pkg/base/words.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class WalMirrors : public ::testing::Test, public Cluster {
 protected:
  using Payloads = std::set<std::string>;
  WalMirrors() : Cluster(7) {}

  void SetUp() override {
    for (int i = 1; i <= 3; ++i) {
      const auto edit = [this, i](const TopicPartition&, CommitBatch& batch) {
        kept_marks[i].insert(batch.keeps_mark);
        if (i == 1 && source_stuck) batch.incarnation = Incarnation(0);  // fails the commit
        if (i == 2 && mirror_stuck) batch.incarnation = Incarnation(0);
      };
      NodeOptions options = Running::options();
      options.wrap_target = [edit](dispatch::CommitTarget& inner) {
        return std::make_unique<mirror::EditingTarget>(inner, edit);
      };
      boot_member(*this, i, options);
    }
    ASSERT_TRUE(sim.run_until([&] { return all_ready(); }, 1min));
    topic = create("orders", 2);
  }
  Topic create(std::string name, std::uint32_t min_in_sync) {
    metastore::TopicSpec spec = topic_spec(std::move(name), 1);
    spec.replication_factor = min_in_sync == 1 ? 1 : 3;
    spec.min_in_sync = min_in_sync;
    const Topic created = on(1, broker(1).create_topic(spec)).value();
    sim.run_for(2s);
    return created;
  }
  Result<void> produce(const Topic& to, std::string payload) {
    return on(1, broker(1).produce(message_for(to, PartitionId(0), std::move(payload))));
  }
  bool holds_any(int i) {
    const auto names = machine(i).disk().list("/data/mirror");
    return names && !names.value().empty();
  }

  void limit_links(std::uint64_t bytes_per_second) { net.link.bytes_per_second = bytes_per_second; }
  double possible_duplicates() {
    double sum = 0;
    for (int i = 1; i <= 3; ++i) {
      running(i).node.metrics().for_each("narad_possible_duplicates_total",
                                         [&](const auto& sample) { sum += sample.value; });
    }
    return sum;
  }
  // Consumes everything without acks, and returns the number of records.
  std::size_t count_stored() {
    std::size_t stored = 0;
    while (const std::size_t more = consume_once(*this, 3, topic).value().size()) stored += more;
    return stored;
  }

  // Returns what keeps a backup through node 3 from being complete.
  std::string obstacles_of_backup(const Topic& of) {
    const TopicBackupState state = on(3, running(3).node.queues().backup_ends(of.name)).value();
    return joined(state.obstacles);
  }
  void alter(const Topic& of, std::uint32_t min_in_sync) {
    metastore::TopicPatch patch;
    patch.min_in_sync = min_in_sync;
    ASSERT_TRUE(on(1, broker(1).alter_topic(of.name, patch)));
    sim.run_for(2s);
  }

  Topic topic;
  bool mirror_stuck = false;
  bool source_stuck = false;
  std::map<int, std::set<bool>> kept_marks;  // of the batches that each node has sent
};

TEST_F(WalMirrors, NoMirrorHasRoom_OnlyTheFirstAttemptIsStored) {
  const std::string job(100'000, 'x');
  for (const int i : {2, 3}) {
    ASSERT_TRUE(replace_file(machine(i).disk(), "/other", Bytes(40U << 20U)));
    machine(i).disk().faults.capacity_bytes = machine(i).disk().used_bytes() / 96 * 100;
  }
  EXPECT_EQ(produce(topic, job).error().code(), Errc::unknown_outcome);
  for (int attempt = 0; attempt < 3; ++attempt) {
    const Error refusal = produce(topic, job).error();
    EXPECT_EQ(refusal.code(), Errc::unavailable);
    EXPECT_THAT(refusal.text(), ::testing::HasSubstr("is nearly full"));
  }
  ASSERT_TRUE(machine(3).disk().remove("/other"));
  EXPECT_TRUE(produce(topic, job));
  sim.run_for(30s);
  EXPECT_EQ(count_stored(), 2U);
}

TEST_F(WalMirrors, OwnDiskIsNearlyFull_NoMirrorGetsTheRefusedMessage) {
  ASSERT_TRUE(produce(topic, "accepted"));
  ASSERT_TRUE(replace_file(machine(1).disk(), "/other", Bytes(40U << 20U)));
  machine(1).disk().faults.capacity_bytes = machine(1).disk().used_bytes() / 96 * 100;
  EXPECT_EQ(produce(topic, std::string(600'000, 'x')).error().code(), Errc::unavailable);
  sim.run_for(30s);
  EXPECT_EQ(count_stored(), 1U);
  EXPECT_EQ(possible_duplicates(), 0);
}

TEST_F(WalMirrors, MirrorsSyncTooSlowly_OnlyTheFirstAttemptIsStored) {
  for (const int i : {2, 3}) machine(i).disk().faults.sync_latency = 6s;
  EXPECT_EQ(produce(topic, "job").error().code(), Errc::unknown_outcome);
  EXPECT_EQ(produce(topic, "job").error().code(), Errc::unavailable);
}

TEST_F(WalMirrors, BothOtherNodesAreDown_OnlyTheFirstAttemptIsStored) {
  for (const int i : {2, 3}) machine(i).kill(sim::Machine::Kill::process_exit);
  EXPECT_EQ(produce(topic, "job").error().code(), Errc::unknown_outcome);
  EXPECT_EQ(produce(topic, "job").error().code(), Errc::unavailable);
  for (const int i : {2, 3}) machine(i).boot();
  ASSERT_TRUE(sim.run_until([&] { return all_ready(); }, 1min));
  EXPECT_TRUE(produce(topic, "job"));
  sim.run_for(30s);
  EXPECT_EQ(count_stored(), 2U);
}

TEST_F(WalMirrors, SourceIsLostAndTheMirrorLosesPower_TheMirrorDeliversWithoutRaisingTheMark) {
  source_stuck = true;
  ASSERT_TRUE(produce(topic, "a"));
  ASSERT_TRUE(produce(topic, "b"));
  machine(1).kill(sim::Machine::Kill::power_cut);
  machine(2).kill(sim::Machine::Kill::power_cut);
  machine(2).boot();
  sim.run_for(40s);
  EXPECT_EQ(consume_all(*this, 3, topic), (Payloads{"a", "b"}));
  EXPECT_EQ(kept_marks[2], std::set<bool>{true});
  EXPECT_FALSE(holds_any(2));
}

// After a crash of both nodes, the mirror dispatches all that it has, and may reroute it.
TEST_F(WalMirrors, SlowSteadyTraffic_TheMirrorKeepsOnlyTheLastSeconds) {
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(produce(topic, "job"));
    sim.run_for(500ms);
  }
  EXPECT_LE(running(2).node.metrics().gauge("narad_mirror_records").value(), 8);
  sim.run_for(3s);
  machine(2).kill(sim::Machine::Kill::power_cut);
  EXPECT_FALSE(holds_any(2));
}

TEST_F(WalMirrors, SourceClaimsARecord_TheMirrorKeepsItUntilItIsDispatched) {
  source_stuck = true;
  ASSERT_TRUE(produce(topic, "a"));
  sim.run_for(10s);
  EXPECT_TRUE(holds_any(2));
  EXPECT_FALSE(holds_any(3));
  source_stuck = false;
  sim.run_for(5s);
  EXPECT_FALSE(holds_any(2));
  EXPECT_TRUE(kept_marks[2].empty());
  EXPECT_EQ(kept_marks[1], std::set<bool>{false});
}

TEST_F(WalMirrors, SourceIsDown_TheMirrorVouchesForItOnlyAfterTheTakeover) {
  const Topic other = create("other", 2);
  source_stuck = mirror_stuck = true;
  ASSERT_TRUE(produce(topic, "a"));
  machine(1).kill(sim::Machine::Kill::power_cut);
  for (const Nanos later : {Nanos(5s), Nanos(1min)}) {  // before and after it is marked dead
    sim.run_for(later);
    EXPECT_THAT(obstacles_of_backup(topic), ::testing::HasSubstr("node n2 mirrors messages"));
    EXPECT_THAT(obstacles_of_backup(other), ::testing::Not(::testing::HasSubstr("WAL")));
  }
  const metastore::TopicRowPtr row = broker(3).view()->topics.get(topic.name);
  const auto refused = on(3, running(3).node.queues().purge(row, {}));
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().text(), ::testing::HasSubstr("node n2 mirrors messages"));
  mirror_stuck = false;
  sim.run_for(1min);
  EXPECT_EQ(obstacles_of_backup(topic), "");
  EXPECT_EQ(on(3, running(3).node.queues().purge(row, {})).value().messages, 1U);
}

TEST_F(WalMirrors, SourceIsDownAndTheMirrorRestarts_ItVouchesForNoInheritedRecord) {
  source_stuck = mirror_stuck = true;
  ASSERT_TRUE(produce(topic, "a"));
  machine(1).kill(sim::Machine::Kill::power_cut);
  machine(2).kill(sim::Machine::Kill::power_cut);
  machine(2).boot();
  sim.run_for(1min);
  EXPECT_THAT(obstacles_of_backup(topic), ::testing::HasSubstr("node n2 mirrors messages"));
}

TEST_F(WalMirrors, SourceIsDownAndAFileOfTheRunningMirrorIsDamaged_NobodyVouchesForIt) {
  source_stuck = true;
  ASSERT_TRUE(produce(topic, "the only job"));
  const std::string name = machine(2).disk().list("/data/mirror").value().at(0);
  ASSERT_TRUE(machine(2).disk().corrupt("/data/mirror/" + name, 60, std::byte{1}));
  machine(1).kill(sim::Machine::Kill::process_exit);
  sim.run_for(2min);
  EXPECT_THAT(obstacles_of_backup(topic), ::testing::HasSubstr("a damaged mirror file"));
}

TEST_F(WalMirrors, SourceIsDownAndTheMirrorLosesItsFilesWhileStopped_NobodyVouchesForIt) {
  source_stuck = true;
  ASSERT_TRUE(produce(topic, "the only job"));
  machine(2).kill(sim::Machine::Kill::process_exit);
  machine(2).disk().process_restart();
  ASSERT_TRUE(remove_tree(machine(2).disk(), "/data/mirror"));
  machine(2).boot();
  sim.run_for(30s);
  machine(1).kill(sim::Machine::Kill::process_exit);
  sim.run_for(1min);
  EXPECT_THAT(obstacles_of_backup(topic), ::testing::HasSubstr("node n2 has restarted"));
}

TEST_F(WalMirrors, MirrorHasRestartedLongBeforeTheSourceWentDown_ItVouches) {
  ASSERT_TRUE(produce(topic, "a"));
  machine(2).kill(sim::Machine::Kill::process_exit);
  machine(2).boot();
  sim.run_for(30s);
  machine(1).kill(sim::Machine::Kill::process_exit);
  sim.run_for(1min);
  EXPECT_EQ(obstacles_of_backup(topic), "");
}

TEST_F(WalMirrors, SourceIsDownAndTheMirrorReturnsWithAnEmptyDisk_NobodyVouchesForIt) {
  source_stuck = mirror_stuck = true;
  ASSERT_TRUE(produce(topic, "the only job"));
  machine(2).kill(sim::Machine::Kill::process_exit);
  machine(2).disk().wipe();
  machine(2).boot();
  ASSERT_TRUE(sim.run_until([&] { return all_ready(); }, 2min));
  sim.run_for(20s);
  machine(1).kill(sim::Machine::Kill::power_cut);
  sim.run_for(1min);
  EXPECT_THAT(obstacles_of_backup(topic), ::testing::HasSubstr("n2 may have lost"));
}

TEST_F(WalMirrors, SourceIsDownAfterItHasOutlivedARaiseOfMinInSync_TheMirrorsVouchForIt) {
  alter(topic, 1);
  ASSERT_TRUE(produce(topic, "a"));
  alter(topic, 2);
  sim.run_for(1min);
  machine(1).kill(sim::Machine::Kill::power_cut);
  sim.run_for(1min);
  EXPECT_EQ(obstacles_of_backup(topic), "");
}

TEST_F(WalMirrors, SourceIsDownAndMessagesHadNoMirror_NobodyVouchesForIt) {
  const Topic lowered = create("lowered", 2);
  alter(topic, 1);
  alter(lowered, 1);
  source_stuck = true;
  ASSERT_TRUE(produce(topic, "a"));
  ASSERT_TRUE(produce(lowered, "a"));
  alter(topic, 2);
  sim.run_for(1min);
  machine(1).kill(sim::Machine::Kill::power_cut);
  sim.run_for(1min);
  EXPECT_THAT(obstacles_of_backup(topic), ::testing::HasSubstr("min_in_sync was raised"));
  EXPECT_THAT(obstacles_of_backup(lowered), ::testing::HasSubstr("messages have no mirrors"));
}

TEST_F(WalMirrors, SourceRestarts_ItsReplayDoesNotRaiseTheMark) {
  source_stuck = true;
  ASSERT_TRUE(produce(topic, "a"));
  machine(1).kill(sim::Machine::Kill::process_exit);
  kept_marks.clear();
  source_stuck = false;
  machine(1).boot();
  sim.run_for(20s);
  EXPECT_EQ(kept_marks[1], std::set<bool>{true});
  EXPECT_EQ(consume_all(*this, 3, topic), Payloads{"a"});
}

TEST_F(WalMirrors, MirrorHangsOrDies_TheProducerSeesNoErrorAndNoLongWait) {
  const auto produce_quickly = [&] {
    const Nanos began = machine(1).env().clock.mono();
    EXPECT_TRUE(produce(topic, "a"));
    EXPECT_LT(machine(1).env().clock.mono() - began, 250ms);
  };
  produce_quickly();
  machine(2).pause();
  produce_quickly();
  EXPECT_TRUE(holds_any(3));
  machine(2).resume();
  machine(3).kill(sim::Machine::Kill::process_exit);
  produce_quickly();
}

TEST_F(WalMirrors, BurstOnSlowLinks_ProducersWaitOrAreRefusedAndNothingIsStoredTwice) {
  ASSERT_TRUE(produce(topic, "first"));
  net.faults.split_read = net.faults.partial_write = 0;  // keeps the chunks large and few
  limit_links(150'000);
  std::vector<std::shared_ptr<std::optional<Result<void>>>> outcomes;
  for (int n = 0; n < 60; ++n) {
    const int i = 1 + n % 3;
    outcomes.push_back(std::make_shared<std::optional<Result<void>>>());
    auto message = message_for(topic, PartitionId(0), std::string(100'000, 'x'));
    running(i).tasks.spawn("produce", keep(broker(i).produce(message), outcomes.back()));
  }
  sim.run_for(100ms);
  EXPECT_TRUE(produce(topic, "a small message is not held back"));
  sim.run_for(2min);
  std::size_t accepted = 0;
  for (const auto& outcome : outcomes) {
    const Result<void> result = outcome->value_or(Error(Errc::internal, "no response"));
    accepted += result ? 1 : 0;
    EXPECT_TRUE(result || result.error().code() == Errc::unavailable) << result.error().text();
  }
  EXPECT_GE(accepted, 30u);
  EXPECT_LT(accepted, outcomes.size());
  for (int i = 1; i <= 3; ++i) EXPECT_FALSE(holds_any(i)) << "records are still undispatched";
  limit_links(0);
  EXPECT_EQ(count_stored(), accepted + 2);
  EXPECT_EQ(possible_duplicates(), 0);
}

TEST_F(WalMirrors, LargeConsumeOverASlowLink_DeliversEachMessageOnce) {
  net.faults.split_read = net.faults.partial_write = 0;
  for (const std::uint32_t max : {10u, 100u}) {  // these use different lanes
    limit_links(0);
    for (int n = 0; n < 10; ++n) ASSERT_TRUE(produce(topic, std::string(200'000, 'x')));
    sim.run_for(2s);
    limit_links(250'000);
    const int node = owner_of(*this, topic) % 3 + 1;
    for (std::size_t left = 10; left > 0;) {
      const auto got = on(node, broker(node).consume({topic.name, topic.incarnation, {}, max}));
      ASSERT_TRUE(got && !got.value().empty());
      for (const api::LeasedMessage& message : got.value()) EXPECT_EQ(message.delivery_count, 1u);
      left -= got.value().size();
    }
  }
}

TEST_F(WalMirrors, SourceWakesAfterATakeover_TheExtraCopyIsCounted) {
  source_stuck = true;
  ASSERT_TRUE(produce(topic, "a"));
  machine(1).pause();
  sim.run_for(15s);
  source_stuck = false;
  machine(1).resume();
  sim.run_for(40s);
  EXPECT_EQ(count_stored(), 2u);
  EXPECT_EQ(possible_duplicates(), 1);
}

TEST_F(WalMirrors, TooFewMirrors_OnlyTheTopicThatNeedsThemFails) {
  const Topic strict = create("strict", 3);
  const Topic plain = create("plain", 1);
  machine(3).kill(sim::Machine::Kill::process_exit);
  EXPECT_EQ(produce(strict, "a").error().code(), Errc::unknown_outcome);
  EXPECT_TRUE(produce(topic, "a"));
  machine(2).pause();
  EXPECT_EQ(produce(topic, "b").error().code(), Errc::unknown_outcome);
  EXPECT_TRUE(produce(plain, "a"));
}

TEST_F(WalMirrors, MirrorDrains_ItTakesNoWritesAndKeepsWhatItHas) {
  source_stuck = true;
  ASSERT_TRUE(produce(topic, "a"));
  ASSERT_TRUE(on(1, running(1).node.metastore().propose(metastore::SetDraining{"n2", true})));
  sim.run_for(12s);
  const auto verdict = on(1, admin(1).drain_verdict("n2", false));
  EXPECT_TRUE(verdict.value().has(DrainRule::ingress_backlog));
  machine(3).kill(sim::Machine::Kill::process_exit);
  EXPECT_EQ(produce(topic, "b").error().code(), Errc::unknown_outcome);
  EXPECT_TRUE(holds_any(2));
}

TEST_F(WalMirrors, LocalWriteFails_TheNextRecordDoesNotHideTheMirroredOne) {
  Payloads sent;
  // The first failure leaves an empty segment, and the second one a segment with a record.
  for (const std::string round : {"1", "2"}) {
    machine(1).disk().fail_call(sim::FsCall::pwrite, 1, true, 5, "/data/ingress/0");
    EXPECT_EQ(produce(topic, "failed" + round).error().code(), Errc::unknown_outcome);
    machine(1).disk().clear_failures();
    sim.run_for(1500ms);
    ASSERT_TRUE(produce(topic, "next" + round));
    sent.insert({"failed" + round, "next" + round});
  }
  sim.run_for(10s);
  EXPECT_EQ(consume_all(*this, 3, topic), sent);
  machine(1).kill(sim::Machine::Kill::power_cut);
  machine(1).boot();
  EXPECT_TRUE(sim.run_until([&] { return all_ready(); }, 1min));
}

}  // namespace
}  // namespace narad::node
