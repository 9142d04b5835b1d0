#include "internal/cluster/metastore/rules/wal_copies.h"

#include <algorithm>

namespace narad::metastore {

RaftIndex latest_to_outlive(const State& state) {
  RaftIndex latest{0};
  state.tombstones.for_each([&](const auto& gone) {
    if (!gone->was_empty) latest = std::max(latest, gone->removed_at);
  });
  state.members.for_each(
      [&](const auto& member) { latest = std::max(latest, member->first_disk_since); });
  state.topics.for_each(
      [&](const auto& row) { latest = std::max(latest, row->topic.mirrored_since); });
  return latest;
}

std::size_t mirrors_given(const State& state, const Topic& topic, const Member& source) {
  // A node of the previous release outlives only removals, so its next heartbeat must do.
  const bool is_mirrored = state.feature_level >= kWalCopiesLevel
                               ? topic.mirrored_since <= source.outlived
                               : topic.mirrored_since < source.stamp;
  return is_mirrored ? topic.min_in_sync - 1 : 0;
}

std::vector<std::string> lost_partners(const State& state, const Member& member) {
  std::vector<std::string> lost;
  state.members.for_each([&](const auto& other) {
    if (other->id != member.id && other->first_disk_since > member.outlived)
      lost.push_back(other->id);
  });
  state.tombstones.for_each([&](const auto& gone) {
    if (!gone->was_empty && gone->removed_at > member.outlived) lost.push_back(gone->id);
  });
  return lost;
}

bool is_outlived(const State& state, const Member& member) {
  bool by_all = true;
  state.members.for_each([&](const auto& other) {
    by_all = by_all && (other->id == member.id || other->outlived >= member.first_disk_since);
  });
  return by_all;
}

}  // namespace narad::metastore
