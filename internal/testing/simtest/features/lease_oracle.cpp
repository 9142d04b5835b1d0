#include "internal/testing/simtest/features/lease_oracle.h"

#include <algorithm>
#include <span>

namespace narad::simtest {

void LeaseOracle::fail(Nanos now, const std::string& why) {
  if (violation_.empty()) violation_ = cat("at ", format_duration(now), ", ", why);
}

std::string LeaseOracle::describe(const Received& what) {
  const auto& [log, offset] = what.place;
  return cat("message ", what.message, " at ", topic_of(log.ordered), "/", log.partition,
             " offset ", offset);
}

std::string LeaseOracle::describe(const Lease& lease) {
  return cat("the lease of ", describe(lease.what), " (received at ",
             format_duration(lease.terms.front().answered), ", last confirmed at ",
             format_duration(lease.terms.back().answered),
             lease.ended ? cat(", ended at ", format_duration(lease.ended->answered)) : "", ")");
}

// ---- faults, and what they excuse --------------------------------------------------------------

void LeaseOracle::outage(Nanos now, bool faulty) {
  if (outages_.empty() || outages_.back().faulty != faulty || now > calm_since() + 2 * kTick)
    outages_.push_back({now, now, faulty});
  outages_.back().to = now;
}

void LeaseOracle::owner_lost(Log log, Nanos now, bool only_stalled) {
  outage(now, true);
  std::map<Nanos, Nanos>& losses = losses_[log];
  const auto known = losses.lower_bound(outages_.back().from);
  const Nanos replaced_at = known != losses.end() ? known->first : now;
  losses.erase(known, losses.end());
  losses[only_stalled ? replaced_at : outages_.back().from] = now + kTick;
}

// One node writes a time and another reads it, so the error counts twice.
void LeaseOracle::clock_error(Nanos error) { clock_slack_ = std::max(clock_slack_, 2 * error); }

bool LeaseOracle::lost_since(Log log, Nanos since) const {
  return losses_.contains(log) && losses_.at(log).rbegin()->second >= since;
}

// Whether the node that serves a request from `asked` may not know what `fact` confirmed. Either it
// was not stored before a fault, or one of the two calls went to a deposed owner.
bool LeaseOracle::may_miss(Log log, Call fact, Nanos asked) const {
  if (log.ordered || !losses_.contains(log)) return false;
  return std::ranges::any_of(losses_.at(log), [&](const auto& loss) {
    return fact.answered + kStoredWithin > loss.first && std::min(fact.asked, asked) <= loss.second;
  });
}

// Whether the lease must last for all of `call`, unless its worker ends it.
bool LeaseOracle::is_live(const Lease& lease, Call call) const {
  if (messages_[lease.what.message].delete_sent()) return false;
  const Log log = lease.what.place.first;
  const Nanos length = kLength - (log.ordered ? kTick : clock_slack_);
  return std::ranges::any_of(lease.terms, [&](Call term) {
    return call.answered < term.asked + length && !may_miss(log, term, call.asked);
  });
}

// Returns when a lease or a delay must be over. A fault may start it again: its request may arrive
// late, and a crash restarts an ordered lease.
Nanos LeaseOracle::latest_end(Nanos from, Nanos length) const {
  Nanos end = from + length + clock_slack_;
  for (const Span& outage : outages_) {
    if (outage.to < from || outage.from > end + kStoredWithin) continue;
    end = std::max(end + outage.to - std::max(from, outage.from),
                   outage.to + (outage.faulty ? Nanos(kLength) : kResumedMin));
  }
  return end;
}

// ---- what clients do ---------------------------------------------------------------------------

std::size_t LeaseOracle::sending(Log log, std::string key, Nanos now, Nanos delay) {
  if (log.ordered) keys_[key].push_back(messages_.size());
  messages_.push_back({log, std::move(key), now, delay});
  return messages_.size() - 1;
}

void LeaseOracle::committed(std::size_t message, Nanos now) {
  messages_.at(message).committed_at = now;
}

void LeaseOracle::changing(std::size_t message, std::optional<Nanos> delay, Nanos now) {
  messages_.at(message).change_sent_at = now;
  messages_.at(message).new_delay = delay;
}

void LeaseOracle::changed(std::size_t message, Place place, Call call) {
  messages_.at(message).change.emplace(place, call);
}

std::string LeaseOracle::why_not_free(const Received& what, Call call) const {
  const Tracked& message = messages_.at(what.message);
  const Log log = what.place.first;
  for (const std::size_t number : message.leases) {
    const Lease& lease = leases_[number];
    if (lease.what.place != what.place) continue;
    if (lease.endings == 0 && is_live(lease, call)) return cat("during ", describe(lease));
    if (lease.ended && lease.confirmed && lease.ending == SettleMode::ack &&
        lease.ended->answered < call.asked && (log.ordered || !lost_since(log, lease.ended->asked)))
      return cat("after the ack of ", describe(lease));
  }
  if (!message.change) return {};
  const auto& [place, change] = *message.change;
  // A change is stored before it is confirmed, so only an owner that was deposed then can miss it.
  if (change.answered >= call.asked ||
      may_miss(log, {call.asked, change.answered - kStoredWithin}, call.asked))
    return {};
  if (!message.new_delay) return cat("after its deletion at ", format_duration(change.answered));
  const Nanos due = change.asked + *message.new_delay;
  if (place != what.place || call.answered + clock_slack_ >= due) return {};
  return cat("although it was rescheduled at ", format_duration(change.answered), " for ",
             format_duration(due));
}

std::string LeaseOracle::why_not_its_turn(const std::vector<Received>& batch, std::size_t index,
                                          Call call) const {
  const Tracked& message = messages_[batch[index].message];
  if (!message.log.ordered) return {};
  for (const std::size_t number : keys_.at(message.key)) {
    const Tracked& other = messages_[number];
    for (const std::size_t lease : other.leases) {
      if (leases_[lease].endings == 0 && is_live(leases_[lease], call))
        return cat("while its key is held by ", describe(leases_[lease]));
    }
    if (other.committed_at && *other.committed_at < message.sent_at && !other.may_be_settled() &&
        std::ranges::count(std::span(batch).first(index), number, &Received::message) == 0)
      return cat("before message ", number, " of its key was settled");
  }
  return {};
}

std::string LeaseOracle::why_miscounted(const Received& what) const {
  const Tracked& message = messages_[what.message];
  // A lease may run out, and count, while a long fault holds up its revocation.
  const auto outlasts_lease = [&](const Span& outage) {
    return outage.faulty && outage.to >= message.sent_at && outage.to - outage.from >= kLength;
  };
  if (forwarder_lost_at_ >= message.sent_at || lost_since(what.place.first, message.sent_at) ||
      std::ranges::any_of(outages_, outlasts_lease))
    return {};
  std::uint32_t receives = 1, least = 1, most = 1;
  for (const std::size_t number : message.leases) {
    const Lease& lease = leases_[number];
    if (lease.what.place != what.place) continue;
    ++receives;
    const bool released = lease.ending == SettleMode::release;
    least = lease.what.deliveries + (released || lease.behind ? 0 : 1);
    most = lease.what.deliveries + (released && lease.confirmed ? 0 : 1);
  }
  if (what.deliveries + what.uncounted == receives && least <= what.deliveries &&
      what.deliveries <= most)
    return {};
  return cat("with ", what.deliveries, " deliveries and ", what.uncounted,
             " uncounted receives, but workers saw ", receives, " receives, of which ", least,
             " to ", most, " count; it was sent at ", format_duration(message.sent_at));
}

std::size_t LeaseOracle::received(const std::vector<Received>& batch, Call call) {
  for (std::size_t i = 0; i < batch.size(); ++i) {
    std::string why = why_not_free(batch[i], call);
    if (why.empty()) why = why_not_its_turn(batch, i, call);
    if (why.empty()) why = why_miscounted(batch[i]);
    if (why.empty()) continue;
    fail(call.answered, cat("a consume from ", format_duration(call.asked), " got ",
                            describe(batch[i]), " ", why));
  }
  std::map<std::string, int> of_key;
  for (const Received& what : batch) {
    Tracked& message = messages_[what.message];
    message.leases.push_back(leases_.size());
    const bool behind = of_key[message.key]++ > 0 && message.log.ordered;
    leases_.push_back({what, behind, {call}, call.answered});
  }
  return leases_.size() - batch.size();
}

void LeaseOracle::settling(std::size_t lease, SettleMode mode, Nanos now) {
  Lease& held = leases_.at(lease);
  if (mode == SettleMode::extend) {
    held.renewed_at = now;
    return;
  }
  ++held.endings;
  held.ending = mode;
  messages_[held.what.message].ack_sent |= mode == SettleMode::ack;
}

void LeaseOracle::settled(std::size_t lease, SettleMode mode, Reply reply, Call call) {
  Lease& held = leases_.at(lease);
  const Nanos failing_since = std::exchange(held.failing_since, {}).value_or(call.asked);
  if (reply == Reply::unknown) {
    held.failing_since = failing_since;
    if (call.asked > std::max(failing_since, calm_since()) + kReadyWithin)
      fail(call.answered,
           cat(describe(held), " cannot be settled since ", format_duration(failing_since)));
  } else if (reply == Reply::done && mode == SettleMode::extend) {
    held.terms.push_back(call);
    held.renewed_at = call.answered;
  } else {
    // An earlier attempt may have ended the lease.
    if (reply == Reply::gone && held.endings <= 1 && is_live(held, call))
      fail(call.answered,
           cat(describe(held), " was refused to a request from ", format_duration(call.asked)));
    held.ended = call;
    held.confirmed = reply == Reply::done;
  }
}

// ---- progress ----------------------------------------------------------------------------------

// Returns until when a delay, a change or a worker may keep the message, and so its ordered key.
Nanos LeaseOracle::busy_until(const Tracked& message) const {
  Nanos until{0};
  if (message.delay > Nanos(0))
    until = latest_end(message.committed_at.value_or(message.sent_at), message.delay);
  if (message.change_sent_at) {
    const Nanos at = message.change ? message.change->second.answered : *message.change_sent_at;
    until = std::max(until, latest_end(at, message.new_delay.value_or(Nanos(0))));
  }
  for (const std::size_t number : message.leases) {
    const Lease& lease = leases_[number];
    const Nanos end = latest_end(lease.renewed_at, kLength);
    const bool over =
        lease.ended && !may_miss(lease.what.place.first, *lease.ended, lease.ended->asked);
    until = std::max(until, over ? lease.ended->answered : end);
  }
  if (forwarder_lost_at_ && *forwarder_lost_at_ >= message.sent_at)
    until = std::max(until, latest_end(*forwarder_lost_at_, kLength));
  return until;
}

bool LeaseOracle::check_progress(Nanos now) {
  bool all_settled = true;
  for (std::size_t number = 0; number < messages_.size(); ++number) {
    const Tracked& message = messages_[number];
    if (!message.committed_at || message.may_be_settled()) continue;
    all_settled = false;
    Nanos ready = std::max({*message.committed_at, calm_since(), busy_until(message)});
    if (message.log.ordered) {
      for (const std::size_t other : keys_.at(message.key))
        ready = std::max(ready, busy_until(messages_[other]));
    }
    if (now <= ready + kReadyWithin) continue;
    fail(now,
         cat("message ", number, " of ", topic_of(message.log.ordered), "/", message.log.partition,
             " with key ", message.key, ", sent at ", format_duration(message.sent_at),
             ", should be ready since ", format_duration(ready), ", but no worker has got it",
             message.leases.empty() ? "" : " after " + describe(leases_[message.leases.back()])));
  }
  return all_settled;
}

}  // namespace narad::simtest
