#include "internal/messages/backlog/topic_limits.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"
#include "pkg/sim/solo.h"

namespace narad::backlog {
namespace {

using namespace std::chrono_literals;

// A topic with a limit of 10 messages, whose two partitions belong to "n0" and "n1".
class LimitedTopic : public ::testing::Test {
 protected:
  struct Owner {
    wire::PartitionBacklog backlog;
    Nanos delay = 1ms;
    bool fails = false;
    int calls = 0;
  };

  LimitedTopic() {
    row.topic.name = "jobs";
    row.topic.incarnation = Incarnation(7);
    row.topic.max_backlog_messages = 10;
    for (std::uint32_t p = 0; p < 2; ++p) {
      Assignment& assignment = row.assignments.emplace_back();
      assignment.used = true;
      assignment.owner_node = cat("n", p);
      owners[assignment.owner_node].backlog.partition = PartitionId(p);
    }
  }
  ~LimitedTopic() override {
    solo.run([this](Env&) { return limits.stop(); });
  }

  Task<Result<wire::BacklogReport>> report(std::string node, wire::BacklogQuery) {
    const Owner owner = owners.at(node);
    ++owners.at(node).calls;
    co_await sleep_for(solo.env(), owner.delay);
    if (owner.fails) co_return Error(Errc::unreachable, "no response");
    co_return wire::BacklogReport{{{"jobs", Incarnation(7), {owner.backlog}}}};
  }
  Result<void> admit_after(Nanos pause) {
    solo.sim.run_for(pause);
    const Nanos began = solo.sim.now();
    auto admitted = solo.run([this](Env&) {
      return limits.admit(std::make_shared<const metastore::TopicRow>(row), 500ms);
    });
    waited = solo.sim.now() - began;
    return admitted;
  }

  sim::Solo solo;
  metastore::TopicRow row;
  std::map<std::string, Owner> owners;
  TopicLimits limits{solo.env(), std::bind_front(&LimitedTopic::report, this)};
  Nanos waited{0};
};

TEST_F(LimitedTopic, SumOfAllOwners_IsRefusedAtTheLimitUntilThereIsRoom) {
  owners["n0"].backlog.messages = owners["n1"].backlog.messages = 5;
  const Result<void> refused = admit_after(0s);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Errc::busy);
  EXPECT_TRUE(refused.error().has(reasons::kTopicFull));
  owners["n1"].backlog.messages = 4;
  EXPECT_TRUE(admit_after(600ms));
}

TEST_F(LimitedTopic, BytesThatCanBeFreed_DoNotCount) {
  row.topic.max_size_bytes = 1000;
  owners["n0"].backlog.size_bytes = 5000;
  owners["n0"].backlog.freeable_bytes = 4001;
  EXPECT_TRUE(admit_after(0s));
  owners["n1"].backlog.size_bytes = 1;
  EXPECT_FALSE(admit_after(2s));
  row.topic.max_size_bytes = 1001;
  EXPECT_TRUE(admit_after(0s)) << "a new limit needs no new figures";
}

TEST_F(LimitedTopic, OwnerThatHangs_KeepsItsFigureAndDoesNotDelayRecovery) {
  owners["n0"].backlog.messages = owners["n1"].backlog.messages = 5;
  ASSERT_FALSE(admit_after(0s));
  owners["n0"] = {.backlog = {}, .delay = 1500ms, .fails = true};
  for (int i = 0; i < 20; ++i) {
    EXPECT_FALSE(admit_after(300ms));
    EXPECT_LT(waited, 300ms);
  }
  owners["n1"].backlog.messages = 0;
  EXPECT_TRUE(admit_after(600ms));
}

TEST_F(LimitedTopic, SteadyProducer_NeverWaitsAndCausesFewCalls) {
  owners["n0"].delay = 100ms;
  ASSERT_TRUE(admit_after(0s));
  for (int i = 0; i < 200; ++i) {
    ASSERT_TRUE(admit_after(10ms));
    ASSERT_LT(waited, 50ms);
  }
  solo.sim.run_for(1min);
  EXPECT_LE(owners["n0"].calls, 6);
}

TEST_F(LimitedTopic, PartitionThatHasMoved_CountsOnce) {
  owners["n0"].backlog.messages = 9;
  ASSERT_TRUE(admit_after(0s));
  owners["n2"] = owners["n0"];
  row.assignments[0].owner_node = "n2";
  EXPECT_TRUE(admit_after(2s));
}

}  // namespace
}  // namespace narad::backlog
