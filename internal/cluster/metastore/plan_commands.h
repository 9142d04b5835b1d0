#pragma once
// The commands for plans and pins, which are part of Command (command.h).
// Pure values. plan_rows.h describes the life of a plan.
#include <cstdint>
#include <string>
#include <vector>

#include "internal/core/model/names.h"
#include "internal/core/model/topics/topic.h"
#include "pkg/base/ids.h"

namespace narad::metastore {

// A partition, and where a plan puts it.
struct PlanEntry {
  std::string topic;
  Incarnation incarnation{0};
  PartitionId partition{0};
  std::string to_node;
  std::string to_disk;  // empty: any disk of that node
  bool pin = true;      // Assignment::pinned once it is there
  // Where the partition was when the plan was checked, so that the plan can be reverted.
  std::string from_node{};
  std::string from_disk{};
  bool was_pinned = false;
  // The further replicas of a replicated partition, in order of preference: where the plan puts
  // them, and where they were.
  std::vector<PartitionReplica> to_followers{};
  std::vector<PartitionReplica> from_followers{};
  friend bool operator==(const PlanEntry&, const PlanEntry&) = default;
};

// What a plan's proposer says about the plan as a whole.
struct PlanHeader {
  std::uint64_t request_id = 0;   // 64 random bits; never 0
  std::uint64_t fingerprint = 0;  // of the entries, to recognise a plan that is executed twice
  std::uint64_t digest = 0;       // the client's; only stored and shown
  std::uint32_t entries = 0;
  std::uint64_t max_bytes_per_second = 0;  // shared by its moves; 0: no limit
  std::string user;
  friend bool operator==(const PlanHeader&, const PlanHeader&) = default;
};

// Stores the next part of the plan with this request id. Every part but the last has
// kPlanPartEntries entries, and no partition occurs twice in a plan. The last part starts the plan;
// until then the plan has no effect. Repeating a part changes nothing.
struct RecordPlanPart {
  PlanHeader header;
  std::uint32_t part = 0;
  std::vector<PlanEntry> entries;
  UnixMillis now{0};
};

// Queues the entries of the next part of a running plan. Plans are queued in the order in which
// they started, so the later of two plans decides where a partition goes. Repeating it changes
// nothing.
struct QueuePlanPart {
  RaftIndex plan{0};
  std::uint32_t part = 0;
  UnixMillis now{0};
};

// Starts the move of a queued entry, as SetTarget does. The partition's owner and move (0: none)
// must be as given.
struct StartPlanEntry {
  RaftIndex plan{0};
  std::uint32_t entry = 0;  // index in the plan
  std::string owner_node;
  RaftIndex move_id{0};
  std::string target_disk;
  UnixMillis now{0};
  std::vector<PartitionReplica> replicas{};  // the entry's, with a disk for each new one
};

// Ends those of the entries that are still open, and stops the plan's moves of them.
//
// With a reason, the entries are dropped. Without one, they are done, which applies only to entries
// whose partition is in place; a move that would take it away is stopped. A move whose source is
// dead is never stopped, because its copy may be the only one.
struct EndPlanEntries {
  RaftIndex plan{0};
  std::vector<std::uint32_t> entries;  // at most kPlanPartEntries
  std::string why;
  UnixMillis now{0};
};

// Ends a plan whose parts have all been queued: its open entries are dropped, and its moves are
// stopped as by EndPlanEntries. A plan that is still being recorded is deleted instead. Changes
// nothing if the plan has ended.
struct CancelPlan {
  RaftIndex plan{0};
  std::string why;  // for the move history
  UnixMillis now{0};
};

// Changes the throttle of a running plan.
struct SetPlanRate {
  RaftIndex plan{0};
  std::uint64_t max_bytes_per_second = 0;
};

// Pins or unpins partitions of one topic. For a partition that is moving, it applies at the
// destination too.
struct SetPins {
  std::string name;
  Incarnation incarnation{0};
  std::vector<std::uint32_t> partitions;
  bool pinned = false;
};

}  // namespace narad::metastore
