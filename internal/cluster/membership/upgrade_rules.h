#pragma once
// Decides what a member does while its stored feature level is below kOldestServedLevel. Pure;
// upgrade_wait.h does the I/O.
//
// A node cannot convert its metadata alone, because its log may end with entries that are not
// committed. The members therefore raise the level with a Raft entry. Until that entry, the earlier
// release can still start on each data directory.
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/feature_level.h"
#include "pkg/base/result.h"
#include "pkg/raft/configuration.h"

namespace narad::cluster {

struct ReleaseReport {
  NodeRelease release;
  bool serves = false;  // it has the metadata, and does not wait for the raise
};
// By node id, including the node that decides. Nodes that are no members may be among them.
using ReleaseReports = std::map<std::string, Result<ReleaseReport>>;

struct UpgradeStep {
  bool may_run_raft = false;
  // Some node serves at a level that this release serves too, so this node only lacks the entry.
  bool is_raised_elsewhere = false;
  std::uint64_t raise_to = 0;  // 0: a member has not reported
  std::string serving_voter;   // a better leader than a node that waits; empty if there is none
  std::string waits_for;       // for the operator
};

// `without` names the members that will not return. Returns invalid_argument, with what to do, if a
// member runs a release that cannot share a cluster with this one.
Result<UpgradeStep> next_upgrade_step(const metastore::State& state,
                                      const raft::Configuration& configuration,
                                      const ReleaseReports& reports,
                                      const std::vector<std::string>& without);

}  // namespace narad::cluster
