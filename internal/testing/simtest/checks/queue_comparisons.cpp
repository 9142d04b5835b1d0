// Queue: comparisons of the whole topic with a peek, and with the reported counts.
#include <algorithm>

#include "internal/testing/simtest/checks/queue.h"
#include "pkg/base/text.h"

namespace narad::simtest::swarm {

std::vector<std::string> Queue::compare(const std::vector<Sighting>& listed, Span span,
                                        std::vector<Difference>& differences) {
  std::map<std::size_t, std::string> found;
  for (const Sighting& seen : listed) {
    Job* job = identify(seen, span);
    if (job == nullptr) continue;
    if (!found.emplace(seen.number, seen.state).second)
      differences.push_back({this, seen.number, kStoredOnce, "it is listed twice"});
    if (job->ending == Ending::none) {
      if (job->lease && !job->is_held(span.to) && seen.state != "leased") ran_out(*job);
      if (!job->lease && seen.state != "leased" && !judge_.has_failure_in(span))
        compare_failures(*job, seen.count);
      compare_notes(*job, seen, span);
      continue;
    }
    const Promise promise = promise_of_ending(*job);
    differences.push_back({this, seen.number, promise, "it is listed as " + seen.state});
    // The source of a dead letter may take a moment to settle it.
    if (job->ending != Ending::moved && is_decided(differences.back(), span))
      broken(differences.back());
  }
  for (Job* job : open()) compare(*job, found[job->content.number], span, differences);
  std::vector<std::string> strays;
  for (const Sighting& seen : listed) {
    if (!is_stray(seen.number)) continue;
    strays.push_back(seen.id);
    strays_->owed[seen.number] = false;
    ++strays_->doubts;
  }
  return strays;
}

// A peek gives the failures of a message that is not leased.
void Queue::compare_failures(Job& job, std::int64_t failures) {
  if (failures < job.failures_min || failures > job.failures_max) {
    return broken(failures < job.failures_min ? kFailuresKept : kNoFailureAdded, job,
                  cat("it is listed with ", failures, " failures"));
  }
  job.failures_min = job.failures_max = failures;
}

// A peek names the holder of a lease, and no reason that nobody has given.
void Queue::compare_notes(Job& job, const Sighting& seen, Span span) {
  if (seen.has_reason && !job.has_reason) broken(kTrueResponse, job, "it is listed with a reason");
  if (seen.state == "leased" && job.is_held(span.to) && !job.lease->was_revived && !seen.has_holder)
    broken(kLeaseHolds, job, "it is listed without its holder");
  judge_.reach.hit("seen: a reason", seen.has_reason ? 1 : 0);
  judge_.reach.hit("seen: a holder", seen.has_holder ? 1 : 0);
}

// Whether a lease that no worker has seen may have used up the message's last delivery.
bool Queue::may_have_died_unseen(const Job& job) {
  return settings_.deliveries_max > 0 && job.failures_max + 1 >= settings_.deliveries_max &&
         judge_.is_covered(breach_of(kNoFailureAdded, job));
}

// A message that was stored before the peek, and is still there, was there all the time.
void Queue::compare_concurrent(const std::set<std::size_t>& listed, Span span) {
  for (Job* job : open()) {
    if (job->seen_at >= span.from || !is_steady(*job) || listed.contains(job->content.number) ||
        may_have_died_unseen(*job))
      continue;
    Breach breach = breach_of(kPeekIsWhole, *job);
    breach.moments.push_back({Moment::Of::sighting, span});
    broken(breach, *job, cat("the peek began at ", show(span.from)));
  }
}

// `state` is empty if the message is not listed.
void Queue::compare(Job& job, const std::string& state, Span span,
                    std::vector<Difference>& differences) {
  const std::size_t number = job.content.number;
  if (state.empty() && job.may_vanish) {
    check_expiry(job, span);
    return lose_track(number, false);
  }
  if (!state.empty() && span.from - job.born > std::chrono::weeks(1))
    judge_.reach.hit("seen: a message older than a week");
  if (state.empty()) {
    // The peek has named no partition as unavailable, so it must show what has been committed.
    Breach breach = breach_of(kPeekIsWhole, job);
    breach.moments.push_back({Moment::Of::sighting, span});
    if (job.place && is_steady(job) && !judge_.is_covered(breach) && !may_have_died_unseen(job))
      return broken(breach, job, cat("the peek began at ", show(span.from)));
    if (job.arrives < span.from)
      differences.push_back({this, number, kNotLost, "it is in no topic"});
    return;
  }
  const unsigned seen = state == "ready"     ? kReady
                        : state == "leased"  ? kLeased
                        : state == "delayed" ? kDelayed
                                             : 0;
  if ((states(job, span) & seen) != 0) return;
  Promise promise = kProgress;
  if (job.is_held(span.to)) {
    promise = kLeaseHolds;
  } else if (seen == kLeased) {
    promise = kNoUnknownLease;
  } else if (must_die(job)) {
    promise = seen == 0 ? kDeadLetterLeaves : kFailuresKept;
  } else if (seen == kReady) {
    promise = job.due_is_delay ? kDelayHolds : kWaitHolds;
  } else if (seen == kDelayed) {
    promise = kWaitHolds;
  }
  differences.push_back(
      {this, number, promise, cat("it is listed as ", state, " at ", show(span.to))});
  const bool is_final = promise == kLeaseHolds || (seen == kReady && !must_die(job));
  if (is_final ? is_decided(differences.back(), span) : judge_.is_covered(breach_of(promise, job)))
    broken(differences.back());
}

// Around a failure, a peek may come from an owner that has yet to learn that it was replaced.
bool Queue::is_decided(const Difference& difference, Span span) const {
  return !judge_.has_failure_in(span) ||
         judge_.is_covered(breach_of(difference.promise, jobs_.at(difference.number)));
}

void Queue::find_lost_strays(std::vector<Difference>& differences) {
  for (const Queue* queue : {this, parent_, source_, dead_letters_}) {
    if (queue != nullptr && queue->least_retention_ < judge_.now() + kLong) return;
  }
  for (const auto& [number, owed] : strays_->owed) {
    if (owed) differences.push_back({this, number, kNotLost, {}});
  }
}

std::string Queue::compare(const Counts& counts, Span span, const std::string* key) {
  std::vector<unsigned> allowed;
  for (const Job* job : open()) {
    // A lease need not expire while no consumer uses its partition.
    if (key != nullptr && *key != job->content.key) continue;
    unsigned state = states(*job, span) | (job->lease ? kLeased : 0);
    // A peek reads the delay from the record, and so does not show that it has ended early.
    if ((state & (kDelayed | kReady)) == kDelayed &&
        judge_.is_covered(breach_of(kDelayHolds, *job)))
      state |= kReady;
    allowed.push_back(state);
  }
  for (const Job* job : source_ != nullptr ? source_->open() : std::vector<Job*>()) {
    if (source_->may_die(*job) && (key == nullptr || *key == job->content.key))
      allowed.push_back(source_->must_die(*job) && !job->may_vanish ? kReady : kReady | kGone);
  }
  std::string text;
  const auto check = [&](const char* name, std::optional<std::int64_t> count, unsigned state) {
    const std::int64_t least = std::ranges::count(allowed, state);
    const std::int64_t most =
        std::ranges::count_if(allowed, [&](unsigned s) { return (s & state) != 0; });
    if (count && (*count < least || *count > most))
      text += cat(*count, ' ', name, " instead of ", least, " to ", most, "; ");
  };
  check("ready", counts.ready, kReady);
  check("leased", counts.leased, kLeased);
  check("delayed", counts.delayed, kDelayed);
  check("exhausted", counts.exhausted, 0);
  return text;
}

}  // namespace narad::simtest::swarm
