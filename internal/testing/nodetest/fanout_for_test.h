#pragma once
// A fixture for tests of fan-out on whole nodes: the parent topic "orders" and its children. Record
// number n of the parent has the payload "n" followed by padding.
#include <functional>
#include <map>
#include <numeric>

#include "internal/storage/fanout_cursors/cursor_file.h"
#include "internal/testing/nodetest/recorded_for_test.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {

// Decides the outcome of the commits to children, on all nodes.
struct CommitScript {
  std::function<bool(const TopicPartition&)> refuse;  // without committing
  int answers_to_lose = 0;                            // after committing
  bool holds_answers = false;                         // after committing, while this is set
  std::vector<std::size_t> sizes;                     // of the batches that were committed
};

class ScriptedTarget final : public dispatch::CommitTarget {
 public:
  ScriptedTarget(dispatch::CommitTarget& inner, CommitScript& script)
      : inner_(inner), script_(script) {}
  Task<Result<CommitOutcome>> commit(TopicPartition to, CommitBatch batch) override;
  dispatch::Route route(const TopicPartition& id, Incarnation incarnation) const override;
  Task<Result<bool>> confirm_gone(std::string topic, Incarnation incarnation) override;
  Event& routing_changed() override { return inner_.routing_changed(); }

 private:
  dispatch::CommitTarget& inner_;
  CommitScript& script_;
};

class FanoutTest : public ::testing::Test {
 protected:
  using Numbers = std::vector<int>;
  static Numbers numbers(int from, int to);

  // Starts one node or three, and creates the parent. With three, node 2 owns its partition 0.
  void start(int nodes, std::uint32_t partitions = 1, std::int64_t retention_ms = 0);
  // Starts the nodes of a recording that has the parent, and so upgrades their cluster.
  Recording start_recorded(std::string_view name);
  void wait_until(const std::function<bool()>& done);
  void place(const Topic& topic, int node);
  Assignment row(const Topic& topic);
  void restart(int node, bool clean, const std::function<void()>& while_down = {});

  metastore::LinkSpec link(std::int64_t delay_ms = 0) const;
  Topic create_child(std::string name, std::int64_t delay_ms = 0, std::uint32_t partitions = 1);

  // Produces the next `count` records to partition 0, and returns before they are committed.
  void send(int count);
  void produce(int count);
  static std::string key_of(int number) { return cat(std::string("\0\xff", 2), number % 7); }

  std::vector<StoredRecord> records(const Topic& topic, std::uint32_t partition = 0);
  Numbers received(const Topic& topic, std::uint32_t partition = 0);
  // Like received(), without the later copies of each record.
  Numbers first_copies(const Topic& topic);

  std::vector<api::ChildLag> lags();
  // Returns once no child has any lag.
  void catch_up();
  double counter(int node, std::string_view name, const Topic& child);

  // Returns the path of the child's cursor in a served or stale copy, or an empty string.
  std::string cursor_path(int node, const Topic& child);
  Offset stored_cursor(int node, const Topic& child);

  CommitScript script;  // outlives the nodes
  Cluster c{7};
  NodeOptions options = Running::options();
  std::function<void(Config&)> configure;
  Topic parent;
  int produced = 0;
  std::size_t padding = 0;

 private:
  void boot_nodes(int nodes);
  static Task<bool> stop(Node* node);
  static Task<std::vector<StoredRecord>> read_all(Node* node, Topic topic, PartitionId partition);
};

}  // namespace narad::node
