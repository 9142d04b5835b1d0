// The part of Broker that asks other owners although this node has messages: to give them their
// turns, and to fill up a batch. Neither may keep a consumer waiting for an owner that hangs.
#include "internal/messages/broker/broker.h"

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
                                          turns.patience(*owner));
    if (!found.empty()) co_return found;
  }
  co_return Messages();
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
    add(co_await ask_briefly(owner, std::move(*rest), OwnerTurns::kFillWait));
  }
}

Task<Broker::Messages> Broker::ask_briefly(std::string owner, ConsumeRequest request,
                                           Nanos patience) {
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
  tasks_.spawn("ask an owner", run_call(owner, request, call));
  try {
    if (!call->found) (void)co_await call->ended.wait_for(patience);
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
  co_await revoker_.wait_for(request.topic, request.incarnation, owner,
                             Deadline::after(env_, std::chrono::seconds(1)));
  overdue_.erase(overdue_.find(owner));
  overdue_ended_.notify_all();
}

Task<void> Broker::await_overdue(const std::string& owner, Nanos limit) {
  const Deadline until = Deadline::after(env_, limit);
  while (overdue_.contains(owner) && !until.passed(env_))
    (void)co_await overdue_ended_.wait_for(until.left(env_));
}

}  // namespace narad::broker
