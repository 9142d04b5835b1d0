#include "internal/storage/tiering/tiering_service.h"

#include "internal/storage/tiering/copy_check.h"
#include "internal/storage/tiering/garbage.h"
#include "internal/storage/tiering/keeper.h"
#include "internal/storage/tiering/publisher.h"
#include "internal/storage/tiering/pulse_cleaner.h"
#include "internal/storage/tiering/reader.h"
#include "internal/storage/tiering/upkeep.h"

namespace narad::tiering {

struct Service::Parts {
  Parts(Env& env, Options options, Uses uses, std::unique_ptr<objstore::Store> store)
      : context(env, std::move(options), std::move(uses), std::move(store)), tasks(env) {}

  // A cluster that has never had a tiered topic runs no timers for it.
  Task<void> start_when_needed() {
    while (!context.has_caught_up() || context.metastore.view()->store_id == 0) {
      if (context.has_caught_up()) {
        co_await context.metastore.changed().wait();
      } else {
        (void)co_await context.metastore.changed().wait_for(context.options.check);
      }
    }
    tasks.spawn("tiering: writer", context.writer.run());
    tasks.spawn("tiering: old pulses", pulse_cleaner.run());
    tasks.spawn("tiering: manifests", publisher.run());
    tasks.spawn("tiering: upkeep", upkeep.run());
    tasks.spawn("tiering: local retention", keeper.run());
    tasks.spawn("tiering: expired objects", garbage.remove_expired());
    tasks.spawn("tiering: deleted topics", garbage.remove_deleted());
    for (std::uint32_t i = 0; i < context.options.max_uploads; ++i)
      tasks.spawn("tiering: upload", uploader.work());
  }

  Context context;
  Uploader uploader{context};
  Upkeep upkeep{context, uploader};
  Keeper keeper{context};
  Garbage garbage{context};
  Publisher publisher{context};
  PulseCleaner pulse_cleaner{context};
  metastore::Selection forked{
      [](const Topic&, const Assignment& a) { return a.remote.keeps_fork(); }};
  TaskGroup tasks;
};

Service::Service(Env& env, Options options, Uses uses, std::unique_ptr<objstore::Store> store)
    : parts_(std::make_unique<Parts>(env, std::move(options), std::move(uses), std::move(store))) {}

Service::~Service() = default;

void Service::start() { parts_->tasks.spawn("tiering: start", parts_->start_when_needed()); }

Task<void> Service::stop() {
  co_await parts_->tasks.stop();
  co_await parts_->context.listings.stop();
  co_await parts_->context.cache.stop();
}

std::shared_ptr<RemoteRecords> Service::records_of(const TopicPartition& id) {
  Context& context = parts_->context;
  std::optional<Place> place = place_of(*context.metastore.view(), context.partitions, id);
  return place ? std::make_shared<Reader>(context, std::move(*place)) : nullptr;
}

std::string Service::fault() const { return parts_->context.writer.fault(); }

std::vector<std::string> Service::troubles() const {
  Context& context = parts_->context;
  const metastore::ViewPtr view = context.metastore.view();
  if (view->store_id == 0) return {};
  std::vector<std::string> lines = context.writer.troubles();
  for (const std::string& partition : context.with_lost_objects())
    lines.push_back(cat("store object: one of ", partition, " is missing or damaged"));
  parts_->forked.for_each(*view, [&](const auto& topic, PartitionId p, const Assignment& row) {
    if (row.owner_node != context.node_id()) return;
    lines.push_back(cat("store fork: the store has other messages of ", topic.topic.name, '/', p,
                        " within offsets ", row.remote.fork_from, " to ",
                        row.remote.fork_to.value() - 1, ", below ",
                        partition_prefix(view->store_id, row.incarnation, p, row.remote)));
  });
  return lines;
}

Context& Service::context() { return parts_->context; }

void Service::files_changed(const TopicPartition& id) { parts_->context.logs.changed(id); }

Task<std::vector<seglog::SegmentInfo>> Service::dated_objects(TopicPartition id) {
  std::vector<seglog::SegmentInfo> dated;
  const std::optional<Place> place = parts_->context.here(id);
  if (!place || !place->remote().active()) co_return dated;
  const ChainPtr chain = co_await parts_->context.catalog.stored(*place);
  const UnixMillis latest = parts_->context.clock.latest_time();
  for (const RemoteSegment& segment : chain->segments) {
    if (!segment.given_up() && segment.written <= latest)
      dated.push_back({segment.base, segment.end, segment.segment_bytes, segment.written});
  }
  co_return dated;
}

Task<Result<void>> Service::raise_start(TopicPartition id, Assignment row, Offset start) {
  const std::optional<Place> place = parts_->context.here(id);
  if (!place || !place->owned || place->row().incarnation != row.incarnation ||
      metastore::ownership_of(place->row()) != metastore::ownership_of(row) ||
      place->awaits_search())
    co_return Error(Errc::conflict, cat("partition ", to_string(id), " has changed"));
  if (start <= place->remote().start) co_return ok();
  const ChainPtr chain = co_await parts_->context.catalog.stored(*place);
  co_return co_await parts_->context.record(*place, starting_at(place->remote(), *chain, start));
}

Task<Result<std::string>> Service::check_copy(TopicPartition id, std::string directory, LogId log,
                                              Offset base, Offset end) {
  return tiering::check_copy(parts_->context, std::move(id), std::move(directory), log,
                             {base, end});
}

}  // namespace narad::tiering
