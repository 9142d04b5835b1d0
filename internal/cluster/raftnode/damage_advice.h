#pragma once
// The advice with which every error about a damaged metastore ends. Pure.
#include <string>

#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::raftnode {

// Returns several sentences, without a final full stop.
inline std::string damage_advice(const std::string& data_dir) {
  const std::string operand = shell_path(data_dir);
  return cat(
      "Nothing was changed, and messages in topics/ and ingress/ are untouched. Inspect the "
      "damage with: narad fsck --quick ",
      operand, ". Then run `narad fsck --repair ", operand,
      "`, which rebuilds the metastore or lets a cluster member rejoin as a new replica. If a "
      "single node cannot be repaired, restore the metastore directory from a backup");
}

}  // namespace narad::raftnode
