#pragma once
// Consumers is the interface through which the HTTP handlers note who polls a topic, and list those
// consumers. internal/messages/backlog implements it. All calls are made on the node's event loop.
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/consumer.h"
#include "internal/core/model/topic.h"
#include "pkg/async/task.h"

namespace narad::messages {

struct Poller {
  std::string_view user;
  std::string_view client;  // any bytes
  std::string_view address;
  bool uses_sqs = false;
};

struct ConsumerList {
  std::vector<SeenConsumer> consumers;  // by user, client and address
  bool truncated = false;               // by kConsumersListedMax or kConsumersPerNodeMax
  std::map<std::string, std::string> unavailable_nodes;  // node id -> why it did not report
};

class Consumers {
 public:
  // Counts as a waiting poll while it exists.
  class Poll {
   public:
    // `consumers` may be null.
    Poll(Consumers* consumers, Incarnation topic, const Poller& who)
        : consumers_(consumers),
          topic_(topic),
          key_(consumers ? consumers->begin(topic, who) : 0) {}
    Poll(const Poll&) = delete;
    ~Poll() {
      if (consumers_ != nullptr) consumers_->end(topic_, key_, deliveries_);
    }
    void delivered(std::uint64_t messages) { deliveries_ = messages; }

   private:
    Consumers* const consumers_;
    const Incarnation topic_;
    const std::uint64_t key_;
    std::uint64_t deliveries_ = 0;
  };

  virtual ~Consumers() = default;
  // Asks every member, needs no leader, and returns within 2 s. Needs feature level 12.
  virtual Task<ConsumerList> list(Incarnation topic) = 0;

 private:
  virtual std::uint64_t begin(Incarnation topic, const Poller& who) = 0;
  virtual void end(Incarnation topic, std::uint64_t key, std::uint64_t deliveries) = 0;
};

}  // namespace narad::messages
