#include "internal/operations/quarantine/copy_files.h"

#include <algorithm>

#include "internal/offline/salvage/copy.h"
#include "internal/storage/datadir/quarantine.h"
#include "internal/storage/datadir/quarantine_note.h"
#include "pkg/base/checksum.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::quarantine {
namespace {

// The note and the salvage record, with their temporary files, describe a copy and hold no records.
bool describes_copy(std::string_view name) {
  return name.starts_with(datadir::kSalvageRecordName) ||
         name.starts_with(datadir::kQuarantineNoteName);
}

// Adds the entries of the copy's directory, or of its subdirectory `inside`, to the hash of the
// contents. Directories and links among them become parts.
Result<void> add_entries(FileSystem& fs, FoundCopy& copy, const std::string& inside) {
  const std::string directory = copy.path_of({inside, PartitionId(0), ""});
  const bool holds_partitions = copy.listed.kind == QuarantineKind::topic && inside.empty();
  NARAD_TRY(const auto names, fs.list(directory));
  for (const std::string& name : names) {
    if (describes_copy(name)) continue;
    NARAD_TRY(const FileStat stat, fs.stat_link(join_path(directory, name)));
    const std::string relative = inside.empty() ? name : join_path(inside, name);
    const std::string entry = cat(relative, "/", stat.size);
    copy.contents = xxh3(as_bytes(entry), copy.contents);
    if (!stat.is_directory && !stat.is_link) continue;
    // A topic's directory may contain quarantined partitions too.
    const auto partition =
        parse_partition_directory_name(name.substr(0, name.find(datadir::kQuarantineName)));
    if (stat.is_link) {
      copy.parts.push_back({relative, PartitionId(0), "it is a symbolic link"});
    } else if (!holds_partitions || !partition) {
      copy.parts.push_back({relative, PartitionId(0), "it is not the directory of a partition"});
    } else {
      copy.parts.push_back({relative, *partition, ""});
      NARAD_TRY(add_entries(fs, copy, relative));
    }
  }
  return ok();
}

Result<std::optional<Incarnation>> incarnation_of(FileSystem& fs, const QuarantinedCopy& copy) {
  if (copy.kind == QuarantineKind::staged) {
    const auto described = salvage::describe_copy(fs, copy.path);
    if (described) return described.value().incarnation;
    if (described.error().code() != Errc::invalid_argument) return described.error();
    return std::optional<Incarnation>();
  }
  const auto read = datadir::read_topic_incarnation(
      fs, copy.kind == QuarantineKind::topic ? copy.path : parent_path(copy.path));
  if (read) return std::optional(read.value());
  const Errc code = read.error().code();
  if (code != Errc::not_found && code != Errc::data_loss) return read.error();
  return std::optional<Incarnation>();
}

Result<void> examine(FileSystem& fs, FoundCopy& copy) {
  const QuarantinedCopy& listed = copy.listed;
  NARAD_TRY(const FileStat stat, fs.stat_link(listed.path));
  copy.file_id = stat.id;
  copy.is_directory = stat.is_directory && !stat.is_link;
  if (!copy.is_directory) {
    copy.parts.push_back({"", listed.partition.value_or(PartitionId(0)),
                          stat.is_link ? "it is a symbolic link" : "it is not a directory"});
    return ok();
  }
  if (listed.kind != QuarantineKind::topic) {
    copy.parts.push_back({"", listed.partition.value_or(PartitionId(0)),
                          listed.partition ? "" : "its name does not give the partition"});
  }
  NARAD_TRY(add_entries(fs, copy, ""));
  NARAD_TRY(copy.incarnation, incarnation_of(fs, listed));
  NARAD_TRY(copy.record, datadir::read_salvage_record(fs, listed.path));
  return ok();
}

}  // namespace

std::string FoundCopy::path_of(const CopyPart& part) const {
  return part.name.empty() ? listed.path : join_path(listed.path, part.name);
}

Error as_unavailable(const Error& error) { return error.with_code(Errc::unavailable); }

Result<FoundCopy> find_copy(FileSystem& fs, const std::vector<datadir::Disk>& disks,
                            const std::string& path) {
  const auto all = datadir::find_quarantined(fs, disks);
  if (!all) return as_unavailable(all.error());
  const auto listed = std::ranges::find(all.value(), path, &QuarantinedCopy::path);
  if (listed == all.value().end()) {
    return Error(Errc::not_found,
                 cat("there is no quarantined copy at ", shell_quote(path),
                     ": give the path exactly as narad cluster quarantine lists it"));
  }
  FoundCopy copy;
  copy.listed = *listed;
  copy.disk = *std::ranges::find_if(disks, [&](const datadir::Disk& disk) {
    return disk.missing.empty() && disk.id == listed->disk;
  });
  if (const auto examined = examine(fs, copy); !examined) return as_unavailable(examined.error());
  if (copy.parts.size() > kCopyPartsMax) {
    return Error(Errc::conflict, cat(shell_quote(path), " holds more than ", kCopyPartsMax,
                                     " directories: inspect it on its node with narad fsck"));
  }
  return copy;
}

}  // namespace narad::quarantine
