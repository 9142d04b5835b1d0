// Checks a whole data directory, and chooses the check that fits a path.
#include <algorithm>

#include "internal/datadir/data_dir.h"
#include "internal/datadir/identity_file.h"
#include "internal/datadir/names.h"
#include "internal/fsck/parts.h"
#include "internal/ingress/ingress.h"
#include "internal/ingress/wal_format.h"
#include "pkg/base/text.h"
#include "pkg/seglog/names.h"

namespace narad::fsck {
namespace {

constexpr std::uint64_t kSmallFileBytesMax = 64 * 1024;
constexpr const char* kIdentityRemedy =
    "restore it from a backup: it identifies this node and cannot be regenerated";

// Takes the data directory's lock for the duration of the check. If a node holds it and the options
// do not allow that, adds a finding and returns false.
bool lock_directory(Context& in, const std::string& directory, std::unique_ptr<File>& lock) {
  const std::string path = join_path(directory, datadir::kLockName);
  auto file = in.fs.open(path, OpenMode::read);
  if (!file && file.error().code() == Errc::not_found) return true;
  auto locked = file ? file.value()->try_lock() : Result<bool>(file.error());
  if (!locked) {
    in.report.unchecked(path, locked.error());
    return false;
  }
  if (locked.value()) {
    lock = std::move(file).value();
    return true;
  }
  if (in.options.allow_live) {
    in.report.note(directory, "is in use; concurrent writes may look like damage");
    return true;
  }
  std::string holder = "another process";
  if (auto text = read_file(in.fs, path, kSmallFileBytesMax); text && !text.value().empty()) {
    holder = to_text(text.value());
    while (!holder.empty() && holder.back() == '\n') holder.pop_back();
  }
  in.report.unchecked(directory, cat("is in use by ", holder)).remedy =
      "stop the node first, or pass --allow-live";
  return false;
}

class DataDirCheck {
 public:
  DataDirCheck(Context& in, const std::string& root) : in_(in), root_(root) {}

  void run() {
    const auto names = names_in(in_, root_);
    if (!names) return;
    const auto has = [&](std::string_view name) {
      return std::find(names->begin(), names->end(), name) != names->end();
    };
    if (!has(datadir::kIdentityName) && !has(datadir::kTopicsName) && !has(datadir::kIngressName) &&
        !has(datadir::kDiskIdName)) {
      in_.report.unchecked(root_, "is not a data directory of Narad (no node.json, no topics)");
      return;
    }
    for (const std::string& name : *names) {
      if (!datadir::is_top_level_name(name)) report_stray_name(in_, root_, name);
    }
    check_identity(has(datadir::kIngressName) || has(datadir::kMetastoreName));
    if (has(datadir::kTopicsName)) check_topics();
    if (has(datadir::kQuarantineName)) note_quarantine();
    const std::string wal_path = join_path(root_, datadir::kIngressName);
    if (has(datadir::kIngressName)) check_wal_files(in_, wal_path);
    if (has(datadir::kMetastoreName) && in_.report.counters.segments > 0) {
      auto wal = ingress::has_wal(in_.fs, wal_path);
      if (!wal) in_.report.unchecked(wal_path, wal.error());
      if (wal && !wal.value()) {
        in_.report
            .problem(wal_path,
                     "holds no WAL, although there are partitions with data: messages that were "
                     "accepted but not yet dispatched are lost")
            .remedy = "check that the right disk is mounted; restore the directory from a backup";
      }
    }
    if (has(datadir::kMetastoreName))
      check_metastore_files(in_, join_path(root_, datadir::kMetastoreName));
  }

 private:
  // node.json lies on the first disk only; disk.id on each.
  void check_identity(bool first_disk) {
    const std::string node_path = join_path(root_, datadir::kIdentityName);
    std::optional<std::vector<std::string>> disks;
    const SmallFile node = small_file(in_, node_path, kSmallFileBytesMax);
    if (node.bytes) {
      disks = read_node_json(node_path, *node.bytes);
    } else if (node.missing && first_disk) {
      in_.report.problem(node_path, "is missing").remedy = kIdentityRemedy;
    }
    const std::string disk_path = join_path(root_, datadir::kDiskIdName);
    const SmallFile disk = small_file(in_, disk_path, kSmallFileBytesMax);
    if (disk.missing) in_.report.problem(disk_path, "is missing").remedy = kIdentityRemedy;
    if (!disk.bytes) return;
    std::string id = to_text(*disk.bytes);
    if (!id.empty() && id.back() == '\n') id.pop_back();
    if (!parse_hex16(id)) {
      in_.report.problem(disk_path, "is damaged: 16 hex digits expected").remedy = kIdentityRemedy;
    } else if (disks && std::find(disks->begin(), disks->end(), id) == disks->end()) {
      in_.report.problem(disk_path, cat("names disk ", id, ", which node.json does not list"))
          .remedy = "mount the disk that belongs here";
    }
  }

  // Returns the disk ids that node.json lists. If it is invalid, adds a finding and returns
  // nullopt.
  std::optional<std::vector<std::string>> read_node_json(const std::string& path,
                                                         const Bytes& bytes) {
    auto identity = datadir::decode_identity(bytes);
    if (identity) return std::move(identity.value().disk_ids);
    const std::string& why = identity.error().text();
    if (identity.error().code() == Errc::unavailable) {
      in_.report.unchecked(path, cat("has ", why, ", which this release does not know")).remedy =
          "check it with the release that wrote it";
    } else {
      in_.report.problem(path, cat("is damaged: ", why)).remedy = kIdentityRemedy;
    }
    return std::nullopt;
  }

  void check_topics() {
    const std::string topics_path = join_path(root_, datadir::kTopicsName);
    const auto topics = names_in(in_, topics_path);
    if (!topics) return;
    for (const std::string& topic : *topics) {
      if (is_volume_entry(topic)) continue;
      const std::string path = join_path(topics_path, topic);
      if (!validate_topic_name(topic)) {
        in_.report.problem(path, "is not a valid topic name").remedy =
            "move it out of the topics directory";
        continue;
      }
      ++in_.report.counters.topics;
      check_topic(path);
    }
  }

  void check_topic(const std::string& path) {
    std::optional<Incarnation> incarnation;
    const std::string incarnation_path = join_path(path, datadir::kIncarnationName);
    const SmallFile file = small_file(in_, incarnation_path, kSmallFileBytesMax);
    if (file.bytes) {
      std::string text = to_text(*file.bytes);
      if (!text.empty() && text.back() == '\n') text.pop_back();
      if (const auto value = parse_hex16(text)) {
        incarnation = Incarnation(*value);
      } else {
        in_.report.problem(incarnation_path, "is damaged: 16 hex digits expected").remedy =
            "restore it from a backup; the metastore knows the incarnation, too";
      }
    } else if (file.missing) {
      in_.report.problem(incarnation_path, "is missing").remedy =
          "restore it from a backup; the metastore knows the incarnation, too";
    }
    const auto names = names_in(in_, path);
    if (!names) return;
    for (const std::string& name : *names) {
      if (name == datadir::kIncarnationName || is_volume_entry(name)) continue;
      const std::string inner = join_path(path, name);
      const std::size_t digits = std::min(name.find('.'), name.size());
      const auto number = name.starts_with('p')
                              ? parse_number<std::uint32_t>(name.substr(1, digits - 1))
                              : std::nullopt;
      const bool named =
          number && name.substr(0, digits) == partition_directory_name(PartitionId(*number));
      if (named && digits == name.size()) {
        check_partition_files(in_, inner, incarnation);
      } else if (named && name.substr(digits).starts_with(datadir::kQuarantineName)) {
        in_.report.note(inner, "is a quarantined copy; pass its path to check it");
      } else {
        report_stray_name(in_, path, name);
      }
    }
  }

  void note_quarantine() {
    const std::string path = join_path(root_, datadir::kQuarantineName);
    if (const auto names = names_in(in_, path)) {
      for (const std::string& name : *names) {
        in_.report.note(join_path(path, name), "is quarantined; pass its path to check it");
      }
    }
  }

  Context& in_;
  const std::string root_;
};

// A check of one part of a data directory also takes the directory's lock.
template <class Check>
void with_lock(FileSystem& fs, const std::string& root, Report& report, const CheckOptions& options,
               Check check) {
  ReadOnlyFs readable(fs, report.counters);
  Context in{readable, report, options};
  std::unique_ptr<File> lock;
  if (lock_directory(in, root, lock)) check(in);
}

}  // namespace

std::optional<std::vector<std::string>> names_in(Context& in, const std::string& directory) {
  auto names = in.fs.list(directory);
  if (names) return std::move(names).value();
  in.report.unchecked(directory, names.error());
  return std::nullopt;
}

SmallFile small_file(Context& in, const std::string& path, std::uint64_t limit) {
  SmallFile out;
  auto bytes = read_file(in.fs, path, limit);
  if (bytes) {
    out.bytes = std::move(bytes).value();
  } else if (bytes.error().code() == Errc::not_found) {
    out.missing = true;
  } else if (bytes.error().code() == Errc::too_large) {
    in.report.problem(path, "is far too large for a file of this kind");
  } else {
    in.report.unchecked(path, bytes.error());
  }
  return out;
}

void report_stray_name(Context& in, const std::string& directory, const std::string& name) {
  const std::string path = join_path(directory, name);
  if (name.ends_with(".tmp")) {
    in.report.note(path, "is a temporary file that a crash has left; the node removes it");
  } else {
    in.report.note(path, "is not a file that Narad uses; it is left alone");
  }
}

void check_quick(FileSystem& fs, const std::string& data_dir, Report& report,
                 const CheckOptions& options) {
  with_lock(fs, data_dir, report, options, [&](Context& in) { DataDirCheck(in, data_dir).run(); });
}

void check_wal(FileSystem& fs, const std::string& ingress_dir, Report& report,
               const CheckOptions& options) {
  // A directory that holds no WAL must not pass for a clean one.
  if (auto names = fs.list(ingress_dir); names) {
    const bool wal = std::any_of(names.value().begin(), names.value().end(), [](const auto& name) {
      return ingress::parse_segment_name(name) || name == "checkpoint";
    });
    // An empty directory named `ingress` belongs to a node that has stored nothing yet.
    const bool fresh = names.value().empty() && ingress_dir.ends_with("/ingress");
    if (!wal && !fresh) {
      report.unchecked(ingress_dir,
                       Error(Errc::invalid_argument,
                             "no ingress WAL is here: give the directory <data>/ingress"));
      return;
    }
  }
  with_lock(fs, parent_path(ingress_dir), report, options,
            [&](Context& in) { check_wal_files(in, ingress_dir); });
}

void check_partition(FileSystem& fs, const std::string& directory,
                     std::optional<Incarnation> incarnation, Report& report,
                     const CheckOptions& options) {
  // <data>/topics/<topic>/p00003
  const std::string root = parent_path(parent_path(parent_path(directory)));
  with_lock(fs, root, report, options,
            [&](Context& in) { check_partition_files(in, directory, incarnation); });
}

void check_path(FileSystem& fs, const std::string& path, Report& report,
                const CheckOptions& options) {
  auto names = fs.list(path);
  if (!names) {
    report.unchecked(path, names.error());
    return;
  }
  for (const std::string& name : names.value()) {
    if (ingress::parse_segment_name(name) || name == "checkpoint") {
      return check_wal(fs, path, report, options);
    }
    if (seglog::parse_log_file_name(name, seglog::kSegmentSuffix) || name == seglog::kHwmName) {
      return check_partition(fs, path, std::nullopt, report, options);
    }
  }
  check_quick(fs, path, report, options);
}

}  // namespace narad::fsck
