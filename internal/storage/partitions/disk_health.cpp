#include "internal/storage/partitions/disk_health.h"

#include <algorithm>
#include <utility>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/fault_rules.h"
#include "internal/core/model/disks/disk_fault.h"
#include "pkg/base/text.h"

namespace narad::storage {
namespace {

constexpr std::uint64_t kChecksPerWrite = 5;

}  // namespace

std::vector<DiskProbe> DiskHealth::probes(bool writes) {
  std::map<const datadir::Disk*, std::vector<std::string>> topics;  // only looked up
  used_.for_each(*metastore_.view(), [&](const auto& row, PartitionId, const Assignment& a) {
    if (a.owner_node != data_.identity().node_id) return;
    std::vector<std::string>& names = topics[data_.disk(a.owner_disk)];
    if (names.empty() || names.back() != row.topic.name) names.push_back(row.topic.name);
  });
  std::vector<DiskProbe> out;
  for (const datadir::Disk& disk : data_.disks()) {
    if (!disk.missing.empty()) continue;
    out.push_back({disk, std::move(topics[&disk]), disks_[disk.id].found.fault, writes,
                   max_disk_percent_, freeable(disk.id)});
  }
  return out;
}

Task<void> DiskHealth::check(bool node_failing) {
  const RaftIndex topics_version = metastore_.view()->versions.topics;
  auto job = [&fs = env_.fs, all = probes(checks_++ % kChecksPerWrite == 0)] {
    std::map<std::string, DiskFinding> found;
    for (const DiskProbe& probe : all) found.emplace(probe.disk.id, probe_disk(fs, probe));
    return found;
  };
  auto findings = co_await blocking(env_, "disk health", std::move(job));
  for (auto& [id, found] : findings) {
    // The topics may have been deleted while the job ran.
    const bool outdated = metastore_.view()->versions.topics != topics_version;
    if (found.fault == disk_fault::kDataMissing && outdated) continue;
    Known& known = disks_[id];
    known.found = std::move(found);
    if (!disk_fault::is_unwritable(known.found.fault)) known.stuck.clear();
  }
  node_failing_ = node_failing || disks_[data_.disks().front().id].found.top_is_read_only;
  log_changes();
}

bool DiskHealth::set_stalled(std::set<std::string> disks) {
  if (disks == stalled_) return false;
  stalled_ = std::move(disks);
  log_changes();
  return true;
}

std::string_view DiskHealth::cause(const std::string& disk_id) const {
  if (stalled_.contains(disk_id)) return "it is stalled, and has finished no write for seconds";
  return disks_.at(disk_id).found.error;
}

void DiskHealth::log_changes() {
  for (auto& [id, known] : disks_) {
    const std::string_view now = disk_fault::refuses(fault(id)) ? fault(id) : std::string_view();
    if (std::exchange(known.logged, now) == now) continue;
    const std::string& path = data_.disk(id)->path;
    if (now.empty()) {
      NARAD_LOG_INFO(env_.log, "a disk receives partitions again", {"path", path});
    } else {
      // Operator: Look up `fault` under [Disk faults](operate/disks.md#disk-faults).
      // `a disk receives partitions again` marks its end.
      NARAD_LOG_WARN(env_.log, "a disk has a fault and receives no partitions", {"path", path},
                     {"fault", now}, {"error", cause(id)});
    }
  }
}

// A node that starts with an empty data directory joins its cluster again, and has no record of its
// former disks. Partitions are assigned only to the disks that it has registered since, so a node
// that has caught up and found nothing need not look again.
bool DiskHealth::data_dir_replaced() const {
  const datadir::Identity& self = data_.identity();
  if (!self.joined || owns_only_known_disks_) return false;
  const metastore::ViewPtr view = metastore_.view();
  // The node may also have taken a disk back (own_disks.h).
  if (const std::pair now{view->versions.assignments, self.disk_ids.size()};
      std::exchange(replaced_as_of_, now) != now) {
    replaced_ = metastore::owns_data_outside(*view, self.node_id, self.disk_ids);
  }
  const metastore::Member* member = view->members.find(self.node_id);
  owns_only_known_disks_ =
      !replaced_ && member != nullptr && metastore::has_disk(*member, data_.disks().front().id);
  return replaced_;
}

std::string_view DiskHealth::fault(const std::string& disk_id) const {
  const auto known = disks_.find(disk_id);
  const std::string_view own = known == disks_.end() ? "" : known->second.found.fault;
  if (own == disk_fault::kUnavailable || disk_fault::is_unwritable(own)) return own;
  if (stalled_.contains(disk_id) && own != disk_fault::kDataMissing) return disk_fault::kFailing;
  if (data_dir_replaced()) return disk_fault::kReplaced;
  return (node_failing_ || !stalled_.empty()) && !disk_fault::refuses(own)
             ? disk_fault::kNodeFailing
             : own;
}

std::vector<std::string> DiskHealth::faults() const {
  std::vector<std::string> out;
  for (const datadir::Disk& disk : data_.disks()) {
    if (disk.missing.empty()) out.emplace_back(fault(disk.id));
  }
  if (std::ranges::all_of(out, &std::string::empty)) out.clear();
  return out;
}

Result<void> DiskHealth::check_mounted(const datadir::Disk& disk) const {
  std::string_view found = fault(disk.id);
  if (stalled_.contains(disk.id) && data_dir_replaced()) found = disk_fault::kReplaced;
  if (!disk_fault::may_be_unmounted(found)) return ok();
  return Error(Errc::unavailable,
               cat(disk.path, " receives no partitions: it ", disk_fault::describe(found)));
}

Result<void> DiskHealth::check_mounted_for_replica(const datadir::Disk& disk) const {
  const auto known = disks_.find(disk.id);
  const bool bare = known != disks_.end() && known->second.found.fault == disk_fault::kDataMissing;
  return bare ? check_mounted(disk) : ok();
}

std::vector<std::string> DiskHealth::troubles() const {
  std::vector<std::string> out;
  for (const auto& [id, known] : disks_) {
    const std::string_view found = fault(id);
    // The cause of `node_failing` has a line of its own.
    if (!disk_fault::refuses(found) || found == disk_fault::kNodeFailing) continue;
    out.push_back(cat("disk_fault: ", data_.disk(id)->path, " receives no partitions: it ",
                      disk_fault::describe(found), cause(id).empty() ? "" : ": ", cause(id)));
  }
  return out;
}

bool DiskHealth::note_stuck(const std::string& disk_id, const std::string& directory,
                            StuckCopy decision) {
  if (!disk_fault::is_unwritable(fault(disk_id))) return false;
  disks_[disk_id].stuck[directory] = decision;
  return true;
}

StuckCopies DiskHealth::stuck_copies() const {
  StuckCopies all;
  for (const auto& [id, known] : disks_) all.insert(known.stuck.begin(), known.stuck.end());
  return all;
}

}  // namespace narad::storage
