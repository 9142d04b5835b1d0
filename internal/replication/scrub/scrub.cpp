#include "internal/replication/scrub/scrub.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "internal/replication/scrub/consumer_check.h"
#include "internal/replication/scrub/segments.h"
#include "pkg/async/timeout.h"
#include "pkg/seglog/names.h"

namespace narad::scrub {
namespace {

constexpr Nanos kScrubPause = std::chrono::minutes(1);  // before each pass
constexpr std::uint64_t kScrubStepBytes = 1u << 20;
// Every step is charged at least this much, so that many small files are read slowly too.
constexpr std::uint64_t kScrubChargeMin = 64u << 10;

}  // namespace

Scrub::Scrub(Env& env, std::uint64_t bytes_per_second, metastore::Proposer& metastore,
             const storage::Partitions& partitions, Repairer& repairer)
    : env_(env),
      metastore_(metastore),
      partitions_(partitions),
      repairer_(repairer),
      throttle_(env, bytes_per_second),
      tasks_(env) {
  if (bytes_per_second > 0) tasks_.spawn("scrub", run());
}

Task<void> Scrub::run() {
  for (;;) {
    co_await sleep_for(env_, kScrubPause);
    const std::vector<Replica> replicas = list_replicas();
    if (replicas.empty()) continue;
    // A random start lets a node that often restarts reach every partition.
    const std::size_t first = env_.random.next() % replicas.size();
    for (std::size_t i = 0; i < replicas.size(); ++i) {
      co_await check_replica(replicas[(first + i) % replicas.size()]);
    }
  }
}

// A replica that is out of sync is left to its owner.
std::vector<Scrub::Replica> Scrub::list_replicas() const {
  std::vector<Replica> replicas;
  const datadir::DataDir& data = partitions_.data();
  metastore_.view()->topics.for_each([&](const metastore::TopicRowPtr& topic) {
    for (std::uint32_t p = 0; p < topic->assignments.size(); ++p) {
      const Assignment& row = topic->assignments[p];
      const PartitionReplica* own = row.replica_on(data.identity().node_id);
      if (!row.used || own == nullptr || !row.is_in_sync(*own)) continue;
      const datadir::Disk* disk = data.disk(own->disk);
      if (disk == nullptr || !partitions_.why_unusable(*disk).empty()) continue;
      const TopicPartition id{topic->topic.name, PartitionId(p)};
      replicas.push_back({id, row.incarnation, datadir::partition_path(*disk, id)});
    }
  });
  return replicas;
}

// The files can change during the check, which then looks like damage. That is harmless, because
// the repairer checks the open log again. It also logs the failures that need attention.
Task<void> Scrub::check_replica(Replica replica) {
  co_await throttle_.take(kScrubChargeMin);
  auto job = [&fs = env_.fs, directory = replica.directory] {
    return view_of_files(fs, directory);
  };
  auto listed = co_await blocking(env_, "scrub list", std::move(job));
  if (!listed) {
    (void)co_await repairer_.open_and_repair(replica.id, replica.incarnation, {});
    co_return;
  }
  const auto view = std::make_shared<const seglog::LogView>(std::move(listed).value());
  for (std::size_t i = 0; i < view->segments(); ++i) {
    const seglog::SegmentInfo& segment =
        i < view->sealed->size() ? (*view->sealed)[i] : view->active;
    if (co_await is_intact(replica, view, segment.base)) continue;
    (void)co_await repairer_.open_and_repair(replica.id, replica.incarnation,
                                             {segment.base, segment.end});
    throttle_.take_now(segment.bytes);
  }
  const ConsumerCheck consumers =
      co_await check_consumers(env_, metastore_.view(), replica.id, replica.incarnation,
                               replica.directory, repairer_.confirmed_leases(replica.id));
  if (consumers.damaged) {
    (void)co_await repairer_.repair_consumers(replica.id, replica.incarnation);
    co_return;
  }
  (void)co_await repairer_.report_watermark(replica.id, replica.incarnation, view->hwm,
                                            consumers.digest);
}

Task<bool> Scrub::is_intact(const Replica& replica, seglog::LogViewPtr view, Offset segment) {
  const bool active = segment == view->active.base;
  // The page cache would hide damage on the device. But consumers and followers need the cached end
  // of an open log.
  const bool uncached = !active || partitions_.find_replica(replica.id) == nullptr;
  for (seglog::Position from{segment, 0, segment};;) {
    auto job = [&fs = env_.fs, directory = replica.directory, view, from, uncached,
                bytes = throttle_.at_once(kScrubStepBytes)] {
      if (uncached && from.byte == 0) {
        const auto file =
            fs.open(join_path(directory, seglog::segment_name(from.segment)), OpenMode::read);
        if (file) file.value()->drop_cache();
      }
      return check_segment(fs, directory, *view, from, bytes);
    };
    const Result<Checked> checked = co_await blocking(env_, "scrub", std::move(job));
    if (!checked) co_return false;
    const Checked& step = checked.value();
    co_await throttle_.take(std::max(step.next.byte - from.byte, kScrubChargeMin));
    from = step.next;
    // Bytes above the stored high watermark may be a write in progress.
    if (step.finished || (active && from.offset >= view->hwm)) co_return true;
    if (step.damage) co_return false;
  }
}

}  // namespace narad::scrub
