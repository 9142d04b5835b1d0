#pragma once
// Traffic: the demo's load generator. Its workers produce, consume and ack through every node in
// use, and record the outcome of each message in a Book. It runs on the runtime's event loop.
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cmd/narad-demo/book.h"
#include "pkg/async/event.h"
#include "pkg/async/task_group.h"
#include "pkg/client/client.h"

namespace narad::demo {

// The visibility timeout. A message in flight to a client when a node dies is redelivered after it.
inline constexpr Nanos kLease = std::chrono::seconds(5);

// The replica child of the topic "packages". It has its own consumers and its own Book.
inline constexpr const char* kReplica = "packages-replica";

class Traffic {
 public:
  // Sends `items` as fast as possible, then resends the text items under new keys at a steady rate
  // until finish(). `with_replica` says whether the topic kReplica exists.
  Traffic(Env& env, std::string password, const std::vector<Item>& items, bool with_replica);

  // Adds or removes a node that clients use. A dead node stays in use, so clients see its failure.
  void use(const std::string& node, std::uint16_t port);
  void leave(const std::string& node);
  Client& client(const std::string& node) { return *clients_.at(node); }
  Client& anyone();
  std::vector<std::string> nodes() const;

  void start_producers();
  void start_consumers();
  // Waits until `count` messages are accepted. Fails if none is accepted for a long time.
  Task<Result<void>> until_accepted(std::uint64_t count);
  // Stops producing. Returns once every accepted message has been delivered and no more arrive, or
  // when nothing has arrived for a long time.
  Task<void> finish();
  Task<void> stop() { return tasks_.stop(); }

  std::uint64_t accepted() const { return accepted_; }
  std::uint64_t acked() const { return acked_; }
  // Returns the longest interval since the last call in which no node accepted a message.
  Nanos take_longest_gap();
  Totals totals() const { return book_.totals(); }
  Totals replica_totals() const { return replica_book_.totals(); }

 private:
  Task<void> produce();
  Task<void> consume(std::string topic);
  Task<void> ack(std::string topic, std::string handle);
  std::size_t next_item();
  bool finished() const;

  Env& env_;
  const std::string password_;
  const std::vector<Item>& items_;
  const bool with_replica_;
  std::vector<const Item*> texts_;
  std::map<std::string, std::unique_ptr<Client>> clients_;
  std::vector<std::unique_ptr<Client>> left_;  // calls may still be under way
  Book book_;
  Book replica_book_;
  Event progress_;  // signalled after every accepted or acked message
  bool ending_ = false;
  std::size_t producing_ = 0;
  std::size_t repeats_ = 0;
  std::uint64_t accepted_ = 0;
  std::uint64_t acked_ = 0;
  Nanos last_accepted_{0};
  Nanos longest_gap_{0};
  Nanos last_delivery_{0};
  TaskGroup tasks_;
};

}  // namespace narad::demo
