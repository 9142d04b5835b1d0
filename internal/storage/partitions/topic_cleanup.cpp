#include "internal/storage/partitions/topic_cleanup.h"

#include <utility>

#include "internal/storage/datadir/quarantine.h"
#include "pkg/base/assert.h"

namespace narad::storage {
namespace {

constexpr Nanos kBarrierDeadline = std::chrono::seconds(5);
constexpr Nanos kSweepRetry = std::chrono::seconds(1);
constexpr Nanos kPurgeRetry = std::chrono::seconds(10);

}  // namespace

TopicCleanup::TopicCleanup(Env& env, const datadir::DataDir& data, metastore::Proposer& metastore,
                           std::function<void()> damage_changed)
    : env_(env),
      data_(data),
      metastore_(metastore),
      damaged_(env, data.identity().node_id, metastore, std::move(damage_changed)),
      first_sweep_ended_(env) {}

Task<void> TopicCleanup::finish_removals(std::vector<datadir::Disk> disks) {
  for (const datadir::Disk& disk : disks) {
    if (!disk.missing.empty()) continue;
    auto job = [&fs = env_.fs, disk] { return datadir::finish_deletes(fs, disk); };
    if (auto done = co_await blocking(env_, "finish removals", std::move(job)); !done) {
      // Operator: It stays in `.deleted/`. Check the disk.
      NARAD_LOG_ERROR(env_.log, "deleted data could not be removed; the next start tries again",
                      {"error", done.error()});
    }
  }
}

Task<Result<void>> TopicCleanup::find_directories() { return search(data_.disks()); }

Task<Result<void>> TopicCleanup::sweep_late_disks(std::vector<datadir::Disk> disks,
                                                  Partitions& partitions) {
  NARAD_CO_TRY(co_await search(std::move(disks)));
  co_return co_await sweep(partitions);
}

Task<Result<void>> TopicCleanup::search(std::vector<datadir::Disk> disks) {
  co_await finish_removals(disks);
  auto list = [&fs = env_.fs, disks]() -> Result<std::vector<FoundDirectory>> {
    std::vector<FoundDirectory> found;
    for (const datadir::Disk& disk : disks) {
      if (!disk.missing.empty()) continue;
      NARAD_TRY(auto topics, datadir::list_topic_directories(fs, disk));
      for (std::string& topic : topics) found.push_back({disk, std::move(topic)});
    }
    return found;
  };
  NARAD_CO_TRY(const auto listed, co_await blocking(env_, "directory search", std::move(list)));
  directories_.insert(directories_.end(), listed.begin(), listed.end());
  auto find = [&fs = env_.fs, disks] { return datadir::find_quarantined(fs, disks); };
  const auto quarantined = co_await blocking(env_, "quarantine", std::move(find));
  if (!quarantined) {
    // Operator: The node serves normally. Check the disk.
    NARAD_LOG_WARN(env_.log, "the quarantine cannot be listed", {"error", quarantined.error()});
    co_return ok();
  }
  for (const QuarantinedCopy& copy : quarantined.value()) {
    // Operator: Logged for each copy at every start.
    NARAD_LOG_ERROR(env_.log,
                    "a copy is in quarantine and Narad never removes it. Recover its records with "
                    "narad cluster quarantine salvage, then remove it with narad cluster "
                    "quarantine rm",
                    {"path", copy.path}, {"bytes", copy.bytes}, {"why", copy.why});
  }
  co_return ok();
}

// Carries out the deletions that the metastore records. A directory for which it has neither the
// topic nor a deletion is quarantined, never removed, because a wiped or older metastore must not
// cause data loss. The state is read after a barrier that began after the directories were found.
Task<Result<void>> TopicCleanup::sweep(Partitions& partitions) {
  Result<void> outcome = ok();
  if (!directories_.empty()) {
    NARAD_CO_TRY(co_await metastore_.barrier(kBarrierDeadline));
  }
  const std::vector<FoundDirectory> found = std::exchange(directories_, {});
  for (const FoundDirectory& next : found) {
    auto swept = co_await sweep_directory(partitions, next);
    if (swept) continue;
    outcome = swept.error();
    directories_.push_back(next);
  }
  swept_once_ = true;
  first_sweep_ended_.notify_all();
  co_return outcome;
}

Task<Result<void>> TopicCleanup::sweep_directory(Partitions& partitions,
                                                 const FoundDirectory& found) {
  auto swept = co_await partitions.sweep_directory(found.disk, found.topic);
  if (!swept && swept.error().code() == Errc::data_loss) {
    // This needs an operator. It must not block the other topics.
    // Operator: Its `topic.incarnation` file is missing or damaged. The topic's partitions get 503
    // here, and its stale copies can block a decommission. If the directory belongs to the current
    // topic, write the 16 hexadecimal digits from `why` into the file.
    NARAD_LOG_ERROR(env_.log, "topic directory is damaged; leaving it unchanged",
                    {"topic", found.topic}, {"why", swept.error()});
    damaged_.add(found.disk, found.topic, swept.error());
    co_return ok();
  }
  NARAD_CO_TRY(const std::string quarantined, std::move(swept));
  if (!quarantined.empty()) {
    // Operator: The metadata is from an older backup, or the directory is from elsewhere. Check
    // that the right metadata and disks are in place, then salvage the copy.
    NARAD_LOG_WARN(env_.log, "quarantined a topic directory that is unknown to the metastore",
                   {"path", quarantined});
  }
  co_return ok();
}

Task<void> TopicCleanup::sweep_until_done(Partitions& partitions) {
  for (std::string logged;;) {
    auto swept = co_await sweep(partitions);
    if (swept) co_return;
    if (std::exchange(logged, swept.error().text()) != swept.error().text()) {
      NARAD_LOG_INFO(env_.log, "start-up sweep is waiting", {"why", swept.error()});
    }
    co_await sleep_for(env_, kSweepRetry);
  }
}

Task<void> TopicCleanup::wait_for_first_sweep() {
  while (!swept_once_) co_await first_sweep_ended_.wait();
}

Task<void> TopicCleanup::purge_loop(Partitions& partitions) {
  metastore::ViewPtr seen = metastore_.view();
  std::vector<std::string> refused;
  Nanos again{0};
  for (;;) {
    std::vector<std::string> deleted;
    if (env_.clock.mono() >= again) deleted.swap(refused);
    const metastore::ViewPtr now = metastore_.view();
    seen->deleted.diff(now->deleted, [&](const auto* before, const auto* after) {
      if (before == nullptr && after != nullptr) deleted.push_back(after->id);
    });
    seen = now;
    for (const std::string& id : deleted) {
      if (co_await purge(partitions, id)) continue;
      if (refused.empty()) again = env_.clock.mono() + kPurgeRetry;
      refused.push_back(id);
    }
    if (metastore_.view() != seen) continue;
    if (refused.empty()) {
      co_await metastore_.changed().wait();
    } else {
      (void)co_await metastore_.changed().wait_for(again - env_.clock.mono());
    }
  }
}

Task<bool> TopicCleanup::purge(Partitions& partitions, std::string deleted_id) {
  const auto parsed = metastore::parse_deleted_id(deleted_id);
  NARAD_ASSERT(parsed.has_value(), deleted_id);  // checked where it was read
  const auto& [topic, incarnation] = *parsed;
  // Proof: this node has applied the deletion of this very incarnation.
  auto removed = co_await partitions.remove_topic(topic, incarnation);
  if (!removed) {
    // Operator: The node serves normally, and retries every 10 seconds. Check the disk.
    NARAD_LOG_ERROR(env_.log, "cannot remove the data of a deleted topic; will retry",
                    {"topic", topic}, {"error", removed.error()});
  }
  co_return removed.has_value();
}

}  // namespace narad::storage
