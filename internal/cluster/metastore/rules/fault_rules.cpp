#include "internal/cluster/metastore/rules/fault_rules.h"

#include <algorithm>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "pkg/base/text.h"

namespace narad::metastore {

bool owns_data_outside(const State& state, std::string_view node,
                       const std::vector<std::string>& disks) {
  bool found = false;
  state.topics.for_each([&](const TopicRowPtr& row) {
    found = found || std::ranges::any_of(row->assignments, [&](const Assignment& a) {
              return a.used && a.owner_node == node && !a.owner_disk.empty() &&
                     std::ranges::find(disks, a.owner_disk) == disks.end();
            });
  });
  return found;
}

std::string why_faulty(const Member& member, std::string_view disk) {
  if (disk.empty() && !member.faulty()) return {};
  for (const std::string& id : member.disks) {
    const std::string_view fault = member.fault_of(id);
    if (!disk_fault::refuses(fault) || (!disk.empty() && id != disk)) continue;
    return cat("disk ", describe_disk(member, id), " of node ", member.id, ' ',
               disk_fault::describe(fault));
  }
  return {};
}

bool receives_reset(const Member& member, std::string_view disk, const Assignment& partition) {
  if (member.receives() && member.receives_on(disk)) return true;
  return member.id == partition.owner_node && disk_fault::may_be_unmounted(member.fault_of(disk)) &&
         member.status == MemberStatus::alive && !member.draining && !member.held() &&
         !member.is_draining(disk);
}

std::vector<NewHome> new_homes(const State& state) {
  std::vector<NewHome> healthy, all;
  state.members.for_each([&](const std::shared_ptr<const Member>& m) {
    if (!m->receives()) return;
    NewHome home{m.get(), m->disks};
    std::erase_if(home.disks, [&](const std::string& disk) { return !m->receives_on(disk); });
    if (!home.disks.empty()) all.push_back(home);
    std::erase_if(home.disks, [&](const std::string& disk) { return !m->fault_of(disk).empty(); });
    if (!home.disks.empty()) healthy.push_back(std::move(home));
  });
  return healthy.empty() ? all : healthy;
}

std::vector<NewHome> with_store(std::vector<NewHome> homes) {
  const auto lacks_store = [](const NewHome& home) { return home.member->lacks_store(); };
  if (!std::ranges::all_of(homes, lacks_store)) std::erase_if(homes, lacks_store);
  return homes;
}

}  // namespace narad::metastore
