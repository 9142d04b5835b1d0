// Settled messages give their space back in a tiered topic.
#include <gmock/gmock.h>

#include "internal/core/model/messages/attributes.h"
#include "internal/storage/tiering/format/remote_segment.h"
#include "internal/testing/nodetest/tiered_nodes_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

TEST_F(TieredNodes, AckedMessages_AreFreedInTheStoreAndOnEveryReplica) {
  fill({"n2", "n3", "n4"});
  upload();
  metastore::TopicPatch patch;
  patch.keep_acked = 300'000;
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  sim.run_for(2min);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
  sim.run_for(1min);
  EXPECT_EQ(row().remote.start, Offset(0));
  sim.run_for(5min);
  EXPECT_EQ(row().remote.start.value(), sent.size());
  EXPECT_TRUE(row().remote.empty());
  sent = produce_some(*this, topic, 0, 1);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(TieredNodes, BurstAboveTheSizeLimit_LeavesTheAckedMessagesInTheStore) {
  fill({"n2", "n3", "n4"});
  upload();
  ASSERT_EQ(consume_all(*this, 1, topic), sent);
  metastore::TopicPatch patch;
  patch.keep_acked = 300'000;
  patch.local_retention_ms = 200'000;
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  for (int i = 0; i < 60; ++i) {
    const std::string payload = cat("burst", i, std::string(200, 'x'));
    ASSERT_TRUE(on(1, broker(1).produce(message_for(topic, id.partition, payload))));
  }
  patch.max_size_bytes = 2000;
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  sim.run_for(10s);
  ASSERT_EQ(consume_all(*this, 1, topic).size(), 60U);
  sim.run_for(20s);
  EXPECT_EQ(row().remote.start, Offset(0));
}

class TieredReminder : public TieredNodes {
 protected:
  // Puts a reminder and 90 jobs into the log, and uploads its sealed segments.
  void fill_around_a_reminder() {
    create({"n2", "n3", "n4"});
    Message reminder = *message_for(topic, id.partition, "reminder");
    const UnixMillis due = machine(1).clock().wall_millis().plus(5min / 1ms);
    reminder.id = MessageIdSource(3, 4).next(machine(1).clock().wall_millis());
    reminder.attributes = encode_attributes({.headers = {}, .delay = {{due, 5min}}});
    ASSERT_TRUE(on(1, broker(1).produce(std::make_shared<const Message>(std::move(reminder)))));
    for (int i = 0; i < 90; ++i) {
      ASSERT_TRUE(on(
          1, broker(1).produce(message_for(topic, id.partition, cat(i, std::string(200, 'x'))))));
    }
    upload();
    uploaded = row().remote.end;
    metastore::TopicPatch patch;
    patch.keep_acked = kKeepAckedNone;
    ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  }
  // The jobs in the local segment stay unsettled, so that only the objects call for a carry.
  void ack_uploaded_jobs() {
    std::uint64_t acked = 0;
    for (int round = 0; round < 20; ++round, sim.run_for(1s)) {
      const auto jobs = consume_once(*this, 1, topic);
      ASSERT_TRUE(jobs);
      for (const api::LeasedMessage& job : jobs.value()) {
        if (job.record.offset >= uploaded) continue;
        ASSERT_TRUE(on(1, broker(1).settle("t", topic.incarnation, job.handle, SettleMode::ack)));
        ++acked;
      }
    }
    ASSERT_EQ(acked, uploaded.value() - 1);
  }

  Offset uploaded{0};
};

TEST_F(TieredReminder, InTheStore_HoldsNoFinishedJobs) {
  ASSERT_NO_FATAL_FAILURE(fill_around_a_reminder());
  ASSERT_NO_FATAL_FAILURE(ack_uploaded_jobs());
  sim.run_for(1min);
  EXPECT_GE(row().remote.start, uploaded);
  EXPECT_EQ(row().remote.end.value(), sent.size() + 92) << "the copy is uploaded";
  sim.run_for(4min);
  EXPECT_TRUE(consume_all(*this, 1, topic).contains("reminder"));
}

TEST_F(TieredReminder, UploadOfTheCopyIsNotRecorded_TheNextOwnerSeesNoFork) {
  ASSERT_NO_FATAL_FAILURE(fill_around_a_reminder());
  bucket.faults.full = true;
  ASSERT_NO_FATAL_FAILURE(ack_uploaded_jobs());
  bucket.faults.full = false;
  const Offset end(sent.size() + 92);
  const auto has_the_copy = [&](const auto& object) {
    const auto segment = tiering::parse_name(object.first.substr(object.first.rfind('/') + 1));
    return segment && segment->end == end;
  };
  ASSERT_TRUE(
      sim.run_until([&] { return std::ranges::any_of(bucket.objects, has_the_copy); }, 2min));
  kill(2);
  sim.run_for(2min);
  EXPECT_EQ(row().remote.end, end);
  EXPECT_FALSE(row().remote.keeps_fork());
}

TEST_F(TieredReminder, CopyThatIsNotUploaded_KeepsTheObjectAfterAFailover) {
  ASSERT_NO_FATAL_FAILURE(fill_around_a_reminder());
  bucket.faults.full = true;
  ASSERT_NO_FATAL_FAILURE(ack_uploaded_jobs());
  const Offset start = row().remote.start;
  ASSERT_EQ(row().remote.end, uploaded);
  ASSERT_LT(start, uploaded);
  kill(2);
  sim.run_for(1min);
  ASSERT_NE(row().owner_node, "n2");
  EXPECT_EQ(row().remote.start, start);
  bucket.faults.full = false;
  sim.run_for(2min);
  EXPECT_GE(row().remote.start, uploaded);
}

}  // namespace
}  // namespace narad::node
