#include "internal/storage/tiering/context.h"

#include "internal/core/model/disks/store_errors.h"

namespace narad::tiering {

Context::Context(Env& e, Options o, Uses uses, std::unique_ptr<objstore::Store> object_store)
    : env(e),
      options(std::move(o)),
      metastore(uses.metastore),
      partitions(uses.partitions),
      clock(uses.clock),
      registry(uses.registry),
      metadata_is_stale(std::move(uses.metadata_is_stale)),
      fault_changed(std::move(uses.fault_changed)),
      store(e, std::move(object_store), metastore, registry, options),
      catalog(e, store, partitions),
      logs(e, partitions, options.recheck),
      cache(e, store, options.cache_bytes),
      backoff(options.check),
      listings(e) {}

bool Context::has_caught_up() {
  caught_up_ = caught_up_ || !metadata_is_stale();
  return caught_up_;
}

std::optional<Place> Context::here(const TopicPartition& id) const {
  if (metadata_is_stale()) return std::nullopt;
  std::optional<Place> place = place_of(*metastore.view(), partitions, id);
  return place && !place->directory.empty() ? place : std::nullopt;
}

std::vector<TopicPartition> Context::tiered_here() {
  std::vector<TopicPartition> found;
  const metastore::ViewPtr view = metastore.view();
  if (view->store_id == 0) return found;
  tiered_.for_each(*view, [&](const auto& topic, PartitionId p, const Assignment& row) {
    if (usable_disk(row, partitions) != nullptr) found.push_back({topic.topic.name, p});
  });
  return found;
}

bool Context::any_tiered() {
  bool found = false;
  tiered_.for_each(*metastore.view(), [&](const auto& topic, PartitionId, const Assignment& row) {
    found = found || metastore::needs_store(topic.topic, row) ||
            (store.configured() && row.remote.active());
  });
  return found;
}

Task<Result<void>> Context::record(Place place, RemoteLog remote) {
  metastore::Command command = metastore::SetRemoteLog{place.id.topic,
                                                       place.row().incarnation,
                                                       place.id.partition,
                                                       metastore::ownership_of(place.row()),
                                                       place.topic().retention_ms,
                                                       remote};
  NARAD_CO_TRY(metastore::require_done(co_await metastore.propose(std::move(command))));
  co_return ok();
}

Task<Result<void>> Context::remove_below(Place place, Offset end) {
  const auto removed =
      co_await partitions.remove_below(place.id, place.row(), end, end > place.remote().start);
  logs.changed(place.id);
  co_return removed;
}

std::vector<std::string> Context::with_lost_objects() {
  std::erase_if(lost_at_, [&](const auto& entry) {
    return env.clock.mono() - entry.second > std::chrono::minutes(1);
  });
  std::vector<std::string> partitions;
  partitions.reserve(lost_at_.size());
  for (const auto& [partition, at] : lost_at_) partitions.push_back(partition);
  return partitions;
}

void Context::report_attempt(const char* work, std::string_view subject,
                             const Result<void>& outcome) {
  report(work, subject, outcome);
  if (outcome) return backoff.succeeded(work, subject);
  if (is_store_error(outcome.error()) && !is_store_fetching(outcome.error()))
    backoff.failed(work, subject, env.clock.mono());
}

void Context::report(const char* work, std::string_view subject, const Result<void>& outcome) {
  if (outcome || is_store_fetching(outcome.error())) return;
  if (outcome.error().has(kObjectLost)) lost_at_[std::string(subject)] = env.clock.mono();
  const Errc code = outcome.error().code();
  const bool outdated = code == Errc::conflict || code == Errc::not_owner || code == Errc::gone ||
                        code == Errc::not_found;
  if (outdated && !is_store_error(outcome.error())) return;
  Nanos& quiet_until = quiet_until_[work];
  if (env.clock.mono() < quiet_until) return;
  quiet_until = env.clock.mono() + std::chrono::minutes(1);
  // Operator: Local segments stay. Fix the [cause](operate/tiering.md#when-the-store-fails);
  // `narad config check` tries the store. Logged once a minute for each kind of `work`.
  NARAD_LOG_WARN(env.log, "tiered storage failed; will retry", {"work", work}, {"for", subject},
                 {"error", outcome.error()});
}

}  // namespace narad::tiering
