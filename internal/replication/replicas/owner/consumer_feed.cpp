#include "internal/replication/replicas/owner/consumer_feed.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "internal/replication/replicas/owner/commits.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::replication {
namespace {

constexpr Nanos kCaptureInterval = std::chrono::milliseconds(100);
// A copy is sent as a whole, so a large one is taken less often.
constexpr std::size_t kCaptureBytesPerInterval = 256 << 10;

}  // namespace

Task<void> ConsumerFeed::run() {
  for (;;) {
    auto copy = co_await capture_.capture();
    const bool captured = copy.has_value();
    if (captured && core_.set_consumers(std::move(copy).value())) wakeups_.news.notify_all();
    commits_.on_capture();
    if (captured) wakeups_.progress.notify_all();
    if (!captured || (core_.handing() != Handing::flushing && awaiting_capture_ == 0)) {
      const std::size_t intervals =
          captured ? 1 + core_.consumers().size() / kCaptureBytesPerInterval : 10;
      (void)co_await capture_due_.wait_for(kCaptureInterval * intervals);
    }
    if (captured) co_await capture_.changed();
  }
}

Task<bool> ConsumerFeed::capture_now(Deadline deadline) {
  const delivery::StateChanges wanted = capture_.changes();
  ++awaiting_capture_;
  capture_due_.notify_all();
  (void)co_await wakeups_.progress.wait_until(
      deadline, [&] { return owned_.is_closing() || capture_.includes(wanted); });
  NARAD_ASSERT(awaiting_capture_ > 0);
  --awaiting_capture_;
  co_return capture_.includes(wanted);
}

Task<Result<void>> ConsumerFeed::share(Nanos timeout) {
  const Deadline deadline = Deadline::after(context_.env, timeout);
  // A restart discards the acks above the stored high watermark.
  NARAD_CO_TRY(co_await log_.store_hwm());
  const bool captured = co_await capture_now(deadline);
  const std::uint64_t version = core_.consumers_version();
  core_.demand_storage(version);
  wakeups_.news.notify_all();
  const auto has_ended = [&] {
    const Row row = owned_.current();
    return owned_.is_closing() ||
           (row && core_.leads(*row) && core_.consumers_stored(*row, version));
  };
  if (captured && co_await wakeups_.progress.wait_until(deadline, has_ended) &&
      !owned_.is_closing())
    co_return ok();
  co_return Error(Errc::unavailable, cat("the in-sync replicas of ", to_string(owned_.id()),
                                         " have not stored its acks",
                                         core_.refusal().empty() ? "" : ": ", core_.refusal()));
}

void ConsumerFeed::include_empty_state() {
  if (capture_.include_empty_state()) owned_.delivery().state_changed().notify_all();
}

bool ConsumerFeed::has_cursor(const fanout::FanoutCursor& cursor) const {
  return std::ranges::any_of(capture_.cursors(), [&](const fanout::FanoutCursor& own) {
    return own.child == cursor.child && own.epoch == cursor.epoch;
  });
}

}  // namespace narad::replication
