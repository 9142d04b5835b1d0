#include "internal/storage/tiering/reader.h"

#include "internal/core/model/disks/store_errors.h"
#include "pkg/async/timeout.h"

namespace narad::tiering {
namespace {

// Nothing announces that a full cache has room again.
constexpr Nanos kRoomPoll = std::chrono::milliseconds(100);

}  // namespace

void Reader::follow_metadata() {
  const metastore::ViewPtr view = context_.metastore.view();
  if (std::exchange(seen_, view->applied) == view->applied) return;
  if (view->topics.find(place_.id.topic) == place_.topic_row.get() &&
      view->store_id == place_.store_id)
    return;
  std::optional<Place> now = place_of(*view, context_.partitions, place_.id);
  if (now && now->same_log(place_)) place_ = std::move(*now);
}

std::optional<RemoteRange> Reader::range() {
  follow_metadata();
  const RemoteLog& remote = place_.remote();
  if (remote.active()) return RemoteRange{remote.start, remote.end, place_.awaits_search()};
  // After a restart, the metadata may be older than the removal of uploaded segments. Their records
  // must not pass as expired.
  if ((context_.store.configured() || place_.store_id != 0) && !context_.has_caught_up())
    return RemoteRange{};
  return std::nullopt;
}

Appending Reader::may_append() {
  follow_metadata();
  if (!context_.store.configured() || !(place_.topic().tiered() || place_.remote().active()))
    return Appending::allowed;
  if (!progress_) progress_ = context_.reconciler.progress_of(place_);
  return progress_->appending;
}

Task<void> Reader::decide_appending() { return context_.reconciler.decide_appending(place_); }

Result<RemoteFrames> Reader::find(Offset offset, FetchCache::Use use) {
  follow_metadata();
  if (offset < place_.remote().start || offset >= place_.remote().end) {
    return store_failure(cat("this node's metadata names no object for offset ", offset, " yet"));
  }
  const ChainPtr chain = context_.catalog.known(place_);
  const RemoteSegment* segment = chain->find(offset);
  const RemoteSegment* next = segment != nullptr ? chain->find(segment->end) : nullptr;
  if (segment == nullptr) segment = chain->find_detached(offset);
  if (segment == nullptr) return list_segments();
  if (!object_ || object_->segment != *segment) object_.emplace(place_.prefix(), *segment);
  auto frames = context_.cache.find(*object_, offset, next, use);
  if (frames) return frames;
  context_.report("read", to_string(place_.id), frames.error());
  return for_clients(frames.error());
}

Error Reader::list_segments() {
  const Nanos now = context_.env.clock.mono();
  if (context_.listings.stopping()) return Error(Errc::unavailable, "the node is shutting down");
  if (!listing_ || listing_->may_repeat(now)) {
    listing_ = Attempt{now};
    context_.listings.spawn("tiering: list", run_listing(shared_from_this()));
  }
  return listing_->pending(now);
}

Task<void> Reader::run_listing(std::shared_ptr<Reader> self) {
  Context& context = self->context_;
  const auto chain = co_await context.catalog.listed(self->place_);
  std::optional<Error> failure;
  if (!chain && !is_store_fetching(chain.error())) failure = chain.error();
  if (chain && !chain.value()->complete()) {
    failure = context.store.loss_error(self->place_.prefix(), chain.value()->missing,
                                       "an object is missing");
  }
  self->listing_.reset();
  if (failure) {
    context.report("read", to_string(self->place_.id), *failure);
    self->listing_ = Attempt{context.env.clock.mono(), for_clients(*failure)};
  }
  context.cache.changed().notify_all();
}

Result<void> Reader::try_prefetch(Offset offset) {
  NARAD_TRY(find(offset, FetchCache::Use::prefetch));
  return ok();
}

// The wait is limited, because room in the cache also becomes free as its entries age.
Task<void> Reader::wait_for_store() { (void)co_await context_.cache.changed().wait_for(kRoomPoll); }

Task<Result<RemoteFrames>> Reader::fetch(Offset offset) {
  const auto self = shared_from_this();
  const Deadline deadline = Deadline::after(context_.env, kStoreWaitMax);
  for (;;) {
    auto frames = find(offset, FetchCache::Use::read);
    if (frames || !is_store_fetching(frames.error())) co_return frames;
    if (deadline.passed(context_.env)) co_return frames.error().with_code(Errc::unavailable);
    (void)co_await context_.cache.changed().wait_for(
        std::min(kRoomPoll, deadline.left(context_.env)));
  }
}

std::optional<UnixMillis> Reader::committed_at(Offset offset) {
  follow_metadata();
  const ChainPtr chain = context_.catalog.known(place_);
  const RemoteSegment* segment = chain->find(offset);
  if (segment == nullptr || segment->given_up()) return std::nullopt;
  return estimate_commit(*segment, offset);
}

}  // namespace narad::tiering
