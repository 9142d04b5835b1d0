// The part of Broker that asks other owners although this node has messages: to give them their
// turns, and to fill up a batch. Neither may keep a consumer waiting for an owner that hangs.
#include <algorithm>
#include <iterator>
#include <utility>

#include "internal/messages/broker/broker.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/assert.h"

namespace narad::broker {

// A call that may outlive the consume that has made it.
struct Broker::BriefCall {
  explicit BriefCall(Env& env) : ended(env) {}
  std::optional<Messages> found;
  bool abandoned = false;
  Event ended;
};

std::optional<ConsumeRequest> Broker::rest_of(const ConsumeRequest& request,
                                              const Messages& found) {
  const std::uint64_t bytes_max = answer_bytes_max(request.bytes_max);
  std::uint64_t bytes = 0;
  for (const LeasedMessage& message : found) bytes += message.record.bytes();
  if (found.size() >= request.max || bytes >= bytes_max) return std::nullopt;
  ConsumeRequest rest = request;
  rest.max -= static_cast<std::uint32_t>(found.size());
  if (!found.empty()) rest.bytes_max = bytes_max - bytes;
  rest.unavailable = nullptr;
  rest.limits = nullptr;
  return rest;
}

bool Broker::answers_soon(const std::string& owner) const {
  return !unresponsive_.contains(owner) && !overdue_.contains(owner) && is_alive(owner);
}

Task<Broker::Messages> Broker::poll_in_turn(const ConsumeRequest& request) {
  const OwnerTurns::Usable usable = [this](const std::string& owner) {
    return answers_soon(owner);
  };
  while (const auto topic = row(request.topic, request.incarnation)) {
    OwnerTurns& turns = turns_of(request);
    const auto owner =
        turns.take_turn(topic.value()->assignments, node_id_, env_.clock.mono(), usable);
    if (!owner) break;
    Messages found = co_await ask_briefly(*owner, rest_of(request, {}).value_or(request),
                                          {turns.patience(*owner)});
    if (!found.empty()) co_return found;
  }
  co_return Messages();
}

Task<void> Broker::probe_owners(const ConsumeRequest& request, std::vector<std::string> owners) {
  ConsumeRequest probe = rest_of(request, {}).value_or(request);
  probe.max = 1;
  probe.fair = FairTerms::probe();
  ConcurrentTasks calls(env_);
  for (const std::string& owner : owners)
    calls.add(ask_briefly(owner, probe, {turns_of(request).probe_patience(owner)}));
  co_await calls.run();
}

Task<bool> Broker::poll_by_rank(const ConsumeRequest& request, metastore::TopicRowPtr topic,
                                delivery::Waiters::Ticket& ticket, bool first, Messages& found) {
  std::vector<std::string> owners = owners_elsewhere(*topic);
  std::erase_if(owners, [this](const std::string& owner) { return !answers_soon(owner); });
  if (owners.empty()) co_return false;
  LocalBroker::Offers here = local_.offers_of(*topic);
  if (!here.unprepared.empty()) {
    co_await local_.prepare_offers(topic, std::move(here.unprepared));
    here = local_.offers_of(*topic);
  }
  if (auto due =
          turns_of(request).take_probes(owners, here.best.has_tenants, env_.clock.mono(), !first);
      !due.empty()) {
    co_await probe_owners(request, std::move(due));
    here = local_.offers_of(*topic);
  }
  if (!here.best.has_tenants && !turns_of(request).knows_tenants(owners)) co_return false;

  // A source is its node's first partition. This node is the last of them.
  const auto id_of = [&topic](const std::string& node) {
    const auto owned = std::ranges::find(topic->assignments, node, &Assignment::owner_node);
    return static_cast<std::uint32_t>(owned - topic->assignments.begin());
  };
  std::vector<FairTurns::Source> sources;
  for (const std::string& owner : owners)
    sources.push_back(turns_of(request).source_of(owner, id_of(owner)));
  sources.push_back({id_of(node_id_), here.best});
  // A slow owner keeps its turn, and the batch ends short. Others would fill it with worse ranks.
  Deadline until = Deadline::after(env_, OwnerTurns::kRankedFillTime);
  for (std::size_t calls = 0; calls < 3 * (sources.size() + kLastPriority); ++calls) {
    if (!found.empty() && until.passed(env_)) break;
    std::optional<ConsumeRequest> rest = rest_of(request, found);
    if (!rest) break;
    const auto turn = turns_of(request).fair.choose(sources, {{}, request.max, rest->max});
    if (!turn) break;
    NARAD_ASSERT(turn->max <= rest->max, "a turn must fit the batch");
    rest->max = turn->max;
    rest->fair = turn->terms;
    const auto source = std::ranges::find(sources, turn->id, &FairTurns::Source::id);
    NARAD_ASSERT(source != sources.end());
    Messages more;
    FairOffer next;
    const bool is_here = source + 1 == sources.end();
    const std::string owner =
        is_here ? "" : owners[static_cast<std::size_t>(source - sources.begin())];
    if (is_here) {
      if (auto part = co_await poll_here(*rest, nullptr)) more = std::move(part).value();
      if (found.size() + more.size() < request.max) next = local_.offers_of(*topic).best;
    } else {
      more = co_await ask_briefly(owner, std::move(*rest), {turns_of(request).patience(owner)});
      if (answers_soon(owner)) {
        next = turns_of(request).source_of(owner, turn->id).offer;
      } else if (!found.empty()) {
        until = Deadline::after(env_, Nanos(0));
      }
    }
    const auto leased = static_cast<std::uint32_t>(more.size());
    turns_of(request).fair.on_leased(*turn, leased);
    source->offer = turn->offer_after(source->offer, next, leased);
    // A wake-up for the message of another source goes to the next waiter.
    if (leased > 0 && owner == ticket.notified_by()) ticket.used();
    if (found.empty()) until = Deadline::after(env_, OwnerTurns::kRankedFillTime);
    std::ranges::move(more, std::back_inserter(found));
  }
  co_return true;
}

Task<void> Broker::fill_up(const ConsumeRequest& request, Messages& found, bool from_here) {
  const auto add = [&found](Messages more) { std::ranges::move(more, std::back_inserter(found)); };
  std::optional<ConsumeRequest> rest = rest_of(request, found);
  if (rest && from_here) {
    auto here = co_await poll_here(*rest, nullptr);
    if (here) add(std::move(here).value());
  }
  const auto topic = row(request.topic, request.incarnation);
  if (!topic) co_return;
  for (const std::string& owner : owners_elsewhere(*topic.value())) {
    rest = rest_of(request, found);
    if (!rest) break;
    if (!answers_soon(owner) || !turns_of(request).take_fill(owner, env_.clock.mono())) continue;
    add(co_await ask_briefly(owner, std::move(*rest), {OwnerTurns::kFillWait, Nanos(0)}));
  }
}

Task<Broker::Messages> Broker::ask_briefly(std::string owner, ConsumeRequest request,
                                           OwnerTurns::Wait wait) {
  if (tasks_.stopping()) co_return Messages();
  const auto call = std::make_shared<BriefCall>(env_);
  struct Leave {  // also if the consume is cancelled
    Env& env;
    std::multiset<std::string>& overdue;
    const std::string& owner;
    BriefCall& call;
    ~Leave() {
      call.abandoned = !call.found;
      if (call.abandoned && !env.parking.dead()) overdue.insert(owner);
    }
  } const leave{env_, overdue_, owner, *call};
  std::uint64_t progress = remote_->progress_of(owner);
  tasks_.spawn("ask an owner", run_call(owner, request, call));
  try {
    for (Nanos time = wait.first; !call->found && time > Nanos(0); time = wait.extension) {
      (void)co_await call->ended.wait_for(time);
      const std::uint64_t before = std::exchange(progress, remote_->progress_of(owner));
      if (progress == before) break;
    }
  } catch (...) {
    if (call->found) revoker_.revoke(request.topic, request.incarnation, handles_of(*call->found));
    throw;
  }
  co_return call->found ? std::move(*call->found) : Messages();
}

Task<void> Broker::run_call(std::string owner, ConsumeRequest request,
                            std::shared_ptr<BriefCall> call) {
  auto answer = co_await ask_owner(owner, request, nullptr);
  call->found = answer ? std::move(answer).value() : Messages();
  call->ended.notify_all();
  if (!call->abandoned) co_return;
  revoker_.revoke(request.topic, request.incarnation, handles_of(*call->found));
  (void)co_await revoker_.wait_for(request.topic, request.incarnation, request.partition, owner,
                                   Deadline::after(env_, std::chrono::seconds(1)));
  const auto overdue = overdue_.find(owner);
  NARAD_ASSERT(overdue != overdue_.end(), "each abandoned call counts once");
  overdue_.erase(overdue);
  overdue_ended_.notify_all();
}

Task<void> Broker::await_overdue(const std::string& owner, Nanos limit) {
  (void)co_await overdue_ended_.wait_until(Deadline::after(env_, limit),
                                           [&] { return !overdue_.contains(owner); });
}

}  // namespace narad::broker
