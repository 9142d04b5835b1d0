#include "internal/storage/datadir/quarantine.h"

#include <algorithm>
#include <cerrno>

#include "internal/storage/datadir/names.h"
#include "internal/storage/datadir/quarantine_note.h"
#include "internal/storage/datadir/quarantine_salvage.h"
#include "internal/storage/datadir/work_directories.h"
#include "pkg/base/text.h"

namespace narad::datadir {
namespace {

constexpr std::string_view kSuffix = kQuarantineName;

// Lists a directory. An absent directory counts as empty.
Result<std::vector<std::string>> names_in(FileSystem& fs, const std::string& directory) {
  auto names = fs.list(directory);
  const bool absent =
      !names && (names.error().code() == Errc::not_found || names.error().os_errno() == ENOTDIR);
  if (absent) return std::vector<std::string>{};
  return names;
}

// Returns the position of the quarantine suffix, or npos if this is not a quarantine name.
std::size_t suffix_of(std::string_view name) {
  // A topic may have ".quarantine" in its own name: only what follows the partition counts.
  const std::size_t dash = name.rfind('-');
  const std::size_t begin = dash == name.npos ? 0 : dash + 1;
  const std::size_t at = name.find(kSuffix, begin);
  if (at == name.npos || at == begin) return name.npos;
  const std::string_view rest = name.substr(at + kSuffix.size());
  return rest.empty() || rest.front() == '.' ? at : name.npos;
}

// Derives the copy's topic and partition from its directory name.
void name_copy(QuarantinedCopy& copy, std::string_view name, const std::string& topic) {
  const std::string_view stem = name.substr(0, suffix_of(name));
  if (copy.kind == QuarantineKind::topic) {
    copy.topic = std::string(name.substr(0, name.rfind('@')));
  } else if (copy.kind == QuarantineKind::partition) {
    copy.topic = topic;
    copy.partition = parse_partition_directory_name(stem);
  } else {
    const std::size_t dash = stem.rfind('-');
    copy.topic = std::string(stem.substr(0, dash));
    const auto number = parse_number<std::uint32_t>(stem.substr(dash + 1));
    if (dash != stem.npos && number) copy.partition = PartitionId(*number);
  }
}

// A record that cannot be read counts as absent, and so does one behind a symbolic link.
SalvageState salvage_state(FileSystem& fs, const std::string& copy) {
  const auto stat = fs.stat_link(copy);
  if (!stat || stat.value().is_link) return SalvageState::none;
  const auto record = read_salvage_record(fs, copy);
  return record && record.value() ? record.value()->state() : SalvageState::none;
}

class Finder {
 public:
  explicit Finder(FileSystem& fs) : fs_(fs) {}

  Result<void> scan_disk(const Disk& disk) {
    disk_ = disk.id;
    NARAD_TRY(scan_work_directories(disk, WorkKind::quarantine, QuarantineKind::topic));
    NARAD_TRY(scan_work_directories(disk, WorkKind::staging, QuarantineKind::staged));
    const std::string topics = join_path(disk.path, kTopicsName);
    NARAD_TRY(auto names, names_in(fs_, topics));
    for (const std::string& topic : names) {
      if (is_volume_entry(topic)) continue;
      NARAD_TRY(scan_directory(join_path(topics, topic), QuarantineKind::partition, topic));
    }
    return ok();
  }
  Result<void> scan_topic(const Disk& disk, const std::string& topic) {
    disk_ = disk.id;
    return scan_directory(topic_path(disk, topic), QuarantineKind::partition, topic);
  }
  std::vector<QuarantinedCopy> take() {
    std::sort(found_.begin(), found_.end(),
              [](const auto& a, const auto& b) { return a.path < b.path; });
    return std::move(found_);
  }

 private:
  Result<void> scan_work_directories(const Disk& disk, WorkKind where, QuarantineKind kind) {
    NARAD_TRY(const auto directories, work_directories(fs_, disk.path, where));
    for (const std::string& directory : directories) {
      NARAD_TRY(scan_directory(directory, kind));
    }
    return ok();
  }
  Result<void> scan_directory(const std::string& directory, QuarantineKind kind,
                              const std::string& topic = {}) {
    NARAD_TRY(auto names, names_in(fs_, directory));
    for (const std::string& name : names) {
      if (kind != QuarantineKind::topic && !is_quarantine_name(name)) continue;
      QuarantinedCopy copy;
      copy.kind = kind;
      copy.disk = disk_;
      copy.path = join_path(directory, name);
      auto bytes = tree_bytes(fs_, copy.path);
      // An operator may remove a copy during the scan.
      if (!bytes && bytes.error().code() == Errc::not_found) continue;
      if (!bytes) return bytes.error();
      copy.bytes = bytes.value();
      name_copy(copy, name, topic);
      QuarantineNote note = read_quarantine_note(fs_, copy.path);
      copy.why = std::move(note.why);
      copy.since = note.since;
      copy.salvage = salvage_state(fs_, copy.path);
      if (const auto stat = fs_.stat_link(copy.path)) copy.modified = stat.value().mtime;
      found_.push_back(std::move(copy));
    }
    return ok();
  }

  FileSystem& fs_;
  std::string disk_;
  std::vector<QuarantinedCopy> found_;
};

}  // namespace

bool is_quarantine_name(std::string_view name) { return suffix_of(name) != name.npos; }

Result<std::vector<QuarantinedCopy>> find_quarantined(FileSystem& fs,
                                                      const std::vector<Disk>& disks) {
  Finder finder(fs);
  for (const Disk& disk : disks) {
    if (!disk.missing.empty()) continue;
    NARAD_TRY(finder.scan_disk(disk));
  }
  return finder.take();
}

Result<std::vector<QuarantinedCopy>> find_quarantined_in_topic(FileSystem& fs, const Disk& disk,
                                                               const std::string& topic) {
  Finder finder(fs);
  NARAD_TRY(finder.scan_topic(disk, topic));
  return finder.take();
}

Result<void> remove_quarantined(FileSystem& fs, const Disk& disk, const std::string& path) {
  const std::string parent = parent_path(path);
  // The work directories of a mounted volume, such as `@moves` and `@deleted`, are siblings.
  const bool in_work_directory = is_volume_entry(parent.substr(parent.rfind('/') + 1));
  NARAD_TRY(const std::string where,
            work_directory(fs, disk.path, WorkKind::deleted,
                           in_work_directory ? parent_path(parent) : parent));
  NARAD_TRY(make_directories(fs, where));
  NARAD_TRY(const FileStat stat, fs.stat_link(path));
  const std::string moved = join_path(where, cat("quarantined@", to_hex16(stat.id), kSuffix));
  NARAD_TRY(fs.rename(path, moved));
  const auto finish = [&]() -> Result<void> {
    NARAD_TRY(fs.sync_dir(where));
    NARAD_TRY(fs.sync_dir(parent));
    // Proof: our REQUIRES.
    NARAD_TRY(remove_tree(fs, moved));
    return fs.sync_dir(where);
  };
  const Result<void> finished = finish();
  if (finished) return ok();
  return finished.error().with_context(
      cat("the copy was moved to ", moved, ", and the next start will finish its removal"));
}

Task<Result<QuarantinedCopies>> list_quarantined(Env& env, std::vector<Disk> disks) {
  auto find = [&fs = env.fs, disks = std::move(disks)] { return find_quarantined(fs, disks); };
  NARAD_CO_TRY(auto found, co_await blocking(env, "quarantine", std::move(find)));
  QuarantinedCopies out;
  const std::size_t shown = std::min(found.size(), kQuarantinedMax);
  out.left_out = found.size() - shown;
  found.resize(shown);
  out.copies = std::move(found);
  co_return out;
}

}  // namespace narad::datadir
