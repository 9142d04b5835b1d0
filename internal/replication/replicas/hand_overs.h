#pragma once
// HandOvers gives away partitions that this node owns and could go on serving: to their preferred
// replicas, at the end of a move, and to any follower when the node is decommissioned or stops.
// hand_over_rules.h chooses the successors. The Service owns it. Runs on the node's loop.
#include <map>
#include <string_view>
#include <vector>

#include "internal/replication/replicas/context.h"

namespace narad::replication {

class HandOvers {
 public:
  explicit HandOvers(Context& context) : context_(context) {}

  // Runs until it is cancelled.
  Task<void> run();
  // Gives away every partition that has a successor, leaves the in-sync sets that can spare this
  // node, and ends the work of run(). Returns within three times Options::silence. The leader
  // reassigns what is left once the node has stopped.
  Task<void> before_stop();

 private:
  struct Order {
    TopicPartition id;
    Incarnation incarnation{0};
    std::vector<PartitionReplica> successors;  // the best first
  };
  // Since when a partition has had a wanted owner, and an unchanged assignment.
  struct Waiting {
    RaftIndex version{0};
    Nanos since{0};
  };

  bool is_stopping() const { return context_.stop != Stop::none; }
  std::vector<Order> take_due();
  Task<void> advance_moves();
  Task<void> give_all_away();
  Task<void> leave_in_sync_sets();
  Task<void> carry_out(std::vector<Order> orders, std::string_view why);

  Context& context_;
  std::map<TopicPartition, Waiting> waiting_;
  bool any_move_ = false;  // among the partitions that this node owns
  bool step_due_ = false;  // of such a move, at the last look
};

}  // namespace narad::replication
