// Tests cluster formation with whole nodes and real identity files: a bootstrap interrupted at any
// disk call, and a cluster member's directory started as a single node.
#include <gtest/gtest.h>

#include "internal/storage/datadir/data_dir.h"
#include "internal/testing/nodetest/cluster_for_test.h"
#include "pkg/sim/solo.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

// Power cut at disk call `call` of node `victim`; everybody must come together afterwards.
// False if the node made fewer calls.
bool cut_while_bootstrapping(int victim, std::uint64_t call) {
  Cluster w(call);
  bool cut = false;
  for (int i = 1; i <= 3; ++i) w.boot(i);
  w.machine(victim).set_on_down([&](sim::Machine::Kill) {
    cut = true;
    w.machine(victim).boot_after(1s);
  });
  w.machine(victim).kill_at_disk_call(call);
  const bool formed = w.sim.run_until([&] { return w.all_ready(); }, 2min);
  EXPECT_TRUE(formed) << "n" << victim << " cut at call " << call;
  if (!formed) return false;
  EXPECT_EQ(w.cluster(1), w.cluster(2)) << call;
  EXPECT_EQ(w.cluster(1), w.cluster(3)) << call;
  w.machine(victim).set_on_down({});
  return cut;
}

#ifdef NDEBUG
constexpr std::uint64_t kStep = 1;
#else
constexpr std::uint64_t kStep = 11;
#endif

TEST(Bootstrapping, CutAtAnyDiskCallOfTheInitialMember_EndsInOneCluster) {
  std::uint64_t call = 1;
  while (call < 200 && cut_while_bootstrapping(1, call)) call += kStep;
  EXPECT_GT(call, 30u);
}

TEST(Bootstrapping, CutAtAnyDiskCallOfAFollower_EndsInOneCluster) {
  std::uint64_t call = 2;
  while (call < 200 && cut_while_bootstrapping(2, call)) call += kStep;
  EXPECT_GT(call, 30u);
}

// While it waits for a silent peer to say who it is, the other one asks for its vote.
TEST(Bootstrapping, VoteBeforeAnInterruptedBootstrapIsFinished_LeavesAVoterThatKnowsItsGroup) {
  Cluster w(1);
  for (int i = 1; i <= 3; ++i) w.boot(i);
  ASSERT_TRUE(w.sim.run_until([&] { return w.running(2).outcome.has_value(); }, 1min));
  // It ends between node.json and the Raft store.
  w.machine(2).disk().fail_call(sim::FsCall::pwrite, 1, true, ENOSPC, "metastore/raft");
  ASSERT_TRUE(
      w.sim.run_until([&] { return !w.machine(2).up() && w.ready(1) && w.ready(3); }, 1min));
  w.machine(2).disk().clear_failures();
  w.machine(3).kill(sim::Machine::Kill::power_cut);
  w.sim.run_for(5s);
  w.boot(2);
  ASSERT_TRUE(w.sim.run_until([&] { return w.ready(2); }, 1min));
  EXPECT_EQ(w.admin(2).cluster_info().roles.size(), 3u);
}

TEST(Bootstrapping, ForcedWithAWrongSecret_CreatesNoSecondCluster) {
  Cluster w(1);
  for (int i = 1; i <= 3; ++i) w.boot(i);
  ASSERT_TRUE(w.sim.run_until([&] { return w.all_ready(); }, 1min));
  w.machine(3).kill(sim::Machine::Kill::power_cut);
  w.machine(3).disk().wipe();
  Config config = cluster_config("n3", 3);
  config.cluster.secret = "another secret";
  config.cluster.bootstrap = true;
  w.machine(3).boot([config](Env& env) { return std::make_shared<Running>(env, config); });
  w.sim.run_for(20s);
  EXPECT_EQ(w.cluster(3), "");
  const std::string why = w.broker(3).readiness().waiting_for.at(0);
  EXPECT_NE(why.find("do not have the same cluster secret"), std::string::npos) << why;
}

// A directory that belongs to a cluster of others, started without cluster.peers: it must not begin
// a second cluster under the same id, with or without what the metastore held.
TEST(Bootstrapping, DirectoryOfAClusterStartedAlone_IsRefused) {
  for (bool joined : {false, true}) {
    sim::Solo solo;
    datadir::DataDirOptions where;
    where.data_dir = "/data";
    where.node_id = "n1";
    datadir::Adoption adoption;
    adoption.cluster_id = 0xc1;
    adoption.joined = joined;
    if (!joined) {
      adoption.bootstrap_members = {{raft::ReplicaId(7), "n1", raft::MemberRole::voter},
                                    {raft::ReplicaId(8), "n2", raft::MemberRole::learner}};
    }
    Env& env = solo.env();
    {
      auto dir = datadir::DataDir::open(env.fs, env.random, UnixMillis(1), where);
      ASSERT_TRUE(dir);
      ASSERT_TRUE(
          datadir::DataDir::adopt_cluster(env.fs, "/data", dir.value()->identity(), adoption));
    }
    auto node = std::make_unique<Node>(env, cluster_config("n1", 0), Running::options());
    const auto started = solo.run([&node](Env&) { return node->start(); });
    ASSERT_FALSE(started) << joined;
    EXPECT_EQ(started.error().code(), Errc::conflict);
    EXPECT_NE(started.error().text().find("cluster.peers names none"), std::string::npos);
  }
}

}  // namespace
}  // namespace narad::node
