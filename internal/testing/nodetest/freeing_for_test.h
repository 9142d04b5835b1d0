#pragma once
// A fixture for tests in which "orders" frees its settled messages. Its segments are small.
#include <gmock/gmock.h>

#include "internal/messages/interface/backlogs.h"
#include "internal/placement/moves/sweep/local_copy.h"
#include "internal/testing/nodetest/queue_for_test.h"
#include "pkg/seglog/closed_log.h"
#include "pkg/seglog/retention.h"

namespace narad::node {

inline constexpr std::uint64_t kFreedSegmentBytes = 8 << 10;
inline constexpr const char* kFreedDirectory = "/data/topics/orders/p00000";
inline constexpr const char* kTakenForExpired =
    "retention deleted records that no consumer had acked";

class Freeing : public QueueTest {
 protected:
  void begin_freeing(int nodes, std::int64_t keep_acked = kKeepAckedNone) {
    options.log.segment_bytes = kFreedSegmentBytes;
    padding = 500;
    begin(nodes);
    if (keep_acked != 0) set(parent, &metastore::TopicPatch::keep_acked, keep_acked);
  }
  // The same with a recorded cluster, whose topic keeps its settings.
  Recording begin_recorded(std::string_view name) {
    options.log.segment_bytes = kFreedSegmentBytes;
    padding = 500;
    return start_recorded(name);
  }
  void promote_third_node() {
    const metastore::PromoteReplica promotion{"orders", parent.incarnation, PartitionId(0),
                                              row(parent).changed_at, "n3"};
    ASSERT_TRUE(c.on(1, c.running(1).node.metastore().propose(promotion)).value().done());
    c.sim.run_for(std::chrono::seconds(20));
  }
  std::vector<Offset> marks(int node) {
    return seglog::unreadable_marks(c.machine(node).disk(), kFreedDirectory).value();
  }
  Result<void> remove_mark(int node, Offset offset) {
    return c.machine(node).disk().remove(
        join_path(kFreedDirectory, seglog::log_file_name(offset, seglog::kUnreadableSuffix)));
  }
  void ack_all() {
    for (auto jobs = take(parent); !jobs.empty(); jobs = take(parent)) {
      for (const api::LeasedMessage& job : jobs) ASSERT_TRUE(settle(parent, job, SettleMode::ack));
    }
  }
  // Fills about that many segments.
  void fill(int segments) {
    for (int i = 0; i < segments * 3; ++i) produce(5);
  }
  void finish_jobs(int segments) {
    fill(segments);
    ack_all();
  }
  seglog::LogView files(int node) {
    return seglog::view_closed(c.machine(node).disk(), kFreedDirectory).value().view;
  }
  // Without the padding.
  std::uint64_t bytes(int node) {
    const auto copy = moves::read_local_copy(c.machine(node).disk(), kFreedDirectory).value();
    std::uint64_t sum = 0;
    for (const moves::LocalSegment& segment : copy.segments) sum += segment.bytes;
    return sum;
  }
  messages::TopicBacklog backlog() {
    c.sim.run_for(std::chrono::seconds(6));
    return c.on(1, c.running(1).node.backlogs().summarize({row_of(parent)})).topics.at(0);
  }
  Result<void> change(MessageId id, std::optional<Offset> offset,
                      std::optional<std::chrono::milliseconds> delay) {
    const messages::MessageName name{id, offset ? std::optional(PartitionId(0)) : std::nullopt,
                                     offset};
    return c.on(1, queues().change(row_of(parent), name, delay));
  }
  void damage_first_segment(int node) {
    ASSERT_TRUE(c.machine(node).disk().corrupt(segments_in(c.machine(node), "/orders/").at(0), 1000,
                                               std::byte{1}));
  }
  // Leaves room for about that many bytes before the WAL refuses messages.
  void limit_disk(int node, std::uint64_t room) {
    c.machine(node).disk().faults.capacity_bytes =
        (c.machine(node).disk().used_bytes() + room) / 19 * 20;
  }
  Result<void> produce_large() {
    return c.on(1, c.broker(1).produce(message_for(parent, PartitionId(0),
                                                   cat(produced++, std::string(50'000, ' ')))));
  }
};

}  // namespace narad::node
