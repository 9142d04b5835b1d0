#pragma once
// Text views of cluster responses: members, decommission and stop checks, quarantine, rebalance
// plans and placement explanations. Pure.
//
// Each read_*() function parses a response body, and fails with data_loss if the body has the wrong
// shape. Server text is escaped during parsing, so that it cannot add lines or move the cursor.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cmd/narad/common/terminal.h"
#include "internal/frontend/responses/drains.h"
#include "internal/frontend/responses/placement.h"
#include "pkg/base/result.h"

namespace narad::cli {

using responses::DrainObstacle;
using responses::DrainState;
using responses::ListedCopy;
using responses::NodeCopies;
using responses::QuarantineBody;
using responses::RebalanceBody;
using responses::StopBody;
using responses::VerdictBody;

struct MemberView {
  std::string id, addr, status, role;
  bool draining = false;
  std::uint64_t owned = 0, outbound = 0;
  std::uint64_t inbound = 0;
  std::uint64_t data_bytes = 0, disk_available = 0, disk_total = 0;  // all 0 if not reported
  std::int64_t held_until = 0;      // Unix seconds; 0 if it is not held for a stop
  std::optional<DrainState> drain;  // drain progress, if the server reports it
  std::string version = {};         // empty if unknown
  std::uint64_t data_missing = 0;   // partitions whose files it cannot find
  std::string fault = {};           // why none of its disks receives partitions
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

Result<QuarantineBody> read_quarantine(std::string body);
// Returns the table of copies. It reports an empty quarantine only if every node responded.
std::string quarantine_page(const QuarantineBody& quarantine);

// Returns a warning that lists the copies and advises saving them before the node's disks are
// discarded. Returns "" if the node is known to have none.
std::string quarantine_lines(const std::string& node, const NodeCopies& kept);

// Reads the dry run of a decommission, with the reasons of `waiting_for` added to `drain`.
Result<VerdictBody> read_verdict(std::string body);
std::string verdict_page(const VerdictBody& verdict);

// Returns the progress of a drain as one line. The line changes only when the state does.
std::string drain_line(const MemberView& member);
// Returns one line for each member that has appeared, changed or left since `before`.
std::vector<std::string> member_changes(const std::vector<MemberView>& before,
                                        const std::vector<MemberView>& now);
// Returns the members table cut to fit `size`, followed by the last line of `recent`.
std::vector<std::string> members_screen(const std::vector<MemberView>& members,
                                        const std::vector<std::string>& recent, ScreenSize size);

Result<StopBody> read_stop(std::string body);
// Returns true if there are reasons and all of them are `unreachable`.
bool is_inconclusive(const StopBody& verdict);
std::string stop_page(const StopBody& verdict);

Result<RebalanceBody> read_rebalance(std::string body);
std::string rebalance_page(const RebalanceBody& plan);

struct ExplanationView : responses::ExplanationBody {
  std::string replication;  // lines about its replicas
};
Result<ExplanationView> read_explanation(std::string body);
std::string explanation_page(const ExplanationView& explanation);

}  // namespace narad::cli
