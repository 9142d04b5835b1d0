#include "internal/offline/repair/repair.h"

#include <algorithm>

#include "internal/offline/repair/plan_parts.h"
#include "internal/offline/repair/read_disks.h"
#include "internal/offline/repair/transaction.h"
#include "internal/storage/datadir/data_dir.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::repair {
namespace {

bool has_any(const std::vector<std::string>& names,
             std::initializer_list<std::string_view> wanted) {
  return std::ranges::find_first_of(names, wanted) != names.end();
}

// Holds the locks of a node's disks. A lock file gets its earlier text back afterwards, so that a
// command that changes nothing leaves every file as it was.
class Locks {
 public:
  Locks() = default;
  Locks(const Locks&) = delete;
  Locks& operator=(const Locks&) = delete;
  ~Locks() {
    for (const auto& [file, text] : held_) {
      if (file->truncate(0)) (void)write_all(*file, text, 0);
    }
  }

  Result<void> take(FileSystem& fs, const Request& request) {
    for (const std::string& disk : request.disks) {
      // An empty directory may be the mount point of a disk that is absent.
      NARAD_TRY(const auto names, list_if_present(fs, disk));
      if (std::ranges::all_of(names, is_volume_entry)) continue;
      NARAD_TRY(const auto text,
                read_if_present(fs, join_path(disk, datadir::kLockName), kSmallFileBytesMax));
      NARAD_TRY(auto file, datadir::lock_disk(fs, disk, request.holder));
      held_.emplace_back(std::move(file), text.value_or(Bytes()));
    }
    return ok();
  }

 private:
  std::vector<std::pair<std::unique_ptr<File>, Bytes>> held_;
};

std::string operands(const Request& request) {
  std::string words;
  for (const std::string& disk : request.disks) words += cat(" ", shell_path(disk));
  return words;
}

Result<void> undo_latest(FileSystem& fs, const Request& request, Operator& user) {
  NARAD_TRY(const Undo latest, prepare_undo(fs, request.disks));
  std::string text = cat("Undo plan for repair ", latest.name,
                         latest.interrupted ? ", which was interrupted" : "", ":\n\n");
  for (const JournalEntry& entry : latest.journal.entries) {
    text += cat(entry.before ? "  restore " : "  remove  ",
                join_path(latest.disks[entry.file.disk], entry.file.path), "\n");
  }
  user.show(text + "\n");
  NARAD_TRY(user.confirm("Undo this repair?"));
  Result<void> undone = apply_undo(fs, latest);
  user.record("undo_repair", cat(request.disks.front(), ": repair ", latest.name), undone);
  if (!undone) {
    return undone.error().with_context(
        "the undo is incomplete. Remove the cause, and run it again");
  }
  user.show(cat("Repair ", latest.name, " is undone. The files are as they were before it.\n"));
  return ok();
}

}  // namespace

Result<std::vector<std::string>> order_disks(FileSystem& fs, std::vector<std::string> paths) {
  using namespace datadir;
  std::vector<std::string> data_dirs, disks;
  for (std::string& path : paths) {
    while (path.size() > 1 && path.ends_with('/')) path.pop_back();
    if (has_any(data_dirs, {path}) || has_any(disks, {path})) continue;
    NARAD_TRY(const auto names, fs.list(path));
    if (has_any(names, {kIdentityName, kMetastoreName, kIngressName})) {
      data_dirs.push_back(path);
    } else if (has_any(names, {kDiskIdName, kTopicsName, kLockName}) ||
               std::ranges::all_of(names, is_volume_entry)) {
      disks.push_back(path);
    } else {
      return Error(Errc::invalid_argument,
                   cat(path,
                       " is not a data directory. A repair needs the whole data directory of "
                       "a node, and its additional disks"));
    }
  }
  if (data_dirs.size() > 1) {
    return Error(Errc::invalid_argument,
                 cat(data_dirs[0], " and ", data_dirs[1],
                     " are both data directories. Repair one node at a time"));
  }
  if (data_dirs.empty()) {
    return Error(
        Errc::invalid_argument,
        "none of the paths is a data directory. Pass storage.data_dir, together with the "
        "disks in storage.data_dirs. If the data directory is lost, start the node with an "
        "empty one: a cluster member takes its other disks back, and on a single node "
        "narad fsck salvage reads their messages");
  }
  disks.insert(disks.begin(), data_dirs.front());
  return disks;
}

Result<bool> repair(FileSystem& fs, Random& random, const Request& request, Operator& user) {
  const std::string& data_dir = request.disks.front();
  Locks locks;
  NARAD_TRY(locks.take(fs, request));
  NARAD_TRY(const bool interrupted, exists(fs, join_path(data_dir, datadir::kRepairingName)));
  if (interrupted) {
    user.show("An earlier repair or undo was interrupted. It is undone first.\n\n");
    NARAD_TRY(undo_latest(fs, request, user));
    user.show("\n");
  }
  const auto survey = read_disks(fs, random, request.disks);
  if (!survey) return survey.error().with_context("no repair can be planned");
  const Plan plan = make_plan(survey.value());
  user.show(describe(plan));
  for (const Obstacle& left : plan.obstacles) user.cannot_repair(left.problem, left.advice);
  if (plan.steps.empty()) {
    user.show("No repair applies, so nothing was changed.\n\n");
    return false;
  }
  NARAD_TRY(check_space(fs, request.disks, plan));
  NARAD_TRY(user.confirm("Carry out this repair?"));
  const auto saved = apply_plan(fs, request.disks, plan, request.now);
  std::string target = cat(data_dir, ":");
  for (const Step& step : plan.steps) {
    for (const Change& change : step.changes) target += cat(" ", change.file.path);
  }
  user.record("repair", target, saved ? ok() : Result<void>(saved.error()));
  if (!saved) return saved.error();
  user.show(cat("Repaired ", counted(plan.steps.size(), "problem"),
                ". The replaced files and the plan are in ", saved.value(),
                ".\nUntil the node is started, you can take this back: narad fsck --undo",
                operands(request), "\n\n"));
  return true;
}

Result<void> undo(FileSystem& fs, const Request& request, Operator& user) {
  Locks locks;
  NARAD_TRY(locks.take(fs, request));
  return undo_latest(fs, request, user);
}

}  // namespace narad::repair
