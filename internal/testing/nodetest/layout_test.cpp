// Data directories in which an operator has put symbolic links and mount points.
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

enum class Layout : std::uint8_t {
  topics_on_a_volume,
  topics_linked_to_a_volume,
  topic_on_a_volume
};

void PrintTo(Layout layout, std::ostream* out) {
  *out << (layout == Layout::topics_on_a_volume  ? "topics_on_a_volume"
           : layout == Layout::topic_on_a_volume ? "topic_on_a_volume"
                                                 : "topics_linked_to_a_volume");
}

void make_volume(sim::SimFs& fs, const std::string& path) {
  ASSERT_TRUE(make_directories(fs, path));
  fs.make_mount_point(path);
}

class OtherVolume : public testing::TestWithParam<Layout> {
 protected:
  bool start(int nodes) {
    for (int i = 1; i <= nodes; ++i) {
      sim::SimFs& fs = c.machine(i).disk();
      if (GetParam() == Layout::topics_on_a_volume) make_volume(fs, "/data/topics");
      if (GetParam() == Layout::topics_linked_to_a_volume) {
        make_volume(fs, "/big");
        EXPECT_TRUE(make_directories(fs, "/data"));
        fs.make_link("/big", "/data/topics");
      }
    }
    const bool started = nodes == 1 ? start_alone(c) : start_three(c, with_small_segments());
    for (int i = 1; i <= nodes && GetParam() == Layout::topic_on_a_volume; ++i) {
      make_volume(c.machine(i).disk(), "/data/topics/t");
    }
    return started;
  }

  Cluster c{1};
};

TEST_P(OtherVolume, TopicIsDeletedAndCreatedAgain_NodeRestartsWithTheNewMessagesOnly) {
  ASSERT_TRUE(start(1));
  const Topic first = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  produce_some(c, first, 0, 5);
  ASSERT_EQ(segments_in(c.machine(1), "p00000").size(), 1u);
  ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("t")));
  c.sim.run_for(30s);
  EXPECT_EQ(segments_in(c.machine(1), "p00000").size(), 0u);

  const Topic second = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  const auto sent = produce_some(c, second, 0, 2);
  c.machine(1).kill(sim::Machine::Kill::power_cut);
  ASSERT_TRUE(start_alone(c));
  EXPECT_EQ(consume_all(c, 1, second), sent);
}

TEST_P(OtherVolume, PartitionMovesAwayAndBack_NoCopyIsLeftBehind) {
  ASSERT_TRUE(start(3));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  const auto sent = produce_some(c, topic, 0, 60);
  const int home = owner_of(c, topic);
  const int away = home % 3 + 1;
  for (const auto& [from, to] : {std::pair(home, away), std::pair(away, home)}) {
    ASSERT_TRUE(move_to(c, topic, to));
    c.sim.run_for(2min);
    EXPECT_EQ(segments_in(c.machine(from), "/").size(), 0u);
  }
  EXPECT_EQ(consume_all(c, 1, topic), sent);
}

TEST_P(OtherVolume, OldCopyThatIsStillNeeded_IsQuarantinedAndListed) {
  ASSERT_TRUE(start(3));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  produce_some(c, topic, 0, 60);
  const int from = owner_of(c, topic);
  const int to = from % 3 + 1;
  ASSERT_TRUE(move_to(c, topic, to));
  c.machine(to).disk().corrupt(segments_in(c.machine(to), "p00000").at(0), 2000, std::byte{1});
  c.sim.run_for(2min);
  const std::string node = cat("n", from);
  const auto listed = c.on(1, c.admin(1).quarantine({node}, 2s));
  EXPECT_EQ(listed.at(node).value().copies.size(), 1u);
  EXPECT_GT(segments_in(c.machine(from), "quarantine").size(), 1u);
}

INSTANTIATE_TEST_SUITE_P(All, OtherVolume,
                         testing::Values(Layout::topics_on_a_volume,
                                         Layout::topics_linked_to_a_volume,
                                         Layout::topic_on_a_volume));

TEST(Links, InsideADeletedTopic_AreRemovedWithoutTouchingTheirTargets) {
  Cluster c(1);
  ASSERT_TRUE(start_alone(c));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  produce_some(c, topic, 0, 1);
  sim::SimFs& fs = c.machine(1).disk();
  ASSERT_TRUE(make_directories(fs, "/backup"));
  ASSERT_TRUE(replace_file(fs, "/backup/precious", as_bytes("keep")));
  fs.make_link("/backup", "/data/topics/t/backup");
  fs.make_link("/nowhere", "/data/topics/t/p00000/dangling");
  ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("t")));
  c.sim.run_for(30s);
  EXPECT_TRUE(fs.seen_bytes("/backup/precious"));
  EXPECT_TRUE(fs.list("/data/topics").value().empty());
  EXPECT_TRUE(fs.list("/data/.deleted").value().empty());
}

TEST(Links, TopicDirectoryIsALink_OnlyTheLinkIsDeletedAndTheNodeStartsAgain) {
  Cluster c(1);
  sim::SimFs& fs = c.machine(1).disk();
  ASSERT_TRUE(start_alone(c));
  const Topic first = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  const auto before = produce_some(c, first, 0, 5);
  c.machine(1).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(1s);
  ASSERT_TRUE(fs.rename("/data/topics/t", "/big"));
  fs.make_mount_point("/big");
  fs.make_link("/big", "/data/topics/t");
  ASSERT_TRUE(start_alone(c));
  EXPECT_EQ(consume_all(c, 1, first), before);
  ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("t")));
  c.sim.run_for(30s);
  EXPECT_EQ(segments_in(c.machine(1), "/big/").size(), 1u);
  EXPECT_EQ(
      c.machine(1).log().count("removing a symbolic link; the files that it points to are kept"),
      1u);

  c.machine(1).kill(sim::Machine::Kill::process_exit);
  ASSERT_TRUE(start_alone(c));
  const Topic second = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  const auto sent = produce_some(c, second, 0, 2);
  EXPECT_EQ(consume_all(c, 1, second), sent);
}

TEST(Cleanup, DeletedDataCannotBeRemoved_TheNodeStartsAndRemovesItNextTime) {
  Cluster c(1);
  ASSERT_TRUE(start_alone(c));
  c.machine(1).kill(sim::Machine::Kill::process_exit);
  sim::SimFs& fs = c.machine(1).disk();
  c.sim.run_for(1s);
  ASSERT_TRUE(make_directories(fs, "/data/.deleted/old"));
  ASSERT_TRUE(replace_file(fs, "/data/.deleted/old/file", as_bytes("x")));
  fs.fail_call(sim::FsCall::remove, 1, true, EACCES, "/.deleted/");
  ASSERT_TRUE(start_alone(c));
  EXPECT_EQ(
      c.machine(1).log().count("deleted data could not be removed; the next start tries again"),
      1u);

  c.machine(1).kill(sim::Machine::Kill::process_exit);
  fs.clear_failures();
  ASSERT_TRUE(start_alone(c));
  EXPECT_TRUE(fs.list("/data/.deleted").value().empty());
}

TEST(Cleanup, ParentOfTheDataDirectoryCannotBeSynced_TheNodeStarts) {
  Cluster c(1);
  sim::SimFs& fs = c.machine(1).disk();
  make_volume(fs, "/data");
  fs.fail_call(sim::FsCall::sync_dir, 1, false, EINVAL);
  ASSERT_TRUE(start_alone(c));
  EXPECT_TRUE(fs.failure_fired());
}

}  // namespace
}  // namespace narad::node
