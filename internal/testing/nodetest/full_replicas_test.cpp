// A replicated partition gets out of full disks by itself. Node 2 owns it.
#include <utility>

#include "internal/storage/datadir/disk_reserve.h"
#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

constexpr std::uint64_t kReplicaDiskBytes = 64U << 20U;
constexpr std::size_t kLargeJobBytes = 100'000;
constexpr const char* kTailWithdrawn = "withdrew records that could not be committed";

// A member on a DiskReserve, as `narad serve` has it.
struct MemberWithReserve {
  MemberWithReserve(Env& plain, Config config, NodeOptions how)
      : reserve(plain.fs, {"/data"}, kReplicaDiskBytes / 32),
        env(with_fs(plain, reserve)),
        running(env, std::move(config), with_reserve(std::move(how))) {}
  NodeOptions with_reserve(NodeOptions how) {
    how.reserve = &reserve;
    return how;
  }
  datadir::DiskReserve reserve;
  Env env;
  Running running;
};

class FullReplicas : public QueueTest {
 protected:
  void begin_with_reserves(Ordering ordering) {
    for (int i = 1; i <= 3; ++i) {
      c.machine(i).disk().faults.capacity_bytes = kReplicaDiskBytes;
      c.machine(i).boot([i, how = options](Env& env) {
        const auto whole =
            std::make_shared<MemberWithReserve>(env, cluster_config(cat("n", i), 3), how);
        return std::shared_ptr<void>(whole, &whole->running);
      });
    }
    wait_until([&] { return c.all_ready(); });
    metastore::TopicSpec spec = topic_spec("orders", 1);
    spec.ordering = ordering;
    parent = c.on(1, c.broker(1).create_topic(spec)).value();
    place(parent, 2);
    replicate();
    set(parent, &metastore::TopicPatch::keep_acked, 3'600'000);
  }
  // Another program leaves that many bytes of the node's disk.
  void leave_free(int node, std::uint64_t bytes) {
    sim::SimFs& disk = c.machine(node).disk();
    const auto file = disk.open("/other", OpenMode::create);
    ASSERT_TRUE(file.value()->allocate(kReplicaDiskBytes - disk.used_bytes() - bytes));
    ASSERT_TRUE(file.value()->sync() && disk.sync_dir("/"));
  }
  // Another program fills the nodes' disks after the owner has admitted its next commit.
  void fill_during_commit(std::vector<int> nodes) {
    c.machine(2).disk().set_watch([this, nodes](sim::FsCall, const std::string& path) mutable {
      if (path.find("/orders/") == std::string::npos) return;
      for (const int node : std::exchange(nodes, {})) leave_free(node, 0);
    });
  }
  // Checks that the finished jobs have left the followers' disks. That frees less than a commit
  // must leave, so the disks grow too.
  void expect_freed_and_add_room() {
    for (const int node : {1, 3}) {
      sim::SimFs& disk = c.machine(node).disk();
      EXPECT_GT(disk.space("/").value().available, 10 * kLargeJobBytes) << node;
      disk.faults.capacity_bytes += kReplicaDiskBytes / 10;
    }
  }
  // Returns the next jobs, each with a key of its own.
  std::vector<MessagePtr> large_jobs(int count) {
    const UnixMillis now = c.machine(1).clock().wall_millis();
    std::vector<MessagePtr> jobs;
    for (; count > 0; --count, ++produced) {
      jobs.push_back(std::make_shared<const Message>(
          Message{parent.incarnation, parent.name, PartitionId(0), cat("k", produced), now,
                  cat(produced, std::string(kLargeJobBytes, ' ')), job_ids_.next(now), ""}));
    }
    return jobs;
  }
  bool submit(int count) { return commit(large_jobs(count)); }
  // Commits as a dispatcher does, so a repeat is stored once.
  bool commit(const std::vector<MessagePtr>& jobs, CommitStep step = CommitStep::produce) {
    const RaftIndex version = c.broker(2).view()->assignment("orders", PartitionId(0))->changed_at;
    CommitBatch batch{parent.incarnation, version, OriginId(77), false, {}};
    batch.step = step;
    for (const MessagePtr& job : jobs)
      batch.records.push_back({Sequence(std::stoul(std::string(job->payload)) + 1), job});
    auto& target = dynamic_cast<dispatch::CommitTarget&>(c.broker(2));
    return c.on(2, target.commit({parent.name, PartitionId(0)}, std::move(batch))).has_value();
  }
  // Commits 20 jobs, and has the owner write 5 for which its followers have no space.
  void leave_a_tail(Ordering ordering) {
    begin_with_reserves(ordering);
    // The size of the owner's disk at the opening limits that of the segments.
    c.machine(2).disk().faults.capacity_bytes = disk_bytes_at_opening;
    for (int i = 0; i < 4; ++i) ASSERT_TRUE(submit(5));
    c.machine(2).disk().faults.capacity_bytes = kReplicaDiskBytes;
    c.sim.run_for(2s);
    fill_during_commit({1, 3});
    tail = large_jobs(5);
    for (int attempt = 0; attempt < 3; ++attempt) {
      ASSERT_FALSE(commit(tail));
      c.sim.run_for(5s);
    }
    ASSERT_EQ(owner_of(c, parent), 2);
  }
  std::set<int> finish_all() {
    std::set<int> done;
    for (auto jobs = take(parent); !jobs.empty(); jobs = take(parent)) {
      for (const api::LeasedMessage& job : jobs) {
        EXPECT_TRUE(settle(parent, job, SettleMode::ack));
        done.insert(std::stoi(job.record.payload));
      }
    }
    return done;
  }

  static constexpr Ordering kOrderedJobs{.window_ms = 60'000, .ordered = true};
  std::vector<MessagePtr> tail;
  std::uint64_t disk_bytes_at_opening = kReplicaDiskBytes;

 private:
  MessageIdSource job_ids_{3, 4};
};

TEST_F(FullReplicas, OrderedTopic_IsRefusedAtTheLastFivePercent) {
  begin_with_reserves(kOrderedJobs);
  leave_free(1, kReplicaDiskBytes / 20 + 10 * kLargeJobBytes);
  Result<std::vector<Placement>> sent = std::vector<Placement>();
  while (sent && produced < 20) sent = c.on(1, c.broker(1).send(large_jobs(1)));
  ASSERT_FALSE(sent);
  EXPECT_EQ(sent.error().code(), Errc::unavailable);
  EXPECT_THAT(sent.error().text(), HasSubstr("the last 5 % are kept free"));
  EXPECT_EQ(finish_all().size(), produced - 1);
  c.sim.run_for(70s);
  EXPECT_TRUE(c.on(1, c.broker(1).send(large_jobs(1))));
}

TEST_F(FullReplicas, FollowersFillUpFirst_KeepTheRoomThatFreeingNeeds) {
  begin_with_reserves({});
  for (const int node : {1, 3}) leave_free(node, kReplicaDiskBytes / 16);
  while (produced < 60 && submit(1)) c.sim.run_for(100ms);
  for (const int node : {1, 3})
    EXPECT_GT(c.machine(node).disk().space("/").value().available, kReplicaDiskBytes / 50);
  ASSERT_TRUE(c.machine(3).disk().remove("/other"));
  EXPECT_TRUE(submit(1));
}

TEST_F(FullReplicas, FollowerThatIsNotNeeded_KeepsRoomForARedriveAndUsesItWhenItIsNeeded) {
  begin_with_reserves({});
  leave_free(1, kReplicaDiskBytes / 16);
  leave_free(3, kReplicaDiskBytes / 11);  // nearly full, but it can take node 1's place
  c.sim.run_for(20s);
  const auto in_sync = [&] {
    return c.broker(2).view()->assignment("orders", PartitionId(0))->in_sync.size();
  };
  const auto available = [&] { return c.machine(1).disk().space("/").value().available; };
  while (in_sync() == 3 && produced < 60) {
    ASSERT_TRUE(submit(1));
    c.sim.run_for(100ms);
  }
  for (int i = 0; i < 3; ++i, c.sim.run_for(5s)) ASSERT_TRUE(submit(1));
  EXPECT_EQ(in_sync(), 2U);
  EXPECT_GT(available(), kReplicaDiskBytes / 40);
  c.machine(3).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(1min);
  const Assignment row = *c.broker(2).view()->assignment("orders", PartitionId(0));
  EXPECT_TRUE(row.is_in_sync(*row.replica_on("n1")));
  EXPECT_EQ(finish_all().size(), produced);
}

TEST_F(FullReplicas, EquallyFullFollowers_BothTakeTheCommitsThatUseTheLastRoom) {
  begin_with_reserves({});
  for (const int node : {1, 3}) leave_free(node, kReplicaDiskBytes / 25);
  while (produced < 60 && commit(large_jobs(1), CommitStep::redrive)) c.sim.run_for(100ms);
  EXPECT_LT(c.machine(1).disk().space("/").value().available, kReplicaDiskBytes / 40);
  const Assignment row = *c.broker(2).view()->assignment("orders", PartitionId(0));
  EXPECT_EQ(row.in_sync.size(), 3U);
}

TEST_F(FullReplicas, OwnerAndOneFollowerLackRoom_NoHandOverUntilTheOthersCanCommit) {
  begin_with_reserves({});
  ASSERT_TRUE(submit(1));
  for (const int node : {1, 2}) leave_free(node, kReplicaDiskBytes / 55);
  c.sim.run_for(2s);
  for (int attempt = 0; attempt < 3; ++attempt, c.sim.run_for(3s)) ASSERT_FALSE(submit(1));
  EXPECT_EQ(owner_of(c, parent), 2);
  ASSERT_TRUE(c.machine(1).disk().remove("/other"));
  ASSERT_FALSE(submit(1));
  c.sim.run_for(3s);
  EXPECT_NE(owner_of(c, parent), 2);
}

TEST_F(FullReplicas, FollowersLackSpace_OrderedTopicIsConsumedAndThenTakesMessagesAgain) {
  leave_a_tail(kOrderedJobs);
  EXPECT_EQ(finish_all().size(), 20U);
  c.sim.run_for(100s);
  expect_freed_and_add_room();
  EXPECT_TRUE(submit(5));
}

TEST_F(FullReplicas, FollowersLackSpace_PurgeSucceeds) {
  leave_a_tail(kOrderedJobs);
  const auto purged = c.on(1, queues().purge(row_of(parent), {}));
  ASSERT_TRUE(purged) << purged.error().text();
  EXPECT_TRUE(take(parent).empty());
}

TEST_F(FullReplicas, FollowersLackSpace_OwnerRestartsAndServes) {
  leave_a_tail(kOrderedJobs);
  restart(2, true);
  c.sim.run_for(15s);
  EXPECT_EQ(finish_all().size(), 20U);
}

TEST_F(FullReplicas, FollowersLackSpace_AllStopWithTheOwnerLastAndServeAgain) {
  leave_a_tail(kOrderedJobs);
  for (const int node : {1, 3, 2}) {
    c.running(node).tasks.spawn("stop", c.running(node).node.stop());
    c.sim.run_for(15s);
    c.machine(node).kill(sim::Machine::Kill::process_exit);
  }
  for (const int node : {1, 2, 3}) c.machine(node).boot();
  c.sim.run_for(15s);
  EXPECT_EQ(finish_all().size(), 20U);
}

TEST_F(FullReplicas, FullFollowersAreDownDuringACommit_AllStopAndServeAgain) {
  begin_with_reserves(kOrderedJobs);
  ASSERT_TRUE(submit(10));
  c.sim.run_for(2s);
  for (const int node : {1, 3}) leave_free(node, 0);
  for (const int node : {1, 3}) {
    c.machine(node).kill(sim::Machine::Kill::process_exit);
    c.sim.run_for(15s);
  }
  ASSERT_FALSE(submit(5));
  c.running(2).tasks.spawn("stop", c.running(2).node.stop());
  c.sim.run_for(15s);
  c.machine(2).kill(sim::Machine::Kill::process_exit);
  EXPECT_EQ(c.machine(2).log().count(kTailWithdrawn), 1U);
  for (const int node : {1, 2, 3}) c.machine(node).boot();
  c.sim.run_for(15s);
  EXPECT_EQ(finish_all().size(), 10U);
}

TEST_F(FullReplicas, OneOfThreeRequiredReplicasIsFull_OwnerCrashesAndTheTopicIsConsumed) {
  begin_with_reserves(kOrderedJobs);
  set(parent, &metastore::TopicPatch::min_in_sync, 3U);
  ASSERT_TRUE(submit(10));
  c.sim.run_for(2s);
  fill_during_commit({1});
  for (int attempt = 0; attempt < 3; ++attempt, c.sim.run_for(5s)) ASSERT_FALSE(submit(5));
  restart(2, false);
  c.sim.run_for(20s);
  const RaftIndex epoch = row(parent).owner_epoch;
  c.sim.run_for(10s);
  EXPECT_EQ(row(parent).owner_epoch, epoch);
  EXPECT_EQ(finish_all().size(), 10U);
}

TEST_F(FullReplicas, EveryDiskIsFull_AFollowerTakesOver) {
  begin_with_reserves(kOrderedJobs);
  ASSERT_TRUE(submit(10));
  for (int node = 1; node <= 3; ++node) leave_free(node, 0);
  c.sim.run_for(20s);
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(10s);
  EXPECT_NE(owner_of(c, parent), 2);
  EXPECT_EQ(finish_all().size(), 10U);
}

TEST_F(FullReplicas, FollowersLackSpace_OwnerCrashesAndServes) {
  leave_a_tail(kOrderedJobs);
  restart(2, false);
  c.sim.run_for(15s);
  EXPECT_EQ(finish_all().size(), 20U);
  c.sim.run_for(100s);
  expect_freed_and_add_room();
  EXPECT_TRUE(commit(tail));
  EXPECT_EQ(finish_all(), (std::set{20, 21, 22, 23, 24}));
}

// A follower's disk may have been restored to an earlier state while it was down.
TEST_F(FullReplicas, FollowersRestartToo_OwnerKeepsItsTailAndOneTakesItFromItsReserve) {
  leave_a_tail(kOrderedJobs);
  const std::size_t withdrawals = c.machine(2).log().count(kTailWithdrawn);
  restart(2, false, [&] {
    // A power cut would drop the unsynced files of the reserve, and so free space.
    for (const int node : {1, 3}) c.machine(node).kill(sim::Machine::Kill::process_exit);
    for (const int node : {1, 3}) c.machine(node).boot();
  });
  c.sim.run_for(30s);
  EXPECT_LE(c.machine(2).log().count(kTailWithdrawn), withdrawals);
  EXPECT_EQ(finish_all().size(), 25U);
  c.sim.run_for(2min);
  expect_freed_and_add_room();
  EXPECT_TRUE(submit(5));
  EXPECT_EQ(row(parent).in_sync.size(), 3U);
}

TEST_F(FullReplicas, FollowersLackSpace_AcksFreeTheSegmentAndTheTailIsCommitted) {
  disk_bytes_at_opening = 8 * kReplicaDiskBytes;  // one segment takes the tail too
  leave_a_tail({});
  EXPECT_EQ(c.machine(2).log().count(kTailWithdrawn), 1U);
  EXPECT_EQ(finish_all().size(), 20U);
  c.sim.run_for(30s);
  expect_freed_and_add_room();
  EXPECT_TRUE(commit(tail));
  EXPECT_EQ(finish_all(), (std::set{20, 21, 22, 23, 24}));
  EXPECT_EQ(row(parent).in_sync.size(), 3U);
}

TEST_F(FullReplicas, TailBeginsASegment_FollowersSealAndFreeThePreviousOne) {
  options.log.segment_bytes = 22 * kLargeJobBytes;
  leave_a_tail({});
  EXPECT_EQ(c.machine(2).log().count(kTailWithdrawn), 0U);
  EXPECT_EQ(finish_all().size(), 20U);
  c.sim.run_for(30s);
  expect_freed_and_add_room();
  EXPECT_TRUE(commit(tail));
  EXPECT_EQ(finish_all(), (std::set{20, 21, 22, 23, 24}));
}

TEST_F(FullReplicas, OnlyTheOwnerIsFull_ItsYoungestLeasesGoOnAtItsSuccessor) {
  begin_with_reserves({});
  ASSERT_TRUE(submit(2));
  c.sim.run_for(2s);
  const auto jobs = take(parent);
  ASSERT_EQ(jobs.size(), 2U);
  ASSERT_TRUE(settle(parent, jobs[0], SettleMode::ack));
  leave_free(2, 0);
  ASSERT_FALSE(submit(5));
  c.sim.run_for(3s);
  ASSERT_NE(owner_of(c, parent), 2);
  EXPECT_THAT(take(parent), ::testing::IsEmpty());
  EXPECT_TRUE(settle(parent, jobs[1], SettleMode::ack));
  EXPECT_EQ(c.machine(2).log().count("handing a partition over to another replica"), 1U);
}

TEST_F(FullReplicas, EveryDiskIsFull_CommitsThatFailStopNoConsumer) {
  begin_with_reserves(kOrderedJobs);
  ASSERT_TRUE(submit(10));
  for (int node = 1; node <= 3; ++node) leave_free(node, 0);
  for (int i = 0; i < 10; ++i) {
    ASSERT_FALSE(submit(1));
    const auto jobs = take(parent, 1);
    ASSERT_EQ(jobs.size(), 1U) << i;
    ASSERT_TRUE(settle(parent, jobs.front(), SettleMode::ack));
  }
}

}  // namespace
}  // namespace narad::node
