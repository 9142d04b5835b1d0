// Salvage and removal of quarantined copies on whole nodes (internal/operations/quarantine).
#include <gmock/gmock.h>

#include "internal/storage/datadir/quarantine.h"
#include "internal/storage/delivery/consumer_state.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using wire::CopyAction;
using wire::CopyReport;
using Payloads = std::vector<std::string>;

Payloads operator+(Payloads a, const Payloads& b) {
  a.insert(a.end(), b.begin(), b.end());
  return a;
}

// Node `from` owns the topic's only partition. Clients and operators use node 1, which has no copy.
class Salvage : public testing::Test {
 protected:
  void SetUp() override {
    for (int i = 1; i <= 3; ++i) {
      c.machine(i).boot([i](Env& env) {
        Config config = cluster_config(cat("n", i), 3);
        config.timing.move_hold_phase = "freezing";
        config.timing.move_hold = 20s;
        return std::make_shared<Running>(env, config, with_small_segments());
      });
    }
    ASSERT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 1min));
    for (int i = 0; from == 1; ++i) {
      topic = c.on(1, c.broker(1).create_topic(topic_spec(cat("t", i), 1))).value();
      c.sim.run_for(10s);
      from = owner_of(c, topic);
    }
    to = 5 - from;
    copied = produce("copied", 400);
  }

  Payloads produce(std::string_view tag, int count) {
    Payloads payloads;
    for (int i = 0; i < count; ++i) {
      payloads.push_back(cat(tag, i, std::string(100, '\xff')));
      auto message =
          std::make_shared<const Message>(Message{topic.incarnation, topic.name, PartitionId(0),
                                                  cat(tag, i), UnixMillis(0), payloads.back()});
      EXPECT_TRUE(c.on(1, c.broker(1).produce(std::move(message))));
    }
    c.sim.run_for(2s);
    return payloads;
  }
  // Consumes and acks up to `most` messages, and checks that each has its key.
  Payloads consume(std::size_t most = SIZE_MAX) {
    Payloads payloads;
    while (payloads.size() < most) {
      const auto leased = consume_once(c, 1, topic);
      if (!leased || leased.value().empty()) break;
      for (const api::LeasedMessage& m : leased.value()) {
        if (payloads.size() == most) break;
        EXPECT_EQ(m.record.payload, m.record.key + std::string(100, '\xff'));
        payloads.push_back(m.record.payload);
        EXPECT_TRUE(
            c.on(1, c.broker(1).settle(topic.name, topic.incarnation, m.handle, SettleMode::ack)));
      }
    }
    return payloads;
  }

  void pause(bool paused) {
    EXPECT_TRUE(c.on(1, c.admin(1).pause_moves({std::nullopt, "", paused})));
    c.sim.run_for(3s);
  }
  void kill(int node) {
    c.machine(node).kill(sim::Machine::Kill::process_exit);
    c.sim.run_for(1min);
  }
  void restart(int node) {
    c.machine(node).boot();
    ASSERT_TRUE(c.sim.run_until([&] { return c.ready(node); }, 2min));
  }
  // Leaves a move paused after it has copied everything so far.
  void copy_and_pause() {
    order_move(c, topic, to);
    c.sim.run_for(5s);
    pause(true);
  }
  // Force-promotes the paused move's copy, and lets the source quarantine its own.
  void force_promote() {
    kill(from);
    pause(false);
    ASSERT_TRUE(c.sim.run_until([&] { return owner_of(c, topic) == to; }, 5min));
    later = produce("later", 10);
    restart(from);
    find_copy_on(from);
  }
  void strand(int count) {
    copy_and_pause();
    stranded = produce("stranded", count);
    force_promote();
  }
  void reset_partition() {
    ResetRequest request;
    request.partition = TopicPartition{topic.name, PartitionId(0)};
    const auto reset = c.on(1, c.admin(1).reset_partitions(request));
    ASSERT_TRUE(reset) << reset.error().text();
    ASSERT_TRUE(reset.value().at(0).done()) << reset.value().at(0).refusal_text;
    c.sim.run_for(2s);
  }

  std::vector<QuarantinedCopy> listed() {
    return c.on(1, c.admin(1).quarantine({cat("n", holder)}, 2s)).begin()->second.value().copies;
  }
  void find_copy_on(int node) {
    holder = node;
    c.sim.run_for(1min);
    ASSERT_EQ(listed().size(), 1u);
    path = listed()[0].path;
  }
  sim::SimFs& disk() { return c.machine(holder).disk(); }
  // Gives node `to` a quarantined copy of all that the owner has now.
  void clone_partition() {
    const std::string directory = cat("/data/topics/", topic.name);
    sim::SimFs& source = c.machine(from).disk();
    holder = to;
    path = directory + "/p00000.quarantine";
    ASSERT_TRUE(
        datadir::make_topic_directory(disk(), {"", "/data", ""}, topic.name, topic.incarnation));
    ASSERT_TRUE(make_directories(disk(), path));
    const auto names = source.list(directory + "/p00000");
    for (const std::string& name : names.value()) {
      const auto bytes = read_file(source, cat(directory, "/p00000/", name), 1 << 20);
      ASSERT_TRUE(replace_file(disk(), join_path(path, name), bytes.value()));
    }
  }

  Task<Result<CopyReport>> ask(CopyAction action, bool dry_run = false, bool accept_loss = false) {
    return c.admin(1).work_on_quarantined(cat("n", holder), {action, path, dry_run, accept_loss});
  }
  // Repeats a request until it is complete, and sums `sent`.
  CopyReport finish(CopyAction action, bool dry_run = false, bool accept_loss = false) {
    std::uint64_t sent = 0;
    for (requests = 1; requests < 100; ++requests) {
      auto report = c.on(1, ask(action, dry_run, accept_loss));
      if (!report) ADD_FAILURE() << report.error().text();
      if (!report) break;
      report.value().sent = sent += report.value().sent;
      if (report.value().complete) return report.value();
    }
    return {"not complete", false, 0, UnixMillis(0), false, false, {{}}};
  }
  CopyReport salvage() { return finish(CopyAction::salvage); }
  CopyReport remove() { return finish(CopyAction::remove); }
  Error refusal(CopyAction action) {
    const auto report = c.on(1, ask(action, false, true));
    return report ? Error(Errc::internal, "it was not refused") : report.error();
  }

  Cluster c{1};
  Topic topic;
  int from = 1, to = 0, holder = 0;
  std::string path;
  Payloads copied, stranded, later;
  int requests = 0;
};

TEST_F(Salvage, AfterAForcePromote_ExactlyTheStrandedRecordsReturnInOrder) {
  ASSERT_NO_FATAL_FAILURE(strand(25));
  const auto files = disk().list(path).value();
  const CopyReport dry = finish(CopyAction::salvage, true);
  EXPECT_GT(requests, 1);
  EXPECT_EQ(dry.parts.at(0).at_owner, 400u);
  EXPECT_EQ(dry.parts.at(0).stranded_offsets,
            (std::vector<OffsetRange>{{Offset(400), Offset(425)}}));
  EXPECT_EQ(disk().list(path).value(), files);
  EXPECT_EQ(consume(), copied + later);

  EXPECT_EQ(salvage().sent, 25u);
  EXPECT_EQ(consume(), stranded);
  EXPECT_EQ(listed().at(0).salvage, SalvageState::complete);
  EXPECT_EQ(salvage().sent, 0u);
  EXPECT_EQ(consume(), Payloads());

  kill(to);  // a completed salvage needs no owner
  EXPECT_FALSE(finish(CopyAction::remove, true).removed);
  EXPECT_TRUE(remove().removed);
  EXPECT_EQ(listed().size(), 0u);
  EXPECT_EQ(segments_in(c.machine(holder), "/data/").size(),
            segments_in(c.machine(holder), "/data/ingress").size());
}

TEST_F(Salvage, RemovalOfStrandedRecords_IsRefusedUnlessTheLossIsAccepted) {
  ASSERT_NO_FATAL_FAILURE(strand(25));
  const CopyReport refused = remove();
  EXPECT_FALSE(refused.removed);
  EXPECT_EQ(refused.parts.at(0).stranded, 25u);
  EXPECT_FALSE(finish(CopyAction::remove, true, true).removed);
  const std::string real = path;
  for (const std::string& other : {real + "/", real + "/../p00000.quarantine", parent_path(real),
                                   join_path(real, "hwm"), std::string("/data")}) {
    path = other;
    EXPECT_EQ(refusal(CopyAction::remove).code(), Errc::not_found) << other;
  }
  path = real;
  ASSERT_EQ(listed().size(), 1u);
  EXPECT_TRUE(finish(CopyAction::remove, false, true).removed);
  EXPECT_EQ(listed().size(), 0u);
}

TEST_F(Salvage, RecordsThatTheCopyShowsAsAcked_AreReportedAndNotSent) {
  copy_and_pause();
  stranded = produce("stranded", 25);
  ASSERT_EQ(consume(410).size(), 410u);
  c.sim.run_for(2s);
  ASSERT_NO_FATAL_FAILURE(force_promote());
  const CopyReport report = salvage();
  EXPECT_EQ(report.parts.at(0).acked, 10u);
  EXPECT_EQ(consume(), copied + later + Payloads(stranded.begin() + 10, stranded.end()));
}

TEST_F(Salvage, RecordThatTheCopyShowsAsPostponed_KeepsWaiting) {
  ASSERT_NO_FATAL_FAILURE(strand(2));
  delivery::DeliveryHistory history;
  history.counts = {{Offset(copied.size()), 0, 1'800'000, true}};
  const UnixMillis now = c.machine(holder).env().clock.wall_millis();
  ASSERT_TRUE(replace_file(disk(), join_path(path, delivery::kHistoryFileName),
                           delivery::encode_history(topic.incarnation.value(), now, history)));
  EXPECT_EQ(salvage().sent, 2u);
  EXPECT_EQ(consume(), copied + later + Payloads{stranded[1]});
  c.sim.run_for(30min);
  EXPECT_EQ(consume(), Payloads{stranded[0]});
}

TEST_F(Salvage, PowerCutsThroughout_LoseAndRepeatNothing) {
  ASSERT_NO_FATAL_FAILURE(strand(60));
  bool complete = false;
  std::uint64_t cuts = 0;
  for (std::uint64_t n = 1; !complete; ++n) {
    ASSERT_LT(n, 2000u);
    c.machine(holder).kill_at_disk_call(n);
    while (c.machine(holder).up() && !complete) {
      const auto report = c.on(1, ask(CopyAction::salvage));
      complete = report && report.value().complete;
      if (!report) c.sim.run_for(100ms);
    }
    if (c.machine(holder).up()) break;
    ++cuts;
    ASSERT_NO_FATAL_FAILURE(restart(holder));
  }
  EXPECT_GE(cuts, 8u);  // at least the calls of two writes of the salvage record
  EXPECT_EQ(consume(), copied + later + stranded);
}

TEST_F(Salvage, ProgressLostAfterACommit_TheOwnerDropsTheRepeatedRecords) {
  ASSERT_NO_FATAL_FAILURE(strand(25));
  const std::uint64_t left = 25 - c.on(1, ask(CopyAction::salvage)).value().sent;
  ASSERT_GT(left, 0u);
  const Bytes early = read_file(disk(), join_path(path, "salvaged"), 1 << 20).value();
  EXPECT_EQ(listed().at(0).salvage, SalvageState::started);
  EXPECT_FALSE(remove().removed);
  EXPECT_EQ(salvage().sent, left);
  ASSERT_TRUE(replace_file(disk(), join_path(path, "salvaged"), early));
  EXPECT_EQ(salvage().sent, left);
  EXPECT_EQ(consume(), copied + later + stranded);
}

TEST_F(Salvage, ConcurrentRequestsToANodeThatRefusesProduce_SendEachRecordOnce) {
  ASSERT_NO_FATAL_FAILURE(strand(25));
  ASSERT_TRUE(c.on(1, c.admin(1).hold_for_stop(cat("n", holder), 600'000)).value().safe());
  c.sim.run_for(2s);
  ASSERT_FALSE(c.on(holder, c.broker(holder).produce(message_for(topic, PartitionId(0), "x"))));
  const Sequence wal_end = c.running(holder).node.ingress().durable_end();
  std::vector<std::shared_ptr<std::optional<Result<CopyReport>>>> reports;
  for (int i = 0; i < 6; ++i) {
    reports.push_back(std::make_shared<std::optional<Result<CopyReport>>>());
    c.running(1).tasks.spawn("salvage", keep(ask(CopyAction::salvage), reports.back()));
  }
  c.sim.run_for(30s);
  std::uint64_t sent = 0;
  for (const auto& report : reports) sent += report->value().value().sent;
  EXPECT_EQ(sent, 25u);
  EXPECT_EQ(c.running(holder).node.ingress().durable_end(), wal_end);
  EXPECT_EQ(consume(), copied + later + stranded);
}

TEST_F(Salvage, PartitionHasMovedAgain_ItsCurrentOwnerIsAsked) {
  ASSERT_NO_FATAL_FAILURE(strand(25));
  ASSERT_TRUE(move_to(c, topic, from));
  EXPECT_EQ(salvage().sent, 25u);
  EXPECT_EQ(consume(), copied + later + stranded);
}

TEST_F(Salvage, OwnerHoldsEverything_TheCopyIsRemovedOnlyWhileTheOwnerCanShowThat) {
  ASSERT_NO_FATAL_FAILURE(clone_partition());
  later = produce("later", 10);
  kill(from);
  const CopyReport unconfirmed = remove();
  EXPECT_FALSE(unconfirmed.removed);
  EXPECT_THAT(unconfirmed.parts.at(0).unconfirmed, HasSubstr("is dead"));
  EXPECT_THAT(refusal(CopyAction::salvage).text(), HasSubstr("narad cluster reset-partition"));
  ASSERT_NO_FATAL_FAILURE(restart(from));
  c.sim.run_for(10s);
  const CopyReport report = remove();
  EXPECT_EQ(report.parts.at(0).at_owner, 400u);
  EXPECT_TRUE(report.removed);
}

TEST_F(Salvage, OwnersDeviceIsDamaged_OnlyTheDamagedFrameReturns) {
  ASSERT_NO_FATAL_FAILURE(clone_partition());
  const std::string segment = segments_in(c.machine(from), "/topics/").at(2);
  ASSERT_TRUE(c.machine(from).disk().corrupt_below_cache(segment, 2000, std::byte{4}));
  EXPECT_FALSE(remove().removed);
  const std::uint64_t sent = salvage().sent;
  EXPECT_GE(sent, 1u);
  EXPECT_LE(sent, 4u);
  kill(from);  // empties the owner's read cache
  ASSERT_NO_FATAL_FAILURE(restart(from));
  c.sim.run_for(10s);
  EXPECT_THAT(consume(), testing::UnorderedElementsAreArray(copied));
}

TEST_F(Salvage, CopyIsDamaged_TheRestReturnsAndRemovalNeedsAcceptedLoss) {
  ASSERT_NO_FATAL_FAILURE(strand(60));
  const auto segments = segments_in(c.machine(holder), path);
  ASSERT_TRUE(disk().corrupt(segments.at(segments.size() - 2), 2000, std::byte{4}));
  const CopyReport report = salvage();
  EXPECT_EQ(report.parts.at(0).unreadable.size(), 1u);
  EXPECT_EQ(report.sent + report.parts.at(0).unreadable_records, 60u);
  EXPECT_EQ(listed().at(0).salvage, SalvageState::partial);
  EXPECT_FALSE(remove().removed);
  EXPECT_TRUE(finish(CopyAction::remove, false, true).removed);
}

TEST_F(Salvage, PartitionIsResetAfterTheSalvage_ItNoLongerCountsAndEverythingReturns) {
  ASSERT_NO_FATAL_FAILURE(strand(25));
  EXPECT_EQ(salvage().sent, 25u);
  kill(to);
  ASSERT_NO_FATAL_FAILURE(reset_partition());
  EXPECT_FALSE(remove().removed);
  EXPECT_EQ(salvage().sent, 425u);
  EXPECT_EQ(consume(), copied + stranded);
}

TEST_F(Salvage, SecondPromotionLosesTheReturnedRecords_TheyReturnAgain) {
  ASSERT_NO_FATAL_FAILURE(strand(25));
  std::swap(from, to);
  copy_and_pause();
  EXPECT_EQ(salvage().sent, 25u);
  kill(from);
  pause(false);
  ASSERT_TRUE(c.sim.run_until([&] { return owner_of(c, topic) == to; }, 5min));
  EXPECT_FALSE(remove().removed);
  EXPECT_EQ(salvage().sent, 25u);
  EXPECT_EQ(consume(), copied + later + stranded);
}

TEST_F(Salvage, StagedCopyOfALostSource_ReturnsAfterAReset) {
  copy_and_pause();
  kill(from);
  ASSERT_TRUE(c.on(1, c.admin(1).abort_move({{topic.name, PartitionId(0)}, {}}, "test")));
  ASSERT_NO_FATAL_FAILURE(find_copy_on(to));
  ASSERT_EQ(listed()[0].kind, QuarantineKind::staged);
  ASSERT_NO_FATAL_FAILURE(reset_partition());
  EXPECT_EQ(salvage().sent, 400u);
  EXPECT_EQ(consume(), copied);
  EXPECT_TRUE(remove().removed);
}

TEST_F(Salvage, TopicDirectory_ReturnsToItsIncarnationAndToNoOther) {
  ASSERT_NO_FATAL_FAILURE(strand(25));
  path = datadir::quarantine_topic(disk(), {"", "/data", ""}, topic.name).value();
  EXPECT_EQ(salvage().sent, 25u);
  EXPECT_EQ(consume(), copied + later + stranded);

  ASSERT_TRUE(disk().remove(join_path(path, "salvaged")));
  ASSERT_TRUE(c.on(1, c.broker(1).delete_topic(topic.name)));
  topic = c.on(1, c.broker(1).create_topic(topic_spec(topic.name, 1))).value();
  const Error gone = refusal(CopyAction::salvage);
  EXPECT_EQ(gone.code(), Errc::conflict);
  EXPECT_THAT(gone.text(), HasSubstr(cat("narad fsck salvage ", path, " --to FILE")));
  const CopyReport refused = remove();
  EXPECT_FALSE(refused.removed);
  EXPECT_EQ(refused.parts.at(0).stranded, 425u);
}

TEST(RemoveQuarantined, FailureAtAnyDiskCall_LeavesTheWholeCopyOrNone) {
  const datadir::Disk disk{"1", "/d", ""};
  const std::string path = "/d/topics/t/p00000.quarantine";
  for (std::uint64_t n = 1;; ++n) {
    sim::Solo solo;
    sim::SimFs& fs = solo.machine.disk();
    ASSERT_TRUE(make_directories(fs, path));
    for (const char* name : {"a", "b", "c"}) {
      ASSERT_TRUE(replace_file(fs, join_path(path, name), as_bytes(std::string_view("x"))));
    }
    fs.fail_call(sim::FsCall::any, n, true);
    const bool removed = datadir::remove_quarantined(fs, disk, path).has_value();
    fs.clear_failures();
    ASSERT_TRUE(datadir::finish_deletes(fs, disk));
    const std::uint64_t left = tree_bytes(fs, "/d").value();
    EXPECT_EQ(left, exists(fs, path).value() ? 3u : 0u) << n;
    if (!removed) continue;
    EXPECT_EQ(left, 0u);
    break;
  }
}

}  // namespace
}  // namespace narad::node
