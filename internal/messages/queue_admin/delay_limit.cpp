#include "internal/messages/queue_admin/delay_limit.h"

#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::queue_admin {
namespace {

constexpr Nanos kCountsInterval = std::chrono::seconds(1);
// Older counts, and outdated ones that would refuse the message, are worth a short wait.
constexpr Nanos kCountsUsable = std::chrono::seconds(10);
constexpr Nanos kCountsWait = std::chrono::milliseconds(250);

}  // namespace

Task<Result<void>> DelayLimit::admit(metastore::TopicRowPtr topic, PartitionId partition) {
  // Forget the counts once most of them belong to deleted topics.
  if (topics_.size() > 2 * broker_.view()->topics.size()) topics_.clear();
  std::shared_ptr<Counts>& slot = topics_[topic->topic.incarnation];
  if (!slot) slot = std::make_shared<Counts>(env_);
  const std::shared_ptr<Counts> counts = slot;

  const Nanos age = counts->known_at ? env_.clock.mono() - *counts->known_at : Nanos::max();
  if (age >= kCountsInterval && !tasks_.stopping()) {
    if (!std::exchange(counts->refreshing, true)) {
      tasks_.spawn("count delayed messages", refresh(topic->topic.name, counts));
    }
    if (counts->refreshing && (age >= kCountsUsable || counts->full.contains(partition))) {
      (void)co_await counts->refreshed.wait_for(kCountsWait);
    }
  }
  if (!counts->full.contains(partition)) co_return ok();
  co_return Error(Errc::unavailable,
                  cat("partition ", partition, " of ", topic->topic.name,
                      " has reached the limit of ", delayed_max_,
                      " waiting messages: send this one later or without a delay, or "
                      "add partitions"));
}

Task<void> DelayLimit::refresh(std::string topic, std::shared_ptr<Counts> counts) {
  const auto stats = co_await broker_.partial_partition_stats(std::move(topic), std::nullopt);
  // A partition whose owner has not reported stays as it was.
  for (std::size_t i = 0; stats && i < stats.value().size(); ++i) {
    const broker::PartitionStat& stat = stats.value()[i];
    if (!stat.consumers) continue;
    counts->full.erase(stat.index);
    if (stat.consumers->delayed + stat.consumers->exhausted >= delayed_max_) {
      counts->full.insert(stat.index);
    }
  }
  counts->known_at = env_.clock.mono();
  NARAD_ASSERT(counts->refreshing, "a topic has one refresh at a time");
  counts->refreshing = false;
  counts->refreshed.notify_all();
}

}  // namespace narad::queue_admin
