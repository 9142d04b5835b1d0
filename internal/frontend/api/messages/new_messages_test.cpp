#include "internal/frontend/api/messages/new_messages.h"

#include <gtest/gtest.h>

#include "internal/core/model/messages/message_block.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

// Returns `count` messages of `bytes` bytes, spread over the partitions in turn.
std::vector<MessagePtr> batch_of(std::size_t count, std::size_t bytes, std::size_t partitions) {
  Topic topic;
  topic.name = "orders";
  topic.incarnation = Incarnation(7);
  std::vector<BatchRecord> records(count);
  for (std::size_t i = 0; i < count; ++i) {
    records[i].key = cat(i);
    records[i].value = std::string(bytes, static_cast<char>('a' + i % 26));
    records[i].partition = i % partitions;
  }
  return make_messages(topic, records, UnixMillis(5));
}

TEST(NewMessages, Batch_KeepsItsOrderAndContent) {
  const auto messages = batch_of(100, 10, 3);
  ASSERT_EQ(messages.size(), 100U);
  for (std::uint32_t i = 0; i < messages.size(); ++i) {
    const Message& m = *messages[i];
    EXPECT_EQ(m.key, cat(i));
    EXPECT_EQ(m.payload, std::string(10, static_cast<char>('a' + i % 26)));
    EXPECT_EQ(m.partition, PartitionId(i % 3));
    EXPECT_EQ(m.topic, "orders");
    EXPECT_EQ(m.incarnation, Incarnation(7));
    EXPECT_EQ(m.accepted_at, UnixMillis(5));
  }
}

TEST(NewMessages, OneMessage_KeepsOnlyAFewOthersAlive) {
  EXPECT_EQ(batch_of(100, 10, 1).front().use_count(), MessageBlock::kMessagesMax);
  EXPECT_EQ(batch_of(100, MessageBlock::kBytesMax / 3, 1).front().use_count(), 2);
  for (const MessagePtr& large : batch_of(5, MessageBlock::kBytesMax, 1))
    EXPECT_EQ(large.use_count(), 1);
}

TEST(NewMessages, CopyOfAMessage_OutlivesItsBlock) {
  auto messages = batch_of(2, 100, 1);
  const char* const in_block = messages[0]->payload.view().data();
  EXPECT_EQ(messages[1]->payload.view().data(), in_block + 100);
  const Message copy = *messages[0];
  Message assigned;
  assigned = *messages[1];
  EXPECT_NE(copy.payload.view().data(), in_block);
  messages.clear();
  EXPECT_EQ(copy.payload, std::string(100, 'a'));
  EXPECT_EQ(assigned.payload, std::string(100, 'b'));
}

TEST(NewMessages, MessagesOfAStalledPartition_KeepNoOthersAlive) {
  auto messages = batch_of(100, 10, 3);
  const std::vector<std::weak_ptr<const Message>> watched(messages.begin(), messages.end());
  std::erase_if(messages, [](const MessagePtr& m) { return m->partition != PartitionId(1); });
  for (std::size_t i = 0; i < watched.size(); ++i) EXPECT_EQ(watched[i].expired(), i % 3 != 1) << i;
}

}  // namespace
}  // namespace narad::api
