#pragma once
// The fixture for tests of tiered topics: four whole nodes and a simulated S3.
#include <gmock/gmock.h>

#include "internal/storage/tiering/format/chain.h"
#include "internal/testing/nodetest/four_nodes_for_test.h"
#include "pkg/objstore/sim/server.h"

namespace narad::node {

class Tiering : public FourNodes {
 protected:
  Tiering() { objstore::sim::serve_on(s3, bucket); }
  ~Tiering() override { s3.kill(sim::Machine::Kill::process_exit); }

  void configure(int node, Config& config) override {
    const objstore::Settings settings = bucket.settings("s3");
    if (node != without_store) config.tiering.store = settings.store;
    if (node == on_old_store) config.tiering.store += "/old";
    config.tiering.endpoint = settings.endpoint;
    config.tiering.access_key_id = settings.access_key_id;
    config.tiering.secret_access_key = settings.secret_access_key;
    config.tiering.cache_bytes = cache_bytes;
    config.tiering.roll_after = 10min;
    config.timing.tiering_recheck = 1min;
    config.timing.tiering_pulse = pulse;
    config.tiering.read_only = read_only;
    config.tiering.ignored_rules = ignored_rules;
    config.moves.force_promote_after = 1h;
  }

  NodeOptions node_options() override {
    NodeOptions options = with_small_segments();
    options.cache_bytes = 1000;  // so that recent records do not stay in memory
    options.store_chunk_bytes = 1000;
    return options;
  }

  void create_on(const std::vector<std::string>& nodes) {
    if (nodes.size() > 1) return create(nodes);
    topic = on(1, broker(1).create_topic(topic_spec("t", 1))).value();
    ASSERT_TRUE(on(1, running(1).node.metastore().propose(
                          metastore::SetPins{topic.name, topic.incarnation, {0}, true})));
    ASSERT_TRUE(move_to(*this, topic, nodes[0][1] - '0'));
  }
  Result<Topic> alter(std::optional<std::int64_t> local_ms,
                      std::optional<std::int64_t> total_ms = {}) {
    metastore::TopicPatch patch;
    patch.local_retention_ms = local_ms;
    patch.retention_ms = total_ms;
    return on(1, broker(1).alter_topic("t", patch));
  }
  void produce(int count) {
    for (int i = 0; i < count; ++i) {
      const std::string payload = cat("m", sent.size(), std::string(200, 'x'));
      ASSERT_TRUE(on(1, broker(1).produce(message_for(topic, id.partition, payload))));
      sent.insert(payload);
    }
    sim.run_for(5s);
  }
  // Leaves several segments in the store, and only the active one on the nodes.
  void create_tiered(const std::vector<std::string>& nodes) {
    create_on(nodes);
    ASSERT_TRUE(alter(1000));
    produce(80);
    ASSERT_GT(objects().size(), 3u);
    for (const std::string& node : nodes) ASSERT_THAT(local(node[1] - '0'), ::testing::SizeIs(1));
  }

  std::vector<std::string> local(int node) { return segments_in(machine(node), "/topics/t/"); }
  std::vector<std::string> objects() const {
    std::vector<std::string> keys;
    for (const auto& [key, bytes] : bucket.objects) {
      if (key.ends_with(".seg") || key.ends_with(".lost")) keys.push_back(key);
    }
    return keys;
  }
  std::vector<std::string> keys_with(std::string_view part) const {
    std::vector<std::string> keys;
    for (const auto& [key, bytes] : bucket.objects) {
      if (key.find(part) != std::string::npos) keys.push_back(key);
    }
    return keys;
  }
  // Returns its key.
  std::string await_pulse() {
    const std::string before = keys_with("/pulses/").at(0);
    EXPECT_TRUE(sim.run_until([&] { return keys_with("/pulses/").at(0) != before; }, 1min));
    return keys_with("/pulses/").at(0);
  }
  static tiering::RemoteSegment segment_of(const std::string& key) {
    return tiering::parse_name(key.substr(key.rfind('/') + 1)).value();
  }
  Result<std::optional<StoredRecord>> replay(Offset offset) {
    return on(1, broker(1).replay({topic.name, topic.incarnation, id.partition, offset}));
  }
  // Returns an empty string if the partition has no record at that offset.
  std::string payload_at(Offset offset) {
    return replay(offset).value().value_or(StoredRecord()).payload;
  }
  // Unlike ready(), this is true of a node that reports troubles.
  bool serves(int node) {
    return machine(node).up() && running(node).outcome && *running(node).outcome &&
           broker(node).readiness().ready;
  }
  void restart(int node) {
    kill(node);
    start(node);
    ASSERT_TRUE(sim.run_until([&] { return serves(node); }, 1min));
  }
  // Does what an error about a lost object says.
  void give_up(const Error& error) {
    const std::string text = error.text();
    const std::size_t from = text.find("empty object ") + 13;
    bucket.objects[text.substr(from, text.find(' ', from) - from)];
    sim.run_for(5s);
  }

  std::uint64_t cache_bytes = 12'000;
  Nanos pulse = 500ms;  // 0: the default
  int without_store = 0;
  int on_old_store = 0;
  bool read_only = false;
  std::vector<std::string> ignored_rules;
  objstore::sim::Bucket bucket;
  sim::Machine s3{sim, net, 9, "s3"};
};

}  // namespace narad::node
