// Tests quorum recovery with whole nodes on simulated machines.
#include "internal/offline/quorum_recovery/quorum.h"

#include <gmock/gmock.h>

#include "internal/cluster/metastore/storage/storage.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/datadir/identity_file.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::quorum_recovery {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using Kill = sim::Machine::Kill;

Result<std::optional<Recovered>> recover_disk(sim::SimFs& disk, std::uint64_t seed) {
  sim::Rng random(seed);
  return recover_quorum(disk, random, {"/data"});
}

// Returns the content of every file whose path contains `part`, except the lock.
std::map<std::string, Bytes> files_of(const sim::SimFs& disk, std::string_view part) {
  std::map<std::string, Bytes> files;
  for (const std::string& path : disk.all_paths()) {
    if (path.find(part) == path.npos || path.ends_with("LOCK")) continue;
    files[path] = disk.seen_bytes(path).value_or(Bytes());
  }
  return files;
}

class Quorum : public ::testing::Test {
 protected:
  // Starts `count` nodes, and gives each a partition of `orders` with three messages.
  void start(int count, std::uint64_t feature_level = kSupportedFeatureLevel) {
    nodes = count;
    for (int i = 4; i <= count; ++i) {
      c.machines.push_back(std::make_unique<sim::Machine>(c.sim, c.net, i - 1, cat("n", i)));
    }
    for (int i = 1; i <= count; ++i) boot(i, feature_level);
    ASSERT_TRUE(until([&] { return ready_count() == count; }));
    const auto partitions = static_cast<std::uint32_t>(count);
    orders = c.on(1, c.broker(1).create_topic(node::topic_spec("orders", partitions))).value();
    for (std::uint32_t p = 0; p < partitions; ++p) {
      const int owner = node::owner_of(c, orders, p);
      partition_of[owner] = p;
      stored[owner] = node::produce_some(c, orders, p, 3);
    }
    ASSERT_EQ(stored.size(), partitions);
  }
  void boot(int i, std::uint64_t feature_level = kSupportedFeatureLevel) {
    node::NodeOptions options = node::Running::options();
    options.release.feature_level = feature_level;
    const Config config = node::cluster_config(cat("n", i), nodes);
    c.machine(i).boot(
        [=](Env& env) { return std::make_shared<node::Running>(env, config, options); });
  }
  void lose(int i) {
    c.machine(i).kill(Kill::power_cut);
    c.machine(i).disk().wipe();
  }
  // Stops the node, recovers it and starts it again.
  Recovered recover(int i) {
    c.machine(i).kill(Kill::process_exit);
    const auto outcome = recover_disk(c.machine(i).disk(), ++recoveries);
    NARAD_ASSERT(outcome.has_value(), outcome.error().text());
    boot(i);
    EXPECT_TRUE(until([&] { return serves(i); }));
    metastore::check_invariants(*c.broker(i).view());
    return *outcome.value();
  }
  void rejoin_with_data(int i) {
    c.sim.run_for(1s);  // the disk is frozen until the exited process is torn down
    ASSERT_TRUE(c.machine(i).disk().rename("/data/metastore", "/old-metastore"));
    boot(i);
    ASSERT_TRUE(until([&] { return serves(i); })) << troubles(i);
  }

  bool until(const std::function<bool()>& done) { return c.sim.run_until(done, 2min); }
  bool serves(int i) {
    return c.machine(i).up() && c.running(i).outcome && c.broker(i).readiness().ready;
  }
  int ready_count() {
    int count = 0;
    for (int i = 1; i <= nodes; ++i) count += c.ready(i) ? 1 : 0;
    return count;
  }
  bool stopped_as_former_member(int i) {
    const auto& exit = c.machine(i).last_exit();
    return !c.machine(i).up() && exit && exit->code == kExitRemoved;
  }
  std::string troubles(int i) {
    return ::testing::PrintToString(c.broker(i).readiness().waiting_for);
  }
  std::string voters(int i) {
    std::string ids;
    for (const auto& [id, role] : c.admin(i).cluster_info().roles) {
      if (role != "non-voter") ids += id;
    }
    return ids;
  }
  bool takes_changes(int i) {
    return c.on(i, c.broker(i).create_topic(node::topic_spec(cat("new-", ++topics), 3)))
        .has_value();
  }

  node::Cluster c{1};
  int nodes = 0, topics = 0;
  std::uint64_t recoveries = 0;
  Topic orders;
  std::map<int, std::uint32_t> partition_of;
  std::map<int, std::set<std::string>> stored;
};

TEST_F(Quorum, TwoOfThreeLost_WaitingReplacementsBecomeVotersAndReportTheirPartitions) {
  start(3);
  const std::string former = c.cluster(1);
  for (int i : {2, 3}) lose(i);
  for (int i : {2, 3}) boot(i);
  c.sim.run_for(10s);
  for (int i : {1, 2, 3}) {
    EXPECT_THAT(troubles(i), HasSubstr("without their metadata (n2, n3)")) << i;
    EXPECT_THAT(troubles(i), HasSubstr("narad recover quorum")) << i;
  }
  const Recovered recovered = recover(1);
  EXPECT_THAT(
      describe(recovered.plan),
      HasSubstr(
          cat("n2 loses its vote, and has the only copy of 1 partition with messages:\n    orders/",
              partition_of[2])));
  EXPECT_EQ(recovered.backup, "/data/before-recovery/" + former);
  ASSERT_TRUE(until([&] { return voters(1) == "n1n2n3" && serves(2) && serves(3); }));
  EXPECT_EQ(c.cluster(3), to_hex16(recovered.cluster_id));
  EXPECT_NE(c.cluster(3), former);
  EXPECT_TRUE(takes_changes(2));
  EXPECT_EQ(node::consume_all(c, 1, orders), stored[1]);
  EXPECT_TRUE(until([&] { return troubles(2).find("orders/") != std::string::npos; }));
}

TEST_F(Quorum, PassingOutage_IsNotAnsweredWithTheCommandForAMinute) {
  start(3);
  for (int i : {2, 3}) c.machine(i).kill(Kill::power_cut);
  c.sim.run_for(50s);
  EXPECT_THAT(troubles(1), Not(HasSubstr("recover")));
  c.sim.run_for(20s);
  EXPECT_THAT(troubles(1), HasSubstr("permanently lost, use narad recover quorum"));
  boot(2);
  EXPECT_TRUE(until([&] { return c.ready(1); })) << troubles(1);
}

TEST_F(Quorum, FormerMajorityWithNewerMetadata_StopsAndRejoinsWithoutLosingARecord) {
  start(3);
  // The survivor sees a move begin, and misses its flip, later records and a new topic.
  metastore::MoveRequest move;
  move.partition = {"orders", PartitionId(partition_of[2])};
  move.to = "n3";
  ASSERT_TRUE(c.on(1, c.admin(1).start_move(move)));
  c.machine(1).kill(Kill::process_exit);
  const auto row = [&] {
    return *c.broker(2).view()->assignment("orders", move.partition.partition);
  };
  ASSERT_TRUE(until([&] { return row().owner_node == "n3"; }));
  const Topic later = c.on(2, c.broker(2).create_topic(node::topic_spec("later", 3))).value();
  for (std::uint32_t p = 0; p < 3; ++p) {
    ASSERT_TRUE(c.on(2, c.broker(2).produce(node::message_for(later, PartitionId(p), "unknown"))));
  }
  ASSERT_TRUE(c.on(2, c.broker(2).produce(
                          node::message_for(orders, move.partition.partition, "after the flip"))));
  c.sim.run_for(5s);
  const RaftIndex used_by_them = c.broker(2).view()->applied;

  const Recovered recovered = recover(1);
  EXPECT_EQ(recovered.plan.cancelled_moves.size(), 1u);
  ASSERT_TRUE(until([&] { return stopped_as_former_member(2) && stopped_as_former_member(3); }));
  EXPECT_THAT(c.machine(2).last_exit()->why, HasSubstr("move /data/metastore out of"));
  EXPECT_EQ(voters(1), "n1");
  EXPECT_FALSE(c.broker(1).view()->topics.contains("later"));
  EXPECT_GT(c.broker(1).view()->applied, used_by_them.plus(kIndexGap / 2));

  const auto copies_of = [&](std::string_view payload) {
    int count = 0;
    for (int i : {2, 3}) {
      for (const auto& [path, bytes] : files_of(c.machine(i).disk(), "/p0000")) {
        count += as_chars(bytes).find(payload) != std::string_view::npos ? 1 : 0;
      }
    }
    return count;
  };
  const int unknown = copies_of("unknown");
  ASSERT_GT(unknown, 0);
  for (int i : {2, 3}) rejoin_with_data(i);
  c.sim.run_for(2min);
  EXPECT_EQ(voters(1), "n1n2n3");
  EXPECT_EQ(copies_of("unknown"), unknown);
  EXPECT_EQ(copies_of("after the flip"), 1);
  // The former majority had swept the old copies. The only ones are now on nodes that do not own
  // them, and must stay there for a salvage.
  EXPECT_THAT(troubles(2), HasSubstr("data_missing"));
  for (int i : {2, 3}) {
    for (const std::string& payload : stored[i]) EXPECT_EQ(copies_of(payload), 1) << payload;
  }
  EXPECT_THAT(node::consume_all(c, 1, orders), ::testing::IsSupersetOf(stored[1]));
}

TEST_F(Quorum, ThreeOfFiveLost_TheOtherSurvivorKeepsItsWalAndTheDeadAreDecommissioned) {
  start(5);
  for (int i : {1, 4, 5}) lose(i);
  c.machine(2).kill(Kill::power_cut);
  const PartitionId at_n2(partition_of[2]);
  ASSERT_TRUE(c.on(3, c.broker(3).produce(node::message_for(orders, at_n2, "in the WAL"))));
  c.machine(3).kill(Kill::power_cut);
  recover(2);
  const auto before = files_of(c.machine(3).disk(), "/topics/");
  boot(3);
  ASSERT_TRUE(until([&] { return stopped_as_former_member(3); }));
  EXPECT_EQ(files_of(c.machine(3).disk(), "/topics/"), before);
  rejoin_with_data(3);
  c.sim.run_for(10s);
  std::set<std::string> expected = stored[2];
  expected.merge(stored[3]);
  expected.insert("in the WAL");
  EXPECT_EQ(node::consume_all(c, 2, orders), expected);

  ASSERT_TRUE(c.on(2, c.broker(2).delete_topic("orders")));
  for (const char* id : {"n1", "n4", "n5"}) {
    EXPECT_TRUE(c.on(2, c.admin(2).decommission(id, true)).value().accepted) << id;
  }
  EXPECT_TRUE(until([&] { return c.broker(2).view()->members.size() == 2; }));
}

TEST_F(Quorum, NonVoterAtAnOlderLevel_IsRecoveredAndSoIsItsSuccessor) {
  start(4, kOldestServedLevel);
  ASSERT_EQ(voters(4), "n1n2n3");
  for (int i : {1, 2}) lose(i);
  c.machine(3).kill(Kill::power_cut);
  EXPECT_EQ(recover(4).plan.feature_level_before, kOldestServedLevel);
  EXPECT_EQ(c.broker(4).view()->feature_level, kSupportedFeatureLevel);
  for (int i : {1, 2}) boot(i);
  ASSERT_TRUE(until([&] { return voters(4) == "n1n2n4"; }));
  c.sim.run_for(5s);

  // n1 never belonged to the first cluster with this disk, but it still stops a member of it.
  for (int i : {2, 4}) lose(i);
  recover(1);
  EXPECT_TRUE(takes_changes(1));
  boot(3);
  ASSERT_TRUE(until([&] { return stopped_as_former_member(3); }));
  rejoin_with_data(3);
  EXPECT_EQ(node::consume_all(c, 3, orders), stored[3]);
}

TEST_F(Quorum, MetastoreFromBeforeTheRecovery_DoesNotStart) {
  start(3);
  for (int i : {2, 3}) lose(i);
  c.machine(1).kill(Kill::process_exit);
  const auto before = files_of(c.machine(1).disk(), "/data/metastore/");
  const Recovered recovered = recover(1);
  c.machine(1).kill(Kill::process_exit);
  ASSERT_TRUE(c.machine(1).disk().rename("/data/metastore", "/recovered"));
  ASSERT_TRUE(c.machine(1).disk().rename(recovered.backup + "/metastore", "/data/metastore"));
  EXPECT_EQ(files_of(c.machine(1).disk(), "/data/metastore/"), before);
  boot(1);
  ASSERT_TRUE(until([&] { return c.running(1).outcome.has_value(); }));
  ASSERT_FALSE(*c.running(1).outcome);
  EXPECT_THAT(c.running(1).outcome->error().text(), HasSubstr("interrupted on this node, run it"));
  recover(1);
  EXPECT_TRUE(takes_changes(1));
}

TEST_F(Quorum, RefusedOrDeclined_ChangesNothing) {
  start(3);
  sim::SimFs& disk = c.machine(1).disk();
  EXPECT_THAT(recover_disk(disk, 1).error().text(), HasSubstr("is in use by"));
  c.machine(1).kill(Kill::power_cut);
  const auto before = files_of(disk, "/");
  sim::Rng random(1);
  const auto decline = [](const QuorumPlan&) { return false; };
  EXPECT_FALSE(recover_quorum(disk, random, {"/data", UnixMillis(0), decline}).value());
  EXPECT_EQ(recover_quorum(disk, random, {"/data/topics"}).error().code(), Errc::not_found);
  EXPECT_EQ(files_of(disk, "/"), before);

  ASSERT_TRUE(disk.corrupt("/data/metastore/CURRENT", 0, std::byte{1}));
  EXPECT_EQ(recover_disk(disk, 1).error().code(), Errc::data_loss);
  ASSERT_TRUE(disk.rename("/data/metastore", "/away"));
  EXPECT_THAT(recover_disk(disk, 1).error().text(), HasSubstr("n1 has no metadata"));
}

// Opens the directory as a starting node does, and returns "before", "recovered" or "refused".
std::string standing_of(const sim::SimFs& original, const std::string& former) {
  const auto disk = original.clone();
  const auto identity = datadir::decode_identity(*disk->seen_bytes("/data/node.json")).value();
  auto storage = metastore::open_storage(*disk, "/data/metastore", {"n1", raft::ReplicaId(1)});
  if (!storage) return storage.error().text();
  const raft::StartState& start = storage.value().start;
  raft::Options options;
  options.self = storage.value().log->replica();
  options.node = "n1";
  if (auto core = raft::Core::create(options, start); !core) return core.error().text();
  const metastore::State& state = storage.value().state;
  if (!state.topics.contains("orders")) return "the topic is lost";
  if (state.cluster_id != to_hex16(identity.cluster_id)) {
    const auto listed =
        std::ranges::count(identity.former_clusters, *parse_hex16(state.cluster_id));
    return listed == 1 ? "refused" : "the cluster ids differ";
  }
  const bool alone = start.snapshot.configuration.members().size() == 1;
  if (alone != (state.cluster_id != former)) return "the voters do not fit the cluster id";
  return alone ? "recovered" : "before";
}

#ifdef NDEBUG
constexpr std::uint64_t kStep = 1;
#else
constexpr std::uint64_t kStep = 7;
#endif

TEST_F(Quorum, CrashAtAnyDiskCall_LeavesANodeThatIsAsBeforeOrCanBeRecovered) {
  start(3);
  const std::string former = c.cluster(1);
  c.machine(1).kill(Kill::process_exit);
  const sim::SimFs& original = c.machine(1).disk();
  const auto stable = original.clone();
  {  // A start makes the stored state durable, so that a later power cut cannot take it back.
    ASSERT_TRUE(metastore::open_storage(*stable, "/data/metastore", {"n1", raft::ReplicaId(1)}));
  }
  std::set<std::string> seen;
  for (std::uint64_t call = 1;; call += kStep) {
    const auto disk = stable->clone();
    disk->reseed(call);
    disk->cut_power_at(disk->ops() + call, {}, sim::SimFs::Cut::during_call);
    (void)recover_disk(*disk, 1);
    if (!disk->frozen()) break;
    const auto killed = disk->clone();
    killed->process_restart();
    disk->power_cycle();
    for (sim::SimFs* crashed : {disk.get(), killed.get()}) {
      seen.insert(standing_of(*crashed, former));
      const auto again = recover_disk(*crashed, 2);
      ASSERT_TRUE(again) << call << ": " << again.error().text();
      crashed->power_cycle();
      ASSERT_EQ(standing_of(*crashed, former), "recovered") << call;
      ASSERT_EQ(crashed->seen_bytes(cat("/data/before-recovery/", former, "/node.json")),
                original.seen_bytes("/data/node.json"));
    }
  }
  EXPECT_THAT(seen, ElementsAre("before", "recovered", "refused"));
}

// A log in which n1 and n2 are members and topic `t` exists, followed by uncommitted `commands`.
raft::StartState log_ending_with(const std::vector<metastore::Command>& commands) {
  std::vector<metastore::Command> all{metastore::BootstrapCluster{to_hex16(1)}};
  for (const char* id : {"n1", "n2"}) {
    metastore::RegisterMember member;
    member.id = id;
    member.disks = {"d"};
    all.emplace_back(std::move(member));
  }
  metastore::CreateTopic create;
  create.name = "t";
  create.partitions = 3;
  create.max_in_flight_per_partition = create.max_acked_ahead_per_partition = 1;
  create.incarnation = Incarnation(7);
  all.emplace_back(std::move(create));
  raft::StartState log;
  log.hard_state.commit = RaftIndex(all.size());
  all.insert(all.end(), commands.begin(), commands.end());
  for (const metastore::Command& command : all) {
    raft::Entry& entry = log.entries.emplace_back();
    entry.index = RaftIndex(log.entries.size());
    entry.term = raft::Term(2);
    entry.kind = raft::EntryKind::command;
    entry.payload = raft::payload_of(metastore::encode(command));
  }
  return log;
}

TEST(QuorumPlan, UncommittedEntries_AreAppliedUnlessTheyWouldDeleteMessages) {
  metastore::UpdateTopic shorter, wider;
  shorter.name = wider.name = "t";
  shorter.incarnation = wider.incarnation = Incarnation(7);
  shorter.retention_ms = kRetentionMillisMin;
  wider.partitions = 4;
  raft::StartState log =
      log_ending_with({shorter, wider, metastore::DeleteTopic{"t", Incarnation(7)}});
  metastore::State state;
  const QuorumPlan plan = plan_quorum_recovery(state, log, "n1", 2, UnixMillis(0)).value();
  EXPECT_EQ(plan.skipped_changes.size(), 2u);
  EXPECT_THAT(describe(plan), HasSubstr("ends at term 2, index 7 (committed up to index 4)"));
  ASSERT_TRUE(state.topics.contains("t"));
  EXPECT_EQ(state.topics.find("t")->topic.partitions, 4u);
  EXPECT_EQ(state.topics.find("t")->topic.retention_ms, 0);

  log.hard_state.commit = RaftIndex(7);
  state = {};
  EXPECT_THAT(plan_quorum_recovery(state, log, "n1", 2, UnixMillis(0)).value().skipped_changes,
              IsEmpty());
  EXPECT_TRUE(state.was_deleted("t", Incarnation(7)));
}

TEST(QuorumPlan, LogOfTheFirstLevel_IsConvertedAsByAnyRaise) {
  const PartitionId p(0);
  metastore::State before;
  (void)plan_quorum_recovery(before, log_ending_with({}), "n1", 2, UnixMillis(0));
  const std::string owner = before.assignment("t", p)->owner_node;
  const std::string survivor = owner == "n1" ? "n2" : "n1";
  const raft::StartState log =
      log_ending_with({metastore::MarkUsed{"t", Incarnation(7), p, owner, "d"},
                       metastore::SetTarget{"t", Incarnation(7), p, owner, RaftIndex(0), survivor,
                                            "d", "operator"}});
  metastore::State state;
  ASSERT_TRUE(plan_quorum_recovery(state, log, survivor, 2, UnixMillis(0)));
  EXPECT_EQ(state.feature_level, kSupportedFeatureLevel);
  EXPECT_TRUE(state.assignment("t", p)->pin_on_arrival);
}

TEST(QuorumPlan, UncommittedChangesOfARemoteLog_AreAppliedUnlessRecordsExpire) {
  const PartitionId p(0);
  const RemoteLog uploaded{.end = Offset(10), .last = 1, .segments = 1, .bytes = 100};
  const RemoteLog expired{.version = RaftIndex(7), .start = Offset(10), .end = Offset(10)};
  const raft::StartState log = log_ending_with(
      {metastore::SetStoreId{5}, metastore::MarkUsed{"t", Incarnation(7), p, "n1", "d"},
       metastore::SetRemoteLog{"t", Incarnation(7), p, RaftIndex(0), 0, uploaded},
       metastore::SetRemoteLog{"t", Incarnation(7), p, RaftIndex(0), 0, expired}});
  metastore::State state;
  const QuorumPlan plan = plan_quorum_recovery(state, log, "n1", 2, UnixMillis(0)).value();
  EXPECT_THAT(plan.skipped_changes, ::testing::ElementsAre("the expiry of records of t/0"));
  EXPECT_EQ(state.assignment("t", p)->remote.start, Offset(0));
  EXPECT_EQ(state.assignment("t", p)->remote.end, Offset(10));
}

TEST_F(Quorum, ReplicatedPartition_WaitsForAPromotionAndThenKeepsTheLongestLog) {
  start(3);
  ASSERT_TRUE(until([&] { return c.broker(1).view()->feature_level == kSupportedFeatureLevel; }));
  metastore::TopicSpec spec = node::topic_spec("copied", 1);
  spec.replication_factor = 3;
  const Topic copied = c.on(1, c.broker(1).create_topic(spec)).value();
  const auto row = [&](int i) { return *c.broker(i).view()->assignment("copied", PartitionId(0)); };
  node::produce_some(c, copied, 0, 3);
  c.sim.run_for(5s);
  // Node 3 misses the later records, and never learns that it is out of sync.
  c.machine(3).kill(Kill::process_exit);
  c.sim.run_for(10s);
  node::produce_some(c, copied, 0, 7);  // four of the payloads are new
  c.sim.run_for(20s);
  c.machine(1).kill(Kill::process_exit);
  lose(2);

  EXPECT_THAT(describe(recover(3).plan), HasSubstr("promote a replica of each:\n      copied\n"));
  const Assignment recovered = row(3);
  EXPECT_THAT(recovered.in_sync, IsEmpty());
  EXPECT_GT(recovered.owner_epoch.value(), kIndexGap);
  rejoin_with_data(1);
  boot(2);
  c.sim.run_for(1min);
  EXPECT_EQ(row(3), recovered);

  const metastore::PromoteReplica promotion{"copied", copied.incarnation, PartitionId(0),
                                            recovered.changed_at, "n3"};
  ASSERT_TRUE(c.on(3, c.running(3).node.metastore().propose(promotion)).value().done());
  c.sim.run_for(10s);
  node::produce_some(c, copied, 0, 1);
  c.sim.run_for(20s);
  EXPECT_EQ(node::consume_all(c, 1, copied).size(), 7u);
}

TEST(QuorumPlan, SurvivorThatWasLeaving_Stays) {
  raft::StartState log =
      log_ending_with({metastore::DeleteTopic{"t", Incarnation(7)},
                       metastore::SetDraining{"n1", true}, metastore::Leaving{"n1", RaftIndex(6)}});
  log.hard_state.commit = RaftIndex(7);
  metastore::State state;
  EXPECT_TRUE(plan_quorum_recovery(state, log, "n1", 2, UnixMillis(0)).value().cancels_own_drain);
  EXPECT_TRUE(state.members.find("n1")->receives());
  metastore::check_invariants(state);
}

}  // namespace
}  // namespace narad::quorum_recovery
