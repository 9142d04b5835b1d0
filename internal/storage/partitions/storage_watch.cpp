#include "internal/storage/partitions/storage_watch.h"

#include <algorithm>
#include <set>
#include <utility>

#include "internal/storage/partitions/old_logs.h"
#include "pkg/base/text.h"
#include "pkg/seglog/names.h"

namespace narad::storage {
namespace {

// The error may have passed, and only the next request would show that.
constexpr Nanos kFailedOpenShown = std::chrono::seconds(30);

}  // namespace

struct StorageWatch::Probe {
  TopicPartition id;
  const Assignment& row;  // in the view that check() holds
  std::string disk;       // id
  std::string directory;  // empty: the node does not have that disk
  std::shared_ptr<OpenPartition> open;
  std::string active;  // of an open partition: its active segment
};

struct StorageWatch::Findings {
  std::vector<FileStat> identities;
  std::string data_dir_lost;
  std::map<std::string, std::string> vanished_disks;
  std::vector<bool> missing;         // by probe
  std::vector<bool> writable_again;  // by probe: it was opened on a read-only disk
};

namespace {

constexpr std::uint64_t kChecksPerFullCheck = 5;
constexpr std::size_t kNamedMax = 5;

// Here and below only ENOENT counts. Other errors are reported by the writes that meet them.
template <class T>
bool is_absent(const Result<T>& result) {
  return !result && result.error().code() == Errc::not_found;
}

// Lists twice: a listing can miss both the old and the new file while segments roll.
bool has_no_file(FileSystem& fs, const std::string& directory, std::string_view suffix) {
  const auto has_none = [&] {
    const auto names = fs.list(directory);
    if (!names) return is_absent(names);
    return std::ranges::none_of(names.value(), [&](const auto& n) { return n.ends_with(suffix); });
  };
  const bool first = has_none();
  return first && has_none();
}

std::string why_vanished(FileSystem& fs, const datadir::Disk& disk) {
  const auto id = datadir::read_disk_id(fs, disk.path);
  if (!is_absent(id) && (!id || id.value() == disk.id)) return {};
  return cat(disk.path, " was removed, unmounted or replaced while the node was running");
}

// Fills `identities` the first time.
std::string why_replaced(FileSystem& fs, const std::vector<std::string>& directories,
                         std::vector<FileStat>& identities) {
  for (std::size_t i = 0; i < directories.size(); ++i) {
    const auto now = fs.stat(directories[i]);
    if (!now && !is_absent(now)) return {};
    if (now && i == identities.size()) identities.push_back(now.value());
    if (!now || now.value().id != identities[i].id || now.value().volume != identities[i].volume) {
      return cat(directories[i], " was removed or replaced while the node was running");
    }
  }
  return {};
}

}  // namespace

StorageWatch::StorageWatch(Env& env, const datadir::DataDir& data, Partitions& partitions,
                           metastore::Proposer& metastore)
    : env_(env), data_(data), partitions_(partitions), metastore_(metastore) {}

std::vector<StorageWatch::Probe> StorageWatch::probes(const metastore::State& state,
                                                      bool closed_too) {
  std::vector<Probe> out;
  used_.for_each(state, [&](const auto& topic, PartitionId p, const Assignment& row) {
    const std::string* disk_id = row.disk_on(data_.identity().node_id);
    if (disk_id == nullptr) return;
    Probe probe{{topic.topic.name, p}, row, {}, {}, {}, {}};
    probe.open = partitions_.find_replica(probe.id);
    if (probe.open && probe.open->follower()) {
      disk_id = &probe.open->disk;
    } else if (row.is_follower(data_.identity().node_id)) {
      return;  // its files are checked when the owner next calls it
    } else if (probe.open && probe.open->by_move != row.owned_by_move) {
      // Just after a move between two disks, the directory on the old disk may still
      // be open.
      probe.open = nullptr;
    }
    if (!probe.open && !closed_too && !missing_.contains(probe.id)) return;
    if (const datadir::Disk* disk = data_.disk(*disk_id);
        disk != nullptr && disk->missing.empty()) {
      probe.disk = disk->id;
      probe.directory = datadir::partition_path(*disk, probe.id);
    }
    if (probe.open) {
      const Offset base = probe.open->log->view()->active.base;
      probe.active = join_path(probe.open->directory, seglog::segment_name(base));
    }
    out.push_back(std::move(probe));
  });
  return out;
}

bool StorageWatch::any_was_reset() {
  bool any = false;
  reset_.for_each(*metastore_.view(), [&](const auto&, PartitionId, const auto&) { any = true; });
  return any;
}

Task<void> StorageWatch::check(bool wal_open) {
  if (!has_caught_up_ && metastore_.caught_up()) {
    has_caught_up_ = true;
    checks_ = 0;
  }
  const bool full = checks_++ % kChecksPerFullCheck == 0;
  const metastore::ViewPtr view = metastore_.view();
  std::vector<Probe> probed = probes(*view, full && has_caught_up_);
  std::vector<std::pair<std::string, std::string>> paths;  // the job must own no partition
  paths.reserve(probed.size());
  std::vector<bool> read_only;
  for (const Probe& probe : probed) {
    paths.emplace_back(probe.directory, probe.active);
    read_only.push_back(probe.open && probe.open->log->latched() &&
                        probe.open->log->stats().open.read_only);
  }
  auto job = [&fs = env_.fs, disks = data_.disks(), paths = std::move(paths), wal_open,
              read_only = std::move(read_only),
              fixed = std::vector{data_.ingress_path(), data_.metastore_path()},
              identities = identities_] {
    Findings found{identities, {}, {}, {}, {}};
    for (const datadir::Disk& disk : disks) {
      const std::string why = disk.missing.empty() ? why_vanished(fs, disk) : std::string();
      if (!why.empty()) found.vanished_disks.emplace(disk.id, why);
      if (&disk == &disks.front()) found.data_dir_lost = why;
    }
    if (found.data_dir_lost.empty())
      found.data_dir_lost = why_replaced(fs, fixed, found.identities);
    if (found.data_dir_lost.empty() && wal_open && has_no_file(fs, fixed.front(), ".wal")) {
      found.data_dir_lost =
          cat("the files in ", fixed.front(), " were removed while the node was running");
    }
    for (const auto& [directory, active] : paths) {
      found.writable_again.push_back(read_only[found.missing.size()] &&
                                     fs.open(active, OpenMode::read_write).has_value());
      if (!active.empty()) {
        found.missing.push_back(is_absent(fs.stat(active)));
      } else {
        found.missing.push_back(directory.empty() ||
                                has_no_file(fs, directory, seglog::kSegmentSuffix));
      }
    }
    return found;
  };
  Findings found = co_await blocking(env_, "storage watch", std::move(job));
  co_await take(std::move(found), std::move(probed));
  const RaftIndex version = metastore_.view()->versions.assignments;
  if (!any_was_reset() || (!full && version == searched_)) co_return;
  if (co_await quarantine_old_logs(env_, data_, partitions_, metastore_)) searched_ = version;
}

Task<void> StorageWatch::take(Findings found, std::vector<Probe> probed) {
  identities_ = std::move(found.identities);
  if (std::exchange(data_dir_lost_, found.data_dir_lost).empty() && !data_dir_lost_.empty()) {
    // Operator: See [Missing data](operate/disks.md#missing-data).
    NARAD_LOG_ERROR(env_.log, "the data directory is gone; this node accepts no messages",
                    {"why", data_dir_lost_});
  }
  vanished_disks_ = std::move(found.vanished_disks);
  partitions_.set_vanished_disks(vanished_disks_);
  std::erase_if(missing_,
                [this](const auto& item) { return !still_owns(item.first, item.second); });
  for (std::size_t i = 0; i < probed.size(); ++i) {
    const Probe& probe = probed[i];
    const bool missing = found.missing[i] || vanished_disks_.contains(probe.disk);
    if (probe.open && probe.open->follower()) {
      if (missing || found.writable_again[i]) co_await close_follower(probe, missing);
      continue;
    }
    // It may have been moved away or deleted while the job ran.
    if (!still_owns(probe.id, probe.row)) continue;
    if (!missing) {
      missing_.erase(probe.id);
      if (found.writable_again[i]) co_await partitions_.close_vanished(probe.open);
      continue;
    }
    const bool is_news = missing_.insert_or_assign(probe.id, probe.row).second;
    if (is_news) {
      // Operator: See [Missing data](operate/disks.md#missing-data).
      NARAD_LOG_ERROR(env_.log,
                      "the files of a partition are missing; requests for it fail with 503",
                      {"partition", to_string(probe.id)}, {"directory", probe.directory});
    }
    if (probe.open) co_await partitions_.close_vanished(probe.open);
    // An owner that fails to open its log hands the partition over to another replica.
    if (is_news && probe.row.replicated()) {
      (void)co_await partitions_.open(probe.id, probe.row.incarnation, OpenFor::read);
    }
  }
}

Task<void> StorageWatch::close_follower(Probe probe, bool missing) {
  // Its log may have been cut or replaced while the job ran.
  if (partitions_.find_replica(probe.id) != probe.open) co_return;
  if (missing) {
    // Operator: Find out what removed them.
    NARAD_LOG_WARN(env_.log, "the files of a follower are missing; they will be copied again",
                   {"partition", to_string(probe.id)}, {"directory", probe.directory});
  }
  co_await partitions_.close_vanished(probe.open);
}

bool StorageWatch::still_owns(const TopicPartition& id, const Assignment& row) const {
  const metastore::ViewPtr view = metastore_.view();
  const Assignment* now = view->assignment(id.topic, id.partition);
  return now != nullptr && now->incarnation == row.incarnation &&
         now->owner_node == row.owner_node && now->owner_disk == row.owner_disk &&
         now->owned_by_move == row.owned_by_move;
}

std::vector<TopicPartition> StorageWatch::missing() const {
  std::set<TopicPartition> ids;
  for (const auto* list : {&missing_, &partitions_.failed_as_missing()}) {
    for (const auto& [id, row] : *list) {
      if (still_owns(id, row)) ids.insert(id);
    }
  }
  return {ids.begin(), ids.end()};
}

std::vector<std::string> StorageWatch::troubles() const {
  std::vector<std::string> out;
  if (!data_dir_lost_.empty()) out.push_back("data directory: " + data_dir_lost_);
  for (const auto& [id, why] : vanished_disks_) {
    if (why != data_dir_lost_) out.push_back("disk: " + why);
  }
  std::size_t unreadable = 0;
  for (const auto& [id, failed] : partitions_.failed_as_unreadable()) {
    const bool is_recent = env_.clock.mono() - failed.at < kFailedOpenShown;
    if (is_recent && still_owns(id, failed.row) && ++unreadable <= kNamedMax)
      out.push_back("unreadable: " + failed.why);
  }
  if (unreadable > kNamedMax) out.push_back(cat("unreadable: ", unreadable, " partitions in all"));
  const std::vector<TopicPartition> ids = missing();
  if (ids.empty()) return out;
  std::string names;
  for (std::size_t i = 0; i < std::min(ids.size(), kNamedMax); ++i) {
    names += cat(i == 0 ? "" : ", ", to_string(ids[i]));
  }
  if (ids.size() > kNamedMax) names += cat(" and ", ids.size() - kNamedMax, " more");
  out.push_back(cat("data_missing: the files of ", ids.size() == 1 ? "partition " : "partitions ",
                    names, " are gone"));
  return out;
}

}  // namespace narad::storage
