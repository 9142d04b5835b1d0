#pragma once
// Text views of cluster responses: members, decommission and stop checks, quarantine, rebalance
// plans and placement explanations. Pure.
//
// Each read_*() function parses a response body, and fails with data_loss if the body has the wrong
// shape. Server text is escaped during parsing, so that it cannot add lines or move the cursor.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cmd/narad/common/terminal.h"
#include "pkg/base/result.h"

namespace narad::cli {

// One reason why a member cannot leave or stop yet.
struct DrainReasonView {
  std::string rule, detail;
  bool hopeless = false;  // waiting will not resolve it
  friend bool operator==(const DrainReasonView&, const DrainReasonView&) = default;
};
struct DrainView {
  bool leaving = false;
  std::uint64_t partitions = 0, unused = 0, inbound = 0;
  std::vector<DrainReasonView> reasons;
  friend bool operator==(const DrainView&, const DrainView&) = default;
};

struct MemberView {
  std::string id, addr, status, role;
  bool draining = false;
  std::uint64_t owned = 0, outbound = 0;
  std::uint64_t inbound = 0;
  std::uint64_t data_bytes = 0, disk_available = 0, disk_total = 0;  // all 0 if not reported
  std::int64_t held_until = 0;     // Unix seconds; 0 if it is not held for a stop
  std::optional<DrainView> drain;  // drain progress, if the server reports it
  std::string version = {};        // empty if unknown
  std::uint64_t data_missing = 0;  // partitions whose files it cannot find
  std::string fault = {};          // why none of its disks receives partitions
  std::uint64_t owned_replicated = 0, followed = 0, out_of_sync = 0;
  std::string zone = {};
};
Result<std::vector<MemberView>> read_members(std::string body);
// Returns one line per member, followed by notes on members that are draining, held, missing data,
// or dead while they own partitions.
std::string members_table(const std::vector<MemberView>& members);

// Returns the table of `cluster members --detail` for the body of a detailed list of members: what
// each node reports about itself, or why it did not.
Result<std::string> member_status_table(std::string body);

// A copy of data that a node has quarantined instead of deleting.
struct QuarantinedCopyView {
  std::string node, kind, topic, path, why;
  std::optional<std::uint64_t> partition;
  std::uint64_t bytes = 0;
  std::int64_t since = 0;  // Unix seconds; 0 if not reported
  std::string salvage;     // started, complete or partial; empty if none has begun
};
struct QuarantineView {
  std::vector<QuarantinedCopyView> copies;
  std::uint64_t left_out = 0;                                   // copies that the response omits
  std::vector<std::pair<std::string, std::string>> unanswered;  // node and error
};
Result<QuarantineView> read_quarantine(std::string body);
// Returns the table of copies. It reports an empty quarantine only if every node responded.
std::string quarantine_page(const QuarantineView& quarantine);

// The quarantined copies of one node, which leave the cluster with it.
struct QuarantineSummaryView {
  std::uint64_t count = 0, bytes = 0;
  std::vector<QuarantinedCopyView> copies;  // only the first few
  std::string error;                        // set if the copies could not be listed
};
QuarantineSummaryView quarantined_by(const std::string& node, const QuarantineView& quarantine);
// Returns a warning that lists the copies and advises saving them before the node's disks are
// discarded. Returns "" if the node is known to have none.
std::string quarantine_lines(const std::string& node, const QuarantineSummaryView& kept);

// Another copy of a partition, in its topic's parent or in a replica.
struct PartitionCopyView {
  std::string topic, node;
  bool alive = false;
};
struct ReplicatedPartitionView {
  std::string topic;
  std::uint64_t partition = 0;
  std::vector<PartitionCopyView> copies;
};
// Those of a member's partitions that have a copy on another node.
struct ReplicatedView {
  std::uint64_t count = 0;
  std::vector<ReplicatedPartitionView> partitions;  // only the first ones
};

// The result of a decommission dry run, for a drain that is planned or in progress.
struct VerdictView {
  std::string node;
  bool possible = false, draining = false;
  DrainView drain;
  QuarantineSummaryView quarantine;
  ReplicatedView replicated = {};
  std::string obstacle = {};   // why the drain will not finish
  std::string unchecked = {};  // what is not known about that
};
Result<VerdictView> read_verdict(std::string body);
std::string verdict_page(const VerdictView& verdict);

// Returns the progress of a drain as one line. The line changes only when the state does.
std::string drain_line(const MemberView& member);
// Returns one line for each member that has appeared, changed or left since `before`.
std::vector<std::string> member_changes(const std::vector<MemberView>& before,
                                        const std::vector<MemberView>& now);
// Returns the members table cut to fit `size`, followed by the last line of `recent`.
std::vector<std::string> members_screen(const std::vector<MemberView>& members,
                                        const std::vector<std::string>& recent, ScreenSize size);

// The result of a safe-to-stop check.
struct StopView {
  std::string node;
  bool safe = false;
  std::vector<DrainReasonView> reasons;  // never hopeless
  std::int64_t held_until = 0;           // Unix seconds; 0 if it is not held
  ReplicatedView replicated = {};
  // Returns true if there are reasons and all of them are `unreachable`, so the check is
  // inconclusive.
  bool unknown() const;
};
Result<StopView> read_stop(std::string body);
std::string stop_page(const StopView& verdict);

struct PlannedMoveView {
  std::string topic;
  std::uint64_t partition = 0;
  std::string from, to, to_disk, reason;
  bool at_once = false;
};
struct RebalanceView {
  bool dry_run = false;
  std::vector<PlannedMoveView> cleared, moves;  // cancelled and new; cleared ones have no `from`
  std::uint64_t wanted = 0;   // moves needed, including those that cannot start yet
  std::string obstacle = {};  // why partitions that should move are not in `wanted`
};
Result<RebalanceView> read_rebalance(std::string body);
std::string rebalance_page(const RebalanceView& plan);

struct ShareView {
  std::string node, standing;
  std::uint64_t owned = 0, share = 0;
};
struct ExplanationView {
  std::string topic;
  std::uint64_t partition = 0;
  std::string owner, owner_disk, target, target_disk, verdict, text;
  bool used = false;
  std::uint64_t move_id = 0;
  std::uint64_t written = 0, budget = 0;  // bytes per second, if its move will not converge
  std::vector<ShareView> members;
  bool pinned = false;
  std::uint64_t queued_plan = 0;  // 0 if no plan is waiting to move it
  std::string queued_to = {}, queued_disk = {};
  std::vector<PartitionCopyView> copies = {};
  std::string colocated = {};    // why it shares a node with a copy
  std::string replication = {};  // lines about its replicas
};
Result<ExplanationView> read_explanation(std::string body);
std::string explanation_page(const ExplanationView& explanation);

}  // namespace narad::cli
