#include "internal/api/messages/new_messages.h"

#include <algorithm>
#include <utility>

namespace narad::api {
namespace {

// A record's partition, and its index in the batch.
using Position = std::pair<std::uint32_t, std::uint32_t>;

std::uint32_t partition_of(const BatchRecord& record) {
  return static_cast<std::uint32_t>(record.partition.value());
}

void fill(Message& message, const Topic& topic, BatchRecord& record, UnixMillis now) {
  message.incarnation = topic.incarnation;
  message.topic = topic.name;
  message.partition = PartitionId(partition_of(record));
  message.key = std::move(record.key);
  message.accepted_at = now;
  message.payload = std::move(record.value);
  message.id = record.id;
  if (record.headers.empty() && !record.is_delayed()) return;
  MessageAttributes attributes{std::move(record.headers)};
  // `now` is rounded down, and a message must not be early.
  if (record.is_delayed()) attributes.delay = {now.plus(record.delay->count() + 1), *record.delay};
  message.attributes = encode_attributes(attributes);
}

// Returns how many of the first positions may share an allocation, which is at least one.
std::size_t shared_count(std::span<const Position> positions,
                         std::span<const BatchRecord> records) {
  std::size_t count = 0;
  std::size_t bytes = 0;
  for (const auto& [partition, index] : positions) {
    bytes += records[index].key.size() + records[index].value.size();
    if (partition != positions.front().first || bytes > kSharedBytesMax) break;
    if (++count == kSharedMessagesMax) break;
  }
  return std::max<std::size_t>(count, 1);
}

}  // namespace

MessagePtr make_message(const Topic& topic, BatchRecord& record, UnixMillis now) {
  auto message = std::make_shared<Message>();
  fill(*message, topic, record, now);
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
    const std::size_t count = shared_count(rest, records);
    const auto shared = std::make_shared<Message[]>(count);
    for (std::size_t i = 0; i < count; ++i) {
      Message& message = shared.get()[i];
      fill(message, topic, records[rest[i].second], now);
      messages[rest[i].second] = MessagePtr(shared, &message);
    }
    rest = rest.subspan(count);
  }
  return messages;
}

}  // namespace narad::api
