#include "internal/messages/broker/consume_core.h"

#include <algorithm>

#include "internal/core/model/disks/store_errors.h"

namespace narad::broker {
namespace {

using Time = ConsumeCore::Time;
using Kind = ConsumeCore::Step::Kind;

// A notification from another node may be lost, so a waiting consume polls again this often.
constexpr Time kRepoll = std::chrono::seconds(5);
// The same if nothing is going to announce the messages.
constexpr Time kRepollUnannounced = std::chrono::seconds(1);
// The same during a fetch, for which a consume waits too briefly to do without that notification.
constexpr Time kRepollFetching = std::chrono::milliseconds(100);

ConsumeCore::Step shortened_to(ConsumeCore::Step step, Time until) {
  if (until >= step.until) return step;
  return {step.kind, until, false, step.for_fetch};
}

}  // namespace

bool ConsumeCore::may_wait(Moment at) const {
  return !options_.local_only && !at.stopping && at.now < options_.deadline;
}

ConsumeCore::Step ConsumeCore::wait_for(Time most, Moment at) const {
  if (!may_wait(at)) return {};
  const Step whole{Kind::await_wake_up, options_.deadline, true};
  return most < options_.deadline - at.now ? shortened_to(whole, at.now + most) : whole;
}

ConsumeCore::Step ConsumeCore::on_paused(Moment at) {
  store_.reset();
  fetch_due_.reset();
  return wait_for(kRepoll, at);
}

Result<ConsumeCore::Step> ConsumeCore::on_empty_poll(const EmptyPoll& poll, Moment at) {
  const std::optional<Error>& cause = poll.failure ? poll.failure : poll.store;
  const bool fetching = cause && is_store_fetching(*cause);
  if (fetching && !at.stopping) {
    if (!fetch_due_) fetch_due_ = at.now + options_.fetch_wait;
    if (at.now < *fetch_due_) return Step{Kind::await_wake_up, *fetch_due_, false, true};
  }
  fetch_due_.reset();
  if (poll.failure) {
    const Error failure = fetching ? poll.failure->with_code(Errc::unavailable) : *poll.failure;
    if (options_.outlasts_outage && failure.code() == Errc::unavailable) return Step();
    return failure;
  }
  if (poll.outage) return on_outage(poll, at);
  failover_due_.reset();
  store_ = poll.store;
  return wait_for(poll.incomplete ? kRepollUnannounced : Time::max(), at);
}

Result<ConsumeCore::Step> ConsumeCore::on_outage(const EmptyPoll& poll, Moment at) {
  if (options_.outlasts_outage)
    return may_wait(at) ? Step{Kind::await_metadata, options_.deadline} : Step();
  if (!may_wait(at) || !poll.replicated) return *poll.outage;
  if (!failover_due_) failover_due_ = at.now + kOwnerRetryTimeout;
  if (at.now >= *failover_due_) return *poll.outage;
  return Step{Kind::await_metadata, *failover_due_};
}

ConsumeCore::Step ConsumeCore::with_peers(Step step, bool registered, Time now) {
  if (step.for_fetch) return shortened_to(step, now + kRepollFetching);
  return shortened_to(step, now + (registered ? kRepoll : kRepollUnannounced));
}

Result<ConsumeEnd> ConsumeCore::finish(Time now) const {
  // An empty response would say that the topic has no message to deliver.
  if (store_ && !options_.outlasts_outage) return Error(Errc::unavailable, store_->text());
  if (options_.deadline == options_.began) return ConsumeEnd::no_wait;
  return now >= options_.deadline ? ConsumeEnd::timeout : ConsumeEnd::cancelled;
}

}  // namespace narad::broker
