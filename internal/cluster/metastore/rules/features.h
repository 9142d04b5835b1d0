#pragma once
// The rules of the cluster feature level (model/feature_level.h): which commands need which level,
// and when the level may rise. Pure.
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/command.h"

namespace narad::metastore {

// Returns the lowest level at which the command may be written to the log, or 0 if every served
// level has it. A command or field that the previous release cannot read must be added here.
std::uint64_t level_needed(const Command& command);

// Whether the state has a level that this release does not serve. A new cluster has such a level
// too, but it registers its first member only after the raise.
bool awaits_raise(const State& state);

// Puts the faults of the member's disks into the command. A member that has come back with another
// first disk gets `data_dir_replaced`, whatever it reports, for as long as it owns records on a
// disk that it lacks. It cannot know that before it has the metadata. REQUIRES: the command has its
// id and disks.
void set_disk_faults(RegisterMember& command, const State& state, std::vector<std::string> faults);

// Returns an error with upgrade advice if this binary does not support that cluster level.
Result<void> check_supported(std::uint64_t level);

struct MemberSupport {
  std::string id;
  bool dead = false;
  std::optional<NodeRelease> release;  // as currently reported; not set if it has not responded
};

// Returns one entry for each member and each node of the Raft configuration, sorted by id.
std::vector<MemberSupport> member_support(const State& state,
                                          const std::vector<std::string>& configured,
                                          const std::map<std::string, NodeRelease>& reported);

// Returns the nodes that are not known to support `level`. With `skip_dead`, dead members that have
// not responded are left out.
std::vector<MemberSupport> lacking(std::vector<MemberSupport> members, std::uint64_t level,
                                   bool skip_dead);

// Returns text such as "n2 (version 0.1.0), n3 (dead)".
std::string names_of(const std::vector<MemberSupport>& members);

}  // namespace narad::metastore
