#include "internal/cluster/membership/upgrade_rules.h"

#include <algorithm>

#include "internal/cluster/metastore/rules/features.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cluster {
namespace {

Error older_members_run(const metastore::State& state,
                        const std::vector<metastore::MemberSupport>& members) {
  return {Errc::invalid_argument,
          cat("this release cannot run beside ", metastore::names_of(members),
              " in a cluster at feature level ", state.feature_level,
              ". Stop all nodes and upgrade them together, or upgrade to 0.15.0 first (see "
              "docs/operate/upgrade.md). The earlier release can still start on this node")};
}

std::string silence_of(const std::string& node, const ReleaseReports& reports) {
  const auto report = reports.find(node);
  return report == reports.end() ? node : cat(node, " (", report->second.error().text(), ")");
}

}  // namespace

Result<UpgradeStep> next_upgrade_step(const metastore::State& state,
                                      const raft::Configuration& configuration,
                                      const ReleaseReports& reports,
                                      const std::vector<std::string>& without) {
  UpgradeStep step;
  std::map<std::string, NodeRelease> releases;
  std::vector<std::string> unreached;
  std::size_t votes = 0;
  for (const auto& [node, report] : reports) {
    if (!report) {
      unreached.push_back(silence_of(node, reports));
      continue;
    }
    const auto& [release, serves] = report.value();
    releases.emplace(node, release);
    // Only the release before this one serves at lower levels too.
    if (serves && release.feature_level > kOldestServedLevel) step.is_raised_elsewhere = true;
    const raft::Member* member = configuration.find_node(node);
    if (member == nullptr || member->role != raft::MemberRole::voter) continue;
    ++votes;
    if (serves) step.serving_voter = node;
  }
  step.may_run_raft = step.is_raised_elsewhere || votes > configuration.voter_count() / 2;
  step.waits_for = cat("the raise of the feature level from ", state.feature_level,
                       " needs a leader that this node reaches directly",
                       unreached.empty() ? "" : cat(". It cannot reach ", joined(unreached)));
  if (step.is_raised_elsewhere) return step;

  std::vector<std::string> configured, silent;
  for (const raft::Member& member : configuration.members()) configured.push_back(member.node);
  std::vector<metastore::MemberSupport> too_old;
  std::uint64_t level = kSupportedFeatureLevel;
  for (const auto& member : metastore::member_support(state, configured, releases)) {
    if (member.release) {
      level = std::min(level, member.release->feature_level);
      if (member.release->feature_level < kOldestServedLevel) too_old.push_back(member);
    } else if (std::ranges::count(without, member.id) == 0) {
      silent.push_back(silence_of(member.id, reports));
    }
  }
  if (!too_old.empty()) return older_members_run(state, too_old);
  if (!silent.empty()) {
    step.waits_for = cat(
        "the feature level is ", state.feature_level, ", and its raise waits for ", joined(silent),
        ". Start every member with this release, or name those that will not return in the "
        "setting cluster.upgrade_without");
  } else if (!step.may_run_raft) {
    step.waits_for = cat("the feature level is ", state.feature_level,
                         ", and its raise needs a majority of the voters. Only if their disks are "
                         "permanently lost, use narad recover quorum");
  } else {
    step.raise_to = level;
  }
  return step;
}

}  // namespace narad::cluster
