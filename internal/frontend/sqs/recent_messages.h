#pragma once
// What one node remembers about the latest sends and receives, so that SQS clients see what they
// expect. It is only in memory, and no guarantee depends on it. Pure; the caller passes in the
// time.
#include <chrono>
#include <map>
#include <vector>

#include "internal/core/model/messages/message_id.h"
#include "pkg/base/text.h"

namespace narad::sqs {

// The queues that may get a message in a moment, because of a request to this node. A receive or a
// count that follows waits for it, unless the queue's partitions are stuck.
class ExpectedArrivals {
 public:
  static constexpr std::chrono::milliseconds kWaitMax{1000};
  static constexpr std::chrono::seconds kPauseAfterTimeout{10};

  void expect(Incarnation queue, Nanos now);
  bool should_wait(Incarnation queue, Nanos now) const;
  void wait_timed_out(Incarnation queue, Nanos now);
  std::size_t size() const { return queues_.size(); }

 private:
  struct Times {
    Nanos wait_until{0};
    Nanos paused_until{0};
  };
  std::map<Incarnation, Times> queues_;
  std::size_t sweep_at_ = 64;
};

// The broker does not store when a message was first delivered. This has that time for the latest
// messages that went through this node.
class FirstReceives {
 public:
  static constexpr std::size_t kSlots = 16'384;

  void note(const MessageId& id, UnixMillis now);
  std::optional<UnixMillis> find(const MessageId& id) const;

 private:
  static std::size_t slot_of(const MessageId& id);
  std::vector<std::pair<MessageId, UnixMillis>> slots_{kSlots};
};

}  // namespace narad::sqs
