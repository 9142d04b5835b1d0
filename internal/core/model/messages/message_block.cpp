#include "internal/core/model/messages/message_block.h"

#include <vector>

#include "pkg/base/assert.h"

namespace narad {

struct MessageBlock::Storage {
  std::vector<Message> messages;
  std::unique_ptr<char[]> payloads;
};

bool MessageBlock::Size::add(std::size_t payload_bytes, std::size_t other_bytes) {
  const bool fits = messages < kMessagesMax && bytes + payload_bytes + other_bytes <= kBytesMax;
  if (!fits && messages > 0) return false;
  ++messages;
  bytes += payload_bytes + other_bytes;
  payloads += payload_bytes;
  return true;
}

MessageBlock::MessageBlock(const Size& size) : storage_(std::make_shared<Storage>()), left_(size) {
  storage_->messages.reserve(size.messages);
  storage_->payloads = std::make_unique_for_overwrite<char[]>(size.payloads);
  free_ = storage_->payloads.get();
}

std::shared_ptr<Message> MessageBlock::add(std::string_view payload) {
  NARAD_ASSERT(left_.messages > 0 && left_.payloads >= payload.size());
  --left_.messages;
  left_.payloads -= payload.size();
  Message& message = storage_->messages.emplace_back();
  message.payload.borrowed_ = {free_, payload.copy(free_, payload.size())};
  free_ += payload.size();
  return {storage_, &message};
}

}  // namespace narad
