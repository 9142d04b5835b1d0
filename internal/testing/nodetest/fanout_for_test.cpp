#include "internal/testing/nodetest/fanout_for_test.h"

namespace narad::node {

Task<Result<CommitOutcome>> ScriptedTarget::commit(TopicPartition to, CommitBatch batch) {
  if (script_.refuse && script_.refuse(to)) co_return Error(Errc::unavailable, "refused");
  script_.sizes.push_back(batch.records.size());
  auto outcome = co_await inner_.commit(std::move(to), std::move(batch));
  while (script_.holds_answers)
    (void)co_await routing_changed().wait_for(std::chrono::milliseconds(10));
  if (!outcome || script_.answers_to_lose == 0) co_return outcome;
  --script_.answers_to_lose;
  co_return Error(Errc::unreachable, "the answer was lost");
}

dispatch::Route ScriptedTarget::route(const TopicPartition& id, Incarnation incarnation) const {
  return inner_.route(id, incarnation);
}

Task<Result<bool>> ScriptedTarget::confirm_gone(std::string topic, Incarnation incarnation) {
  return inner_.confirm_gone(std::move(topic), incarnation);
}

FanoutTest::Numbers FanoutTest::numbers(int from, int to) {
  Numbers all(static_cast<std::size_t>(to - from));
  std::iota(all.begin(), all.end(), from);
  return all;
}

void FanoutTest::boot_nodes(int nodes) {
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
    c.machine(i).boot(
        [config, how = options](Env& env) { return std::make_shared<Running>(env, config, how); });
  }
  wait_until([&] { return nodes == 1 ? c.ready(1) : c.all_ready(); });
}

Recording FanoutTest::start_recorded(std::string_view name) {
  Recording recording(name);
  recording.restore(c);
  boot_nodes(recording.nodes());
  parent = c.broker(1).view()->topics.get("orders")->topic;
  produced = static_cast<int>(recording.note("produced"));
  return recording;
}

void FanoutTest::start(int nodes, std::uint32_t partitions, std::int64_t retention_ms) {
  boot_nodes(nodes);
  metastore::TopicSpec spec = topic_spec("orders", partitions);
  spec.retention_ms = retention_ms;
  parent = c.on(1, c.broker(1).create_topic(spec)).value();
  if (nodes > 1) place(parent, 2);
}

void FanoutTest::wait_until(const std::function<bool()>& done) {
  EXPECT_TRUE(c.sim.run_until(done, std::chrono::minutes(2)));
}

void FanoutTest::place(const Topic& topic, int node) {
  wait_until([&] { return !row(topic).owner_node.empty(); });
  if (owner_of(c, topic) != node) EXPECT_TRUE(move_to(c, topic, node));
}

Assignment FanoutTest::row(const Topic& topic) {
  return *c.broker(1).view()->assignment(topic.name, PartitionId(0));
}

void FanoutTest::restart(int node, bool clean, const std::function<void()>& while_down) {
  if (clean) c.on(node, stop(&c.running(node).node));
  c.machine(node).kill(sim::Machine::Kill::power_cut);
  if (while_down) while_down();
  c.machine(node).boot();
  wait_until([&] { return c.ready(node); });
}

metastore::LinkSpec FanoutTest::link(std::int64_t delay_ms) const {
  return {parent.name, parent.incarnation, delay_ms};
}

Topic FanoutTest::create_child(std::string name, std::int64_t delay_ms, std::uint32_t partitions) {
  metastore::ChildSpec spec{topic_spec(std::move(name), partitions), link(delay_ms)};
  Topic child = c.on(1, c.broker(1).create_child(std::move(spec))).value();
  place(child, 1);
  return child;
}

void FanoutTest::send(int count) {
  std::vector<MessagePtr> messages;
  for (; count > 0; --count, ++produced) {
    messages.push_back(std::make_shared<const Message>(
        Message{parent.incarnation, parent.name, PartitionId(0), key_of(produced), UnixMillis(0),
                cat(produced, std::string(padding, ' '))}));
  }
  EXPECT_TRUE(c.on(1, c.broker(1).produce_batch(std::move(messages))));
}

void FanoutTest::produce(int count) {
  send(count);
  c.sim.run_for(std::chrono::milliseconds(500));
}

std::vector<StoredRecord> FanoutTest::records(const Topic& topic, std::uint32_t partition) {
  const int node = owner_of(c, topic, partition);
  return c.on(node, read_all(&c.running(node).node, topic, PartitionId(partition)));
}

FanoutTest::Numbers FanoutTest::received(const Topic& topic, std::uint32_t partition) {
  Numbers all;
  for (const StoredRecord& r : records(topic, partition)) all.push_back(std::stoi(r.payload));
  return all;
}

FanoutTest::Numbers FanoutTest::first_copies(const Topic& topic) {
  Numbers all = received(topic);
  std::set<int> seen;
  std::erase_if(all, [&](int n) { return !seen.insert(n).second; });
  return all;
}

std::vector<api::ChildLag> FanoutTest::lags() {
  return c.on(1, c.running(1).node.fanout_lag().lag(c.broker(1).view(), parent.name));
}

void FanoutTest::catch_up() {
  const auto behind = [](const api::ChildLag& l) { return !l.complete() || l.messages() > 0; };
  int tries = 0;
  do {
    c.sim.run_for(std::chrono::milliseconds(500));
  } while (std::ranges::any_of(lags(), behind) && ++tries < 200);
  EXPECT_LT(tries, 200);
}

double FanoutTest::counter(int node, std::string_view name, const Topic& child) {
  return c.running(node).node.metrics().counter(name, {parent.name, child.name}).value();
}

std::string FanoutTest::cursor_path(int node, const Topic& child) {
  for (const std::string& path : c.machine(node).disk().all_paths()) {
    if (path.ends_with("/topics/orders/p00000/" + fanout::cursor_file_name(child.name))) {
      return path;
    }
  }
  return {};
}

Offset FanoutTest::stored_cursor(int node, const Topic& child) {
  const Bytes file = c.machine(node).disk().seen_bytes(cursor_path(node, child)).value();
  return fanout::decode_cursor_file(file, parent.incarnation).value().next;
}

Task<bool> FanoutTest::stop(Node* node) {
  co_await node->stop();
  co_return true;
}

Task<std::vector<StoredRecord>> FanoutTest::read_all(Node* node, Topic topic,
                                                     PartitionId partition) {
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

}  // namespace narad::node
