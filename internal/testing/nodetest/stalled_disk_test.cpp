// Three nodes with three copies and default settings, of which one has a disk that hangs.
#include <gmock/gmock.h>

#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

// The parameter says whether the node with that disk is the Raft leader. Every node has the disks
// /data and /volume, and owns a partition of each topic on both.
class StalledDisk : public testing::TestWithParam<bool> {
 protected:
  static constexpr std::uint32_t kPartitions = 6;

  void SetUp() override {
    for (int i = 1; i <= 3; ++i) {
      Config config = cluster_config(cat("n", i), 3);
      config.storage.data_dirs = {"/volume"};
      ASSERT_TRUE(c.machine(i).disk().mkdir("/volume"));
      c.machine(i).disk().make_mount_point("/volume");
      c.machine(i).boot([config](Env& env) { return std::make_shared<Running>(env, config); });
    }
    ASSERT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 1min));
    c.sim.run_for(10s);
    while (c.running(sick).node.metastore().leader().is_self != GetParam()) ++sick;
    well = sick % 3 + 1;
    used = create("used");
    unused = create("unused");
    expect_service(well, used);
  }
  Topic create(const std::string& name) {
    metastore::TopicSpec spec = topic_spec(name, kPartitions);
    spec.replication_factor = 3;
    Topic topic = c.on(well, c.broker(well).create_topic(spec)).value();
    c.sim.run_for(500ms);
    return topic;
  }
  void produce(int node, const Topic& topic) {
    for (std::uint32_t p = 0; p < kPartitions; ++p) {
      const std::string payload = cat(p, " at ", c.sim.now().count());
      EXPECT_TRUE(c.on(node, c.broker(node).produce(message_for(topic, PartitionId(p), payload))));
      sent[topic.name].insert(payload);
    }
  }
  void expect_service(int node, const Topic& topic) {
    produce(node, topic);
    c.sim.run_for(1s);
    EXPECT_EQ(consume_all(c, node, topic), std::exchange(sent[topic.name], {})) << topic.name;
    c.sim.run_for(1s);
  }
  // Makes every write below the path hang.
  void stall(std::string below) {
    sim::SimFs& disk = c.machine(sick).disk();
    disk.set_watch([&disk, below = std::move(below)](sim::FsCall, const std::string& path) {
      disk.faults.sync_latency = path.starts_with(below) ? Nanos(1h) : Nanos(0);
    });
  }
  std::string fault(std::size_t disk) {
    const metastore::Member member = *c.broker(well).view()->members.find(cat("n", sick));
    return std::string(member.fault_of(member.disks.at(disk)));
  }

  Cluster c{7};
  int sick = 1, well = 0;
  Topic used, unused;
  std::map<std::string, std::set<std::string>> sent;  // and not yet consumed, by topic
};
INSTANTIATE_TEST_SUITE_P(Leads, StalledDisk, testing::Bool(), testing::PrintToStringParamName());

TEST_P(StalledDisk, IdleNode_LosesUsedUnusedAndNewPartitionsWithinTenSeconds) {
  stall("/");
  c.sim.run_for(10s);
  EXPECT_EQ(fault(0), disk_fault::kFailing);
  EXPECT_FALSE(c.broker(sick).readiness().ready);
  EXPECT_TRUE(has_trouble(c, sick, "disk_fault: /data"));
  const auto refused = c.on(sick, c.broker(sick).produce(message_for(used, PartitionId(0), "x")));
  EXPECT_EQ(refused.error().code(), Errc::unavailable);
  for (const Topic& topic : {used, unused, create("new")}) expect_service(well, topic);
}

TEST_P(StalledDisk, VolumeOfOneTopic_IsWatchedToo) {
  sim::SimFs& disk = c.machine(sick).disk();
  ASSERT_TRUE(disk.mkdir("/data/topics/unused"));
  disk.make_mount_point("/data/topics/unused");
  c.sim.run_for(31s);
  stall("/data/topics/unused");
  c.sim.run_for(10s);
  EXPECT_EQ(fault(0), disk_fault::kFailing);
  expect_service(well, unused);
}

TEST_P(StalledDisk, VolumeMountedOnAKnownDirectory_IsWatchedToo) {
  sim::SimFs& disk = c.machine(sick).disk();
  ASSERT_TRUE(disk.mkdir("/data/topics/unused"));
  c.sim.run_for(31s);
  disk.make_mount_point("/data/topics/unused");
  c.sim.run_for(31s);
  stall("/data/topics/unused");
  c.sim.run_for(10s);
  EXPECT_EQ(fault(0), disk_fault::kFailing);
}

TEST_P(StalledDisk, NodeThatMayHaveBeenReplaced_ConfirmsNoAckThatIsLost) {
  produce(well, used);
  c.sim.run_for(1s);
  const auto before = c.broker(sick).view()->topics.get("used");
  std::vector<api::LeasedMessage> held;
  for (std::uint32_t p = 0; p < kPartitions; ++p) {
    if (before->assignments[p].owner_node != cat("n", sick)) continue;
    const api::ConsumeRequest one{.topic = "used",
                                  .incarnation = used.incarnation,
                                  .partition = PartitionId(p),
                                  .max = 1,
                                  .visibility = 1h};
    held.push_back(c.on(sick, c.broker(sick).consume(one)).value().at(0));
  }
  ASSERT_EQ(held.size(), 2u);
  c.sim.run_for(2s);
  const auto settle = [&](int node, const api::LeasedMessage& job, SettleMode mode) {
    return c.on(node, c.broker(node).settle("used", used.incarnation, job.handle, mode));
  };
  stall("/");
  ASSERT_TRUE(settle(sick, held[0], SettleMode::extend));  // its write hangs
  for (const api::LeasedMessage& job : held) {
    ASSERT_TRUE(c.sim.run_until(
        [&] {
          return c.broker(well).view()->assignment("used", job.handle.partition)->owner_node !=
                 cat("n", sick);
        },
        10s));
    const bool confirmed = settle(sick, job, SettleMode::ack).has_value();
    EXPECT_NE(confirmed, settle(well, job, SettleMode::ack).has_value());
  }
}

TEST_P(StalledDisk, HandOverMeetsTheStall_ConfirmsNoAckThatIsLost) {
  produce(well, used);
  c.sim.run_for(1s);
  const auto owner_of = [&](PartitionId p) {
    return c.broker(well).view()->assignment("used", p)->owner_node;
  };
  PartitionId partition(0);
  while (owner_of(partition) != cat("n", sick)) partition = PartitionId(partition.value() + 1);
  const api::ConsumeRequest one{.topic = "used",
                                .incarnation = used.incarnation,
                                .partition = partition,
                                .max = 1,
                                .visibility = 1h};
  const api::LeasedMessage job = c.on(sick, c.broker(sick).consume(one)).value().at(0);
  c.sim.run_for(2s);
  const auto settle = [&](int node, SettleMode mode) {
    return c.on(node, c.broker(node).settle("used", used.incarnation, job.handle, mode));
  };
  const auto begin_move = [&] {
    ASSERT_TRUE(c.on(well, c.admin(well).start_move({{"used", partition}, cat("n", well), {}})));
    c.sim.run_for(200ms);
  };
  if (GetParam()) {  // only the metastore stalls, so the hand-over is proposed
    begin_move();
    stall("/data/metastore");
  } else {  // the hand-over gives up after the owner has resigned
    stall(c.running(sick).node.partitions().find_open({"used", partition})->directory);
    ASSERT_TRUE(settle(sick, SettleMode::extend));
    c.sim.run_for(800ms);
    begin_move();
    stall("/");
  }
  c.sim.run_for(3s);
  const bool confirmed = settle(sick, SettleMode::ack).has_value();
  ASSERT_TRUE(c.sim.run_until([&] { return owner_of(partition) != cat("n", sick); }, 20s));
  c.sim.run_for(2s);
  EXPECT_NE(confirmed, settle(well, SettleMode::ack).has_value());
}

TEST_P(StalledDisk, ReplacedOwner_ShowsNoMessageOfItsFormerPartitions) {
  produce(well, used);
  c.sim.run_for(1s);
  const metastore::TopicRowPtr before = c.broker(sick).view()->topics.get("used");
  const auto owned =
      std::ranges::count(before->assignments, cat("n", sick), &Assignment::owner_node);
  ASSERT_GT(owned, 0);
  stall("/");
  c.sim.run_for(12s);
  const auto page = c.on(sick, c.running(sick).node.queues().peek(before, {}));
  ASSERT_TRUE(page) << page.error().text();
  EXPECT_EQ(std::ssize(page.value().unavailable), owned);
}

TEST_P(StalledDisk, UnusedPartitionWithOneCopy_IsNotShownAsEmptyByItsFormerOwner) {
  ASSERT_TRUE(c.on(well, c.broker(well).create_topic(topic_spec("single", kPartitions))));
  c.sim.run_for(1s);
  const metastore::TopicRowPtr before = c.broker(sick).view()->topics.get("single");
  ASSERT_FALSE(before->topic.replicated());
  stall("/");
  produce(well, used);
  c.sim.run_for(12s);
  const auto page = c.on(sick, c.running(sick).node.queues().peek(before, {}));
  ASSERT_TRUE(page) << page.error().text();
  EXPECT_FALSE(page.value().unavailable.empty());
}

TEST_P(StalledDisk, OwnerResignsBeforeItNoticesTheStall_ShowsNoMessageOfThatPartition) {
  const metastore::TopicRowPtr before = c.broker(sick).view()->topics.get("used");
  PartitionId partition(0);
  const auto is_owner = [&] {
    return c.broker(well).view()->assignment("used", partition)->owner_node == cat("n", sick);
  };
  while (!is_owner()) partition = partition.next();
  stall("/");
  ASSERT_TRUE(c.on(well, c.broker(well).produce(message_for(used, partition, "job"))));
  ASSERT_TRUE(c.sim.run_until([&] { return !is_owner(); }, 20s));
  const auto page = c.on(sick, c.running(sick).node.queues().peek(before, {}));
  ASSERT_TRUE(page) << page.error().text();
  EXPECT_THAT(page.value().unavailable, ::testing::Contains(::testing::Key(partition)));
}

// A replica answers a new leader only after it has stored the new term.
TEST_P(StalledDisk, ElectionSilencesTheNodeBeforeItNoticesTheStall_ItServesNoFormerPartition) {
  produce(well, used);
  c.sim.run_for(1s);
  const auto store_of = [&](int node) -> metastore::Metastore& {
    return dynamic_cast<metastore::Metastore&>(c.running(node).node.metastore());
  };
  const metastore::TopicRowPtr before = c.broker(sick).view()->topics.get("used");
  PartitionId partition(0);
  const auto is_owner = [&] {
    return c.broker(well).view()->assignment("used", partition)->owner_node == cat("n", sick);
  };
  while (!is_owner()) partition = partition.next();
  int leader = 1;
  while (!store_of(leader).leader().is_self) ++leader;
  const int successor = leader == well ? 6 - sick - well : well;
  stall("/");
  (void)c.on(leader, store_of(leader).transfer_leadership(cat("n", successor), 1s));
  ASSERT_TRUE(c.sim.run_until([&] { return !is_owner(); }, 3s));
  const auto page = c.on(sick, c.running(sick).node.queues().peek(before, {}));
  ASSERT_TRUE(page) << page.error().text();
  EXPECT_THAT(page.value().unavailable, ::testing::Contains(::testing::Key(partition)));
  const api::ConsumeRequest one{.topic = "used",
                                .incarnation = used.incarnation,
                                .partition = partition,
                                .max = 1,
                                .visibility = 1h};
  EXPECT_FALSE(c.on(sick, c.broker(sick).consume(one)));
}

TEST_P(StalledDisk, DiskReturnsBeforeTheMetadataIsCurrent_TheNodeLeasesNothingOfItsOwn) {
  produce(well, used);
  c.sim.run_for(1s);
  sim::SimFs& disk = c.machine(sick).disk();
  disk.set_watch([&, end = c.sim.now() + 12s](sim::FsCall, const std::string& path) {
    const Nanos usual = path.starts_with("/data/metastore") ? 1s : 0s;
    disk.faults.sync_latency = std::max(usual, end - c.sim.now());
  });
  c.sim.run_for(11s);
  api::ConsumeRequest all{.topic = "used",
                          .incarnation = used.incarnation,
                          .partition = {},
                          .max = kPartitions,
                          .visibility = 1h};
  std::size_t leased = 0;
  for (int i = 0; i < 400; ++i, c.sim.run_for(100ms)) {
    const int node = i < 10 ? well : sick;
    if (const auto got = c.on(node, c.broker(node).consume(all))) leased += got.value().size();
  }
  EXPECT_EQ(leased, kPartitions);
  EXPECT_TRUE(c.broker(sick).readiness().ready);
}

TEST_P(StalledDisk, LeasesGrantedDuringTheStall_ReachTheSuccessor) {
  std::uint32_t p = 0;
  const auto owner = [&] {
    return c.broker(well).view()->assignment("used", PartitionId(p))->owner_node;
  };
  while (owner() != cat("n", sick)) ++p;
  for (int i = 0; i < 60; ++i)
    ASSERT_TRUE(c.on(well, c.broker(well).produce(message_for(used, PartitionId(p), cat(i)))));
  c.sim.run_for(1s);
  const auto take = [&](std::uint32_t max) {
    const api::ConsumeRequest request{.topic = "used",
                                      .incarnation = used.incarnation,
                                      .partition = PartitionId(p),
                                      .max = max,
                                      .visibility = 1h};
    const auto leased = c.on(well, c.broker(well).consume(request));
    return leased ? leased.value() : std::vector<api::LeasedMessage>();
  };
  stall("/");
  std::map<std::string, Nanos> leased_at;
  Nanos last{0};
  for (; owner() == cat("n", sick); c.sim.run_for(200ms)) {
    for (const api::LeasedMessage& job : take(1))
      last = leased_at[job.record.payload] = c.sim.now();
  }
  ASSERT_GT(leased_at.size(), 10U);
  c.sim.run_for(5s);
  const std::vector<api::LeasedMessage> rest = take(60);
  EXPECT_GE(rest.size() + leased_at.size(), 60U);
  for (const api::LeasedMessage& job : rest) {
    if (const auto again = leased_at.find(job.record.payload); again != leased_at.end())
      EXPECT_LT(last - again->second, 1500ms) << "job " << again->first;
  }
}

TEST_P(StalledDisk, OrderedConsumesThatItRefuses_LeaveNoLeaseAtTheSuccessor) {
  metastore::TopicSpec spec = topic_spec("steps", kPartitions);
  spec.replication_factor = 3;
  spec.ordering = {.window_ms = 60'000, .ordered = true};
  const Topic steps = c.on(well, c.broker(well).create_topic(spec)).value();
  std::uint32_t p = 0;
  while (c.broker(well).view()->assignment("steps", PartitionId(p))->owner_node != cat("n", sick))
    ++p;
  const auto job = std::make_shared<Message>(*message_for(steps, PartitionId(p), "job"));
  job->key = "key";
  job->id = MessageIdSource(3, 4).next(c.machine(well).clock().wall_millis());
  ASSERT_TRUE(c.on(well, c.broker(well).send({job})));
  c.sim.run_for(2s);
  const api::ConsumeRequest request{.topic = "steps",
                                    .incarnation = steps.incarnation,
                                    .partition = PartitionId(p),
                                    .visibility = 1h};
  stall("/");
  const auto refused = c.on(sick, c.broker(sick).consume(request));
  ASSERT_TRUE(!refused || refused.value().empty());
  c.sim.run_for(12s);
  EXPECT_EQ(c.on(well, c.broker(well).consume(request)).value().size(), 1U);
}

TEST_P(StalledDisk, NoFreeThread_AcceptedMessagesAreDeliveredAndTheNodeReturnsByItself) {
  produce(sick, unused);
  c.machine(sick).blocking().latency_min = 30s;
  c.sim.run_for(10s);
  EXPECT_EQ(fault(0), disk_fault::kFailing);
  expect_service(well, unused);
  c.machine(sick).blocking().latency_min = 0s;
  c.sim.run_for(30s);
  EXPECT_TRUE(c.all_ready());
  EXPECT_EQ(fault(0), "");
  expect_service(sick, used);
  for (const Assignment& row : c.broker(well).view()->topics.get("used")->assignments)
    EXPECT_EQ(row.in_sync.size(), 3u);
}

TEST_P(StalledDisk, AllNodesAtOnce_KeepTheirPartitions) {
  const auto before = c.broker(well).view()->topics.get("used");
  const Nanos end = c.sim.now() + 15s;
  for (; c.sim.now() < end; c.sim.run_for(50ms)) {
    for (int i = 1; i <= 3; ++i) c.machine(i).disk().faults.sync_latency = end - c.sim.now();
  }
  for (int i = 1; i <= 3; ++i) c.machine(i).disk().faults.sync_latency = 0s;
  c.sim.run_for(20s);
  EXPECT_TRUE(std::ranges::equal(before->assignments,
                                 c.broker(well).view()->topics.get("used")->assignments, {},
                                 &Assignment::owner_node, &Assignment::owner_node));
  expect_service(sick, used);
}

TEST_P(StalledDisk, SecondDisk_IsNamedAndTakesItsNodeOutOfService) {
  c.machine(sick).blocking().threads = 256;  // as the real pool grows
  stall("/volume");
  for (const Topic& topic : {used, unused}) produce(sick, topic);
  c.sim.run_for(10s);
  EXPECT_EQ(fault(0), disk_fault::kNodeFailing);
  EXPECT_EQ(fault(1), disk_fault::kFailing);
  EXPECT_FALSE(c.broker(sick).readiness().ready);
  for (const Topic& topic : {used, unused, create("new")}) expect_service(well, topic);
}

TEST_P(StalledDisk, SlowDiskOfAProcessThatOftenHangs_HasNoFault) {
  c.machine(sick).disk().faults.sync_latency = 500ms;
  for (int i = 0; i < 15; ++i) {
    produce(well, used);
    c.sim.run_for(700ms);
    c.machine(sick).pause();
    c.sim.run_for(7s);
    c.machine(sick).resume();
  }
  for (const auto& line : c.machine(sick).log().lines())
    EXPECT_EQ(line.text.find("it is stalled"), std::string::npos) << line.text;
}

}  // namespace
}  // namespace narad::node
