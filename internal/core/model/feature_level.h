#pragma once
// The cluster feature level: a number in the replicated state that says which entries, rows,
// snapshots, peer calls and moved files a cluster may write. It rises only when the members can
// read them, so that releases can be mixed during a rolling upgrade. Pure.
//
// A release serves its own level and that of the release before it. A node whose stored level is
// lower waits at its start until the level has been raised. docs/internals/metastore.md lists what
// each level added.
#include <cstdint>
#include <string>
#include <string_view>

namespace narad {

// The level of every Raft log before its first raise, and of release 0.1.0, which reports none.
inline constexpr std::uint64_t kBaseFeatureLevel = 1;
// No part of a node that handles messages runs below this level.
inline constexpr std::uint64_t kOldestServedLevel = 14;
inline constexpr std::uint64_t kSupportedFeatureLevel = 15;  // by this binary
inline constexpr std::size_t kVersionBytesMax = 64;
inline constexpr std::size_t kZoneBytesMax = 64;

// The software that a node runs. The default describes a node that reports nothing.
struct NodeRelease {
  std::string version = "0.1.0";
  std::uint64_t feature_level = kBaseFeatureLevel;  // the highest that it supports
  friend bool operator==(const NodeRelease&, const NodeRelease&) = default;
};

// Whether an encoded metastore command raises the level. Release 0.1.0 would skip that command and
// carry on with a different state, so the Raft log and the Raft protocol both mark it in a way that
// makes that release refuse.
constexpr bool raises_feature_level(std::string_view command) {
  return command.starts_with(R"({"v":1,"op":"raise_feature_level",)");
}

}  // namespace narad
