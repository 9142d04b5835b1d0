#pragma once
// A fixture for tests of fan-out on whole nodes: the parent topic "orders" and its children. Record
// number n of the parent has the payload "n" followed by padding.
#include <functional>
#include <map>
#include <numeric>

#include "internal/fanout/cursors/cursor_file.h"
#include "internal/nodetest/traffic_for_test.h"

namespace narad::node {

// Decides the outcome of the commits to children, on all nodes.
struct CommitScript {
  std::function<bool(const TopicPartition&)> refuse;  // without committing
  int answers_to_lose = 0;                            // after committing
  std::vector<std::size_t> sizes;                     // of the batches that were committed
};

class ScriptedTarget final : public dispatch::CommitTarget {
 public:
  ScriptedTarget(dispatch::CommitTarget& inner, CommitScript& script)
      : inner_(inner), script_(script) {}
  Task<Result<CommitOutcome>> commit(TopicPartition to, CommitBatch batch) override {
    if (script_.refuse && script_.refuse(to)) co_return Error(Errc::unavailable, "refused");
    script_.sizes.push_back(batch.records.size());
    auto outcome = co_await inner_.commit(std::move(to), std::move(batch));
    if (!outcome || script_.answers_to_lose == 0) co_return outcome;
    --script_.answers_to_lose;
    co_return Error(Errc::unreachable, "the answer was lost");
  }
  dispatch::Route route(const TopicPartition& id, Incarnation incarnation) const override {
    return inner_.route(id, incarnation);
  }
  Task<Result<bool>> confirm_gone(std::string topic, Incarnation incarnation) override {
    return inner_.confirm_gone(std::move(topic), incarnation);
  }
  Event& routing_changed() override { return inner_.routing_changed(); }

 private:
  dispatch::CommitTarget& inner_;
  CommitScript& script_;
};

class FanoutTest : public ::testing::Test {
 protected:
  using Numbers = std::vector<int>;
  static Numbers numbers(int from, int to) {
    Numbers all(static_cast<std::size_t>(to - from));
    std::iota(all.begin(), all.end(), from);
    return all;
  }

  // Starts one node or three, and creates the parent. With three, node 2 owns its partition 0.
  void start(int nodes, std::uint32_t partitions = 1, std::int64_t retention_ms = 0) {
    options.fanout.target = [this](dispatch::CommitTarget& inner) {
      return std::make_unique<ScriptedTarget>(inner, script);
    };
    for (int i = 1; i <= nodes; ++i) {
      Config config = nodes == 1 ? lone_config() : cluster_config(cat("n", i), nodes);
      config.cluster.node_id = cat("n", i);
      config.timing.heartbeat = std::chrono::milliseconds(500);
      config.timing.dead_after = std::chrono::seconds(3);
      config.timing.move_tick = std::chrono::milliseconds(200);
      if (configure) configure(config);
      c.machine(i).boot([config, how = options](Env& env) {
        return std::make_shared<Running>(env, config, how);
      });
    }
    wait_until([&] {
      return (nodes == 1 ? c.ready(1) : c.all_ready()) &&
             c.broker(1).view()->feature_level >= kFanoutFeatureLevel;
    });
    metastore::TopicSpec spec = topic_spec("orders", partitions);
    spec.retention_ms = retention_ms;
    parent = c.on(1, c.broker(1).create_topic(spec)).value();
    if (nodes > 1) place(parent, 2);
  }
  void wait_until(const std::function<bool()>& done) {
    EXPECT_TRUE(c.sim.run_until(done, std::chrono::minutes(2)));
  }
  void place(const Topic& topic, int node) {
    wait_until([&] { return !row(topic).owner_node.empty(); });
    if (owner_of(c, topic) != node) EXPECT_TRUE(move_to(c, topic, node));
  }
  Assignment row(const Topic& topic) {
    return *c.broker(1).view()->assignment(topic.name, PartitionId(0));
  }
  void restart(int node, bool clean, const std::function<void()>& while_down = {}) {
    if (clean) c.on(node, stop(&c.running(node).node));
    c.machine(node).kill(sim::Machine::Kill::power_cut);
    if (while_down) while_down();
    c.machine(node).boot();
    wait_until([&] { return c.ready(node); });
  }

  metastore::LinkSpec link(std::int64_t delay_ms = 0) const {
    return {parent.name, parent.incarnation, delay_ms};
  }
  Topic create_child(std::string name, std::int64_t delay_ms = 0, std::uint32_t partitions = 1) {
    metastore::ChildSpec spec{topic_spec(std::move(name), partitions), link(delay_ms)};
    Topic child = c.on(1, c.broker(1).create_child(std::move(spec))).value();
    place(child, 1);
    return child;
  }

  // Produces the next `count` records to partition 0, and returns before they are committed.
  void send(int count) {
    std::vector<MessagePtr> messages;
    for (; count > 0; --count, ++produced) {
      messages.push_back(std::make_shared<const Message>(
          Message{parent.incarnation, parent.name, PartitionId(0), key_of(produced), UnixMillis(0),
                  cat(produced, std::string(padding, ' '))}));
    }
    EXPECT_TRUE(c.on(1, c.broker(1).produce_batch(std::move(messages))));
  }
  void produce(int count) {
    send(count);
    c.sim.run_for(std::chrono::milliseconds(500));
  }
  static std::string key_of(int number) { return cat(std::string("\0\xff", 2), number % 7); }

  std::vector<StoredRecord> records(const Topic& topic, std::uint32_t partition = 0) {
    const int node = owner_of(c, topic, partition);
    return c.on(node, read_all(&c.running(node).node, topic, PartitionId(partition)));
  }
  Numbers received(const Topic& topic, std::uint32_t partition = 0) {
    Numbers all;
    for (const StoredRecord& r : records(topic, partition)) all.push_back(std::stoi(r.payload));
    return all;
  }
  // Like received(), without the later copies of each record.
  Numbers first_copies(const Topic& topic) {
    Numbers all = received(topic);
    std::set<int> seen;
    std::erase_if(all, [&](int n) { return !seen.insert(n).second; });
    return all;
  }

  std::vector<api::ChildLag> lags() {
    return c.on(1, c.running(1).node.fanout_lag().lag(c.broker(1).view(), parent.name));
  }
  // Returns once no child has any lag.
  void catch_up() {
    const auto behind = [](const api::ChildLag& l) { return !l.complete() || l.messages() > 0; };
    int tries = 0;
    do {
      c.sim.run_for(std::chrono::milliseconds(500));
    } while (std::ranges::any_of(lags(), behind) && ++tries < 200);
    EXPECT_LT(tries, 200);
  }
  double counter(int node, std::string_view name, const Topic& child) {
    return c.running(node).node.metrics().counter(name, {parent.name, child.name}).value();
  }

  // Returns the path of the child's cursor in a served or stale copy, or an empty string.
  std::string cursor_path(int node, const Topic& child) {
    for (const std::string& path : c.machine(node).disk().all_paths()) {
      if (path.ends_with("/topics/orders/p00000/" + moves::cursor_file_name(child.name))) {
        return path;
      }
    }
    return {};
  }
  Offset stored_cursor(int node, const Topic& child) {
    const Bytes file = c.machine(node).disk().seen_bytes(cursor_path(node, child)).value();
    return moves::decode_cursor_file(file, parent.incarnation).value().next;
  }

  CommitScript script;  // outlives the nodes
  Cluster c{7};
  NodeOptions options = Running::options();
  std::function<void(Config&)> configure;
  Topic parent;
  int produced = 0;
  std::size_t padding = 0;

 private:
  static Task<bool> stop(Node* node) {
    co_await node->stop();
    co_return true;
  }
  static Task<std::vector<StoredRecord>> read_all(Node* node, Topic topic, PartitionId partition) {
    std::vector<StoredRecord> all;
    TopicPartition id{topic.name, partition};
    auto pin = co_await node->partitions().open(id, topic.incarnation, storage::OpenFor::read);
    if (!pin) co_return all;  // it was never used
    const std::shared_ptr<Partition> log = pin.value()->log;
    for (Offset from = log->oldest(); from < log->hwm();) {
      const auto batch = co_await log->read(from, 4096, 1u << 20);
      all.insert(all.end(), batch.value().records.begin(), batch.value().records.end());
      from = batch.value().next;
    }
    co_return all;
  }
};

}  // namespace narad::node
