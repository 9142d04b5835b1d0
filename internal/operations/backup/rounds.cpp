#include "internal/operations/backup/rounds.h"

#include <algorithm>
#include <utility>

#include "internal/operations/backup/offset_sets.h"

namespace narad::backup {

OffsetBounds PartitionRounds::wanted() const {
  OffsetBounds owed;
  if (is_given_up || !has_positions) return owed;
  Offset owed_from = end;
  for (const ChildPosition& link : positions.children) owed_from = std::min(owed_from, link.next);
  append_run(owed, std::max(owed_from, copied_to), end);
  return united(gaps_in(positions.settled, copied_to, end), owed);
}

void TopicRounds::follow(const TopicBackupState& state) {
  if (const Incarnation old = std::exchange(id, state.id); old != id) {
    was_recreated |= old != Incarnation(0);
    partitions.clear();
    links_.clear();
  }
  paused = state.paused;
  // A partition that is new has copied nothing.
  partitions.resize(std::max(partitions.size(), state.partitions.size()), {{{}, {}, {}, links_}});
  for (std::size_t p = 0; p < state.partitions.size(); ++p) {
    PartitionRounds& partition = partitions[p];
    const RaftIndex now = state.partitions[p].given_up_at;
    if (!partition.given_up_at) partition.given_up_at = now;
    partition.is_given_up |= now > *partition.given_up_at;
  }
}

void TopicRounds::take_positions(TopicBackupState state) {
  follow(state);
  // A new child may be owed older records, which must not follow newer ones in a section.
  const bool has_new_child = std::ranges::any_of(state.links, [&](const ChildPosition& link) {
    return std::ranges::count(links_, link) == 0;
  });
  links_ = state.links;
  for (std::size_t p = 0; p < state.partitions.size(); ++p) {
    PartitionRounds& partition = partitions[p];
    if (has_new_child) partition.section = 0;
    if (has_new_child) partition.copied_to = Offset(0);
    partition.has_positions = state.partitions[p].obstacle.empty();
    // After a reset or a promotion, the same offsets belong to other records.
    if (!partition.has_positions || partition.is_given_up) continue;
    // A failover can forget acks, and set a cursor back.
    PartitionPositions& now = state.partitions[p].positions;
    now.settled = united(now.settled, partition.positions.settled);
    for (ChildPosition& link : now.children) {
      const auto& before = partition.positions.children;
      const auto same = std::ranges::find(before, link.epoch, &ChildPosition::epoch);
      if (same != before.end()) link.next = std::max(link.next, same->next);
    }
    partition.positions = std::move(now);
  }
}

bool TopicRounds::take_ends(const TopicBackupState& state) {
  const bool is_replaced = id != Incarnation(0) && id != state.id;
  follow(state);
  const bool has_same_links = state.links == links_;
  for (std::size_t p = 0; p < state.partitions.size(); ++p)
    partitions[p].end = has_same_links ? state.partitions[p].end : Offset(0);
  return has_same_links && !is_replaced;
}

}  // namespace narad::backup
