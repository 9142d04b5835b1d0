// Recognises directories by their content, and finds the directories around them.
#include <algorithm>

#include "internal/offline/fsck/survey.h"
#include "internal/offline/salvage/copy.h"
#include "internal/offline/salvage/mirror_reader.h"
#include "internal/offline/salvage/wal_reader.h"
#include "internal/storage/datadir/quarantine.h"
#include "internal/storage/datadir/quarantine_note.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/base/text.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"

namespace narad::fsck {
namespace {

// A staging directory on a topic's own volume is <disk>/topics/<topic>/@moves/<name>.
constexpr int kLevelsBelowDiskMax = 4;
// A directory with more entries is not searched for disks.
constexpr std::size_t kNeighboursMax = 1000;

// Whether a node has served this copy: a move writes `hwm` only once.
bool was_served(FileSystem& fs, const std::string& path) {
  const auto file = read_file(fs, join_path(path, seglog::kHwmName), kSmallFileBytesMax);
  return file && seglog::decode_hwm_file(file.value()).sequence > 1;
}

}  // namespace

std::string last_name(std::string_view path) {
  return std::string(path.substr(path.rfind('/') + 1));
}

std::string directory_above(const std::string& path) {
  const std::string name = last_name(path);
  return name == "." || name == ".." ? join_path(path, "..") : parent_path(path);
}

std::optional<PartitionId> partition_in_name(std::string_view name) {
  const std::string_view stem = name.substr(0, name.find('.'));
  if (stem != name && !datadir::is_quarantine_name(name)) return std::nullopt;
  return parse_partition_directory_name(stem);
}

Content recognise(std::string_view name, const std::vector<std::string>& entries) {
  const auto has = [&](std::string_view entry) { return has_name(entries, entry); };
  const auto any = [&](auto predicate) { return std::ranges::any_of(entries, predicate); };
  // The entries of `topics` are chosen by users, and may be called anything.
  if (name == datadir::kTopicsName && !has(datadir::kDiskIdName)) return Content::unknown;
  if (has(datadir::kIdentityName) || has(datadir::kIngressName) || has(datadir::kMetastoreName)) {
    return Content::data_dir;
  }
  if (has(datadir::kDiskIdName) || has(datadir::kTopicsName)) return Content::disk;
  // A node that stopped during its first start has written nothing else.
  const auto in_use = [](const std::string& entry) {
    return entry != datadir::kLockName && !entry.ends_with(".tmp") && !is_volume_entry(entry);
  };
  if (has(datadir::kLockName) && !any(in_use)) return Content::data_dir;
  if (salvage::is_wal(entries)) return Content::wal;
  if (salvage::is_copy(entries)) return Content::copy;
  if (salvage::is_mirror(name, entries)) return Content::mirror;
  if (has(datadir::kIncarnationName) ||
      any([](const std::string& entry) { return partition_in_name(entry).has_value(); })) {
    return Content::topic;
  }
  if (any([](const std::string& entry) {
        return (entry.starts_with("raft.") || entry.starts_with("state.")) &&
               entry.ends_with(".db");
      })) {
    return Content::metastore;
  }
  const bool copy = has(datadir::kQuarantineNoteName) || partition_in_name(name);
  return copy ? Content::copy : Content::unknown;
}

CopyKind kind_of_copy(FileSystem& fs, const std::string& path,
                      const std::vector<std::string>& entries) {
  const std::string name = last_name(path);
  // An installed copy keeps staging.json until its flip.
  const bool staged = has_name(entries, transfer::kStagingRecordName) &&
                      !(has_name(entries, kMoveMarkerFileName) &&
                        (partition_in_name(name) || was_served(fs, path)));
  if (has_name(entries, datadir::kQuarantineNoteName) || datadir::is_quarantine_name(name)) {
    return staged ? CopyKind::quarantined_staging : CopyKind::quarantined_partition;
  }
  return staged ? CopyKind::staging : CopyKind::partition;
}

std::string enclosing_disk(FileSystem& fs, const std::string& path) {
  std::string directory = path;
  for (int level = 0; level < kLevelsBelowDiskMax; ++level) {
    directory = directory_above(directory);
    for (const char* name : {datadir::kDiskIdName, datadir::kIdentityName, datadir::kLockName}) {
      if (fs.stat(join_path(directory, name))) return directory;
    }
  }
  return {};
}

// node.json does not store paths. Disks usually lie side by side (/data1, /data2), in the same
// place on mounts that do (/mnt/a/narad, /mnt/b/narad), or inside the data directory.
std::vector<datadir::Disk> find_disks_near(FileSystem& fs, const std::string& data_dir,
                                           const std::vector<std::string>& ids) {
  std::vector<datadir::Disk> found;
  const auto search = [&](const std::string& directory, const std::string& below) {
    const auto names = fs.list(directory);
    if (!names || names.value().size() > kNeighboursMax) return;
    for (const std::string& name : names.value()) {
      std::string path = join_path(directory, name);
      if (!below.empty()) path = join_path(path, below);
      // Opening something that is not a regular file, such as a pipe, could block.
      const auto stat = fs.stat(join_path(path, datadir::kDiskIdName));
      if (!stat || stat.value().size == 0) continue;
      const auto id = datadir::read_disk_id(fs, path);
      if (id && has_name(ids, id.value())) found.push_back({id.value(), std::move(path), {}});
    }
  };
  const std::string parent = directory_above(data_dir);
  search(data_dir, {});
  search(parent, {});
  search(directory_above(parent), last_name(data_dir));
  return found;
}

}  // namespace narad::fsck
