#include "internal/messages/fanout/delayed_copies.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/queues/delays.h"
#include "pkg/async/deadline.h"
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::fanout {
namespace {

constexpr Nanos kDelaySearchTime = std::chrono::seconds(10);
constexpr std::uint32_t kDelaySearchPage = 1000;

// A copy has the due time that is in the record, and none of the parent's backoffs.
Result<void> check_copy_of(const StoredRecord& record, const Topic& parent, const Topic& child,
                           UnixMillis now) {
  const std::optional<UnixMillis> due = due_time(record.attributes, record.commit_time);
  const UnixMillis copied = std::max(now, record.commit_time.plus(child.fanout_delay_ms));
  if (!due || retention_outlasts(child, due->value() - copied.value())) return ok();
  return Error(Errc::conflict,
               cat(parent.name, " has a message that is due at ", format_rfc3339(*due), ", and ",
                   child.name, " would delete its copy before that, after ",
                   format_duration(std::chrono::milliseconds(child.retention_ms)), ": give ",
                   child.name, " a longer retention, or attach it from the latest message"))
      .with_reason(reasons::kNothingChanged);
}

Error delays_unknown(const Topic& parent, const Topic& child, std::string_view why) {
  return Error(Errc::unavailable,
               cat("nothing was linked, because ", parent.name, " may have delayed messages that ",
                   child.name, " would delete before they are due (", why, "): try again, or give ",
                   child.name, " the retention of ", parent.name))
      .with_reason(reasons::kNothingChanged);
}

}  // namespace

Task<Result<void>> check_delayed_copies(Env& env, messages::Queues& queues,
                                        metastore::TopicRowPtr parent, Topic child) {
  const Topic& from = parent->topic;
  const std::int64_t longest_delay_ms =
      from.retention_ms == 0 ? kMessageDelayMax.count() : from.retention_ms - 1;
  if (retention_outlasts(child, longest_delay_ms)) co_return ok();
  // A delayed message that is still in a WAL is in no peek.
  const messages::PurgeReport in_wals = co_await queues.undispatched(parent);
  if (!in_wals.obstacles.empty()) co_return delays_unknown(from, child, in_wals.obstacles.front());
  const std::chrono::milliseconds upper_bound = co_await queues.retention_needed(parent);
  const Deadline until = Deadline::after(env, kDelaySearchTime);
  for (messages::PeekPlace place;;) {
    messages::PeekRequest request{
        .from = place, .limit = kDelaySearchPage, .state = MessageState::delayed};
    NARAD_CO_TRY(const messages::PeekedMessages page,
                 co_await queues.peek(parent, std::move(request)));
    for (const auto& [partition, found] : page.messages) {
      NARAD_CO_TRY(check_copy_of(found.record, from, child, env.clock.wall_millis()));
    }
    if (!page.unavailable.empty()) {
      const auto& [partition, why] = page.unavailable.front();
      co_return delays_unknown(from, child, cat("partition ", partition, ": ", why));
    }
    if (!page.next) co_return ok();
    place = *page.next;
    if (until.passed(env)) break;
  }
  if (retention_outlasts(child, upper_bound.count())) co_return ok();
  co_return delays_unknown(from, child, "it has too many messages to read in one request");
}

}  // namespace narad::fanout
