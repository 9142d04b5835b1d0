#include "internal/operations/admin/disks.h"

#include <algorithm>
#include <map>
#include <utility>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/peer/rpc.h"
#include "internal/core/model/topics/holders.h"
#include "internal/core/model/topics/replica_moves.h"
#include "internal/placement/moves/host/move_calls.h"
#include "internal/placement/moves/host/remote_source.h"
#include "internal/storage/datadir/disk_contents.h"
#include "internal/storage/partitions/own_disks.h"
#include "internal/storage/partitions/partitions.h"
#include "pkg/base/text.h"

namespace narad::admin {
namespace {

constexpr Nanos kCheckInterval = std::chrono::seconds(2);

bool lists(const std::vector<std::string>& ids, const std::string& id) {
  return std::ranges::find(ids, id) != ids.end();
}

// Counts a copy that is neither served from the disk nor moving to it. An unwritable disk also
// keeps the copies that are known to be redundant and those of deleted topics, which do not count.
void count_leftover(FileSystem& fs, const datadir::Disk& disk, const TopicPartition& partition,
                    const metastore::State& state, const storage::StuckCopies& stuck,
                    wire::DiskReport& report) {
  if (const auto at = stuck.find(datadir::partition_path(disk, partition)); at != stuck.end()) {
    if (at->second == storage::StuckCopy::unconfirmed) ++report.quarantined;
    return;
  }
  if (disk_fault::is_unwritable(report.fault)) {
    const auto stored =
        datadir::read_topic_incarnation(fs, datadir::topic_path(disk, partition.topic));
    if (stored && state.was_deleted(partition.topic, stored.value())) return;
  }
  ++report.stale;
}

// Returns the space of the disk's own volume, or that of its `topics/` if that is fuller.
Result<DiskSpace> space_of_fuller_volume(FileSystem& fs, const datadir::Disk& disk) {
  NARAD_TRY(const DiskSpace own, fs.space(disk.path));
  const auto topics = fs.space(join_path(disk.path, datadir::kTopicsName));
  const auto free_share = [](const DiskSpace& space) {
    return space.total == 0
               ? 1
               : static_cast<double>(space.available) / static_cast<double>(space.total);
  };
  return topics && free_share(topics.value()) < free_share(own) ? topics.value() : own;
}

// Fills in the space and the copies of a usable disk, and whether it is empty. Blocking.
Result<void> measure(FileSystem& fs, const datadir::Disk& disk, const metastore::State& state,
                     const std::string& self, const storage::StuckCopies& stuck,
                     wire::DiskReport& report) {
  NARAD_TRY(const DiskSpace space, space_of_fuller_volume(fs, disk));
  NARAD_TRY(const datadir::DiskContents contents, datadir::read_disk_contents(fs, disk));
  // The mount point of a disk that was unmounted looks empty too.
  NARAD_TRY(const std::string id, datadir::read_disk_id(fs, disk.path));
  if (id != disk.id) return Error(Errc::conflict, cat(disk.path, " is now disk ", id));
  report.total_bytes = space.total;
  report.available_bytes = space.available;
  report.staged = contents.staged;
  report.quarantined = contents.quarantined;
  std::uint64_t served = 0;
  for (const TopicPartition& partition : contents.partitions) {
    const Assignment* a = state.assignment(partition.topic, partition.partition);
    if (a != nullptr && ((a->owner_node == self && a->owner_disk == disk.id) ||
                         has_replica_on(*a, self, disk.id))) {
      ++served;
    } else if (a != nullptr && ((a->target_node == self && a->target_disk == disk.id) ||
                                uses_disk(*a, {self, disk.id}))) {
      ++report.staged;
    } else {
      count_leftover(fs, disk, partition, state, stuck, report);
    }
  }
  report.drained = served + report.staged + report.stale + report.quarantined == 0;
  return ok();
}

// Reports on `disks`, in the same order. Blocking.
wire::DiskReports measure_all(FileSystem& fs, const std::vector<datadir::Disk>& disks,
                              const metastore::State& state, const std::string& self,
                              const std::map<std::string, std::string_view>& faults,
                              const storage::StuckCopies& stuck) {
  const metastore::Member* member = state.members.find(self);
  auto loads = std::move(metastore::disk_loads(state)[self]);
  wire::DiskReports reports;
  for (const datadir::Disk& disk : disks) {
    wire::DiskReport report{disk.id, metastore::reported_disk_path(disk.path), disk.missing};
    if (report.problem.empty()) {
      report.fault = faults.at(disk.id);
      const auto measured = measure(fs, disk, state, self, stuck, report);
      if (!measured) report.problem = measured.error().text();
    }
    // `state` is from before the scan. If it assigns nothing to a draining disk, nothing can have
    // been written there since, unless the drain was cancelled.
    report.drained = report.drained && member != nullptr && member->is_draining(disk.id) &&
                     loads[disk.id] == metastore::DiskLoad{};
    report.problem.resize(std::min(report.problem.size(), wire::kDiskTextBytesMax));
    reports.disks.push_back(std::move(report));
  }
  return reports;
}

// Returns the additional disks that must be present at the next start. A disk that could not be
// read stays as it is.
std::vector<std::string> still_expected(std::vector<std::string> expected,
                                        const wire::DiskReports& reports) {
  for (std::size_t i = 1; i < reports.disks.size(); ++i) {
    const wire::DiskReport& disk = reports.disks[i];
    if (disk.drained) {
      std::erase(expected, disk.id);
    } else if (disk.problem.empty() && !lists(expected, disk.id)) {
      expected.push_back(disk.id);
    }
  }
  return expected;
}

// A directory without a disk.id stands for an expected disk that was not found. If there is one of
// each, they are reported together.
void name_absent_disk(wire::DiskReports& reports, std::vector<std::string> expected) {
  for (const wire::DiskReport& disk : reports.disks) std::erase(expected, disk.id);
  if (expected.size() != 1 || std::ranges::count(reports.disks, "", &wire::DiskReport::id) != 1) {
    return;
  }
  std::ranges::find(reports.disks, "", &wire::DiskReport::id)->id = expected.front();
}

}  // namespace

std::vector<std::string> disk_paths(const datadir::DataDir& data) {
  std::vector<std::string> paths;
  for (const datadir::Disk& disk : data.disks()) {
    if (disk.missing.empty()) paths.push_back(metastore::reported_disk_path(disk.path));
  }
  return paths;
}

Disks::Disks(Env& env, datadir::DataDir& data, metastore::Proposer& metastore,
             const storage::Partitions& partitions, peer::Caller* peers)
    : env_(env),
      data_(data),
      metastore_(metastore),
      partitions_(partitions),
      peers_(peers),
      self_(data.identity().node_id),
      surveying_(env),
      shield_(env),
      all_(env, [this](std::string node, Nanos deadline) {
        return report_of(std::move(node), deadline);
      }) {}

void Disks::add_route(peer::Server& server) {
  peer::serve(server, moves::host::rpc::kDisks, [this](peer::Empty) { return own_report(); });
}

Task<void> Disks::run() {
  if (data_.disks().size() == 1) co_return;
  for (;;) {
    if (has_unfinished_drain()) (void)co_await own_report();
    co_await sleep_for(env_, kCheckInterval);
  }
}

Task<std::vector<datadir::Disk>> Disks::take_back() {
  Task<std::vector<datadir::Disk>> task = take_back_in_turn();
  co_return co_await shield_.run("take back disks", std::move(task));
}

Task<std::vector<datadir::Disk>> Disks::take_back_in_turn() {
  const auto guard = co_await surveying_.lock();
  co_return co_await storage::take_back_disks(env_, data_, metastore_.view());
}

Task<void> Disks::stop() {
  co_await all_.stop();
  co_await shield_.drain();
}

// Returns true if a draining disk is still expected, or a disk whose drain was cancelled is not.
bool Disks::has_unfinished_drain() const {
  const metastore::ViewPtr view = metastore_.view();
  const metastore::Member* member = view->members.find(self_);
  if (member == nullptr) return false;
  return std::any_of(data_.disks().begin() + 1, data_.disks().end(), [&](const datadir::Disk& d) {
    return d.missing.empty() &&
           member->is_draining(d.id) == lists(data_.identity().expected_disk_ids, d.id);
  });
}

Task<operations::DisksByNode> Disks::reports(std::vector<std::string> nodes, Nanos deadline) {
  return all_.ask(std::move(nodes), deadline);
}

Task<Result<>> Disks::set_draining(metastore::SetDiskDraining entry) {
  metastore::Command command = std::move(entry);
  NARAD_CO_TRY(metastore::require_done(co_await metastore_.propose(std::move(command))));
  co_return ok();
}

Task<Result<wire::DiskReports>> Disks::report_of(std::string node, Nanos deadline) {
  if (node == self_) co_return co_await own_report();
  const metastore::ViewPtr view = metastore_.view();
  const metastore::Member* member = view->members.find(node);
  if (peers_ == nullptr || member == nullptr || member->status == metastore::MemberStatus::dead) {
    co_return Error(Errc::unreachable, cat("node ", node, " is dead"));
  }
  co_return co_await moves::host::ask_for_disks(*peers_, std::move(node), deadline);
}

Task<wire::DiskReports> Disks::own_report() {
  Task<wire::DiskReports> task = survey();
  co_return co_await shield_.run("survey disks", std::move(task));
}

Task<wire::DiskReports> Disks::survey() {
  const auto guard = co_await surveying_.lock();
  std::vector<datadir::Disk> disks = data_.disks();
  std::map<std::string, std::string_view> faults;
  for (datadir::Disk& disk : disks) {
    disk.missing = partitions_.why_unusable(disk);
    faults[disk.id] = partitions_.health().fault(disk.id);
  }
  // A node that has caught up has joined its cluster, so nothing else writes node.json.
  const bool caught_up = metastore_.caught_up();
  auto job = [&fs = env_.fs, disks = std::move(disks), view = metastore_.view(), self = self_,
              faults, stuck = partitions_.health().stuck_copies()] {
    return measure_all(fs, disks, *view, self, faults, stuck);
  };
  wire::DiskReports reports = co_await blocking(env_, "survey disks", std::move(job));
  std::vector<std::string> expected = still_expected(data_.identity().expected_disk_ids, reports);
  if (caught_up && expected != data_.identity().expected_disk_ids) {
    const Result<> updated = co_await update_expected(std::move(expected));
    if (!std::exchange(write_failed_, !updated) && !updated) {
      // Operator: The disk is not reported as [drained](operate/disks.md#replace-a-disk) until
      // then. Check the disk of `storage.data_dir`.
      NARAD_LOG_WARN(env_.log, "cannot record the drain of a disk in node.json; retrying",
                     {"error", updated.error()});
    }
  }
  for (wire::DiskReport& disk : reports.disks) {
    disk.drained = disk.drained && !lists(data_.identity().expected_disk_ids, disk.id);
  }
  name_absent_disk(reports, data_.identity().expected_disk_ids);
  co_return reports;
}

Task<Result<>> Disks::update_expected(std::vector<std::string> ids) {
  auto write = [&fs = env_.fs, root = data_.root(), identity = data_.identity(), ids] {
    return datadir::DataDir::expect_disks(fs, root, identity, ids);
  };
  NARAD_CO_TRY(datadir::Identity identity,
               co_await blocking(env_, "expected disks", std::move(write)));
  for (const std::string& id : data_.identity().expected_disk_ids) {
    if (lists(ids, id)) continue;
    NARAD_LOG_INFO(env_.log, "disk drained: the node can start without it", {"disk", id},
                   {"path", data_.disk(id)->path});
  }
  data_.set_identity(std::move(identity));
  co_return ok();
}

}  // namespace narad::admin
