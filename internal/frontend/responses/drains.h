#pragma once
// The responses about emptying or stopping a node, and about disks and their drains. Pure.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/wire/disk_messages.h"
#include "internal/frontend/responses/quarantine.h"

namespace narad::responses {

// Why a member cannot leave the cluster, or not yet.
struct DrainObstacle : RuleDetail {
  bool hopeless = false;  // waiting will not resolve it
  std::string code = {};  // empty for the normal steps of a drain
};

// The `drain` of a member.
struct DrainState {
  bool leaving = false;
  std::uint64_t partitions = 0, unused = 0, inbound = 0;
  std::vector<DrainObstacle> reasons;
};

// The dry run of a decommission.
struct VerdictBody {
  std::string node;
  bool possible = false, draining = false, voter = false;
  DrainState drain;
  std::vector<DrainObstacle> waiting_for = {};  // the reasons that only delay the drain
  DrainOutlook outlook = {};
  ReplicatedPartitions replicated = {};
  std::optional<NodeCopies> quarantine = {};
};

// The result of a safe-to-stop check.
struct StopBody {
  std::string node;
  bool safe = false;
  std::vector<RuleDetail> reasons;
  ReplicatedPartitions replicated;
  UnixMillis held_until{0};  // 0 if it is not held
};

// A node's report on a disk, completed from the metastore.
struct ListedDisk : wire::DiskReport {
  std::string node = {}, state = {};
  bool first = false;
  std::uint64_t partitions = 0, moves_out = 0, moves_in = 0;
  bool measured = false;  // the node has reported its size and its copies
};

struct DisksBody {
  std::vector<ListedDisk> disks;
  std::vector<NodeError> unanswered;
};

// The response to a request that begins or cancels the drain of a disk.
struct DiskDrainBody : DisksBody {
  std::string node, disk;
  bool dry_run = false, changed = false;
  std::uint64_t aborted_moves = 0;
  DrainOutlook outlook;
};

void describe(DrainState& m, json::Table& t);
void describe(VerdictBody& m, json::Table& t);
void describe(StopBody& m, json::Table& t);
void describe(DisksBody& m, json::Table& t);
void describe(DiskDrainBody& m, json::Table& t);

}  // namespace narad::responses
