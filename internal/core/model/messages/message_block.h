#pragma once
// MessageBlock allocates consecutive messages of one partition together with their payloads. The
// broker visits each message about ten times on its way to the log. A block turns most of those
// cache misses into hits, and needs one allocation for all of its payloads.
#include <cstddef>
#include <memory>
#include <string_view>

#include "internal/core/model/messages/message.h"

namespace narad {

class MessageBlock {
 public:
  // Each message keeps its whole block alive. A partition's messages are released in order, so a
  // queue or cache keeps at most this much more than it accounts for, at each of its ends.
  static constexpr std::size_t kMessagesMax = 16;
  static constexpr std::size_t kBytesMax = 8192;  // of payloads and keys

  // Counts the messages of a block before it is made.
  struct Size {
    // Counts one more message, unless it does not fit. The first always fits.
    bool add(std::size_t payload_bytes, std::size_t other_bytes);
    std::size_t messages = 0;
    std::size_t bytes = 0;
    std::size_t payloads = 0;  // of those bytes
  };

  explicit MessageBlock(const Size& size);
  // Returns the next message, which has a copy of `payload`. REQUIRES: the size counted it.
  std::shared_ptr<Message> add(std::string_view payload);

 private:
  struct Storage;
  std::shared_ptr<Storage> storage_;
  Size left_;
  char* free_ = nullptr;
};

}  // namespace narad
