// Links between whole nodes that fail in part, and stay so. Node 2 owns the partition at first.
#include <gmock/gmock.h>

#include "internal/testing/nodetest/four_nodes_for_test.h"

namespace narad::node {
namespace {

class BrokenLink : public FourNodes {
 protected:
  void SetUp() override {
    FourNodes::SetUp();
    create({"n2", "n3", "n4"});
    ASSERT_EQ(consume_all(*this, 1, topic), sent);
  }

  sim::NodeId at(int node) { return machine(node).id(); }
  void cut(int a, int b) {
    net.block(at(a), at(b));
    net.block(at(b), at(a));
  }
  void forbid_calls(int from, int to) {
    net.block_connects(at(from), at(to));
    net.reset_connections(at(from), at(to));
  }
  Result<void> produce_through(int node, const std::string& name) {
    return on(node, broker(node).produce(message_for(topic, id.partition, name)));
  }
  // Sends a large message through each of the nodes, and expects each once through the next.
  void expect_progress(const std::vector<int>& nodes) {
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      const std::string payload = cat(++messages, std::string(3'000, '.'));
      ASSERT_TRUE(produce_through(nodes[i], payload));
      sim.run_for(500ms);
      EXPECT_EQ(consume_all(*this, nodes[(i + 1) % nodes.size()], topic), std::set{payload});
    }
  }

  int messages = 0;
};

TEST_F(BrokenLink, OwnerReachesNoFollower_CallsAreRelayedAndTheLinksAreNamed) {
  cut(2, 3);
  cut(2, 4);
  ASSERT_TRUE(produce_through(3, "during"));
  sim.run_for(4s);
  EXPECT_EQ(consume_all(*this, 4, topic), std::set<std::string>{"during"});
  expect_progress({1, 2, 3, 4});
  EXPECT_TRUE(await_replicas("n2n3n4", 5s));
  EXPECT_TRUE(has_trouble(*this, 2, "link: n2 cannot call n3 directly, and goes through n1"));
  EXPECT_TRUE(broker(2).readiness().ready);
  net.heal();
  sim.run_for(5s);
  EXPECT_TRUE(ready(2));
}

TEST_F(BrokenLink, NobodyCanCallTheOwner_ItOffersConnections) {
  for (const int node : {1, 3, 4}) forbid_calls(node, 2);
  sim.run_for(8s);
  expect_progress({1, 2, 3, 4});
  EXPECT_TRUE(has_trouble(*this, 1, "link: n1 cannot call n2 directly, and uses connections"));
}

TEST_F(BrokenLink, OwnerCanCallNobody_TheOthersOfferConnections) {
  for (const int node : {1, 3, 4}) forbid_calls(2, node);
  sim.run_for(8s);
  expect_progress({1, 2, 3, 4});
  EXPECT_TRUE(await_replicas("n2n3n4", 5s));
}

TEST_F(BrokenLink, OwnerLosesLargePackets_ItIsExcludedAndSaysSoUntilTheyPass) {
  for (const int node : {1, 3, 4}) {
    net.limit_chunks(at(node), at(2), 1'000);
    net.limit_chunks(at(2), at(node), 1'000);
  }
  // A member that does not call the node probes it only every 5 s.
  ASSERT_TRUE(sim.run_until([&] { return row().owner_node != "n2"; }, 8s));
  sim.run_for(1s);
  EXPECT_FALSE(broker(2).readiness().ready);
  EXPECT_EQ(produce_through(2, "refused").error().code(), Errc::unavailable);
  EXPECT_EQ(consume_once(*this, 2, topic).error().code(), Errc::unavailable);
  sim.run_for(1min);
  expect_progress({1, 3, 4});
  EXPECT_EQ(broker(1).view()->members.find("n2")->status, metastore::MemberStatus::dead);
  net.heal();
  EXPECT_TRUE(sim.run_until([&] { return ready(2); }, 20s));
}

TEST_F(BrokenLink, SettlementThroughAnExcludedNode_FailsWithAnErrorToRetry) {
  ASSERT_TRUE(produce_through(1, "job"));
  sim.run_for(1s);
  const ReceiptHandle handle = consume_once(*this, 3, topic).value().at(0).handle;
  for (const int node : {1, 2, 4}) net.limit_chunks(at(3), at(node), 1'000);
  std::set<Errc> codes;
  for (int i = 0; i < 50; ++i, sim.run_for(200ms)) {
    const auto extended =
        on(3, broker(3).settle(topic.name, topic.incarnation, handle, SettleMode::extend));
    if (!extended) codes.insert(extended.error().code());
  }
  EXPECT_EQ(codes, std::set{Errc::unreachable});
}

TEST_F(BrokenLink, NodeIsCutOffFromAll_ItKnowsOfNoMajorityAndStaysReady) {
  net.partition({at(2)});
  sim.run_for(20s);
  EXPECT_TRUE(broker(2).readiness().ready);
  EXPECT_FALSE(has_trouble(*this, 1, "link:"));
}

TEST_F(BrokenLink, LinksFlap_TheOwnerStays) {
  const RaftIndex ownership = row().owned_by_move;
  for (int i = 0; i < 10; ++i) {
    cut(2, 1);
    cut(2, 3);
    sim.run_for(3s);
    net.heal();
    sim.run_for(2s);
  }
  EXPECT_EQ(row().owned_by_move, ownership);
}

}  // namespace
}  // namespace narad::node
