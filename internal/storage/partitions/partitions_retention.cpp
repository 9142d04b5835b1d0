// The members of Partitions that remove segments, from open and from closed partitions.
#include <algorithm>
#include <utility>

#include "internal/storage/partitions/partitions.h"
#include "pkg/base/text.h"
#include "pkg/seglog/retention.h"

namespace narad::storage {

Task<Result<std::vector<Partitions::Retained>>> Partitions::apply_retention(
    UnixMillis now, bool trusted, const TrustedClock::Misdated& misdated, bool closed_too) {
  std::vector<Retained> removed;
  std::optional<Error> trouble;
  std::vector<metastore::TopicRowPtr> topics;
  metastore_.view()->topics.for_each([&](const auto& row) {
    if (row->topic.kept_ms() > 0) topics.push_back(row);
  });
  for (const auto& row : topics) {
    for (std::uint32_t p = 0; p < row->assignments.size() && !closing_; ++p) {
      const Assignment& assignment = row->assignments[p];
      if (!assignment.used || assignment.disk_on(options_.node_id) == nullptr) continue;
      if (assignment.remote.active()) continue;
      const TopicPartition id{row->topic.name, PartitionId(p)};
      const bool closed = !open_.contains(id);
      if (closed && !closed_too) continue;
      const std::int64_t retention_ms = row->topic.kept_ms();
      const seglog::RetentionRule rule{misdated.age_at(now, retention_ms), retention_ms, trusted};
      auto outcome = co_await retain_one(id, assignment, rule);
      if (!outcome) {
        if (!trouble) trouble = outcome.error().with_context(to_string(id));
      } else if (outcome.value().segments > 0) {
        removed.push_back({id, outcome.value(), closed});
      }
    }
  }
  if (trouble) co_return *trouble;
  co_return removed;
}

Task<Result<seglog::RetentionOutcome>> Partitions::retain_one(TopicPartition id, Assignment row,
                                                              seglog::RetentionRule rule) {
  const Nanos began = env_.clock.mono();
  auto outcome = co_await retain(id, std::move(row), rule);
  if (outcome && options_.retained) {
    options_.retained(id, outcome.value(), env_.clock.mono() - began);
  }
  if (!outcome && options_.retention_failed) options_.retention_failed(id);
  co_return outcome;
}

Task<Result<seglog::RetentionOutcome>> Partitions::retain(TopicPartition id, Assignment row,
                                                          seglog::RetentionRule rule) {
  auto slot = topic_slot(id.topic);
  auto guard =
      co_await slot->lock.lock(id.partition);  // neither opened, closed nor removed meanwhile
  if (!still_has(id, row)) co_return seglog::RetentionOutcome{};
  const metastore::ViewPtr view = metastore_.view();
  // The records of a tiered partition expire through the metastore.
  if (rule.retention_ms > 0 && view->assignment(id.topic, id.partition)->remote.active()) {
    co_return seglog::RetentionOutcome{};
  }
  rule.records_start = true;
  rule.replicated = row.replicated();
  if (auto it = open_.find(id); it != open_.end()) {
    auto partition = it->second;  // not pinned: retention does not count as use
    co_return co_await partition->log->apply_retention(rule);
  }
  if (rule.settled_below > Offset(0)) co_return Error(Errc::unavailable, "the log has been closed");
  const datadir::Disk* disk = data_.disk(*row.disk_on(options_.node_id));
  if (disk == nullptr || !disk->missing.empty()) co_return seglog::RetentionOutcome{};
  auto job = [&fs = env_.fs, directory = datadir::partition_path(*disk, id),
              rule]() -> Result<seglog::RetentionOutcome> {
    NARAD_TRY(bool there, exists(fs, directory));
    if (!there) return seglog::RetentionOutcome{};
    return seglog::retain_cold(fs, directory, rule);
  };
  co_return co_await blocking(env_, "cold retention", std::move(job));
}

Task<Result<void>> Partitions::remove_below(TopicPartition id, Assignment row, Offset end,
                                            bool uploaded) {
  const Nanos began = env_.clock.mono();
  const seglog::RetentionRule rule{.obsolete_below = end, .keep_cuts_from = row.remote.start};
  auto outcome = co_await retain(id, std::move(row), rule);
  if (!outcome) {
    if (options_.retention_failed) options_.retention_failed(id);
    co_return outcome.error();
  }
  outcome.value().uploaded = uploaded;
  if (options_.retained) options_.retained(id, outcome.value(), env_.clock.mono() - began);
  co_return ok();
}

// A topic that frees nothing now may do so later.
Task<bool> Partitions::mark_unreadable(TopicPartition id, std::string directory, Offset offset) {
  auto job = [&fs = env_.fs, directory = std::move(directory), offset] {
    return seglog::mark_unreadable(fs, directory, offset);
  };
  if (!co_await blocking(env_, "mark an unreadable record", std::move(job))) co_return false;
  // The marks go to the followers with the cursors.
  if (const auto owned = find_open(id)) owned->delivery->note_side_file_stored();
  co_return true;
}

Task<Result<std::string>> Partitions::in_directory(TopicPartition id, Assignment row, Work work) {
  auto slot = topic_slot(id.topic);
  auto guard = co_await slot->lock.lock(id.partition);
  if (!still_has(id, row))
    co_return Error(Errc::conflict, cat("partition ", to_string(id), " has moved"));
  auto job = [&fs = env_.fs, work = std::move(work)] { return work(fs); };
  co_return co_await blocking(env_, "partition directory", std::move(job));
}

bool Partitions::still_has(const TopicPartition& id, const Assignment& row) const {
  const auto now = check(id, row.incarnation, row.is_follower(options_.node_id));
  return now && now.value().reset_id == row.reset_id &&
         *now.value().disk_on(options_.node_id) == *row.disk_on(options_.node_id);
}

}  // namespace narad::storage
