// Queue: the states that a message can be in, and the report of a broken promise.
#include "internal/testing/simtest/checks/queue.h"

#include <algorithm>
#include <cmath>

#include "pkg/base/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

// On a healthy cluster, also behind a deep backlog.
constexpr Time kOnItsWayMax = 5s;

Queue::Queue(Judge& judge, std::string name, Settings settings)
    : judge_(judge), name_(std::move(name)) {
  changed(std::move(settings));
}

void Queue::changed(Settings settings) {
  settings_ = std::move(settings);
  has_freed_ |= settings_.keep_acked && (*settings_.keep_acked < kLong || settings_.bytes_max > 0);
  least_retention_ = std::min(least_retention_, settings_.retention);
  least_kept_ = std::min(least_kept_, settings_.keep_acked.value_or(kLong));
  least_window_ = std::min(least_window_, settings_.window);
  has_had_size_limit_ |= settings_.bytes_max > 0;
  has_been_fanout_only_ |= settings_.fanout_only;
  turns_.clear();
  changed_at_ = judge_.now();
  for (Job* job : open())
    job->may_vanish |= settings_.fanout_only && child_ != nullptr && job->is_copied;
  // Any of the strays may vanish too.
  for (auto& [number, owed] : strays_->owed)
    owed = owed && !settings_.fanout_only && settings_.retention >= kLong;
}

void Queue::send_dead_letters_to(Queue& other) {
  dead_letters_ = &other;
  other.source_ = this;
  other.strays_ = strays_;
}

void Queue::attached(Queue& child, bool from_earliest) {
  child_ = &child;
  child.parent_ = this;
  for (Job* job : open()) job->is_copied |= from_earliest;
  changed(settings_);
  for (const auto& [number, owed] : strays_->owed) {
    if (!child.jobs_.contains(number)) child.lose_track(number, false);
  }
  for (const Job& original : originals_) {
    const std::size_t number = original.content.number;
    if (!from_earliest || is_stray(number)) continue;
    if (may_be_freed(jobs_.at(number))) {
      child.lose_track(number, false);
    } else {
      copy_to_child(original, {original.born, judge_.now()});
    }
  }
}

void Queue::detached() { child_ = nullptr; }

// ---- states ------------------------------------------------------------------------------------

// A message may also expire in the parent before its copy, or as a dead letter before it is seen.
// In its last seconds, it takes no further delay.
bool Queue::is_expiring(const Job& job) const {
  Time retention = least_retention_;
  if (parent_ != nullptr && !job.place) retention = std::min(retention, parent_->least_retention_);
  if (dead_letters_ != nullptr && dead_letters_->least_retention_ < retention && may_die(job))
    retention = dead_letters_->least_retention_;
  return judge_.now() >= job.born + retention - 10s;
}

std::vector<Job*> Queue::all() {
  std::vector<Job*> jobs;
  for (auto& [number, job] : jobs_) {
    job.may_vanish |= is_expiring(job);
    if (!is_stray(number)) jobs.push_back(&job);
  }
  return jobs;
}

std::vector<Job*> Queue::open() {
  std::vector<Job*> jobs;
  for (auto& [number, job] : jobs_) {
    if (job.ending != Ending::none || is_stray(number)) continue;
    job.may_vanish |= is_expiring(job);
    jobs.push_back(&job);
  }
  return jobs;
}

Time Queue::backoff_after(std::int64_t failures) const {
  const double grown =
      static_cast<double>(settings_.backoff.count()) *
      std::pow(settings_.backoff_multiplier, std::max<std::int64_t>(failures, 1) - 1);
  const Time most = settings_.backoff_max > 0s ? settings_.backoff_max : Time(12h);
  return grown < static_cast<double>(most.count()) ? Time(static_cast<std::int64_t>(grown)) : most;
}

bool Queue::may_die(const Job& job) const {
  const std::int64_t failures = job.failures_max + (job.lease ? 1 : 0);
  return job.rejected || (!job.is_held(judge_.now()) && settings_.deliveries_max > 0 &&
                          failures >= settings_.deliveries_max);
}

bool Queue::must_die(const Job& job) const {
  return job.rejected || (!job.lease && settings_.deliveries_max > 0 &&
                          job.failures_min >= settings_.deliveries_max);
}

// Returns the states in which the message may come to rest within the span.
unsigned Queue::states(const Job& job, Span span) const {
  if (must_die(job)) return kGone;
  unsigned allowed = may_die(job) || job.may_vanish || job.arrives > span.from ? kGone : 0;
  if (job.is_held(span.to)) return allowed | kLeased;
  if (job.lease)
    return allowed | kReady | kDelayed | (job.lease->ends.to > span.from ? kLeased : 0);
  if (job.due.from - kRounding <= span.to) allowed |= kReady;
  return allowed | (job.due.to > span.from ? kDelayed : 0);
}

bool Queue::is_steady(const Job& job) const {
  const bool is_stored = job.place || (parent_ == nullptr && source_ == nullptr);
  return is_stored && !may_die(job) && !job.may_vanish &&
         (!job.lease || job.is_held(judge_.now() + kLong / 2));
}

bool Queue::is_long_finished(const Job& job) const {
  const Time settled = judge_.now() - 7s;
  return job.ending == Ending::acked && job.place && job.due_is_delay &&
         (dead_letters_ == nullptr || !dead_letters_->jobs_.contains(job.content.number)) &&
         job.moments.back().span.to < settled && !judge_.has_failure_in({job.born, judge_.now()});
}

bool Queue::may_be_freed(const Job& job) const {
  const bool lacked_space = std::ranges::count(judge_.incidents, kFullDisk, &Incident::cause) > 0;
  const bool was_redriven = std::ranges::count(job.moments, Moment::Of::copy, &Moment::of) > 0;
  return is_expiring(job) || ((has_freed_ || lacked_space) &&
                              (job.ending != Ending::none || was_redriven || !is_steady(job)));
}

// A log is freed from its start, so all that follows the oldest needed message may count.
bool Queue::may_be_full() const {
  constexpr Time kLag = 6s;
  constexpr std::int64_t kRecordOverhead = 160;
  const Time recent = judge_.now() - kLag;
  if (changed_at_ > recent || doubts() > 0) return true;
  std::int64_t backlog = 0, bytes = 0;
  const bool frees = settings_.keep_acked && *settings_.keep_acked < kLong;
  Time needed_from = frees ? recent - settings_.window : Time(0);
  for (const auto& [number, job] : jobs_) {
    if (job.ending != Ending::none && job.moments.back().span.to < recent) continue;
    ++backlog;
    needed_from = std::min(needed_from, job.born - kLag);
  }
  // The segment in which the window begins is sealed at an eighth of the limit, or a batch later.
  std::int64_t before = settings_.window > 0s ? settings_.bytes_max / 4 : 0;
  for (auto arrival = arrivals_.rbegin(); arrival != arrivals_.rend(); ++arrival) {
    if (arrival->first < needed_from && before <= 0) break;
    const std::int64_t size = static_cast<std::int64_t>(arrival->second) + kRecordOverhead;
    bytes += size;
    if (arrival->first < needed_from) before -= size;
  }
  return (settings_.backlog_max > 0 && backlog >= settings_.backlog_max) ||
         (settings_.bytes_max > 0 && bytes >= settings_.bytes_max);
}

Time Queue::rests_at() {
  Time latest{0};
  for (const Job* job : open()) {
    const Time at = job->lease ? job->lease->ends.to : job->arrives;
    if (at < judge_.now() + kLong / 2) latest = std::max(latest, at);
  }
  return latest;
}

// It applies each limit of a partition to the whole topic, which can only make the result smaller.
std::vector<Job*> Queue::deliverable() {
  struct Busy {
    std::int64_t leases = 0;
    std::uint64_t first_rank = UINT64_MAX;
  };
  std::map<std::string, Busy> busy;  // by key
  std::int64_t leases = 0;
  std::vector<Job*> ready;
  for (Job* job : open()) {
    if (states(*job, {judge_.now(), judge_.now()}) == kReady) {
      ready.push_back(job);
      continue;
    }
    Busy& key = busy[job->content.key];
    key.leases += job->lease ? 1 : 0;
    key.first_rank = std::min(key.first_rank, job->rank);
    leases += job->lease ? 1 : 0;
  }
  const bool is_serial =
      settings_.in_flight_max == 1 ||
      settings_.acked_ahead_max < static_cast<std::int64_t>(originals_.size() + jobs_.size()) + 100;
  if (settings_.paused || leases >= settings_.in_flight_max || (is_serial && !busy.empty()))
    return {};
  std::erase_if(ready, [&](const Job* job) {
    const auto key = busy.find(job->content.key);
    if (key == busy.end()) return false;
    if (settings_.ordered)
      return key->second.leases > 0 || job->rank == 0 || key->second.first_rank <= job->rank;
    // One key leaves a tenth of a fair partition's leases to the others.
    if (settings_.fair &&
        key->second.leases >= settings_.in_flight_max - settings_.in_flight_max / 10)
      return true;
    return settings_.key_in_flight_max > 0 && key->second.leases >= settings_.key_in_flight_max;
  });
  return ready;
}

std::set<std::size_t> Queue::certainly_ready() {
  std::set<std::size_t> numbers;
  for (const Job* job : settings_.key_rate_max == 0 ? deliverable() : std::vector<Job*>()) {
    const Span commit{job->born, job->arrives + 1s};
    const bool is_committed = job->place || (commit.to < judge_.now() && parent_ == nullptr &&
                                             source_ == nullptr && !judge_.has_failure_in(commit));
    if (is_committed) numbers.insert(job->content.number);
  }
  return numbers;
}

// ---- changes -----------------------------------------------------------------------------------

Job& Queue::store(const Content& content, Span due, std::vector<Moment> origin, const char* how) {
  const Content copy = content;
  Job& job = jobs_[copy.number];
  job = {.content = copy,
         .born = origin.front().span.from,
         .arrives = judge_.now(),
         .due = due,
         .is_copied = child_ != nullptr,
         .may_vanish = settings_.fanout_only && child_ != nullptr,
         .moments = std::move(origin),
         .story = std::move(job.story)};
  job.note(judge_.now(), cat(how, ", due at ", show(due.from)));
  arrivals_.emplace_back(judge_.now(), copy.bytes);
  return job;
}

// Only a topic with a window commits the messages of a key in the order of their responses.
void Queue::copy_to_child(const Job& original, Span committed) {
  const Span copied = committed.plus(child_->settings_.child_delay);
  std::vector<Moment> origin = original.moments;
  origin.push_back({Moment::Of::copy, copied});
  const Span due{std::max(original.due.from, copied.from), std::max(original.due.to, copied.to)};
  Job& copy = child_->store(original.content, due, std::move(origin), "accepted by the parent");
  copy.arrives = copied.to;
  if (settings_.window > 0s) copy.rank = ++child_->last_rank_;
}

void Queue::record(Job& job, const std::string& request, const Response& response) {
  job.moments.push_back({Moment::Of::change, response.span, response.via});
  job.changed_unseen |= !job.place;
  job.may_vanish |= is_expiring(job);
  job.note(response.span.from,
           cat(request, " gets ", response.status, " from n", response.via, " at ",
               show(response.span.to), response.unsure ? ", after a repeat" : ""));
}

void Queue::end_lease(Job& job, Span due) {
  if (job.lease) job.old_lease = std::exchange(job.lease, std::nullopt);
  job.due = due;
  job.due_is_delay = false;
}

// A failure behind another message of its key need not count.
void Queue::count_failure(Job& job, Span at, std::optional<Time> delay) {
  const bool counts = !job.lease->behind;
  job.failures_min += counts ? 1 : 0;
  job.failures_max += 1;
  const Time shortest = counts ? delay.value_or(backoff_after(job.failures_min)) : 0s;
  end_lease(job, {at.from + shortest, at.to + delay.value_or(backoff_after(job.failures_max))});
}

void Queue::ran_out(Job& job) {
  const Span ended{job.lease->ends.from, judge_.now()};
  job.note(ended.from, "its lease runs out");
  job.moments.push_back({Moment::Of::lapse, {job.lease->since, ended.to}});
  // An outage postpones the end of a lease.
  const bool is_postponed = judge_.has_incident_in({job.lease->since, job.lease->ends.to});
  job.moments.push_back({Moment::Of::change, is_postponed ? ended : job.lease->ends});
  count_failure(job, ended, std::nullopt);
}

// ---- reports -----------------------------------------------------------------------------------

void Queue::lose_track(std::size_t number, bool owed) {
  strays_->owed.try_emplace(number, owed);
  ++strays_->doubts;
}

// A dead letter that is back in its source has lost the failure that made it one.
Promise Queue::promise_of_ending(const Job& job) const {
  if (job.ending == Ending::removed) return kRemovalHolds;
  return job.ending == Ending::moved && dead_letters_ != nullptr ? kFailuresKept : kSettlementHolds;
}

// A broken link holds up a call until the link works again.
Time Queue::last_call_of(const Moment& consume) const {
  Time arrives = consume.span.to;
  for (const Incident& fault : judge_.incidents) {
    if (fault.cause == kSilence && fault.span.from <= consume.span.to)
      arrives = std::max(arrives, std::min(fault.span.to, judge_.now()));
  }
  return arrives;
}

Breach Queue::breach_of(Promise promise, const Job& job) const {
  Breach breach{promise, settings_.ordered, settings_.window};
  breach.first_has_window =
      (parent_ != nullptr && !job.is_salvaged ? parent_ : this)->settings_.window > 0s;
  breach.may_be_duplicate =
      promise != kNotLost && promise != kNotAltered && promise != kDelayHolds && job.changed_unseen;
  breach.home[name_] = job.place ? std::uint64_t{1} << job.place->partition : UINT64_MAX;
  for (const Queue* queue : {this, static_cast<const Queue*>(parent_)}) {
    if (queue != nullptr) breach.path[queue->name_] = UINT64_MAX;
  }
  if (promise == kDeadLetterLeaves && dead_letters_ != nullptr)
    breach.path = {{dead_letters_->name_, UINT64_MAX}};
  for (const Queue* queue : {source_, dead_letters_}) {
    if (queue != nullptr && queue->jobs_.contains(job.content.number))
      breach.path[queue->name_] = UINT64_MAX;
  }
  breach.moments = job.moments;
  breach.given_back_at = job.given_back_at;
  // A message is on its way until it is seen, and the rest of its batch until an outage has ended.
  for (Moment& moment : breach.moments) {
    if (moment.of != Moment::Of::copy && moment.of != Moment::Of::produce) continue;
    Time& end = moment.span.to;
    end = std::max(end, std::min(job.seen_at, end + kOnItsWayMax));
    for (const Incident& outage : judge_.incidents) {
      if (outage.cause != kHarmless && outage.span.from <= end)
        end = std::max(end, std::min(outage.span.to, judge_.now()));
    }
  }
  breach.moments.push_back({Moment::Of::life, {job.born, judge_.now()}});
  breach.moments.push_back({Moment::Of::sighting, {judge_.now(), judge_.now()}});
  if (job.lease && !job.is_held(judge_.now()))
    breach.moments.push_back({Moment::Of::lapse, {job.lease->since, judge_.now()}});
  for (Moment consume : consumes_) {
    if (consume.of == Moment::Of::consume) consume.span.to = last_call_of(consume);
    if (consume.span.to >= job.born) breach.moments.push_back(consume);
  }
  return breach;
}

void Queue::broken(const Breach& breach, Job& job, const std::string& text) {
  if (is_stray(job.content.number)) return;
  constexpr unsigned kOfPresence =
      kNotLost | kLeaseHolds | kNoUnknownLease | kProgress | kTrueResponse | kDeadLetterLeaves;
  if ((breach.promise & kOfPresence) != 0 && is_expiring(job))
    return lose_track(job.content.number, false);
  std::string report = cat("message ", job.content.number, " of ", name_, " with the key \"",
                           job.content.key, "\" and the id ", job.content.id, ": ", text);
  if (job.place) report += cat("\n  at ", job.place->partition, ':', job.place->offset);
  for (const std::string& line : job.story) report += cat("\n  ", line);
  judge_.report(breach, cat(report, "\n  ", settings_.text));
  lose_track(job.content.number, job.ending == Ending::none && !job.may_vanish);
}

void Queue::broken(Promise promise, Job& job, const std::string& text) {
  broken(breach_of(promise, job), job, text);
}

void Queue::broken(const Difference& difference) {
  if (difference.promise == kNotLost && is_stray(difference.number) &&
      strays_->owed.at(difference.number))
    return fail(kNotLost, cat("the stray ", difference.number, " is in no topic"));
  const auto job = jobs_.find(difference.number);
  if (job != jobs_.end()) broken(difference.promise, job->second, difference.text);
}

void Queue::fail(Promise promise, const std::string& text) {
  judge_.fail(cat(to_string(promise), ": ", name_, ": ", text, "\n  ", settings_.text));
}

}  // namespace narad::simtest::swarm
