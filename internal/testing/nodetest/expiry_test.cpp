// Retention ends on time, also in the active segment.
#include <gmock/gmock.h>

#include "internal/core/model/disks/expiry.h"
#include "internal/testing/nodetest/queue_for_test.h"
#include "internal/testing/nodetest/tiered_nodes_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::IsEmpty;

constexpr std::int64_t kTwoMinutesMs = 120'000;
// By then, a message with that retention must be gone.
constexpr Nanos kGoneAfter = 120s + 12s + 10s;

// Returns where the oldest segment file of the topic's partition begins.
std::uint64_t oldest_stored(sim::Machine& machine, const Topic& topic) {
  const std::string path = segments_in(machine, cat("/topics/", topic.name, '/')).at(0);
  return std::stoull(path.substr(path.rfind('/') + 1));
}

class Expiring : public QueueTest {
 protected:
  void begin_short(int nodes, std::int64_t retention_ms = kTwoMinutesMs) {
    begin(nodes);
    set(parent, &metastore::TopicPatch::retention_ms, retention_ms);
  }
  // Upgrades a node whose three messages are ten minutes past their retention.
  void upgrade_with_overdue_messages() {
    start_recorded("overdue-messages");
    c.sim.run_for(1min);
  }
  std::uint64_t stored() {
    return static_cast<std::uint64_t>(produced) - oldest_stored(c.machine(1), parent);
  }
};

TEST_F(Expiring, QuietPartition_DeliversUntilTheRetentionEndsAndNotAfterIt) {
  begin_short(1);
  accept(parent, 2);
  c.sim.run_for(115s);
  EXPECT_EQ(take(parent, 1, 1s).size(), 1u);
  c.sim.run_for(kGoneAfter - 115s);
  EXPECT_EQ(stored(), 0u);
  EXPECT_THAT(take(parent), IsEmpty());
  accept(parent, 1);
  EXPECT_EQ(take(parent).at(0).record.offset, Offset(2));
}

TEST_F(Expiring, PartitionThatNobodyOpensAfterACrash_LosesItsFiles) {
  // The shortest retention that a user can set leaves the least time for the deletion.
  constexpr std::int64_t kHourMs = 3'600'000;
  begin_short(1, kHourMs);
  const Nanos first_sent = c.sim.now();
  accept(parent, 1);
  c.sim.run_for(std::chrono::milliseconds(segment_span_ms(kHourMs)) - 1s);
  accept(parent, 1);
  c.sim.run_for(5s);
  restart(1, false);
  c.sim.run_for(59min);
  ASSERT_EQ(stored(), 2u);
  c.sim.run_for(first_sent + 1h + 6min + 10s - c.sim.now());
  EXPECT_EQ(stored(), 0u);
  EXPECT_THAT(take(parent), IsEmpty());
}

TEST_F(Expiring, MessagesThatExpireWhileTheNodeIsDown_AreNotDeliveredAtItsStart) {
  begin_short(3, 60'000);
  accept(parent, 2);
  c.sim.run_for(5s);
  c.machine(2).kill(sim::Machine::Kill::process_exit);
  c.machine(2).boot_after(140s);  // after a crash, the segment counts as a minute younger
  c.sim.run_for(139s);
  for (const Nanos end = c.sim.now() + 10s; c.sim.now() < end; c.sim.run_for(50ms)) {
    const auto got = consume_once(c, 1, parent);
    ASSERT_TRUE(!got || got.value().empty());
  }
  EXPECT_TRUE(consume_once(c, 1, parent).value().empty());  // the partition is served by now
  EXPECT_TRUE(c.ready(2));
}

TEST_F(Expiring, SteadyTrickle_KeepsEachMessageForItsRetentionAndLittleLonger) {
  begin_short(1);
  for (int second = 0; second < 400; ++second) {
    accept(parent, 1);
    c.sim.run_for(1s);
    if (second < 150 || second % 7 != 0) continue;
    const int age_s = produced - received(parent).at(0);
    EXPECT_GE(age_s, 118) << second;
    EXPECT_LE(std::chrono::seconds(age_s), kGoneAfter) << second;
  }
}

TEST_F(Expiring, Upgrade_KeepsOverdueMessagesForADayAndNamesTheirTopic) {
  upgrade_with_overdue_messages();
  EXPECT_EQ(c.machine(1).log().count("a topic has unacked messages that were past their retention "
                                     "at the upgrade; consume them, or raise the retention"),
            1u);
  c.sim.run_for(23h + 30min);
  EXPECT_EQ(take(parent, 3, 1s).size(), 3u);
  c.sim.run_for(31min);
  EXPECT_THAT(take(parent), IsEmpty());
  EXPECT_EQ(stored(), 0u);
}

TEST_F(Expiring, OverdueMessagesAreAcked_TheirFilesGoWithoutTheGrace) {
  upgrade_with_overdue_messages();
  EXPECT_EQ(consume_all(c, 1, parent).size(), 3u);
  c.sim.run_for(30s);
  EXPECT_EQ(stored(), 0u);
}

TEST_F(FourNodes, RetentionOfAQuietPartition_EndsOnEveryReplica) {
  create({"n2", "n3", "n4"});
  metastore::TopicPatch patch;
  patch.retention_ms = kTwoMinutesMs;
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  sim.run_for(100s);
  for (int node = 2; node <= 4; ++node) EXPECT_EQ(oldest_stored(machine(node), topic), 0u);
  sim.run_for(kGoneAfter - 100s);
  for (int node = 2; node <= 4; ++node)
    EXPECT_EQ(oldest_stored(machine(node), topic), sent.size()) << node;
  kill(2);
  sent = produce_some(*this, topic, 0, 1);
  sim.run_for(20s);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(TieredNodes, RetentionOfAQuietPartition_EndsInTheStoreAndOnEveryReplica) {
  fill({"n2", "n3", "n4"});
  upload();
  metastore::TopicPatch patch;
  patch.retention_ms = kTwoMinutesMs;
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  sim.run_for(kGoneAfter - 25s);
  EXPECT_THAT(consume_all(*this, 1, topic), IsEmpty());
  for (int node = 2; node <= 4; ++node)
    EXPECT_EQ(oldest_stored(machine(node), topic), sent.size()) << node;
  std::vector<std::string> names;
  names.reserve(bucket.objects.size());
  for (const auto& [key, bytes] : bucket.objects) {
    if (key.find("/pulses/") == std::string::npos) names.push_back(key.substr(key.rfind('/') + 1));
  }
  EXPECT_THAT(names, ::testing::UnorderedElementsAre("marker", "writer", "manifest.ndjson"));
}

}  // namespace
}  // namespace narad::node
