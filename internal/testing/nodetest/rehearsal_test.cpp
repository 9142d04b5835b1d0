// Whole nodes that start at other addresses: as copies of a running cluster, or after a real move.
#include <gtest/gtest.h>

#include "internal/testing/nodetest/traffic_for_test.h"
#include "pkg/env/fs.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

// Machines 1 to 3 run the cluster. Machine i + 3 is where node i, or a copy of it, starts again.
class OtherAddress : public ::testing::Test, public Cluster {
 protected:
  OtherAddress() : Cluster(56) {
    for (int i = 4; i <= 6; ++i)
      machines.push_back(std::make_unique<sim::Machine>(sim, net, i - 1, cat("n", i)));
  }

  void SetUp() override {
    ASSERT_TRUE(start_three(*this));
    sim.run_for(10s);
  }

  void copy_disk(int node) {
    const sim::SimFs& from = machine(node).disk();
    sim::SimFs& to = machine(node + 3).disk();
    for (const std::string& path : from.all_paths()) {
      ASSERT_TRUE(path.back() == '/' ? make_directories(to, path.substr(0, path.size() - 1))
                                     : replace_file(to, path, from.seen_bytes(path).value()));
    }
  }
  // `moved` are the nodes whose new addresses are in its cluster.peers.
  void boot_copy(int node, const std::set<int>& moved) {
    Config config = cluster_config(cat("n", node), 3);
    for (const int i : moved)
      config.cluster.peers[static_cast<std::size_t>(i - 1)].addr = cat("n", i + 3, ":7943");
    machine(node + 3).boot([config](Env& env) { return std::make_shared<Running>(env, config); });
  }
  std::string address_of(int node, int seen_by) {
    return broker(seen_by).view()->members.find(cat("n", node))->cluster_addr;
  }
};

TEST_F(OtherAddress, CopiesOfARunningCluster_FormTheirOwnAndLeaveItAlone) {
  const RaftIndex members = broker(1).view()->versions.members;
  const std::string leader = running(1).node.metastore().leader().node;
  for (int i = 1; i <= 3; ++i) copy_disk(i);
  for (const int i : {1, 2}) boot_copy(i, {1, 2, 3});
  ASSERT_TRUE(sim.run_until([&] { return ready(4) && ready(5); }, 20s))
      << testing::PrintToString(running(4).node.broker().readiness().waiting_for)
      << testing::PrintToString(running(5).node.broker().readiness().waiting_for);
  // Its own address is registered now, and that of n3 still leads to the original.
  machine(4).kill(sim::Machine::Kill::process_exit);
  boot_copy(1, {1, 2, 3});
  sim.run_for(20s);
  boot_copy(3, {1, 2, 3});
  EXPECT_TRUE(sim.run_until([&] { return ready(4) && ready(5) && ready(6); }, 20s));
  EXPECT_EQ(broker(1).view()->versions.members, members);
  for (int i = 1; i <= 3; ++i) EXPECT_EQ(running(i).node.metastore().leader().node, leader);
  EXPECT_TRUE(all_ready());
}

TEST_F(OtherAddress, MembersMoveOneByOneWithOutdatedPeers_EachRejoins) {
  for (int i = 1; i <= 3; ++i) {
    machine(i).kill(sim::Machine::Kill::process_exit);
    copy_disk(i);
    boot_copy(i, {i});
    ASSERT_TRUE(sim.run_until([&] { return ready(i + 3); }, 30s)) << i;
    sim.run_for(5s);
    EXPECT_EQ(address_of(i, 4), cat("n", i + 3, ":7943"));
  }
}

}  // namespace
}  // namespace narad::node
