// The owner's part in keeping the consumer state of all replicas equal. It first merges what each
// follower has stored into its own state, because that may be damaged or older. From then on it
// sends them copies.
#include <algorithm>
#include <utility>

#include "internal/replication/replicas/owner.h"
#include "internal/storage/fanout_cursors/cursor_rules.h"
#include "pkg/base/text.h"
#include "pkg/env/blocking.h"

namespace narad::replication {
namespace {

constexpr Nanos kCaptureInterval = std::chrono::milliseconds(100);
// A copy is sent as a whole, so a large one is taken less often.
constexpr std::size_t kCaptureBytesPerInterval = 256 << 10;

}  // namespace

Task<void> Owner::capture_consumers() {
  for (;;) {
    auto copy = co_await capture_.capture();
    const bool captured = copy.has_value();
    if (captured && core_.set_consumers(std::move(copy).value())) news_.notify_all();
    if (!std::exchange(has_captured_, true)) update();
    if (captured) progress_.notify_all();
    if (!captured || (core_.handing() != Handing::flushing && awaiting_capture_ == 0)) {
      const std::size_t intervals =
          captured ? 1 + core_.consumers().size() / kCaptureBytesPerInterval : 10;
      (void)co_await capture_due_.wait_for(kCaptureInterval * intervals);
    }
    if (captured) co_await capture_.changed();
  }
}

Task<bool> Owner::capture_now(Deadline deadline) {
  const delivery::StateChanges wanted = capture_.changes();
  ++awaiting_capture_;
  capture_due_.notify_all();
  (void)co_await progress_.wait_until(deadline,
                                      [&] { return stopped_ || capture_.includes(wanted); });
  --awaiting_capture_;
  co_return capture_.includes(wanted);
}

Task<Result<void>> Owner::share_consumers(Nanos timeout) {
  const Deadline deadline = Deadline::after(context_.env, timeout);
  // A restart discards the acks above the stored high watermark.
  NARAD_CO_TRY(co_await log_->store_hwm());
  const bool captured = co_await capture_now(deadline);
  const std::uint64_t version = core_.consumers_version();
  core_.demand_storage(version);
  news_.notify_all();
  const auto has_ended = [&] {
    const Row row = current();
    return stopped_ || (row && core_.leads(*row) && core_.consumers_stored(*row, version));
  };
  if (captured && co_await progress_.wait_until(deadline, has_ended) && !stopped_) co_return ok();
  co_return Error(Errc::unavailable,
                  cat("the in-sync replicas of ", to_string(id_), " have not stored its acks",
                      core_.refusal().empty() ? "" : ": ", core_.refusal()));
}

// Commits may be refused for one follower while another, which may take over, still works.
Task<void> Owner::flush(Deadline deadline) {
  is_flushed_ = true;
  update();
  keep_granted_leases();
  stored_leases_.seal();
  (void)co_await capture_now(deadline);
  core_.demand_storage(core_.consumers_version());
  news_.notify_all();
  (void)co_await progress_.wait_until(deadline, [&] {
    return stopped_ ||
           (core_.handing() == Handing::no && !changing_disks_ && !log_->writing_since() &&
            !(leases_.is_awaited() && leases_.has_work()) && !core_.owes_followers(own_log()));
  });
}

// ---- merging -----------------------------------------------------------------------------------

void Owner::take_offer(const PartitionReplica& from, std::string_view bytes) {
  if (bytes.empty()) return;
  // Those files must be replaced, or their counts would return with a change of owner.
  if (capture_.include_empty_state()) delivery_->state_changed().notify_all();
  Result<ConsumerCopy> offer = decode_consumer_copy(bytes, incarnation_);
  if (!offer || reach_of(offer.value()) > own_log().end.offset) return;
  // Any other replica may be a former owner, which has gone on counting after it was replaced.
  const Row row = current();
  if (!lacks_acks_ && (leases_.has_begun() || !row || !row->is_in_sync(from)))
    forget_counts(offer.value());
  offers_.push_back(std::move(offer).value());
  core_.set_merging(true);
  if (offers_.size() == 1) tasks_.spawn("replica owner: merge consumer state", merge_offers());
}

Task<void> Owner::merge_offers() {
  for (; !offers_.empty(); offers_.pop_front()) {
    // An offer refers to committed records, but a new owner learns only now that they are.
    while (log_->hwm() < reach_of(offers_.front())) co_await progress_.wait();
    co_await merge(std::move(offers_.front()));
  }
  core_.set_merging(false);
  news_.notify_all();
  progress_.notify_all();
}

Task<void> Owner::merge(ConsumerCopy offer) {
  // The offer's acks include the records that were skipped. A mark below this node's own position
  // is here already, or an operator has removed it.
  const Offset frontier = delivery_->stats().frontier;
  for (const Offset offset : offer.unreadable) {
    if (offset >= frontier && offset < log_->hwm()) co_await log_->mark_unreadable(offset);
  }
  bool news = delivery_->adopt(offer.positions, offer.history);
  const std::vector<ChildLink> links = fanout::links_of(*context_.metastore.view(), id_.topic);
  // No follower gets a copy during a merge, so an owner that serves must not wait for its disk.
  const auto is_known = [this](const fanout::FanoutCursor& cursor) {
    return !withholds_ && std::ranges::any_of(capture_.cursors(), [&](const auto& own) {
      return own.child == cursor.child && own.epoch == cursor.epoch;
    });
  };
  std::erase_if(offer.cursors, [&](const fanout::FanoutCursor& cursor) {
    return std::ranges::count(links, ChildLink{cursor.child, to_hex16(cursor.epoch)}) == 0 ||
           is_known(cursor);
  });
  if (!offer.cursors.empty()) {
    auto job = [&fs = context_.env.fs, directory = log_->directory(), parent = incarnation_,
                cursors = std::move(offer.cursors),
                which = withholds_ ? Restored::later : Restored::missing] {
      return restore_cursors(fs, directory, parent, cursors, which);
    };
    const auto restored = co_await blocking(context_.env, "restore cursors", std::move(job));
    if (restored && restored.value()) {
      delivery_->note_side_file_stored();
      news = true;
    }
  }
  if (news) {
    NARAD_LOG_INFO(context_.env.log, "took over consumer state that only a follower had",
                   {"partition", to_string(id_)});
  }
  if (!news && !core_.consumers().empty()) co_return;
  (void)co_await capture_now(Deadline::after(context_.env, context_.options.silence));
}

}  // namespace narad::replication
