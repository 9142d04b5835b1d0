#include "internal/placement/planner/misfit.h"

#include <algorithm>

#include "internal/core/model/disks/disk_fault.h"
#include "internal/placement/planner/planner.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::placement {

std::optional<Misfit> misfit_of(const metastore::State& state, const PlannerLimits& limits,
                                const TopicPartition& partition, const std::string& from) {
  const Assignment& row = *state.assignment(partition.topic, partition.partition);
  const std::optional<std::uint64_t> bytes = known_size(limits, partition);
  if (bytes == kUnreportedSize) return std::nullopt;
  std::optional<Misfit> best;
  state.members.for_each([&](const std::shared_ptr<const metastore::Member>& m) {
    if (m->status != metastore::MemberStatus::alive || m->draining || m->held()) return;
    // Only the drain of a disk moves a copy within its node.
    const std::string* own = row.disk_on(m->id);
    if (own != nullptr && (m->id != from || !m->is_draining(*own))) return;
    for (std::size_t i = 0; i < m->disks.size(); ++i) {
      const std::string& disk = m->disks[i];
      const std::string_view fault = m->fault_of(disk);
      const auto room = limits.capacity.find({m->id, disk});
      if (m->is_draining(disk) || (disk_fault::refuses(fault) && fault != disk_fault::kFull) ||
          room == limits.capacity.end() || (best && best->room >= room->second))
        continue;
      const std::string& path = i < m->disk_paths.size() ? m->disk_paths[i] : disk;
      best = Misfit{partition, from, bytes,        m->id,
                    disk,      path, room->second, limits.full.contains({m->id, disk})};
    }
  });
  return best;
}

std::string describe(const Misfit& misfit) {
  const std::string size = misfit.bytes ? cat(to_string(misfit.partition), " takes ",
                                              format_bytes(*misfit.bytes), ", and ")
                                        : "";
  std::string_view obstacle;
  if (misfit.bytes && *misfit.bytes < misfit.room) obstacle = ", but other copies need it";
  if (misfit.has_refused)
    obstacle = ", but that disk gets no copy for five minutes after it has been too full for one";
  return cat(size, "the most room is ", format_bytes(misfit.room), ", on the disk ", misfit.path,
             " of ", misfit.node, obstacle);
}

std::string lack_of_room(const std::vector<Misfit>& misfits, const std::string& member) {
  const auto first = std::ranges::find(misfits, member, &Misfit::from);
  if (first == misfits.end()) return {};
  const auto count = static_cast<std::uint64_t>(std::ranges::count(misfits, member, &Misfit::from));
  return cat("no disk has room below moves.max_disk_percent for ", counted(count, "partition"),
             " of ", member, ": ", describe(*first), ". Free some space, or add a disk or a node");
}

}  // namespace narad::placement
