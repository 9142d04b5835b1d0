#include "internal/cluster/metastore/rules/disk_owner.h"

#include "internal/cluster/metastore/rules/disk_rules.h"

namespace narad::metastore {

bool is_disk_of(const State& state, const std::string& node, const std::string& disk) {
  const Member* member = state.members.find(node);
  bool found =
      (member != nullptr && has_disk(*member, disk)) || disk_loads(state)[node].contains(disk);
  state.moves.for_each([&](const auto& move) {
    found = found || (move->from_node == node && move->from_disk == disk) ||
            (move->to_node == node && move->to_disk == disk);
  });
  return found;
}

}  // namespace narad::metastore
