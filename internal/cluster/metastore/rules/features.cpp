#include "internal/cluster/metastore/rules/features.h"

#include <algorithm>
#include <set>
#include <variant>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/fault_rules.h"
#include "pkg/base/text.h"

namespace narad::metastore {

std::uint64_t level_needed(const Command& command) {
  const auto level_of_grants = [](const std::vector<Grant>& grants) -> std::uint64_t {
    const bool monitors = std::ranges::count(grants, GrantAction::monitor, &Grant::action) > 0;
    return monitors ? kMonitorGrantLevel : 0;
  };
  if (const auto* c = std::get_if<CreateUser>(&command)) return level_of_grants(c->grants);
  if (const auto* c = std::get_if<SetUserGrants>(&command)) return level_of_grants(c->grants);
  return 0;
}

bool awaits_raise(const State& state) {
  return state.feature_level < kOldestServedLevel && state.members.size() > 0;
}

void set_disk_faults(RegisterMember& command, const State& state, std::vector<std::string> faults) {
  command.disk_faults = std::move(faults);
  const Member* old = state.members.find(command.id);
  if (old == nullptr || command.disks.empty()) return;
  const bool replaced = old->disks.front() != command.disks.front() ||
                        std::ranges::count(old->disk_faults, disk_fault::kReplaced) > 0;
  if (!replaced || !owns_data_outside(state, command.id, command.disks)) return;
  command.disk_faults.assign(command.disks.size(), std::string(disk_fault::kReplaced));
}

Result<void> check_supported(std::uint64_t level) {
  if (level <= kSupportedFeatureLevel) return ok();
  return Error(Errc::internal,
               cat("the cluster is at feature level ", level, ", and this release supports ",
                   kSupportedFeatureLevel, ": upgrade this node. Its data was not changed"));
}

std::vector<MemberSupport> member_support(const State& state,
                                          const std::vector<std::string>& configured,
                                          const std::map<std::string, NodeRelease>& reported) {
  std::set<std::string> ids(configured.begin(), configured.end());
  state.members.for_each([&](const auto& member) { ids.insert(member->id); });
  std::vector<MemberSupport> out;
  for (const std::string& id : ids) {
    const Member* row = state.members.find(id);
    const auto report = reported.find(id);
    out.push_back({id, row != nullptr && row->status == MemberStatus::dead,
                   report == reported.end() ? std::nullopt : std::optional(report->second)});
  }
  return out;
}

std::vector<MemberSupport> lacking(std::vector<MemberSupport> members, std::uint64_t level,
                                   bool skip_dead) {
  std::erase_if(members, [&](const MemberSupport& m) {
    return m.release ? m.release->feature_level >= level : m.dead && skip_dead;
  });
  return members;
}

std::string names_of(const std::vector<MemberSupport>& members) {
  std::string out;
  for (const MemberSupport& m : members) {
    const std::string status = m.dead ? "dead" : "not answering";
    out += cat(out.empty() ? "" : ", ", m.id, " (",
               m.release ? cat("version ", m.release->version) : status, ")");
  }
  return out;
}

}  // namespace narad::metastore
