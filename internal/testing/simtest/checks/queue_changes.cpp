// Queue: the responses to produces, settlements and the operator's changes.
#include <algorithm>
#include <set>

#include "internal/testing/simtest/checks/queue.h"
#include "pkg/base/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

namespace {

std::string describe(const Settlement& how) {
  return cat(how.late ? "a late " : "a ", how.mode, how.length ? " for " + show(*how.length) : "");
}

// Whether the response is from a node that is cut off, and has been replaced as the partition's
// owner.
bool is_from_replaced_owner(const Response& response, const std::string& topic, Place place,
                            const std::vector<Incident>& incidents) {
  return std::ranges::any_of(incidents, [&](const Incident& fault) {
    const auto owned = fault.owned_until.find({topic, static_cast<unsigned>(place.partition)});
    return fault.cause == kSilence && fault.nodes == std::set{response.via} &&
           owned != fault.owned_until.end() && owned->second + 500ms < response.span.to &&
           response.span.to < fault.span.to;
  });
}

}  // namespace

void Queue::accepted(const Content& content, const Response& response) {
  check_delay_fits(content);
  Job& job = store(content, response.span.plus(content.delay),
                   {{Moment::Of::produce, response.span, response.via}}, "accepted");
  job.rank = ++last_rank_;
  originals_.push_back(job);
  if (child_ != nullptr) copy_to_child(job, response.span);
}

// The copies from a parent are not ordered with it.
void Queue::salvaged(Job& job, const Response& response) {
  store(job.content, response.span, {{Moment::Of::produce, response.span, response.via}},
        "salvaged");
  job.is_salvaged = true;
  if (parent_ == nullptr) job.rank = ++last_rank_;
  judge_.reach.hit("seen: a salvaged message");
}

void Queue::maybe_accepted(const Content& content) {
  lose_track(content.number, false);
  if (child_ != nullptr) child_->lose_track(content.number, false);
}

void Queue::settled(Job& job, const Settlement& how, const Response& response) {
  record(job, describe(how), response);
  job.has_reason |= !job.lease->sqs && (how.mode == "nack" || how.mode == "reject");
  const bool has_lapsed = !job.is_held(response.span.to), is_ack = how.mode == "ack";
  // SQS confirms the delete of a message that has become a dead letter.
  const bool is_unknown =
      response.status == 410
          ? job.may_vanish || (response.unsure && (has_lapsed || how.mode == "extend"))
          : job.lease->sqs && has_lapsed && (may_die(job) || job.may_vanish);
  if (response.status != 204 && response.status != 410) {
    broken(kTrueResponse, job, response.text);
  } else if (response.status == 410 && !has_lapsed &&
             response.text.find("already_acked") == std::string::npos &&
             is_from_replaced_owner(response, name_, *job.place, judge_.incidents)) {
    broken(kTrueResponse, job, "a replaced owner refuses a running lease: " + response.text);
  } else if (is_unknown) {
    lose_track(job.content.number, !is_ack && !job.may_vanish);
  } else if (response.status == 204 || response.unsure) {
    if (response.status == 204 && !how.late) note_held_lease(job);
    if (response.status == 204 && !is_ack && how.mode != "extend")
      job.given_back_at = response.span.from;
    apply(job, how, response);
  } else if (!has_lapsed) {
    broken(kLeaseHolds, job, response.text);
  } else if (how.late && is_ack && !settings_.ordered && !may_die(job)) {
    broken(kLeaseHolds, job, "a late ack is refused: " + response.text);
  } else {
    ran_out(job);
  }
}

void Queue::note_held_lease(const Job& job) {
  const std::pair partition(name_, static_cast<unsigned>(job.place->partition));
  for (const Incident& fault : judge_.incidents) {
    if (fault.span.from < job.lease->since || !fault.owned_until.contains(partition) ||
        fault.cause == kHarmless)
      continue;
    judge_.reach.hit(cat(settings_.ordered ? "seen: an ordered lease" : "seen: a lease",
                         " that outlasts ",
                         (fault.cause & kNodeFailure) != 0 ? "a failure" : "a stop"));
  }
}

void Queue::apply(Job& job, const Settlement& how, const Response& response) {
  const bool has_lapsed = !job.is_held(response.span.to);
  if (how.mode == "ack") {
    job.ending = Ending::acked;
  } else if (how.mode == "extend") {
    // A lease that has not ended may be above a limit that was lowered meanwhile.
    const bool had_ended =
        job.lease->ends.to < response.span.from && !judge_.has_incident_in(job.lease->ends);
    const Span asked = response.span.plus(how.length.value_or(settings_.visibility));
    const Span before = how.length ? asked : job.lease->ends;
    job.lease->ends = {std::max(asked.from, before.from), std::max(asked.to, before.to)};
    job.lease->was_revived |=
        has_lapsed || (how.late && judge_.has_failure_in({job.lease->since, judge_.now()}));
    if (had_ended || (has_lapsed && changed_at_ < job.lease->since))
      check_leases(job, open(), response);
  } else if (how.mode == "nack" && job.lease->sqs) {  // a visibility of 0, which has no backoff
    if (has_lapsed) job.moments.push_back({Moment::Of::lapse, {job.lease->since, judge_.now()}});
    count_failure(job, response.span, std::nullopt);
    job.due.from = 0s;
  } else if (how.mode == "nack") {
    count_failure(job, response.span, how.length);
  } else {
    job.rejected = how.mode == "reject";
    job.failures_max += job.rejected ? 1 : 0;
    end_lease(job, response.span.plus(how.length.value_or(0s)));
  }
}

void Queue::settled_with_old_handle(Job& job, const Settlement& how, const Response& response) {
  record(job, describe(how) + " with an old handle", response);
  if (!how.late) {
    if (response.status != 410) broken(kSettlementHolds, job, "an ended lease still works");
  } else if (response.status == 204) {
    job.ending = Ending::acked;
  } else if (response.unsure) {
    lose_track(job.content.number, false);
  } else {
    broken(kLeaseHolds, job, "a late ack is refused: " + response.text);
  }
}

// On its last delivery, a lease that no client has seen makes a job a dead letter.
Promise Queue::promise_of_refusal(const Job& job, const Response& response) const {
  const bool has_one_left =
      settings_.deliveries_max > 0 && job.failures_max + 1 >= settings_.deliveries_max;
  return response.status == 404 && has_one_left && !is_expiring(job) ? kNoFailureAdded
                                                                     : kTrueResponse;
}

void Queue::deleted(Job& job, const Response& response) {
  record(job, "a delete", response);
  if (response.status != 204 && !response.unsure)
    return broken(promise_of_refusal(job, response), job, response.text);
  job.ending = response.status == 204 ? Ending::removed : Ending::acked;
}

// A refusal changes nothing.
void Queue::rescheduled(Job& job, Time delay, bool force, const Response& response) {
  record(job, cat(force ? "a forced" : "a", " reschedule by ", show(delay)), response);
  const bool is_refused = job.lease && !force;
  const bool is_exhausted =
      settings_.deliveries_max > 0 && job.failures_max >= settings_.deliveries_max;
  if (response.status == 204 && is_refused) return broken(kLeaseHolds, job, "it was rescheduled");
  if (response.status == 204) return end_lease(job, response.span.plus(delay));
  if (response.text.find("retention deletes") != std::string::npos && !is_expiring(job))
    return broken(kWaitHolds, job, response.text);
  if (response.status != 409) return broken(promise_of_refusal(job, response), job, response.text);
  // A consume that has stopped waiting for a node may still be giving its leases back.
  const bool may_be_revoking = std::ranges::any_of(consumes_, [&](const Moment& consume) {
    return last_call_of(consume) > response.span.from - 1s;
  });
  if (!is_refused && !is_exhausted && !may_be_revoking) broken(kNoUnknownLease, job, response.text);
}

void Queue::purged(const Response& response) {
  for (Job* job : open()) {
    record(*job, "a purge", response);
    job->ending = Ending::removed;
  }
  for (auto& [number, owed] : strays_->owed) owed = false;
}

std::int64_t Queue::redriven(const std::vector<std::size_t>& chosen, bool is_whole,
                             const std::vector<Sighting>& left, Span span) {
  std::set<std::size_t> stayed;
  for (const Sighting& seen : left) stayed.insert(seen.number);
  const Moment copied{Moment::Of::copy, span};
  const std::uint64_t rank = ++source_->last_rank_;
  std::int64_t moved = 0;
  for (Job* job : open()) {
    const std::size_t number = job->content.number;
    const bool is_chosen = std::ranges::count(chosen, number) > 0;
    const unsigned allowed = states(*job, span);
    if (stayed.contains(number) && judge_.has_failure_in(span)) {
      lose_track(number, true);  // its copy may be in the source too
    } else if (stayed.contains(number)) {
      if (is_whole && is_chosen && allowed == kReady && !settings_.ordered)
        broken(kProgress, *job, "a redrive has left it behind");
    } else if (job->may_vanish) {
      lose_track(number, false);
    } else if (!is_chosen || (allowed & kReady) == 0) {
      broken(!is_chosen   ? kNotLost
             : job->lease ? kLeaseHolds
                          : kWaitHolds,
             *job, "a redrive has taken it");
    } else {
      job->ending = Ending::moved;
      job->moments.push_back({Moment::Of::change, span});
      job->note(span.to, "redriven");
      // A duplicate from its first way into the source would pass for the redriven message.
      std::vector<Moment> origin{copied};
      for (const Moment& moment : source_->jobs_.at(number).moments) {
        if (moment.of == Moment::Of::produce || moment.of == Moment::Of::copy)
          origin.push_back(moment);
      }
      auto former = std::make_shared<const Job>(source_->jobs_.at(number));
      Job& back = source_->store(job->content, {}, std::move(origin), "redriven");
      back.former = std::move(former);
      back.rank = rank;
      ++moved;
    }
  }
  judge_.reach.hit("seen: a redriven message", static_cast<std::uint64_t>(moved));
  return moved;
}

}  // namespace narad::simtest::swarm
