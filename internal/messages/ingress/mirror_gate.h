#pragma once
// MirrorGate slows producers to the speed of the links to the mirrors, and refuses the messages
// that too few mirrors would take. Nothing is written by then, so a refusal is safe to retry. Part
// of the Ingress; runs on the node's loop.
#include <functional>
#include <span>
#include <utility>

#include "internal/messages/ingress/mirroring.h"

namespace narad::ingress {

// Returns the memory that the WAL needs for the message.
inline std::uint64_t memory_of(const Message& m) {
  return sizeof(Message) + sizeof(DurableRecord) + 64 + m.topic.size() + m.bytes();
}

class MirrorGate {
 public:
  // `mirrors` may be null. `staged_bytes` returns those that are about to be sent.
  MirrorGate(Env& env, Mirrors* mirrors, std::function<bool()> is_open,
             std::function<std::uint64_t()> staged_bytes)
      : env_(env),
        mirrors_(mirrors),
        is_open_(std::move(is_open)),
        staged_bytes_(std::move(staged_bytes)) {}

  // Whether a request that begins with this message must call pass().
  bool stops(const Message& message) const {
    return mirrors_ != nullptr && (holds_back(message) || mirrors_->is_in_doubt(message));
  }
  // Fails with unavailable.
  Task<Result<void>> pass(std::span<const MessagePtr> messages);

 private:
  bool holds_back(const Message& message) const {
    return mirrors_->holds_back(message, staged_bytes_());
  }
  bool passes_as_small(std::span<const MessagePtr> messages);

  Env& env_;
  Mirrors* const mirrors_;
  const std::function<bool()> is_open_;
  const std::function<std::uint64_t()> staged_bytes_;
  Nanos small_since_{0};
  std::uint64_t small_bytes_ = 0;  // that have passed a full window since then
};

}  // namespace narad::ingress
