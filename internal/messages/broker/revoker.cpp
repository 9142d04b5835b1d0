#include "internal/messages/broker/revoker.h"

#include <algorithm>

#include "pkg/base/assert.h"

namespace narad::broker {
namespace {

constexpr Nanos kRevocationRetry = std::chrono::milliseconds(200);
constexpr Nanos kRevocationsAtStop = std::chrono::seconds(2);

}  // namespace

Revoker::Revoker(Env& env, std::string node_id, metastore::Proposer& metastore, LocalBroker& local,
                 RemoteOwners* remote, FailoverWatch& failovers)
    : env_(env),
      node_id_(std::move(node_id)),
      metastore_(metastore),
      local_(local),
      remote_(remote),
      failovers_(failovers),
      changed_(env),
      tasks_(env) {
  local_.on_stranded([this](const Topic& topic, const std::vector<ReceiptHandle>& handles) {
    revoke(topic.name, topic.incarnation, handles);
  });
}

Task<void> Revoker::stop() {
  const Deadline deadline = Deadline::after(env_, kRevocationsAtStop);
  const auto is_unconfirmed = [](const auto& topic) { return topic.second.awaits_owners(); };
  (void)co_await changed_.wait_until(
      deadline, [&] { return tasks_.stopping() || std::ranges::none_of(topics_, is_unconfirmed); });
  local_.on_stranded({});
  co_await tasks_.stop();
}

std::uint64_t Revoker::next_call() {
  if (last_call_ == 0) last_call_ = (env_.random.next() >> 2U) + delivery::kUnnamedCall;
  return ++last_call_;
}

metastore::TopicRowPtr Revoker::row_of(const TopicId& topic) const {
  const metastore::TopicRowPtr row = metastore_.view()->topics.get(topic.first);
  return row && row->topic.incarnation == topic.second ? row : nullptr;
}

void Revoker::revoke_call(const ConsumeRequest& request, const std::string& callee,
                          std::uint64_t call, RaftIndex since) {
  const TopicId topic{request.topic, request.incarnation};
  const metastore::TopicRowPtr row = row_of(topic);
  if (!row) return;
  topics_[topic].add_call(*row, callee, call, since, env_.clock.mono());
  wake();
}

void Revoker::revoke(const std::string& topic, Incarnation incarnation,
                     const std::vector<ReceiptHandle>& handles) {
  const metastore::TopicRowPtr row = row_of({topic, incarnation});
  if (!row || handles.empty()) return;
  topics_[{topic, incarnation}].add_handles(*row, handles, env_.clock.mono());
  wake();
}

bool Revoker::awaits(const std::string& topic, Incarnation incarnation,
                     const std::string& node) const {
  if (topics_.empty()) return false;
  const auto found = topics_.find({topic, incarnation});
  return found != topics_.end() && found->second.awaits(node);
}

Task<Result<void>> Revoker::wait_for(std::string topic, Incarnation incarnation,
                                     std::optional<PartitionId> partition, std::string node,
                                     Deadline deadline) {
  if (!awaits(topic, incarnation, node)) co_return ok();
  auto confirmed = until_confirmed({topic, incarnation}, node, deadline);
  co_return co_await failovers_.while_owner(std::move(confirmed), node, topic, partition,
                                            Errc::not_owner);
}

Task<Result<void>> Revoker::until_confirmed(TopicId topic, std::string node, Deadline deadline) {
  (void)co_await changed_.wait_until(deadline,
                                     [&] { return !awaits(topic.first, topic.second, node); });
  co_return ok();
}

void Revoker::wake() {
  changed_.notify_all();
  if (!std::exchange(running_, true)) tasks_.spawn("revoke leases", run());
}

// Each node has a call of its own, so that a silent one delays no other.
Task<void> Revoker::run() {
  NARAD_ASSERT(running_);
  co_await yield(env_);  // the caller may be a destructor
  for (;; (void)co_await changed_.wait_for(kRevocationRetry)) {
    for (auto at = topics_.begin(); at != topics_.end();) {
      const metastore::TopicRowPtr row = row_of(at->first);
      std::set<std::string> nodes;
      if (row) nodes = at->second.nodes(*row, metastore_.caught_up(), env_.clock.mono());
      for (const std::string& node : nodes) {
        if (asking_.emplace(at->first, node).second)
          tasks_.spawn("revoke leases", ask(at->first, node));
      }
      // A call in flight refers to the numbers of this object.
      const auto call = asking_.lower_bound({at->first, ""});
      const bool is_idle = call == asking_.end() || call->first != at->first;
      at = !row || (at->second.empty() && is_idle) ? topics_.erase(at) : std::next(at);
    }
    if (topics_.empty()) break;
  }
  running_ = false;
  changed_.notify_all();
}

Task<void> Revoker::ask(TopicId topic, std::string node) {
  if (const metastore::TopicRowPtr row = row_of(topic); row && topics_.contains(topic)) {
    const Revocations::Batch batch = topics_.at(topic).batch_for(*row, node);
    const Result<Outcomes> outcomes = co_await send(node, batch.call);
    if (outcomes && topics_.contains(topic))
      topics_.at(topic).on_answer(node, batch, outcomes.value());
    changed_.notify_all();
    if (!outcomes || !batch.guessed.empty() ||
        !std::ranges::all_of(outcomes.value(), &Result<void>::has_value))
      co_await sleep_for(env_, kRevocationRetry);
  }
  NARAD_ASSERT(asking_.contains({topic, node}), "a node gets one call at a time for a topic");
  asking_.erase({topic, node});
  changed_.notify_all();
}

Task<Result<Revoker::Outcomes>> Revoker::send(std::string node, wire::RevokeCall call) {
  if (node == node_id_ || remote_ == nullptr) co_return co_await local_.revoke(std::move(call));
  co_return co_await remote_->revoke(std::move(node), std::move(call));
}

}  // namespace narad::broker
