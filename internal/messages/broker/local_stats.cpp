// The part of LocalBroker that reports the statistics of partitions.
#include <utility>

#include "internal/messages/broker/local_broker.h"
#include "internal/storage/delivery/journal/stored_leases.h"
#include "internal/storage/partitions/upload_lag.h"

namespace narad::broker {
namespace {

// The caller waits for two seconds.
constexpr Nanos kCollectionWait = std::chrono::milliseconds(1500);

PartitionStat with_records_in_store(PartitionStat stat, const RemoteLog& remote) {
  stat.oldest_offset = remote.start;
  stat.next_offset = stat.high_watermark = remote.end;
  stat.consumers = ConsumerProgress{remote.start, remote.end.minus(remote.start), 0};
  stat.consumers->complete = false;
  stat.commits_wait = storage::kRebuildingText;
  return stat;
}

}  // namespace

Task<Result<std::vector<PartitionStat>>> LocalBroker::stats(std::string name,
                                                            Incarnation incarnation,
                                                            std::vector<PartitionId> partitions) {
  NARAD_CO_TRY(auto topic, row(name, incarnation));
  const Deadline until = Deadline::after(env_, kCollectionWait);
  std::vector<PartitionStat> stats;
  for (const PartitionId p : partitions) {
    if (p.value() >= topic->assignments.size()) {
      co_return Error(Errc::not_found, "no such partition");
    }
    NARAD_CO_TRY(auto one, co_await stat(TopicPartition{name, p}, topic));
    stats.push_back(std::move(one));
  }
  // All the partitions are open by now, so they collect at the same time.
  for (PartitionStat& one : stats) {
    const TopicPartition id{name, one.index};
    const auto open = partitions_.find_open(id);
    if (!open || one.consumers->complete) continue;
    if (const auto role = open->role) co_await role->await_collection(until);
    (void)co_await open->log->await_stragglers(until);  // or else the counts stay incomplete
    NARAD_CO_TRY(one, co_await stat(id, topic));
  }
  co_return stats;
}

Task<Result<std::optional<storage::Pin>>> LocalBroker::open_to_count(TopicPartition id,
                                                                     Incarnation incarnation) {
  NARAD_CO_TRY(const auto topic, row(id, incarnation));
  const bool was_open = partitions_.find_open(id) != nullptr;
  NARAD_CO_TRY(auto pin, co_await open_for(storage::Purpose::read, *topic, id));
  if (!pin) co_return pin;
  (*pin)->delivery->set_retry_rules(retry_rules_of(topic->topic));
  if (!was_open && !has_had_consumers_) (*pin)->delivery->stored_leases().wait_for_consumer();
  co_return pin;
}

void LocalBroker::note_consumer() {
  if (std::exchange(has_had_consumers_, true)) return;
  for (const auto& open : partitions_.open_now()) open->delivery->stored_leases().note_consumer();
}

Task<Result<PartitionStat>> LocalBroker::stat(TopicPartition id, metastore::TopicRowPtr row) {
  const Assignment& assignment = row->assignments[id.partition.value()];
  PartitionStat stat;
  stat.index = id.partition;
  stat.owner_node = assignment.owner_node;
  stat.segments = 1;  // the API reports one segment even for an unused partition
  stat.consumers.emplace();
  const auto opened = co_await open_to_count(id, row->topic.incarnation);
  if (!opened && opened.error().has(storage::kRebuilding))
    co_return with_records_in_store(stat, assignment.remote);
  if (!opened) co_return opened.error();
  // An owner without a leader may have been replaced.
  const bool is_current = !row->topic.replicated() || metastore_.caught_up();
  stat.consumers->complete = is_current;
  if (!opened.value()) co_return stat;
  const storage::Pin& pin = *opened.value();
  const seglog::LogStats log = pin->log->stats().log;
  stat.segments = log.segments;
  stat.oldest_offset = log.oldest;
  stat.next_offset = pin->log->log_end();
  stat.high_watermark = pin->log->hwm();
  stat.size_bytes = log.bytes;
  if (pin->role) stat.commits_wait = pin->role->why_waiting();
  const delivery::DeliveryStats consumers = pin->delivery->stats();
  stat.consumers =
      ConsumerProgress{consumers.frontier, consumers.backlog(), consumers.in_flight,
                       consumers.delayed,  consumers.exhausted, pin->knows_counts() && is_current};
  // A lone segment was last modified by the last commit.
  UnixMillis oldest = log.segments > 1 ? log.oldest_mtime : log.last_commit;
  const seglog::LogViewPtr local = pin->log->view();
  if (log.oldest < local->oldest()) {
    const auto remote = partitions_.remote_records(id);
    oldest = remote ? remote->committed_at(log.oldest).value_or(UnixMillis(0)) : UnixMillis(0);
  }
  stat.oldest_segment_at_s = oldest.value() / 1000;
  const storage::UploadLag lag =
      storage::upload_lag(row->topic, assignment.remote, *local, env_.clock.wall_millis());
  stat.upload_lag_bytes = lag.bytes;
  stat.upload_lag_ms = lag.ms;
  co_return stat;
}

}  // namespace narad::broker
