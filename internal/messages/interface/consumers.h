#pragma once
// Consumers is the interface through which the HTTP handlers note who polls a topic, and list those
// consumers. internal/messages/backlog implements it. All calls are made on the node's event loop.
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <memory>
#include "internal/core/model/queues/consumer.h"
#include "internal/core/model/topics/topic.h"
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
  std::uint64_t partitions_unavailable = 0;              // their leases are not counted
};

class Consumers {
 public:
  // Counts as a waiting poll while it exists.
  class Poll {
   public:
    // `consumers` may be null.
    Poll(Consumers* consumers, Incarnation topic, const Poller& who) : topic_(topic) {
      if (consumers == nullptr) return;
      consumers_ = consumers->self_;
      key_ = consumers->begin(topic, who, holder_);
    }
    Poll(const Poll&) = delete;
    ~Poll() {
      if (const auto consumers = consumers_.lock()) (*consumers)->end(topic_, key_, deliveries_);
    }
    const HolderPtr& holder() const { return holder_; }
    void delivered(std::uint64_t messages) { deliveries_ = messages; }

   private:
    std::weak_ptr<Consumers*> consumers_;
    const Incarnation topic_;
    std::uint64_t key_ = 0;
    HolderPtr holder_;
    std::uint64_t deliveries_ = 0;
  };

  Consumers() = default;
  Consumers(const Consumers&) = delete;
  virtual ~Consumers() = default;
  // Asks every member, needs no leader, and returns within 2 s.
  virtual Task<ConsumerList> list(Incarnation topic) = 0;

 private:
  virtual std::uint64_t begin(Incarnation topic, const Poller& who, HolderPtr& holder) = 0;
  virtual void end(Incarnation topic, std::uint64_t key, std::uint64_t deliveries) = 0;

  // A poll may outlive this object.
  const std::shared_ptr<Consumers*> self_ = std::make_shared<Consumers*>(this);
};

}  // namespace narad::messages
