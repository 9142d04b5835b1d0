#pragma once
// A fixture for tests of "orders" as a work queue. With three nodes, node 2 owns its partition 0,
// and all requests go to node 1.
#include <gmock/gmock.h>

#include "internal/core/model/messages/attributes.h"
#include "internal/testing/nodetest/fanout_for_test.h"

namespace narad::node {

class QueueTest : public FanoutTest {
 protected:
  void begin(int nodes, std::uint32_t partitions = 1) { start(nodes, partitions); }
  messages::Queues& queues(int node = 1) { return c.running(node).node.queues(); }
  metastore::TopicRowPtr row_of(const Topic& topic, int node = 1) {
    return c.broker(node).view()->topics.get(topic.name);
  }
  // `field` points to a member of TopicPatch.
  template <class Field, class Value>
  void set(const Topic& topic, Field field, Value value) {
    metastore::TopicPatch patch;
    patch.*field = std::move(value);
    ASSERT_TRUE(c.on(1, c.broker(1).alter_topic(topic.name, std::move(patch))));
    c.sim.run_for(std::chrono::seconds(1));
  }

  // Accepts `count` messages with new ids, and returns the last one before it is committed.
  MessagePtr accept(const Topic& topic, int count, MessageAttributes attributes = {},
                    std::uint32_t partition = 0) {
    const UnixMillis now = c.machine(1).clock().wall_millis();
    if (attributes.delay) attributes.delay->due = now.plus(attributes.delay->length.count());
    std::vector<MessagePtr> batch;
    for (int n = 0; n < count; ++n) {
      batch.push_back(std::make_shared<const Message>(
          Message{topic.incarnation, topic.name, PartitionId(partition), "", now, cat(produced++),
                  ids_.next(now), encode_attributes(attributes)}));
    }
    EXPECT_TRUE(c.on(1, c.broker(1).produce_batch(batch)));
    return batch.back();
  }
  static MessageAttributes delayed_by(std::chrono::milliseconds delay) {
    return {.headers = {}, .delay = {{UnixMillis(0), delay}}};
  }

  std::vector<api::LeasedMessage> take(const Topic& topic, std::uint32_t max = 1000,
                                       std::optional<std::chrono::milliseconds> visibility = {}) {
    api::ConsumeRequest request;
    request.max = max;
    request.visibility = visibility;
    request.limits = &limits;
    request.topic = topic.name;
    request.incarnation = topic.incarnation;
    c.sim.run_for(std::chrono::milliseconds(300));
    auto got = c.on(1, c.broker(1).consume(std::move(request)));
    EXPECT_TRUE(got) << got.error().text();
    return got ? std::move(got.value()) : std::vector<api::LeasedMessage>();
  }
  Result<void> settle(const Topic& topic, const api::LeasedMessage& message, Settlement how) {
    return c.on(1,
                c.broker(1).settle(topic.name, topic.incarnation, message.handle, std::move(how)));
  }
  ConsumerProgress progress(const Topic& topic) {
    return *c.on(1, c.broker(1).partition_stats(topic.name, PartitionId(0)))
                .value()
                .at(0)
                .consumers;
  }
  messages::PeekedMessages peek(const Topic& topic, messages::PeekRequest request = {}) {
    return c.on(1, queues().peek(row_of(topic), request)).value();
  }

  // Makes "orders" a topic with three copies.
  void replicate() {
    set(parent, &metastore::TopicPatch::replication_factor, 3u);
    wait_until([&] { return row(parent).in_sync.size() == 3 && !row(parent).moving(); });
  }
  void lose_owner() {
    const int owner = owner_of(c, parent);
    ASSERT_NE(owner, 1);
    c.machine(owner).kill(sim::Machine::Kill::power_cut);
    wait_until([&] { return owner_of(c, parent) != owner; });
    c.sim.run_for(std::chrono::seconds(3));
  }
  // Blocks the messages of `node` to the others, and with `both_ways` theirs too.
  void cut_off(int node, bool both_ways = true) {
    for (int other = 1; other <= 3; ++other) {
      if (other == node) continue;
      c.net.block(c.machine(node).id(), c.machine(other).id());
      if (both_ways) c.net.block(c.machine(other).id(), c.machine(node).id());
    }
  }
  // Calls `check` after each way in which a partition can begin anew.
  void through_every_change(const std::function<void()>& check) {
    const std::vector<std::pair<const char*, std::function<void()>>> changes{
        {"restart", [&] { restart(2, true); }},
        {"crash", [&] { restart(2, false); }},
        {"move", [&] { ASSERT_TRUE(move_to(c, parent, 3)); }},
        {"replicas", [&] { replicate(); }},
        {"hand-over", [&] { ASSERT_TRUE(move_to(c, parent, 2)); }},
        {"failover", [&] { lose_owner(); }}};
    for (const auto& [name, change] : changes) {
      SCOPED_TRACE(name);
      ASSERT_NO_FATAL_FAILURE(change());
      c.sim.run_for(std::chrono::seconds(5));
      ASSERT_NO_FATAL_FAILURE(check());
    }
  }

  DeliveryLimits limits = 0;  // that the last take() met

 private:
  MessageIdSource ids_{1, 2};
};

}  // namespace narad::node
