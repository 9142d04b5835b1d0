#pragma once
// A fixture for tests of the unsettled messages that freeing leaves behind in "orders".
#include "internal/testing/nodetest/freeing_for_test.h"

namespace narad::node {

class Stragglers : public Freeing {
 protected:
  std::shared_ptr<storage::OpenPartition> owned() {
    return c.running(owner_of(c, parent))
        .node.partitions()
        .find_open({parent.name, PartitionId(0)});
  }
  // Produces a job, which fails and waits for hours.
  api::LeasedMessage fail_one() {
    produce(1);
    const api::LeasedMessage job = take(parent).at(0);
    EXPECT_TRUE(settle(parent, job, {SettleMode::nack, std::chrono::hours(10)}));
    return job;
  }
  // Finishes further jobs, and waits until all that is unsettled lies below the first segment.
  void leave_behind(int segments = 3) {
    const Offset end = files(owner_of(c, parent)).hwm;
    finish_jobs(segments);
    c.sim.run_for(std::chrono::seconds(45));
    ASSERT_GT(files(owner_of(c, parent)).oldest(), end);
  }
  // Of the unsettled messages.
  std::vector<std::uint64_t> offsets() {
    std::vector<std::uint64_t> all;
    for (const auto& [partition, found] : peek(parent).messages)
      all.push_back(found.record.offset.value());
    return all;
  }
  std::size_t count_in_logs(const char* message) {
    std::size_t count = 0;
    for (const auto& machine : c.machines) count += machine->log().count(message);
    return count;
  }
  void remove_consumer_state(int node) {
    for (const char* name :
         {"consumer.offset", "consumer.acks", "consumer.leases", "consumer.deliveries"})
      (void)c.machine(node).disk().remove(join_path(kFreedDirectory, name));  // not all exist
  }
  std::vector<QuarantinedCopy> quarantined(int node) {
    const std::string id = cat('n', node);
    return c.on(1, c.admin(1).quarantine({id}, std::chrono::seconds(2))).at(id).value().copies;
  }
};

}  // namespace narad::node
