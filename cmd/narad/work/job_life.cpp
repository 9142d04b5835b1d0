#include "cmd/narad/work/job_life.h"

#include <algorithm>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::cli::work {

JobLife::JobLife(JobLimits limits, Time asked_at)
    : limits_(limits), leased_at_(asked_at), renew_at_(asked_at + limits.visibility / 3) {}

JobLife::Time JobLife::last_safe_time() const {
  return limits_.ordered ? leased_at_ + limits_.visibility - kOrderedMargin : Time::max();
}

JobLife::Time JobLife::timeout_at() const {
  const bool is_limited = limits_.timeout > Time(0) && limits_.timeout < Time::max() - started_at_;
  return is_limited ? started_at_ + limits_.timeout : Time::max();
}

JobLife::Step JobLife::next(Time now) {
  if (const auto step = phase_ == Phase::leased ? next_before_start(now) : next_while_running(now))
    return *step;
  // A renewal that arrived after a nack or a release could take the message again.
  if (renewing_since_) return Step::wait;
  if (phase_ == Phase::ended) return Step::settle;
  if (is_lease_gone_ || now < renew_at_) return Step::wait;
  renewing_since_ = now;
  return Step::renew;
}

std::optional<JobLife::Step> JobLife::next_before_start(Time now) {
  if (is_lease_gone_ || stop_at_ != Time::max()) {
    verdict_ = is_lease_gone_ ? Verdict{Ending::lost, "its lease ended before the job began"}
                              : Verdict{Ending::release, "the worker is stopping"};
    phase_ = Phase::ended;
    return std::nullopt;
  }
  // After a slow consume, an ordered job would be killed at once.
  if (limits_.ordered && now >= leased_at_ + limits_.visibility / 2) return std::nullopt;
  phase_ = Phase::running;
  started_at_ = now;
  return Step::start;
}

std::optional<JobLife::Step> JobLife::next_while_running(Time now) {
  if (phase_ != Phase::running && phase_ != Phase::terminated) return std::nullopt;
  const bool must_die = now >= last_safe_time() || (limits_.ordered && is_lease_gone_);
  if (phase_ == Phase::running) {
    if (is_lease_gone_) {
      verdict_ = {Ending::lost, "the message was settled or has another holder"};
    } else if (now >= timeout_at()) {
      verdict_ = {Ending::nack, cat("timed out after ", format_duration(limits_.timeout))};
    } else if (must_die) {
      verdict_ = {Ending::release, "its lease could not be renewed, and the topic is ordered"};
    } else if (now >= stop_at_) {
      verdict_ = {Ending::release, "the worker is stopping"};
    } else {
      return std::nullopt;
    }
    phase_ = Phase::terminated;
    kill_at_ = now + kKillDelay;
    if (!must_die) return Step::terminate;
  }
  if (!must_die && now < kill_at_) return std::nullopt;
  phase_ = Phase::killed;
  return Step::kill;
}

JobLife::Time JobLife::wake_at() const {
  Time at = renewing_since_ || is_lease_gone_ ? Time::max() : renew_at_;
  if (phase_ == Phase::running) at = std::min({at, last_safe_time(), timeout_at(), stop_at_});
  if (phase_ == Phase::terminated) at = std::min({at, last_safe_time(), kill_at_});
  return at;
}

void JobLife::on_renewal(Renewal result) {
  const Time asked_at = *renewing_since_;
  renewing_since_.reset();
  is_lease_gone_ = result == Renewal::lease_gone;
  if (result == Renewal::granted) leased_at_ = asked_at;
  renew_at_ = asked_at + (result == Renewal::granted ? limits_.visibility / 3 : kRenewalRetry);
}

// Many programs exit with 0 after a signal, so only the report of an undisturbed job counts.
void JobLife::on_end(Verdict reported) {
  if (phase_ == Phase::running) verdict_ = std::move(reported);
  phase_ = Phase::ended;
}

void JobLife::stop_at(Time deadline) { stop_at_ = std::min(stop_at_, deadline); }

void JobLife::check_invariants() const {
  NARAD_ASSERT(verdict_.has_value() == (phase_ > Phase::running));
  NARAD_ASSERT(phase_ == Phase::ended || !verdict_ || verdict_->ending != Ending::ack);
  NARAD_ASSERT(!renewing_since_ || !is_lease_gone_);
}

}  // namespace narad::cli::work
