#include "internal/messages/ingress/mirror_gate.h"

namespace narad::ingress {
namespace {

constexpr Nanos kHeldBackMax = std::chrono::seconds(3);
// Requests up to this size are not held back, as long as they stay within the bytes for a second.
constexpr std::uint64_t kSmallRequestBytes = 4U << 10U, kSmallBytesPerSecond = 32U << 10U;

}  // namespace

// Large requests would otherwise take every turn.
bool MirrorGate::passes_as_small(std::span<const MessagePtr> messages) {
  if (env_.clock.mono() - small_since_ >= std::chrono::seconds(1)) {
    small_since_ = env_.clock.mono();
    small_bytes_ = 0;
  }
  std::uint64_t bytes = 0;
  for (const MessagePtr& message : messages) bytes += memory_of(*message);
  if (bytes > kSmallRequestBytes || small_bytes_ + bytes > kSmallBytesPerSecond) return false;
  small_bytes_ += bytes;
  return true;
}

Task<Result<void>> MirrorGate::pass(std::span<const MessagePtr> messages) {
  const Message& first = *messages.front();
  const Deadline until = Deadline::after(env_, kHeldBackMax);
  while (is_open_() && holds_back(first) && !passes_as_small(messages)) {
    if (until.passed(env_)) {
      co_return Error(Errc::unavailable,
                      "messages arrive faster than this node can copy them to the other nodes, so "
                      "these were not stored; retry later");
    }
    (void)co_await mirrors_->window_changed().wait_for(until.left(env_));
  }
  if (!is_open_() || !mirrors_->is_in_doubt(first)) co_return ok();
  co_return co_await mirrors_->find_room(messages);
}

}  // namespace narad::ingress
