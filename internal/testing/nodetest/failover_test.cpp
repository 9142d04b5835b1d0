// How soon a replicated topic delivers again after the loss of a node, in simulated time.
#include <gtest/gtest.h>

#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

// Three partitions with three copies. Each node owns one.
struct FailingCluster : Cluster {
  Topic topic;
  int victim = 1;
  int survivor = 2;
  PartitionId lost{0};  // the victim's

  FailingCluster(std::uint64_t seed, bool victim_leads) : Cluster(seed) {
    NARAD_ASSERT(start_three(*this));
    metastore::TopicSpec spec = topic_spec("orders", 3);
    spec.replication_factor = 3;
    topic = on(1, broker(1).create_topic(spec)).value();
    for (std::uint32_t p = 0; p < 3; ++p) produce_some(*this, topic, p, 1);
    EXPECT_EQ(consume_all(*this, 1, topic).size(), 3u);
    sim.run_for(1s);
    const int leader = running(1).node.metastore().leader().node.back() - '0';
    victim = victim_leads ? leader : leader % 3 + 1;
    survivor = victim % 3 + 1;
    while (owner_of(*this, topic, lost.value()) != victim) lost = PartitionId(lost.value() + 1);
  }

  Assignment row(PartitionId p) { return *broker(survivor).view()->assignment(topic.name, p); }
  void kill() { machine(victim).kill(sim::Machine::Kill::process_exit); }

  // Produces to the victim's partition, and returns how long a long poll takes to deliver that.
  Nanos time_to_deliver(bool pinned) {
    const Nanos began = sim.now();
    produce();
    consume(pinned);
    return sim.now() - began;
  }
  void produce() {
    EXPECT_TRUE(on(survivor, broker(survivor).produce(message_for(topic, lost, "after"))));
  }
  void consume(bool pinned) {
    api::ConsumeRequest request;
    request.topic = topic.name;
    request.incarnation = topic.incarnation;
    request.wait = 20s;
    if (pinned) request.partition = lost;
    const auto leased = on(survivor, broker(survivor).consume(std::move(request)));
    EXPECT_TRUE(leased && leased.value().size() == 1 &&
                leased.value()[0].record.payload == "after" &&
                leased.value()[0].handle.partition == lost)
        << (leased ? "not the message" : leased.error().text());
  }
};

TEST(Failover, OwnerKilled_DeliversAgainAtOnce) {
  for (const bool leads : {false, true}) {
    for (const bool pinned : {false, true}) {
      FailingCluster c(pinned ? 1 : 2, leads);
      c.kill();
      EXPECT_LT(c.time_to_deliver(pinned) / 1ms, leads ? 500 : 200) << leads << pinned;
    }
  }
}

// The outcome of the call is unknown, and the dead node never confirms its revocation.
TEST(Failover, OwnerKilledDuringACall_DeliversAgainAtOnce) {
  for (const bool leads : {false, true}) {
    for (const bool pinned : {false, true}) {
      FailingCluster c(pinned ? 1 : 2, leads);
      c.produce();
      c.sim.run_for(1s);
      const Nanos began = c.sim.now();
      c.kill();
      c.consume(pinned);
      EXPECT_LT((c.sim.now() - began) / 1ms, leads ? 500 : 200) << leads << pinned;
    }
  }
}

TEST(Failover, OwnerHangs_CallsToItAreCancelled) {
  for (const bool leads : {false, true}) {
    for (const bool pinned : {false, true}) {
      FailingCluster c(pinned ? 3 : 4, leads);
      c.machine(c.victim).pause();
      EXPECT_LT(c.time_to_deliver(pinned) / 1ms, 3000) << leads << pinned;
    }
  }
}

TEST(Failover, ConnectionsResetOrAShortPause_ChangesNoOwner) {
  FailingCluster c(5, false);
  const Assignment before = c.row(c.lost);
  for (const int other : {c.survivor, c.survivor % 3 + 1}) {
    c.net.reset_connections(c.machine(c.victim).id(), c.machine(other).id());
  }
  c.sim.run_for(3s);
  c.machine(c.victim).pause();
  c.sim.run_for(1s);
  c.machine(c.victim).resume();
  c.sim.run_for(10s);
  EXPECT_EQ(c.row(c.lost).owner_epoch, before.owner_epoch);
}

TEST(Failover, DirectoryDeleted_NodeLeavesEverySetAndRejoinsWithItsNewDisk) {
  FailingCluster c(6, true);
  const auto all_have = [&](std::size_t in_sync) {
    const metastore::ViewPtr view = c.broker(c.survivor).view();
    return std::ranges::all_of(view->topics.find("orders")->assignments, [&](const Assignment& a) {
      return a.in_sync.size() == in_sync &&
             std::ranges::all_of(a.in_sync, [&](const auto& r) { return view->has_disk(r); });
    });
  };
  c.kill();
  ASSERT_TRUE(c.sim.run_until([&] { return all_have(2); }, 6s));
  c.machine(c.victim).disk().wipe();
  c.machine(c.victim).boot();
  EXPECT_TRUE(c.sim.run_until([&] { return all_have(3); }, 1min));
}

}  // namespace
}  // namespace narad::node
