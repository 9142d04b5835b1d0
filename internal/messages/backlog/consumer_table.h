#pragma once
// ConsumerTable remembers who has polled which topic on this node, within the limits of
// core/model/queues/consumer.h. The caller passes in the monotonic time. Pure.
#include <chrono>
#include <map>
#include <optional>
#include <vector>

#include "internal/core/model/queues/consumer.h"
#include "pkg/base/ids.h"

namespace narad::backlog {

class ConsumerTable {
 public:
  using Time = std::chrono::nanoseconds;
  // Identifies a consumer on every node. 0 stands for one that the table has no room for.
  using Key = std::uint64_t;

  explicit ConsumerTable(std::size_t capacity = kConsumersPerNodeMax) : capacity_(capacity) {}

  // A full table takes no further consumer of a topic, except its first. `holder`, which may be
  // null, receives the consumer if the table has it.
  Key begin_poll(Time now, Incarnation topic, std::string_view user, std::string_view client,
                 std::string_view address, bool uses_sqs, HolderPtr* holder = nullptr);
  void end_poll(Time now, Incarnation topic, Key key, std::uint64_t deliveries);
  void forget_old(Time now);

  // Both return at most kConsumersListedMax.
  std::vector<SeenConsumer> of(Time now, Incarnation topic) const;
  std::vector<Key> keys_of(Time now, Incarnation topic) const;
  // Whether those leave out a consumer, or may do so because the table was full.
  bool is_incomplete(Time now, Incarnation topic) const;
  // Returns the number of consumers of each topic that has any, as of the last forget_old().
  std::map<Incarnation, std::size_t> counts() const;

 private:
  struct Entry {
    SeenConsumer seen;
    Time polled_at{0};
    HolderPtr holder = {};
    bool is_old(Time now) const {
      return seen.waiting_polls == 0 && now - polled_at > kConsumerMemory;
    }
  };
  using Entries = std::map<std::pair<Incarnation, Key>, Entry>;
  std::vector<const Entries::value_type*> current(Time now, Incarnation topic,
                                                  std::size_t most) const;

  const std::size_t capacity_;
  Entries entries_;
  std::optional<Time> refused_at_;
};

}  // namespace narad::backlog
