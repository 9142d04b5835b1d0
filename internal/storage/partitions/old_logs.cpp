#include "internal/storage/partitions/old_logs.h"

#include <algorithm>
#include <utility>

#include "pkg/base/text.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"

namespace narad::storage {
namespace {

// Returns the log id in the first intact control frame, or else the one in `hwm`.
Result<std::optional<LogId>> stored_log_id(FileSystem& fs, const std::string& directory,
                                           const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    if (!seglog::parse_log_file_name(name, seglog::kSegmentSuffix)) continue;
    const auto check = seglog::read_control(fs, join_path(directory, name));
    if (!check && check.error().code() == Errc::not_found) continue;  // removed by retention
    if (!check) return check.error();
    if (check.value().status == seglog::HeaderStatus::good) {
      return std::optional(check.value().control.log);
    }
  }
  const auto hwm = read_file(fs, join_path(directory, seglog::kHwmName), two_slot::kFileBytes);
  if (!hwm && hwm.error().os_errno() != 0 && hwm.error().code() != Errc::not_found) {
    return hwm.error();
  }
  const auto value = hwm ? seglog::decode_hwm_file(hwm.value()).value : std::nullopt;
  return value ? std::optional(value->log) : std::nullopt;
}

// A place where a partition that was reset may have a directory.
struct Candidate {
  datadir::Disk disk;
  TopicPartition id;
  Assignment row;
};

std::vector<Candidate> candidates(const metastore::State& state, const datadir::DataDir& data,
                                  const Partitions& partitions) {
  std::vector<Candidate> out;
  state.topics.for_each([&](const metastore::TopicRowPtr& topic) {
    for (std::uint32_t p = 0; p < topic->assignments.size(); ++p) {
      const Assignment& row = topic->assignments[p];
      if (row.log == LogId(0)) continue;
      for (const datadir::Disk& disk : data.disks()) {
        if (!partitions.why_unusable(disk).empty()) continue;
        out.push_back({disk, {topic->topic.name, PartitionId(p)}, row});
      }
    }
  });
  return out;
}

// The directory of another incarnation of the topic is left to TopicCleanup.
Result<bool> is_old_log(FileSystem& fs, const Candidate& c) {
  const auto stored = datadir::read_topic_incarnation(fs, datadir::topic_path(c.disk, c.id.topic));
  if (!stored || stored.value() != c.row.incarnation) return false;
  return holds_old_log(fs, datadir::partition_path(c.disk, c.id), c.row.log, c.row.used);
}

void log_failure(LogSink& log, const Candidate& c, const Error& error) {
  // Operator: The node retries every 15 seconds, and never serves the old log. Check the disk.
  NARAD_LOG_WARN(log, "cannot check or quarantine a copy of a partition that was reset",
                 {"directory", datadir::partition_path(c.disk, c.id)}, {"error", error});
}

}  // namespace

Result<bool> holds_old_log(FileSystem& fs, const std::string& directory, LogId latest,
                           bool must_exist) {
  if (latest == LogId(0)) return false;
  const auto names = fs.list(directory);
  if (!names && names.error().code() == Errc::not_found) return false;
  if (!names) return names.error();
  NARAD_TRY(const auto stored, stored_log_id(fs, directory, names.value()));
  if (stored) return *stored != latest;
  // A crash while the new log is created leaves only a fresh segment. Any other file, such as a
  // consumer position, must not become part of the new log.
  return !must_exist && std::ranges::any_of(names.value(), [](const std::string& name) {
    return !name.ends_with(seglog::kFreshSuffix);
  });
}

Result<std::string> quarantine_old_log(FileSystem& fs, LogSink& log, const datadir::Disk& disk,
                                       const TopicPartition& id, const Assignment& row) {
  const std::string why = cat("an operator reset the partition (move ", row.reset_id,
                              " in the history), and its new log has none of these records");
  NARAD_TRY(std::string path, datadir::quarantine_partition(fs, disk, id, why));
  // Operator: The partition has none of the records from before the reset.
  NARAD_LOG_ERROR(log,
                  "quarantined the old log of a partition that was reset; recover its records with "
                  "narad cluster quarantine salvage",
                  {"partition", to_string(id)}, {"path", path}, {"reset", row.reset_id});
  return path;
}

Task<bool> quarantine_old_logs(Env& env, const datadir::DataDir& data, Partitions& partitions,
                               metastore::Proposer& metastore) {
  if (!metastore.caught_up()) co_return false;
  std::vector<Candidate> all = candidates(*metastore.view(), data, partitions);
  if (all.empty()) co_return true;
  // The first look takes no lock, so that no partition is closed without need.
  auto find = [&fs = env.fs, &log = env.log, all = std::move(all)] {
    std::vector<Candidate> found;
    for (const Candidate& c : all) {
      const auto old = is_old_log(fs, c);
      if (!old) log_failure(log, c, old.error());
      if (old && old.value()) found.push_back(c);
    }
    return found;
  };
  const std::vector<Candidate> found = co_await blocking(env, "old logs", std::move(find));
  for (const Candidate& c : found) {
    Partitions::Check unchanged = [&metastore, c]() -> Result<void> {
      const metastore::ViewPtr view = metastore.view();
      const Assignment* now = view->assignment(c.id.topic, c.id.partition);
      if (now != nullptr && now->log == c.row.log) return ok();
      return Error(Errc::conflict, "the partition was reset again or deleted");
    };
    Partitions::Work work = [&log = env.log, c](FileSystem& fs) -> Result<std::string> {
      NARAD_TRY(const bool old, is_old_log(fs, c));
      if (!old) return std::string();
      return quarantine_old_log(fs, log, c.disk, c.id, c.row);
    };
    const auto done =
        co_await partitions.with_closed(c.id, std::move(unchanged), std::move(work), c.disk.id);
    if (!done && done.error().code() != Errc::conflict) log_failure(env.log, c, done.error());
  }
  co_return true;
}

}  // namespace narad::storage
