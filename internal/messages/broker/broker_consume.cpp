// The part of Broker that polls the owners of a topic for a consumer, and waits between polls.
#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "internal/core/model/disks/store_errors.h"
#include "internal/messages/broker/broker.h"
#include "internal/messages/broker/owner_calls.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::broker {
namespace {

using namespace std::chrono_literals;

// An owner that is silent for the first of these times gets the second for its next call.
constexpr Nanos kFirstAskDeadline = 1500ms, kAskDeadline = 5s;
constexpr Nanos kSlowFailure = 1s;  // an owner that fails faster than this is not skipped
constexpr Nanos kProbeInterval = 250ms;
constexpr std::uint64_t kRoundsPerYield = 64;

// An owner that reports a failure of its own has kept no lease.
bool may_have_leased(const Error& error) {
  return !error.has(kNotSent) && error.code() != Errc::unavailable && error.code() != Errc::busy &&
         error.code() != Errc::data_loss;
}

LeaseTerms terms_of(const ConsumeRequest& request) {
  return {request.bytes_max,       request.visibility, request.limits, false, request.attempt, 0,
          request.takes_exhausted, request.fair,       request.holder};
}

std::optional<UnixMillis> oldest_of(const Result<std::vector<LeasedMessage>>& found) {
  if (!found || found.value().empty()) return std::nullopt;
  return found.value().front().record.commit_time;
}

std::uint32_t owned_by(const metastore::TopicRow& row, const std::string& node) {
  return static_cast<std::uint32_t>(
      std::ranges::count(row.assignments, node, &Assignment::owner_node));
}

using PartitionsByOwner = std::map<std::string, std::vector<PartitionId>>;

PartitionsByOwner partitions_by_owner(const Result<metastore::TopicRowPtr>& topic) {
  PartitionsByOwner owned;
  for (std::uint32_t p = 0; topic && p < topic.value()->assignments.size(); ++p)
    owned[topic.value()->assignments[p].owner_node].emplace_back(p);
  return owned;
}

}  // namespace

Task<Result<Broker::Messages>> Broker::consume(ConsumeRequest request) {
  // Registered before the first poll, so that a message that arrives meanwhile is not missed.
  delivery::Waiters::Ticket ticket(env_, partitions_.topic_waiters(request.topic),
                                   request.partition);
  const Nanos began = env_.clock.mono();
  ConsumeCore core(
      {began, began + request.wait, kStoreWaitMax, request.local_only, request.outlasts_outage});
  const auto moment = [this] { return ConsumeCore::Moment{env_.clock.mono(), waits_ended_}; };
  const auto count = [&](ConsumeEnd end) {
    if (on_consume_end_) on_consume_end_(request.topic, end, env_.clock.mono() - began);
  };
  bool attempt_is_new = request.attempt.id == 0;  // or known to hold no lease
  try {
    bool first = true;
    for (std::uint64_t round = 1;; ++round) {
      // A poll can wake its own waiter, and then nothing else in a round need suspend.
      if (round % kRoundsPerYield == 0) co_await yield(env_);
      const bool paused = is_paused(*view(), request.topic);
      if (request.limits != nullptr)
        *request.limits = paused ? static_cast<DeliveryLimits>(DeliveryLimit::paused) : 0;
      if (paused) {
        // No owner is asked to announce its messages meanwhile, since it would do so without end.
        const ConsumeCore::Step step = core.on_paused(moment());
        if (step.kind == ConsumeCore::Step::Kind::end) break;
        (void)co_await ticket.wait(Deadline::after(env_, step.until - env_.clock.mono()));
        ticket.used();
        continue;
      }
      const UnixMillis asked_at = env_.clock.wall_millis();
      Unavailable unavailable;
      Result<Messages> found = Messages();
      if (!attempt_is_new) found = co_await repeat_attempt(request, attempt_is_new);
      if (found.value().empty())
        found = co_await poll(request, ticket, unavailable, std::exchange(first, false));
      if (found && !found.value().empty()) {
        count(ConsumeEnd::hit);
        set_lease_ends(request, asked_at, found.value());
        co_return found;
      }
      ConsumeCore::EmptyPoll empty = describe(request, found, unavailable);
      empty.incomplete = empty.incomplete || !attempt_is_new;
      NARAD_CO_TRY(const ConsumeCore::Step step, core.on_empty_poll(empty, moment()));
      if (step.kind == ConsumeCore::Step::Kind::end) break;
      if (!co_await await_messages(request, ticket, step)) break;
    }
  } catch (...) {
    count(ConsumeEnd::cancelled);
    throw;
  }
  NARAD_CO_TRY(const ConsumeEnd end, core.finish(env_.clock.mono()));
  count(end);
  co_return Messages();
}

ConsumeCore::EmptyPoll Broker::describe(const ConsumeRequest& request,
                                        const Result<Messages>& found,
                                        Unavailable& unavailable) const {
  if (!found) return {.failure = found.error()};
  const Result<void> available = check_available(request, unavailable);
  ConsumeCore::EmptyPoll empty{.store = unavailable.store,
                               .incomplete = unavailable.partitions > 0};
  if (!available) {
    empty.outage = available.error();
    empty.replicated = failovers_.is_replicated(request.topic);
  } else if (request.unavailable != nullptr) {
    *request.unavailable = unavailable.partitions;
  }
  return empty;
}

Task<bool> Broker::await_messages(const ConsumeRequest& request, delivery::Waiters::Ticket& ticket,
                                  ConsumeCore::Step step) {
  NARAD_ASSERT(step.kind != ConsumeCore::Step::Kind::end);
  if (step.kind == ConsumeCore::Step::Kind::await_metadata) {
    (void)co_await wait_to_retry(Deadline::after(env_, step.until - env_.clock.mono()));
    co_return true;
  }
  if (!request.local_only) {
    const Next next = co_await prepare_to_wait(request);
    if (next == Next::give_up && !step.for_fetch) co_return false;
    if (next == Next::poll_again) co_return true;
    if (remote_ != nullptr)
      step = ConsumeCore::with_peers(step, next == Next::wait, env_.clock.mono());
  }
  const bool woken = co_await ticket.wait(Deadline::after(env_, step.until - env_.clock.mono()));
  co_return woken || !step.is_last;
}

void Broker::set_lease_ends(const ConsumeRequest& request, UnixMillis began,
                            Messages& found) const {
  const auto topic = row(request.topic, request.incarnation);
  if (!topic) return;
  const UnixMillis end = began.plus(lease_length(topic.value()->topic, request.visibility).count());
  for (LeasedMessage& message : found) message.lease_ends = end;
}

void Broker::Unavailable::add(std::uint32_t count, const Error& error) {
  if (error.code() == Errc::not_owner || error.code() == Errc::not_found) return;
  partitions += count;
  if (!first) first = error;
  if (is_store_error(error) && !(store && is_store_fetching(*store))) store = error;
}

// Also counts the partitions of dead owners, which were not polled.
Result<void> Broker::check_available(const ConsumeRequest& request,
                                     Unavailable& unavailable) const {
  const auto topic = view()->topics.get(request.topic);
  if (request.partition || !topic) return ok();
  std::uint32_t readable = owned_by(*topic, node_id_);
  if (!request.local_only) {
    readable = static_cast<std::uint32_t>(topic->assignments.size());
    for (const Assignment& a : topic->assignments) {
      if (a.owner_node.empty() || a.owner_node == node_id_ || is_alive(a.owner_node)) continue;
      unavailable.add(1, Error(Errc::owner_down, cat("node ", a.owner_node, " is down")));
    }
  }
  if (!unavailable.first || unavailable.partitions == 0 || unavailable.partitions < readable)
    return ok();
  return unavailable.first->with_code(Errc::unavailable)
      .with_context(cat("no partition of topic ", request.topic, " is available"));
}

Task<Result<Broker::Messages>> Broker::poll(const ConsumeRequest& request,
                                            delivery::Waiters::Ticket& ticket,
                                            Unavailable& unavailable, bool first) {
  NARAD_CO_TRY(check_in_service(request.topic, "consume"));
  if (request.partition) {
    auto found = co_await poll_pinned(request);
    if (found && (!found.value().empty() || ticket.woken_for_its_partition())) ticket.used();
    co_return found;
  }
  if (request.local_only || remote_ == nullptr)
    co_return co_await poll_any(request, ticket, unavailable);
  Messages found;
  try {
    if (auto topic = row(request.topic, request.incarnation);
        topic && topic.value()->topic.fair_rules().fair &&
        co_await poll_by_rank(request, std::move(topic).value(), ticket, first, found)) {
      // An offer may be out of date, and says nothing about errors.
      if (found.empty()) co_return co_await poll_any(request, ticket, unavailable);
      co_return found;
    }
    if (!first) co_return co_await poll_any(request, ticket, unavailable);
    found = co_await poll_in_turn(request);
    const bool skipped_here = !found.empty();
    if (!skipped_here) {
      NARAD_CO_TRY(found, co_await poll_any(request, ticket, unavailable));
    }
    if (!found.empty() && found.size() < request.max)
      co_await fill_up(request, found, skipped_here);
  } catch (...) {
    if (!found.empty()) revoker_.revoke(request.topic, request.incarnation, handles_of(found));
    throw;
  }
  co_return found;
}

// All owners are asked again while one of them fails, because a repeat that finds nothing goes on
// to take other messages.
Task<Broker::Messages> Broker::repeat_attempt(ConsumeRequest request, bool& complete) {
  const auto owners_now = [&] {
    return partitions_by_owner(row(request.topic, request.incarnation));
  };
  request.attempt.repeats = true;
  request.limits = nullptr;
  const std::uint32_t wanted = request.max;
  Messages most;
  for (const Nanos limit = env_.clock.mono() + AttemptOutages::kWait;;) {
    const PartitionsByOwner owners = owners_now();
    attempt_outages_.of(*view(), request.incarnation).keep_only(owners);
    Messages found;
    Nanos until{0};
    complete = !owners.empty();
    for (const auto& entry : owners) {
      const std::string& owner = entry.first;
      request.max = wanted - static_cast<std::uint32_t>(found.size());
      Result<Messages> part = Error(Errc::owner_down, "");
      if (owner == node_id_) {
        part = co_await local_.consume(request.topic, request.incarnation, std::nullopt,
                                       request.max, nullptr, terms_of(request));
      } else if (remote_ != nullptr && answers_soon(owner)) {
        part = co_await consume_at(owner, request);
      }
      AttemptOutages& outages = attempt_outages_.of(*view(), request.incarnation);
      if (!part) {
        complete = false;
        until = std::max(until, outages.failed(owner, env_.clock.mono()));
        continue;
      }
      outages.answered(owner);
      std::ranges::move(part.value(), std::back_inserter(found));
      if (found.size() >= wanted) co_return found;
    }
    const bool have_changed = owners != owners_now();
    if (owners.empty() || (complete && !have_changed)) co_return found;
    if (found.size() >= most.size()) most = std::move(found);
    const Nanos left = (have_changed ? limit : std::min(until, limit)) - env_.clock.mono();
    if (!co_await wait_to_retry(Deadline::after(env_, std::max(left, Nanos(0))))) co_return most;
  }
}

Task<Result<Broker::Messages>> Broker::poll_here(const ConsumeRequest& request,
                                                 std::uint32_t* failed) {
  auto here = co_await local_.consume(request.topic, request.incarnation, std::nullopt, request.max,
                                      failed, terms_of(request));
  if (remote_ != nullptr) turns_of(request).on_local(oldest_of(here));
  co_return here;
}

// Polls this node's partitions, and the other owners if those have nothing.
Task<Result<Broker::Messages>> Broker::poll_any(const ConsumeRequest& request,
                                                delivery::Waiters::Ticket& ticket,
                                                Unavailable& unavailable) {
  std::uint32_t failed = 0;
  auto here = co_await poll_here(request, &failed);
  const auto found_here = [&here] { return here && !here.value().empty(); };
  if (!request.local_only && !found_here()) {
    bool all_answered = true;
    Messages there =
        co_await poll_remote_owners(request, ticket.notified_by(), all_answered, unavailable);
    // If no node has messages, the wake-up need not be passed on to other waiters.
    if (!there.empty() || (here && all_answered)) ticket.used();
    if (!there.empty()) co_return there;
    // The last poll must not miss messages that arrived here while other nodes were polled.
    if (ticket.woken()) {
      failed = 0;
      here = co_await poll_here(request, &failed);
    }
  }
  if (found_here()) ticket.used();
  if (here || failed == 0) co_return here;
  unavailable.add(failed, here.error());
  co_return Messages();
}

Task<Result<Broker::Messages>> Broker::poll_pinned(const ConsumeRequest& request) {
  Deadline until = retry_deadline();
  for (bool first = true;; first = false) {
    auto found = co_await poll_owner(request);
    // The wait for a hung owner may have used up the time for retries.
    if (first && failovers_.is_replicated(request.topic)) until = retry_deadline();
    if (!found.elsewhere || request.local_only || !co_await wait_to_retry(until)) {
      co_return std::move(found.result);
    }
  }
}

Task<Broker::Routed<Broker::Messages>> Broker::poll_owner(const ConsumeRequest& request) {
  using Answer = Routed<Messages>;
  auto topic = row(request.topic, request.incarnation);
  if (!topic) co_return Answer{topic.error()};
  NARAD_ASSERT(request.partition.has_value());
  auto owner = owner_of(*topic.value(), *request.partition);
  if (!owner) co_return Answer{owner.error()};
  Result<Messages> found = Messages{};
  if (owner.value() == node_id_ || request.local_only) {
    found = co_await local_.consume(request.topic, request.incarnation, request.partition,
                                    request.max, nullptr, terms_of(request));
  } else {
    if (overdue_.contains(owner.value())) co_await await_overdue(owner.value(), kSlowFailure);
    found = co_await consume_at(owner.value(), request);
  }
  co_return routed(*topic.value(), std::move(found));
}

// Polls the other owners in turn, starting with `first`, until one has messages. An owner that does
// not respond does not block the messages of the others.
Task<Broker::Messages> Broker::poll_remote_owners(const ConsumeRequest& request, std::string first,
                                                  bool& all_answered, Unavailable& unavailable) {
  auto topic = row(request.topic, request.incarnation);
  if (!topic) co_return Messages{};
  std::vector<std::string> owners = owners_elsewhere(*topic.value());
  if (owners.empty()) co_return Messages{};
  const auto told = std::find(owners.begin(), owners.end(), first);
  const std::size_t begin = told != owners.end() ? static_cast<std::size_t>(told - owners.begin())
                                                 : turns_of(request).next_to_poll;
  for (std::size_t i = 0; i < owners.size(); ++i) {
    const std::string& owner = owners[(begin + i) % owners.size()];
    if (unresponsive_.contains(owner)) {
      all_answered = false;
      unavailable.add(owned_by(*topic.value(), owner),
                      Error(Errc::unreachable, cat("node ", owner, " is not responding")));
      continue;
    }
    turns_of(request).next_to_poll = (begin + i + 1) % owners.size();
    if (overdue_.contains(owner)) co_await await_overdue(owner, kSlowFailure);
    std::uint32_t failed = 0;
    auto part = co_await ask_owner(owner, request, &failed);
    if (part && !part.value().empty()) co_return std::move(part.value());
    if (!part) unavailable.add(failed > 0 ? failed : owned_by(*topic.value(), owner), part.error());
    all_answered = all_answered && part;
  }
  co_return Messages{};
}

Task<Result<Broker::Messages>> Broker::consume_at(std::string owner, const ConsumeRequest& request,
                                                  std::uint32_t* failed, wire::OwnerState* state) {
  if (revoker_.awaits(request.topic, request.incarnation, owner)) {
    NARAD_CO_TRY(co_await revoker_.wait_for(request.topic, request.incarnation, request.partition,
                                            owner, Deadline::after(env_, kSlowFailure)));
  }
  const bool was_slow = slow_owners_.contains(owner);
  Result<Messages> found = co_await call_owner(owner, request, failed, state);
  if (found || was_slow || !slow_owners_.contains(owner)) co_return found;
  // A request that has partitions of this node to fall back on does not wait again.
  const auto topic = row(request.topic, request.incarnation);
  if (!topic || (!request.partition && owned_by(*topic.value(), node_id_) > 0)) co_return found;
  co_return co_await consume_at(std::move(owner), request, failed, state);
}

Task<void> Broker::revoke(std::string topic, Incarnation incarnation,
                          std::vector<ReceiptHandle> handles) {
  turns_.of(*view(), incarnation).fair.on_cut(handles.size());
  revoker_.revoke(topic, incarnation, handles);
  const Deadline deadline = Deadline::after(env_, kSlowFailure);
  const auto found = row(topic, incarnation);
  for (const ReceiptHandle& handle : handles) {
    const auto owner = found ? owner_of(*found.value(), handle.partition) : found.error();
    if (!owner) continue;
    (void)co_await revoker_.wait_for(topic, incarnation, handle.partition, owner.value(), deadline);
  }
}

Task<Result<Broker::Messages>> Broker::call_owner(const std::string& owner,
                                                  const ConsumeRequest& request,
                                                  std::uint32_t* failed, wire::OwnerState* state) {
  const std::uint64_t id = revoker_.next_call();
  wire::ConsumeCall call{request.topic,
                         request.incarnation,
                         request.partition,
                         request.max,
                         std::min(answer_bytes_max(request.bytes_max), answer_sizes_.limit(owner)),
                         request.visibility,
                         request.attempt,
                         id,
                         request.takes_exhausted,
                         request.fair,
                         request.fair == FairTerms::probe() ? nullptr : request.holder};
  if (request.attempt.repeats)
    call.owned = partitions_by_owner(row(request.topic, request.incarnation))[owner];
  const Nanos began = env_.clock.mono();
  const RaftIndex applied = view()->applied;
  const bool is_brief = !slow_owners_.contains(owner);
  auto asked = remote_->consume(owner, std::move(call), is_brief ? kFirstAskDeadline : kAskDeadline,
                                failed, request.limits, state);
  Result<Messages> found = Messages();
  try {
    found = co_await failovers_.while_owner(std::move(asked), owner, request.topic,
                                            request.partition, Errc::not_owner);
  } catch (...) {
    revoker_.revoke_call(request, owner, id, applied);
    throw;
  }
  const Nanos took = env_.clock.mono() - began;
  // The owner gives up a moment before this node does.
  if (took >= kFirstAskDeadline - 10ms) {
    slow_owners_.insert(owner);
  } else if (found) {
    slow_owners_.erase(owner);
  }
  if (!found) {
    if (may_have_leased(found.error())) revoker_.revoke_call(request, owner, id, applied);
    co_return found;
  }
  std::uint64_t bytes = 0;
  for (const LeasedMessage& message : found.value()) bytes += message.record.bytes();
  answer_sizes_.on_answer(owner, bytes, took);
  co_return found;
}

Task<Result<Broker::Messages>> Broker::ask_owner(std::string owner, const ConsumeRequest& request,
                                                 std::uint32_t* failed) {
  const Nanos began = env_.clock.mono();
  wire::OwnerState state;
  auto part = co_await consume_at(owner, request, failed, &state);
  const Nanos now = env_.clock.mono();
  const bool full = part && !rest_of(request, part.value());
  const OwnerTurns::Answer answer{oldest_of(part), full, state.attended, part ? now - began : 0ns,
                                  state.offer.value_or(FairOffer())};
  if (request.fair == FairTerms::probe()) {
    turns_of(request).on_probed(owner, answer, now);
  } else {
    turns_of(request).on_answer(owner, answer, now, env_.clock.wall_millis());
  }
  if (part) {
    const metastore::ViewPtr current = view();
    // The leases of an ordered topic go with their partition.
    const metastore::TopicRow* topic = current->topics.find(request.topic);
    if (topic == nullptr || topic->topic.ordering.ordered) co_return part;
    for (const LeasedMessage& message : part.value())
      lessors_.note(*current, {request.topic, message.handle.partition}, owner);
  } else if (part.error().code() == Errc::unreachable && now - began >= kSlowFailure &&
             !tasks_.stopping() && unresponsive_.insert(owner).second) {
    tasks_.spawn("listen for an owner", probe_owner(owner));
  }
  co_return part;
}

// Probes the owner with an empty wake call, which uses the consume lane but takes no lease.
Task<void> Broker::probe_owner(std::string owner) {
  while (is_alive(owner)) {
    wire::WakeCall nothing;
    const auto answer = co_await remote_->ask(owner, rpc::kWake, std::move(nothing));
    if (answer || answer.error().code() != Errc::unreachable) break;
    co_await sleep_for(env_, kProbeInterval);
  }
  unresponsive_.erase(owner);
}

Task<Broker::Next> Broker::prepare_to_wait(const ConsumeRequest& request) {
  auto topic = row(request.topic, request.incarnation);
  if (!topic) co_return Next::poll_again;  // the poll reports the error
  std::vector<std::string> owners;
  if (request.partition) {
    auto owner = owner_of(*topic.value(), *request.partition);
    if (!owner) co_return Next::poll_again;
    if (owner.value() != node_id_) owners.push_back(std::move(owner.value()));
  } else {
    owners = owners_elsewhere(*topic.value());
    const auto& rows = topic.value()->assignments;
    const bool may_come = std::any_of(rows.begin(), rows.end(), [&](const Assignment& a) {
      return a.owner_node == node_id_ || is_alive(a.owner_node);
    });
    if (!may_come) co_return Next::give_up;  // no live owner could deliver a message
  }
  Next next = Next::wait;
  for (std::string& owner : owners) {
    LongPollNotifier::Cover cover = LongPollNotifier::Cover::none;
    if (!unresponsive_.contains(owner))
      cover = co_await notifier_->cover(std::move(owner), request.topic);
    if (cover == LongPollNotifier::Cover::fresh) next = Next::poll_again;
    if (cover == LongPollNotifier::Cover::none && next == Next::wait) next = Next::wait_briefly;
  }
  co_return next;
}

}  // namespace narad::broker
