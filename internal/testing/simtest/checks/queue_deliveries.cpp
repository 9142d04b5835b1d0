// Queue: what a consume may return.
#include <algorithm>
#include <set>
#include <tuple>

#include "internal/testing/simtest/checks/queue.h"
#include "pkg/base/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

// Returns null unless the message was due to become a dead letter.
Job* Queue::take_dead_letter(Job& origin, Span span) {
  if (origin.ending != Ending::none || !source_->may_die(origin)) {
    const Promise promise = origin.ending == Ending::none      ? kNoFailureAdded
                            : origin.ending == Ending::removed ? kRemovalHolds
                                                               : kSettlementHolds;
    Breach breach = source_->breach_of(promise, origin);
    if (origin.ending == Ending::acked && source_->may_die(origin)) {
      breach.path[name_] = UINT64_MAX;
      breach.moments.push_back({Moment::Of::late_ack, origin.moments.back().span});
    }
    source_->broken(breach, origin, "it has become a dead letter");
    return nullptr;
  }
  Time since = origin.born;
  for (const Moment& moment : origin.moments) {
    if (moment.of == Moment::Of::change) since = moment.span.from;
  }
  origin.ending = Ending::moved;
  origin.moments.push_back({Moment::Of::change, {since, span.to}});
  origin.note(span.to, "seen as a dead letter");
  judge_.reach.hit("seen: a dead letter");
  return &store(origin.content, {}, {{Moment::Of::copy, {since, span.to}}}, "a dead letter");
}

// Checks a message from a consume or a peek. Returns null for a stray.
Job* Queue::identify(const Sighting& seen, Span span) {
  const auto find = [&](Queue* queue) -> Job* {
    return queue != nullptr && queue->jobs_.contains(seen.number) ? &queue->jobs_.at(seen.number)
                                                                  : nullptr;
  };
  if (is_stray(seen.number)) return nullptr;
  Job *job = find(this), *origin = find(source_);
  const bool may_die_again = job != nullptr && origin != nullptr && job->ending == Ending::moved &&
                             job->place != seen.place && origin->ending == Ending::none &&
                             (source_->may_die(*origin) ||
                              judge_.is_covered(source_->breach_of(kNoFailureAdded, *origin)));
  if (origin != nullptr && (job == nullptr || may_die_again)) {
    job = take_dead_letter(*origin, span);
    if (job == nullptr) return nullptr;
  }
  if (Job* original = find(parent_); job == nullptr && parent_ != nullptr &&
                                     (original != nullptr || parent_->is_stray(seen.number))) {
    // It is from before the attach, so the parent has committed it again.
    if (original != nullptr) parent_->broken(kStoredOnce, *original, "a later child has it");
    lose_track(seen.number, false);
    return nullptr;
  }
  if (job == nullptr) {
    fail(kTrueResponse, cat("it has message ", seen.number, ", which was never accepted for it"));
    return nullptr;
  }
  const Content& sent = job->content;
  const bool is_intact =
      seen.key == sent.key && seen.tagged == sent.tagged && seen.payload == sent.payload();
  if (!is_intact || seen.id != sent.id) {
    broken(is_intact && sent.tagged && sent.was_resent ? kStoredOnce : kNotAltered, *job,
           cat(seen.id, ' ', seen.key, ' ', seen.payload.substr(0, 40)));
    return nullptr;
  }
  if (job->place && *job->place != seen.place) {
    // A replaced owner may list it where it was before a redrive.
    const bool may_be_stale =
        !seen.state.empty() && judge_.is_covered(breach_of(kPeekIsWhole, *job));
    Breach breach = breach_of(may_be_stale ? kPeekIsWhole : kStoredOnce, *job);
    // An owner that has forgotten the dead letter has the message at both places.
    if (const Job* former = job->former.get();
        former != nullptr && (former->place == job->place || former->place == seen.place) &&
        !judge_.is_covered(breach))
      breach = breach_of(promise_of_ending(*former), *former);
    broken(breach, *job, cat("also at ", seen.place.partition, ':', seen.place.offset));
    return nullptr;
  }
  job->place = seen.place;
  job->seen_at = std::min(job->seen_at, span.to);
  return job;
}

// Returns false if the message must not have been delivered.
bool Queue::check_delivery(Job& job, const Sighting& seen, const Response& response) {
  const Time at = response.span.to;
  const std::string what =
      cat("delivered by n", response.via, " at ", show(at), " with the count ", seen.count);
  if (job.lease && !job.is_held(at) && job.ending == Ending::none) ran_out(job);
  std::optional<Promise> promise;
  if (job.ending != Ending::none) {
    promise = promise_of_ending(job);
  } else if (job.lease) {
    promise = kLeaseHolds;
  } else if (job.rejected) {
    promise = kFailuresKept;  // a rejection is stored with the counts
  } else if (at < job.due.from - kRounding) {
    promise = job.due_is_delay ? kDelayHolds : kWaitHolds;
  } else if (must_die(job) || (seen.count > 0 && seen.count <= job.failures_min)) {
    promise = kFailuresKept;
  } else if (seen.count > job.failures_max + 1) {
    promise = kNoFailureAdded;
  } else if (settings_.paused) {
    promise = kLimitsHold;
  }
  if (promise) broken(*promise, job, what);
  return !promise;
}

std::vector<Lease> Queue::delivered(const std::vector<Sighting>& batch, const Response& response,
                                    bool is_alone) {
  // The last consume may have leased messages in a second call, which it is still giving back. It
  // makes one for another partition, or for the next turn of a fair topic.
  if ((settings_.partitions > 1 || settings_.fair) && !consumes_.empty() &&
      consumes_.back().span.to + 1s > response.span.from)
    is_alone = false;
  // A consume that has waited for an owner may have repeated its call, and revoked the first one.
  if (response.span.to - response.span.from > 1s && judge_.has_failure_in(response.span))
    is_alone = false;
  consumes_.push_back({Moment::Of::consume, response.span, response.via});
  // A node with a stalled disk responds in place of a handler that hangs.
  if (response.status == 0 ||
      response.text.find("has not finished the request") != std::string::npos)
    consumes_.push_back({Moment::Of::unanswered, response.span, response.via});
  if (response.span.to - response.span.from > 1s)
    consumes_.push_back({Moment::Of::overdue, response.span, response.via});
  std::vector<Lease> strays;
  std::vector<Job*> leased, first_times;
  std::set<std::string> keys;
  for (const Sighting& seen : batch) {
    Job* job = identify(seen, response.span);
    const bool is_first_of_key = keys.insert(seen.key).second;
    if (job == nullptr || !check_delivery(*job, seen, response)) {
      strays.push_back(seen.lease);
      strays_->owed[seen.number] = false;
      ++strays_->doubts;
      continue;
    }
    if (!job->due_is_delay && job->due.from > job->old_lease.value_or(Lease()).since + 1s)
      judge_.reach.hit("seen: a delivery after a wait");
    if (job->content.delay > 0s) judge_.reach.hit("seen: a delayed delivery");
    if (settings_.ordered && !is_first_of_key) judge_.reach.hit("seen: a batch of one key");
    if (job->is_untouched()) first_times.push_back(job);
    if (seen.count > 0) {  // the count confirms all earlier changes
      job->failures_min = job->failures_max = seen.count - 1;
      std::erase_if(job->moments, [](const Moment& moment) {
        return moment.of == Moment::Of::change || moment.of == Moment::Of::lapse;
      });
    }
    job->lease = seen.lease;
    job->lease->behind = settings_.ordered && !is_first_of_key;
    record(*job,
           cat(seen.lease.sqs ? "a receive" : "a consume", " until ", show(seen.lease.ends.from),
               " with the count ", seen.count),
           response);
    leased.push_back(job);
  }
  judge_.reach.hit("seen: a delivery", leased.size());
  if (settings_.ordered) check_order(leased, response);
  check_offers(first_times, is_alone);
  const std::vector<Job*> others = leased.empty() ? leased : open();
  for (Job* job : leased) {
    check_leases(*job, others, response);
    check_rate(*job, response);
  }
  return strays;
}

void Queue::check_order(const std::vector<Job*>& batch, const Response& response) {
  std::map<std::string, const Job*> last;  // by key
  for (Job* job : batch) {
    const Job*& before = last[job->content.key];
    if (before != nullptr && !job->content.key.empty() && job->rank != 0 &&
        job->rank < before->rank)
      broken(kOrderHolds, *job, cat("it follows message ", before->content.number, " in a batch"));
    before = job;
  }
  const std::set<const Job*> in_batch(batch.begin(), batch.end());
  for (Job* other : batch.empty() ? batch : open()) {
    const auto later = last.find(other->content.key);
    if (later == last.end() || other->content.key.empty() || in_batch.contains(other) ||
        other->may_vanish)
      continue;
    const bool is_earlier = other->rank != 0 && other->rank < later->second->rank;
    const auto may_be_gone = [&] {
      return may_die(*other) ||
             (settings_.deliveries_max > 0 && other->failures_max + 1 >= settings_.deliveries_max &&
              judge_.is_covered(breach_of(kNoFailureAdded, *other)));
    };
    if (other->is_held(response.span.to) || (is_earlier && !may_be_gone()))
      broken(kOrderHolds, *other, cat("message ", later->second->content.number, " was leased"));
  }
}

// A partition offers the new messages of a key and a priority in the order in which it has them.
void Queue::check_offers(const std::vector<Job*>& first_times, bool is_alone) {
  const auto line_of = [](const Job& job) {
    return std::tuple(job.place->partition, job.content.key, job.content.priority);
  };
  for (Job* job : first_times) {
    const auto last = last_offers_.find(line_of(*job));
    if (last != last_offers_.end() && last->second > job->place->offset && !job->may_vanish)
      broken(kOfferedInOrder, *job, cat("offset ", last->second, " was leased before"));
  }
  for (const Job* job : first_times) {
    if (!is_alone || job->content.key.empty()) continue;
    std::int64_t& last = last_offers_[line_of(*job)];
    last = std::max(last, job->place->offset);
  }
}

// A late extend is limited only by its key.
void Queue::check_leases(Job& job, const std::vector<Job*>& open, const Response& response) {
  const bool is_new = job.lease->since == response.span.from;
  const auto exceeds = [&](std::int64_t limit, bool by_key) {
    if (limit == 0 || std::ssize(open) <= limit) return false;
    const auto counts = [&](const Job* other) {
      return other->is_held(response.span.to) && !other->may_vanish &&
             other->place->partition == job.place->partition &&
             (!by_key || other->content.key == job.content.key);
    };
    const auto is_certain = [&](const Job* other) {
      return counts(other) && !judge_.is_covered(breach_of(kLeaseHolds, *other));
    };
    return std::ranges::count_if(open, counts) > limit &&
           std::ranges::count_if(open, is_certain) > limit;
  };
  if (is_new && exceeds(settings_.in_flight_max, false))
    broken(kLimitsHold, job, "its partition has too many leases");
  if (!job.content.key.empty() && exceeds(settings_.key_in_flight_max, true))
    broken(kLimitsHold, job, "its key has too many leases");
  if (const std::int64_t left_to_others = settings_.fair ? settings_.in_flight_max / 10 : 0;
      left_to_others > 0 && !job.content.key.empty() &&
      exceeds(settings_.in_flight_max - left_to_others, true))
    broken(kLimitsHold, job, "its key has more than its share of the partition's leases");
}

// An idle key saves up one second's worth of deliveries.
void Queue::check_rate(Job& job, const Response& response) {
  if (settings_.key_rate_max == 0 || job.content.key.empty()) return;
  std::vector<Time>& turns = turns_[{job.content.key, job.place->partition}];
  turns.push_back(response.span.from);
  for (std::size_t i = 0; i < turns.size(); ++i) {
    // Concurrent responses are judged in any order.
    const std::chrono::duration<double> length = judge_.now() - turns[i] + 1s;
    if (static_cast<double>(turns.size() - i) > settings_.key_rate_max * length.count() + 1)
      return broken(
          kLimitsHold, job,
          cat("its key has had ", turns.size() - i, " deliveries since ", show(turns[i])));
  }
}

}  // namespace narad::simtest::swarm
