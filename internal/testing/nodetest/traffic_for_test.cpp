#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {

Config lone_config() {
  Config config;
  config.http.addr = ":7942";
  config.storage.data_dir = "/data";
  return config;
}

bool start_alone(Cluster& c, const Config& config, const NodeOptions& options) {
  c.machine(1).boot([=](Env& env) { return std::make_shared<Running>(env, config, options); });
  const auto answered = [&] { return c.machine(1).up() && c.running(1).outcome; };
  return c.sim.run_until(answered, std::chrono::minutes(1)) && c.running(1).outcome->has_value();
}

void boot_member(Cluster& c, int i, const NodeOptions& options) {
  c.machine(i).boot([=](Env& env) {
    return std::make_shared<Running>(env, cluster_config(cat("n", i), 3), options);
  });
}

bool start_three(Cluster& c, const NodeOptions& options) {
  for (int i = 1; i <= 3; ++i) boot_member(c, i, options);
  return c.sim.run_until([&] { return c.all_ready(); }, std::chrono::minutes(1));
}

NodeOptions with_small_segments() {
  NodeOptions options = Running::options();
  options.log.segment_bytes = 4096;
  options.log.frame_raw_bytes = 400;
  return options;
}

std::set<std::string> produce_some(Cluster& c, const Topic& topic, std::uint32_t partition,
                                   int count) {
  std::set<std::string> payloads;
  for (int i = 0; i < count; ++i) {
    const std::string payload = cat(partition, "-", i, "-", std::string(100, 'x'));
    EXPECT_TRUE(c.on(1, c.broker(1).produce(message_for(topic, PartitionId(partition), payload))));
    payloads.insert(payload);
  }
  c.sim.run_for(std::chrono::seconds(2));
  return payloads;
}

Result<std::vector<api::LeasedMessage>> consume_once(Cluster& c, int node, const Topic& topic,
                                                     std::uint32_t* unavailable) {
  api::ConsumeRequest request;
  request.topic = topic.name;
  request.incarnation = topic.incarnation;
  request.max = 50;
  request.unavailable = unavailable;
  return c.on(node, c.broker(node).consume(std::move(request)));
}

std::set<std::string> consume_all(Cluster& c, int node, const Topic& topic) {
  std::set<std::string> payloads;
  for (;;) {
    const auto leased = consume_once(c, node, topic);
    EXPECT_TRUE(leased) << leased.error().text();
    if (!leased || leased.value().empty()) return payloads;
    for (const api::LeasedMessage& m : leased.value()) {
      payloads.emplace(m.record.payload);
      const auto ack = [&] {
        return c.on(
            node, c.broker(node).settle(topic.name, topic.incarnation, m.handle, SettleMode::ack));
      };
      Result<void> acked = ack();
      // After a power cut of the owner, the first call may find a dead connection.
      if (!acked && acked.error().code() == Errc::unreachable) acked = ack();
      EXPECT_TRUE(acked) << acked.error().text();
    }
  }
}

int owner_of(Cluster& c, const Topic& topic, std::uint32_t partition) {
  return c.broker(1).view()->assignment(topic.name, PartitionId(partition))->owner_node[1] - '0';
}

void order_move(Cluster& c, const Topic& topic, int to) {
  metastore::MoveRequest order;
  order.partition = {topic.name, PartitionId(0)};
  order.to = cat("n", to);
  EXPECT_TRUE(c.on(1, c.admin(1).start_move(std::move(order))));
}

bool move_to(Cluster& c, const Topic& topic, int to) {
  order_move(c, topic, to);
  return c.sim.run_until([&] { return owner_of(c, topic) == to; }, std::chrono::minutes(2));
}

std::vector<std::string> segments_in(sim::Machine& machine, std::string_view part) {
  std::vector<std::string> paths = machine.disk().all_paths();
  std::erase_if(paths, [&](const std::string& path) {
    return path.find(part) == path.npos || !path.ends_with(seglog::kSegmentSuffix);
  });
  return paths;
}

bool has_trouble(Cluster& c, int node, std::string_view prefix) {
  return std::ranges::any_of(c.broker(node).readiness().waiting_for,
                             [&](const std::string& text) { return text.starts_with(prefix); });
}

}  // namespace narad::node
