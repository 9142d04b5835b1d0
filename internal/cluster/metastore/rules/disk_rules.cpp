#include "internal/cluster/metastore/rules/disk_rules.h"

#include <algorithm>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/rules/earlier_levels.h"
#include "internal/cluster/metastore/rules/replica_rules.h"
#include "internal/core/model/topics/holders.h"
#include "internal/core/model/topics/replica_moves.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

constexpr std::size_t kQuotedNameBytesMax = 200;

}  // namespace

std::string normal_disk_path(std::string_view path) {
  if (path.empty()) return {};
  std::string normal = path.starts_with('/') ? "/" : "";
  while (!path.empty()) {
    const std::string_view part = path.substr(0, path.find('/'));
    path.remove_prefix(std::min(path.size(), part.size() + 1));
    if (part.empty() || part == ".") continue;
    if (!normal.empty() && normal.back() != '/') normal += '/';
    normal += part;
  }
  return normal.empty() ? "." : normal;
}

std::string reported_disk_path(std::string_view path) {
  std::string normal = normal_disk_path(path);
  if (normal.size() > kMemberAddressBytesMax || !is_utf8(normal)) return {};
  return normal;
}

Result<std::string> find_disk(const Member& member, std::string_view name) {
  if (std::ranges::find(member.disks, name) != member.disks.end()) return std::string(name);
  const std::string path = normal_disk_path(name);
  std::string known;
  for (const std::string& id : member.disks) {
    if (!path.empty() && disk_path(member, id) == path) return id;
  }
  for (const std::string& id : member.disks) {
    known += cat(known.empty() ? "" : ", ", describe_disk(member, id));
  }
  return Error(Errc::not_found, cat("node ", member.id, " has no disk ",
                                    printable(name.substr(0, kQuotedNameBytesMax), false),
                                    "; its disks are ", known));
}

std::string_view disk_path(const Member& member, std::string_view id) {
  const auto index =
      static_cast<std::size_t>(std::ranges::find(member.disks, id) - member.disks.begin());
  if (index >= member.disks.size() || index >= member.disk_paths.size()) return {};
  return member.disk_paths[index];
}

std::string describe_disk(const Member& member, std::string_view id) {
  const std::string_view path = disk_path(member, id);
  return path.empty() ? std::string(id) : cat(printable(path, false), " (", id, ")");
}

DiskLoads disk_loads(const State& state) {
  DiskLoads loads;
  state.topics.for_each([&](const TopicRowPtr& row) {
    for (const Assignment& a : row->assignments) {
      if (a.owner_node.empty()) continue;
      for_each_holder(a, [&](const std::string& node, const std::string& disk) {
        ++loads[node][disk].partitions;
      });
      for (const PartitionReplica& replica : a.goal.empty() ? a.goal : a.replicas) {
        const PartitionReplica* wanted = entry_on(a.goal, replica.node);
        if (wanted == nullptr || !wanted->disk.empty())
          ++loads[replica.node][replica.disk].outbound;
        if (wanted != nullptr && !wanted->disk.empty()) ++loads[wanted->node][wanted->disk].inbound;
      }
      if (a.target_node.empty()) continue;
      ++loads[a.owner_node][a.owner_disk].outbound;
      ++loads[a.target_node][a.target_disk].inbound;
    }
  });
  return loads;
}

std::optional<std::string> why_not_drainable(const State& state, const Member& member,
                                             std::string_view id) {
  std::string replicated;
  state.topics.for_each([&](const TopicRowPtr& row) {
    const auto is_there = [&](const Assignment& a) { return has_replica_on(a, member.id, id); };
    if (replicated.empty() && std::ranges::any_of(row->assignments, is_there)) {
      replicated = row->topic.name;
    }
  });
  if (!replicated.empty() && earlier_levels::replicas_cannot_move(state)) {
    return cat("disk ", describe_disk(member, id), " of node ", member.id,
               " holds replicas of topic ", replicated,
               ", which cannot move at this feature level");
  }
  const auto remains = [&](const std::string& disk) {
    return disk != id && !member.is_draining(disk);
  };
  if (std::ranges::any_of(member.disks, remains)) return std::nullopt;
  return cat("disk ", describe_disk(member, id), " is the only disk of node ", member.id,
             " that takes partitions. Add a disk to storage.data_dirs first, or empty the whole "
             "node with ",
             shell_command("narad cluster decommission", {member.id}));
}

}  // namespace narad::metastore
