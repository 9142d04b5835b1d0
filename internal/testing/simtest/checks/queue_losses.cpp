// Queue: the defaults, the protection and the consent that keep unsettled messages, and their
// expiry.
#include <algorithm>

#include "internal/testing/simtest/checks/queue.h"
#include "pkg/base/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

void Queue::created_without_retention(const Settings& expected) {
  if (settings_.retention != expected.retention)
    fail(kTrueResponse, "it has a retention that nobody has chosen");
  judge_.reach.hit("seen: an inherited setting", expected.retention != kForever ? 1 : 0);
}

void Queue::created_without_copies(const Settings& expected) {
  if (settings_.copies != expected.copies)
    fail(kTrueResponse, cat("it has ", settings_.copies, " copies instead of ", expected.copies));
}

// The messages that a child has yet to get are its own, and those of a parent with fanout_only.
bool Queue::is_protected_from(Loss loss) const {
  const bool own = settings_.is_protected;
  const bool of_child = child_ != nullptr && child_->settings_.is_protected;
  const bool of_link = parent_ != nullptr && parent_->child_ == this &&
                       (own || (parent_->settings_.is_protected && parent_->settings_.fanout_only));
  switch (loss) {
    case Loss::purge:
      return own || (of_link && settings_.child_delay > 0s);
    case Loss::deletion:
      return own || of_link || of_child;
    case Loss::detach:
      return of_link;
    case Loss::shorter_retention:
      return own || of_child;
    default:
      return own;
  }
}

// Another rule may refuse the request first.
void Queue::answered_forbidden(const std::string& request, const Response& response) {
  if (response.status < 400)
    return fail(kNotLost, cat("despite its protection, ", request, " gets ", response.text));
  if (response.text.find("is protected") == std::string::npos) return;
  judge_.reach.hit("seen: a refusal by protection");
  if (response.text.find("purge its delay child") != std::string::npos)
    judge_.reach.hit("seen: a refused purge of a delay child");
}

// Whether no fault can have changed the message, or the time by which its owner judges it.
bool Queue::is_undisturbed(const Job& job) const {
  return job.place && !judge_.has_failure_in({job.born, judge_.now()}) &&
         std::ranges::count(judge_.incidents, kLoneWrongClock, &Incident::cause) == 0;
}

void Queue::changes_without_consent(const Settings& next) {
  const bool starts_fanout_only = next.fanout_only && !settings_.fanout_only && child_ != nullptr;
  const bool shortens = next.retention < settings_.retention;
  for (Job* job : open()) {
    if (!is_steady(*job) || !is_undisturbed(*job)) continue;
    if (starts_fanout_only && job->is_copied) {
      broken(kNotLost, *job, "fanout_only ends it without consent");
    } else if (shortens && job->due.from - kAgeError > job->seen_at + next.retention) {
      broken(kNotLost, *job, "a shorter retention ends it before it is due, without consent");
    }
  }
}

void Queue::forget_former_retentions() {
  if (least_retention_ == settings_.retention) return;
  least_retention_ = settings_.retention;
  for (auto& [number, job] : jobs_) job.is_removed = true;  // it may have expired unnoticed
}

void Queue::check_delay_fits(const Content& content) {
  for (const Queue* queue : {this, child_}) {
    if (queue != nullptr && content.delay >= queue->settings_.retention)
      fail(kNotLost, cat("it accepts message ", content.number, ", which expires in ", queue->name_,
                         " before it is due"));
  }
}

// The message is missing from a peek. is_expiring() has a wide margin, because it also decides
// which messages the client may use. This applies the exact age where nothing else can have ended
// it.
void Queue::check_expiry(const Job& job, Span span) {
  const bool may_be_dead = may_die(job) || (job.lease && settings_.deliveries_max > 0);
  if (!job.place || may_be_dead || has_been_fanout_only_) return;
  if (span.to + kAgeError >= job.born + least_retention_) {
    judge_.reach.hit("seen: an expired unsettled message");
    if (least_retention_ >= kLong) judge_.reach.hit("seen: an expiry during a pause of days");
  } else if (is_undisturbed(job)) {
    fail(kKeptForItsTime,
         cat("message ", job.content.number, " is gone at the age of ", show(span.to - job.born)));
  }
}

}  // namespace narad::simtest::swarm
