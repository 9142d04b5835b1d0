// Checks the files that say what a directory belongs to: LOCK, node.json, disk.id and
// topic.incarnation.
#include "internal/offline/fsck/survey.h"
#include "internal/storage/datadir/identity_file.h"
#include "pkg/base/text.h"

namespace narad::fsck {
namespace {

constexpr const char* kRestore = "restore it from a backup";

bool try_lock(Context& in, Survey& survey, FileSystem& fs, const std::string& directory) {
  const std::string path = join_path(directory, datadir::kLockName);
  // The lock outlives `in.fs`, so the file is opened directly.
  auto file = fs.open(path, OpenMode::read);
  if (!file && file.error().code() == Errc::not_found) return true;
  auto locked = file ? file.value()->try_lock() : Result<bool>(file.error());
  if (!locked) {
    in.report.unchecked(path, locked.error());
    return false;
  }
  if (locked.value()) {
    survey.locks.push_back(std::move(file).value());
    return true;
  }
  if (in.options.allow_live) {
    in.report.note(Code::in_use, directory, "is in use; concurrent writes may look like damage");
    return true;
  }
  std::string holder = "another process";
  if (auto text = read_file(fs, path, kSmallFileBytesMax); text && !text.value().empty()) {
    holder = to_text(text.value());
    while (!holder.empty() && holder.back() == '\n') holder.pop_back();
  }
  in.report.unchecked(Code::in_use, directory, cat("is in use by ", holder)).remedy =
      "stop the node first, or pass --allow-live";
  return false;
}

}  // namespace

bool lock_for_check(Context& in, Survey& survey, FileSystem& fs, const std::string& directory) {
  if (!in.options.lock) return true;
  const auto stat = in.fs.stat(directory);
  if (!stat) {
    in.report.unchecked(directory, stat.error());
    return false;
  }
  const auto [entry, first] = survey.may_read.try_emplace(survey.place(fs, stat.value()));
  if (first) entry->second = try_lock(in, survey, fs, directory);
  return entry->second;
}

std::optional<datadir::Identity> check_node_json(Context& in, const std::string& data_dir,
                                                 bool has_data) {
  const std::string path = join_path(data_dir, datadir::kIdentityName);
  const SmallFile file = small_file(in, path, kSmallFileBytesMax);
  if (file.missing && has_data) {
    in.report.problem(Code::node_json_missing, path, "is missing").remedy = kRestore;
  } else if (file.missing) {
    in.report.note(Code::node_json_missing, data_dir,
                   "holds no data: no node has finished setting it up");
  }
  if (!file.bytes) return std::nullopt;
  auto identity = datadir::decode_identity(*file.bytes);
  if (identity) return std::move(identity).value();
  const std::string& why = identity.error().text();
  if (identity.error().code() == Errc::unavailable) {
    report_newer_format(in, path, cat("has ", why, ", which this release does not know"));
  } else {
    in.report.problem(Code::node_json_damaged, path, cat("is damaged: ", why)).remedy = kRestore;
  }
  return std::nullopt;
}

std::string check_disk_id(Context& in, const std::string& disk, const datadir::Identity* identity,
                          bool has_data) {
  const std::string path = join_path(disk, datadir::kDiskIdName);
  const SmallFile file = small_file(in, path, kSmallFileBytesMax);
  if (file.missing && has_data) {
    in.report.problem(Code::disk_id_missing, path, "is missing").remedy = kRestore;
  }
  if (!file.bytes) return {};
  const auto number = parse_id_file(*file.bytes);
  if (!number) {
    in.report.problem(Code::disk_id_damaged, path, "is damaged: 16 hex digits expected").remedy =
        kRestore;
    return {};
  }
  std::string id = to_hex16(*number);
  if (identity == nullptr || has_name(identity->disk_ids, id)) return id;
  in.report
      .problem(Code::disk_foreign, path, cat("names disk ", id, ", which node.json does not list"))
      .remedy = "mount the disk that belongs here";
  return {};
}

std::optional<Incarnation> check_incarnation(Context& in, const std::string& topic_directory,
                                             bool required) {
  const std::string path = join_path(topic_directory, datadir::kIncarnationName);
  const SmallFile file = small_file(in, path, kSmallFileBytesMax);
  if (file.missing && required) {
    in.report.problem(Code::incarnation_missing, path, "is missing").remedy = kRestore;
  }
  if (!file.bytes) return std::nullopt;
  if (const auto number = parse_id_file(*file.bytes)) return Incarnation(*number);
  in.report.problem(Code::incarnation_damaged, path, "is damaged: 16 hex digits expected").remedy =
      kRestore;
  return std::nullopt;
}

}  // namespace narad::fsck
