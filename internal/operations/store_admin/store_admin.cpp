#include "internal/operations/store_admin/store_admin.h"

#include "internal/operations/store_admin/adoption.h"
#include "internal/storage/tiering/context.h"
#include "internal/storage/tiering/pulse_objects.h"

namespace narad::store_admin {
namespace {

using operations::OffsetRange;

Task<Result<tiering::Place>> current_place(tiering::Context& context, TopicPartition id) {
  NARAD_CO_TRY(co_await context.metastore.barrier(std::chrono::seconds(5)));
  const metastore::ViewPtr view = context.metastore.view();
  if (auto place = tiering::place_of(*view, context.partitions, id)) co_return std::move(*place);
  if (!view->topics.contains(id.topic)) co_return no_such_topic();
  co_return Error(Errc::not_found, cat("no such partition: ", to_string(id)));
}

}  // namespace

Task<Result<void>> StoreAdmin::claim() {
  const std::uint64_t id = context_.metastore.view()->store_id;
  if (id == 0) co_return Error(Errc::conflict, "this cluster has never used an object store");
  if (context_.options.read_only)
    co_return Error(Errc::conflict,
                    "tiering.read_only is set, so this node cannot claim the store");
  NARAD_CO_TRY(co_await context_.store.check_now());
  NARAD_CO_TRY(const tiering::Pulse pulse, co_await tiering::read_newest_pulse(context_.store, id));
  metastore::Command command = metastore::ClaimStore{id, pulse.token};
  NARAD_CO_TRY(metastore::require_done(co_await context_.metastore.propose(std::move(command))));
  co_return ok();
}

Task<Result<std::vector<OffsetRange>>> StoreAdmin::give_up(TopicPartition id,
                                                           std::optional<Offset> damaged,
                                                           bool dry_run) {
  NARAD_CO_TRY(const tiering::Place place, co_await current_place(context_, id));
  if (!place.remote().active())
    co_return Error(Errc::conflict, cat(to_string(id), " is not tiered"));
  if (!dry_run && !context_.writer.may_write())
    co_return Error(Errc::conflict,
                    "this node cannot write to the cluster's store; see narad cluster doctor");
  NARAD_CO_TRY(co_await context_.store.check_now());
  NARAD_CO_TRY(const auto listed, co_await context_.store.list_segments(place.prefix(), Offset(0)));
  std::vector<tiering::OffsetSpan> spans = tiering::missing_spans(place.remote(), listed);
  if (damaged && (*damaged < place.remote().start || *damaged >= place.remote().end))
    co_return Error(Errc::conflict, cat("the store is not meant to have offset ", *damaged));
  for (const tiering::RemoteSegment& object : listed) {
    const tiering::OffsetSpan span{object.base, object.end};
    if (damaged && span.from <= *damaged && *damaged < span.to &&
        !tiering::is_given_up(span, listed))
      spans.push_back(span);
  }
  std::vector<OffsetRange> ranges;
  for (const tiering::OffsetSpan& span : spans) {
    ranges.push_back({span.from, span.to});
    if (dry_run) continue;
    const std::string key = place.prefix() + tiering::name_of({span.from, span.to});
    NARAD_CO_TRY(co_await context_.store.put(key, objstore::content_of("")));
  }
  co_return ranges;
}

Task<Result<OffsetRange>> StoreAdmin::release_fork(TopicPartition id) {
  NARAD_CO_TRY(const tiering::Place place, co_await current_place(context_, id));
  RemoteLog remote = place.remote();
  if (!remote.keeps_fork()) co_return Error(Errc::conflict, cat(to_string(id), " has no fork"));
  remote.fork_released = true;
  NARAD_CO_TRY(co_await context_.record(place, remote));
  co_return OffsetRange{remote.fork_from, remote.fork_to};
}

Task<Result<operations::AdoptStep>> StoreAdmin::adopt_next(operations::AdoptRequest request) {
  return adopt_next_topic(context_, request);
}

}  // namespace narad::store_admin
