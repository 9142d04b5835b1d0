#include "internal/frontend/api/messages/new_messages.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/messages/message_block.h"

namespace narad::api {
namespace {

// A record's partition, and its index in the batch.
using Position = std::pair<std::uint32_t, std::uint32_t>;

std::uint32_t partition_of(const BatchRecord& record) {
  return static_cast<std::uint32_t>(record.partition.value());
}

// Sets everything but the payload.
void fill(Message& message, const Topic& topic, BatchRecord& record, UnixMillis now) {
  message.incarnation = topic.incarnation;
  message.topic = topic.name;
  message.partition = PartitionId(partition_of(record));
  message.key = std::move(record.key);
  message.accepted_at = now;
  message.id = record.id;
  // The mark would also keep the message from a child that is attached later.
  const bool skips_children = record.returned && !topic.children.empty();
  if (!skips_children && record.headers.empty() && !record.is_delayed() &&
      record.deduplication_id.empty() && !record.chosen_key && record.origins.empty())
    return;
  MessageAttributes attributes{std::move(record.headers)};
  attributes.deduplication_id = record.deduplication_id;
  attributes.origins = record.origins;
  attributes.chosen_key = record.chosen_key;
  attributes.returned = skips_children;
  // `now` is rounded down, and a message must not be early.
  if (record.is_delayed())
    attributes.delay = {record.deliver_at.value_or(now.plus(record.delay->count() + 1)),
                        *record.delay};
  message.attributes = encode_attributes(attributes);
}

// Returns the size of the block that begins at the first position.
MessageBlock::Size block_size(std::span<const Position> positions,
                              std::span<const BatchRecord> records) {
  MessageBlock::Size size;
  for (const auto& [partition, index] : positions) {
    if (partition != positions.front().first) break;
    if (!size.add(records[index].value.size(), records[index].key.size())) break;
  }
  return size;
}

}  // namespace

MessagePtr make_message(const Topic& topic, BatchRecord& record, UnixMillis now) {
  auto message = std::make_shared<Message>();
  fill(*message, topic, record, now);
  message->payload = std::move(record.value);
  return message;
}

std::vector<MessagePtr> make_messages(const Topic& topic, std::span<BatchRecord> records,
                                      UnixMillis now) {
  std::vector<Position> positions;
  positions.reserve(records.size());
  for (std::uint32_t i = 0; i < records.size(); ++i) {
    positions.emplace_back(partition_of(records[i]), i);
  }
  std::ranges::sort(positions);
  std::vector<MessagePtr> messages(records.size());
  for (std::span<const Position> rest = positions; !rest.empty();) {
    const MessageBlock::Size size = block_size(rest, records);
    const std::span<const Position> own = rest.first(size.messages);
    rest = rest.subspan(size.messages);
    if (size.messages == 1) {
      messages[own[0].second] = make_message(topic, records[own[0].second], now);
      continue;
    }
    MessageBlock block(size);
    for (const auto& [partition, index] : own) {
      // The value is freed at once, so that a large batch is not held twice.
      auto message = block.add(std::exchange(records[index].value, {}));
      fill(*message, topic, records[index], now);
      messages[index] = std::move(message);
    }
  }
  return messages;
}

}  // namespace narad::api
