#include "internal/messages/broker/revocations.h"

#include <gmock/gmock.h>

namespace narad::broker {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

// A topic with one partition, which n0 owns at first.
class RevocationsTest : public ::testing::Test {
 protected:
  RevocationsTest() {
    row_.assignments.resize(1);
    give_to("n0");
  }
  void give_to(const std::string& node) {
    row_.assignments[0].owner_node = node;
    row_.assignments[0].changed_at = row_.assignments[0].changed_at.next();
  }
  void confirm(const std::string& node, const Revocations::Batch& batch) {
    revocations_.on_answer(node, batch, {batch.call.partitions.size(), ok()});
  }
  // Returns the nodes that were asked.
  std::set<std::string> ask_all(Nanos now = 0s, bool is_current = true) {
    std::set<std::string> nodes = revocations_.nodes(row_, is_current, now);
    for (const std::string& node : nodes) confirm(node, revocations_.batch_for(row_, node));
    return nodes;
  }
  void add_call(const std::string& callee) {
    revocations_.add_call(row_, callee, 7, RaftIndex(0), 0s);
  }

  metastore::TopicRow row_;
  Revocations revocations_;
};

TEST_F(RevocationsTest, ACallThatAReplacedOwnerConfirmedIsRevokedAtItsSuccessor) {
  add_call("n1");
  EXPECT_THAT(ask_all(), ElementsAre("n0", "n1"));
  EXPECT_THAT(ask_all(), IsEmpty());
  give_to("n1");
  EXPECT_THAT(revocations_.nodes(row_, true, 1s), ElementsAre("n1"));
  const wire::RevokeCall call = revocations_.batch_for(row_, "n1").call;
  EXPECT_THAT(call.calls, ElementsAre(7));
  EXPECT_THAT(call.partitions, ElementsAre(PartitionId(0)));
  EXPECT_FALSE(revocations_.awaits("n1")) << "no consume waits for a repetition";
}

TEST_F(RevocationsTest, AnOverdueRevocationGoesToAllReplicasButOnlyTheOwnerConfirmsIt) {
  row_.assignments[0].replicas = {{"n0", "d"}, {"n1", "d"}};
  revocations_.add_handles(row_, {{PartitionId(0), Offset(3), 9}}, 0s);
  EXPECT_THAT(revocations_.nodes(row_, true, 1s), ElementsAre("n0"));
  EXPECT_THAT(revocations_.nodes(row_, true, 3s), ElementsAre("n0", "n1"));
  const Revocations::Batch batch = revocations_.batch_for(row_, "n1");
  EXPECT_THAT(batch.call.partitions, ElementsAre(PartitionId(0)));
  confirm("n1", batch);
  EXPECT_TRUE(revocations_.awaits_owners());
  confirm("n0", revocations_.batch_for(row_, "n0"));
  EXPECT_FALSE(revocations_.awaits_owners());
}

TEST_F(RevocationsTest, AHandleThatAReplacedOwnerConfirmedIsRevokedAtItsSuccessor) {
  revocations_.add_handles(row_, {{PartitionId(0), Offset(3), 9}}, 0s);
  EXPECT_THAT(ask_all(), ElementsAre("n0"));
  EXPECT_THAT(ask_all(), IsEmpty());
  give_to("n1");
  EXPECT_THAT(ask_all(), ElementsAre("n1"));
  EXPECT_THAT(ask_all(), IsEmpty());
}

TEST_F(RevocationsTest, AConfirmationThatArrivesAfterAChangeOfOwnerDoesNotCount) {
  add_call("n0");
  const Revocations::Batch batch = revocations_.batch_for(row_, "n0");
  give_to("n1");
  EXPECT_THAT(revocations_.nodes(row_, true, 0s), ElementsAre("n0", "n1"));
  confirm("n0", batch);
  EXPECT_THAT(ask_all(), ElementsAre("n1"));
}

TEST_F(RevocationsTest, ANodeThatIsCutOffForgetsNothing) {
  add_call("n0");
  EXPECT_THAT(ask_all(), ElementsAre("n0"));
  EXPECT_THAT(ask_all(1h, false), IsEmpty());
  give_to("n1");
  EXPECT_THAT(ask_all(1h), ElementsAre("n1"));
  EXPECT_THAT(ask_all(1h), IsEmpty());
  EXPECT_TRUE(revocations_.empty());
}

TEST_F(RevocationsTest, ConfirmedRevocationsMakeRoomFirst) {
  revocations_.add_handles(row_, {{PartitionId(0), Offset(3), 9}}, 0s);
  for (std::size_t i = 1; i < Revocations::kPendingMax; ++i) add_call("n1");
  Revocations::Batch calls = revocations_.batch_for(row_, "n0");
  calls.numbers.erase(calls.numbers.begin());
  confirm("n0", calls);
  confirm("n1", revocations_.batch_for(row_, "n1"));
  EXPECT_THAT(revocations_.nodes(row_, true, 0s), ElementsAre("n0"));
  add_call("n1");
  EXPECT_EQ(revocations_.batch_for(row_, "n0").call.handles.size(), 1U);
}

}  // namespace
}  // namespace narad::broker
