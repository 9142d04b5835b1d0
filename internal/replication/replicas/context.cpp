#include "internal/replication/replicas/context.h"

#include <algorithm>
#include <utility>

#include "internal/cluster/metastore/rules/replica_rules.h"
#include "internal/cluster/peer/rpc.h"
#include "internal/core/model/disks/room_demand.h"
#include "internal/core/model/restart_window.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/core/wire/refusal.h"
#include "internal/replication/replicas/hand_over_rules.h"
#include "internal/replication/replicas/replica_calls.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::replication {
namespace {

constexpr Nanos kFirstBarrierDeadline = std::chrono::seconds(5);
constexpr Nanos kFirstBarrierRetry = std::chrono::milliseconds(100);
constexpr std::uint64_t kGentleRate = 10'000'000;  // bytes per second, under the gentle throttle
constexpr Nanos kFailureMemory = std::chrono::seconds(10);

}  // namespace

Context::Context(Env& env, Options options, metastore::Proposer& metastore,
                 storage::Partitions& partitions, peer::Caller& caller)
    : env(env),
      options(options),
      node_id(partitions.data().identity().node_id),
      metastore(metastore),
      partitions(partitions),
      sending(env, options.bytes_per_second),
      receiving(env, options.bytes_per_second),
      hangs(env, options.silence, metastore),
      changed(env),
      caller_(caller),
      unsettled_([this](const Topic& topic, const Assignment& row) {
        return topic.replicated() && row.owner_node == node_id && !is_settled(row);
      }) {}

Row Context::row(const TopicPartition& id, Incarnation incarnation) const {
  Row found{metastore.view()};
  const metastore::TopicRow* topic = found.view->topics.find(id.topic);
  if (topic == nullptr || topic->topic.incarnation != incarnation ||
      id.partition.value() >= topic->assignments.size()) {
    return found;
  }
  const Assignment& assignment = topic->assignments[id.partition.value()];
  if (assignment.replicated()) found.assignment = &assignment;
  found.min_in_sync = topic->topic.min_in_sync;
  return found;
}

void Context::for_each_owned(const metastore::State& state, const VisitOwned& visit) const {
  state.topics.for_each([&](const metastore::TopicRowPtr& topic) {
    if (!topic->topic.replicated()) return;
    for (std::uint32_t p = 0; p < topic->assignments.size(); ++p) {
      const Assignment& assignment = topic->assignments[p];
      if (assignment.owner_node == node_id) visit(topic->topic.name, PartitionId(p), assignment);
    }
  });
}

void Context::for_each_unsettled(const metastore::State& state, const VisitOwned& visit) const {
  unsettled_.for_each(state, [&](const auto& topic, PartitionId p, const Assignment& row) {
    visit(topic.topic.name, p, row);
  });
}

bool Context::awaits_restarts() const {
  return (!started() || env.clock.mono() - started_at_ < kRestartWindow) &&
         options.follows_orderly_stop();
}

Task<void> Context::pass_first_barrier() {
  while (!first_barrier_) {
    if (metastore.leader().node.empty()) {
      co_await metastore.changed().wait();
    } else if (const auto index = co_await metastore.barrier(kFirstBarrierDeadline)) {
      first_barrier_ = index.value();
      started_at_ = env.clock.mono();
    } else {
      co_await sleep_for(env, kFirstBarrierRetry);
    }
  }
  changed.notify_all();
}

// An earlier process can only have written in an epoch that was committed before the first barrier.
bool Context::is_unwritten(const TopicPartition& id, RaftIndex epoch) const {
  if (!first_barrier_ || epoch <= *first_barrier_) return false;
  const auto found = written_.find(id);
  return found == written_.end() || found->second.epoch < epoch;
}

void Context::begin_writing(const TopicPartition& id, RaftIndex epoch) {
  NARAD_ASSERT(is_unwritten(id, epoch), "an epoch has one marker");
  written_[id] = {epoch};
}

bool Context::resume_writing(const TopicPartition& id, RaftIndex epoch, const ReplicaState& log) {
  const auto found = written_.find(id);
  if (found == written_.end() || found->second.epoch != epoch) return false;
  const std::optional<ReplicaState> suspended =
      std::exchange(found->second.suspended_at, std::nullopt);
  return suspended && suspended->end == log.end && suspended->committed <= log.committed &&
         log.last_epoch == epoch;
}

bool Context::is_complete(const TopicPartition& id, const ReplicaState& log) const {
  const auto seen = complete_.find(id);
  return seen != complete_.end() && seen->second.log == log.log &&
         std::tie(log.last_epoch, log.end) >= std::tie(seen->second.last_epoch, seen->second.end);
}

bool Context::failed_recently(const TopicPartition& id) const {
  const auto found = failed_at_.find(id);
  return found != failed_at_.end() && env.clock.mono() - found->second < kFailureMemory;
}

bool Context::was_silent_recently(const std::string& node) const {
  const auto found = silent_at_.find(node);
  return found != silent_at_.end() && env.clock.mono() - found->second < 2 * options.silence;
}

bool Context::can_spare_this_node(const Row& row, const TopicPartition& id) const {
  return row && row->used && row->owner_node != node_id && has_seen_complete(id) &&
         !metastore::needs_replica_on(*row.view, row.view->topics.find(id.topic)->topic, *row,
                                      node_id, {});
}

void Context::prune() {
  const metastore::ViewPtr view = metastore.view();
  std::erase_if(written_, [&](const auto& item) {
    const Assignment* row = view->assignment(item.first.topic, item.first.partition);
    return row == nullptr || row->owner_epoch != item.second.epoch;
  });
  const auto is_elsewhere = [&](const TopicPartition& id) {
    const Assignment* row = view->assignment(id.topic, id.partition);
    return row == nullptr || row->replica_on(node_id) == nullptr;
  };
  if (complete_.size() > prune_complete_at_) {
    const auto is_gone = [&](const auto& item) { return is_elsewhere(item.first); };
    std::erase_if(complete_, is_gone);
    partitions.confirmed_leases().forget_if(is_gone);
    prune_complete_at_ = 2 * complete_.size();
  }
  std::erase_if(replaced, is_elsewhere);
  std::erase_if(lacking_acks, is_elsewhere);
  std::erase_if(awaiting_marker, is_elsewhere);
  std::erase_if(interrupted, [&](const auto& item) { return is_elsewhere(item.first); });
  const Nanos since = env.clock.mono() - kFailureMemory;
  std::erase_if(failed_at_, [&](const auto& item) { return item.second < since; });
}

void Context::update_rate() {
  const metastore::ViewPtr view = metastore.view();
  const std::uint64_t rate =
      view->moves_gentle ? kGentleRate : view->move_rate.value_or(options.bytes_per_second);
  if (rate == sending.rate()) return;
  sending.set_rate(rate);
  receiving.set_rate(rate);
}

Task<Result<ReplicaState>> Context::call(std::string node, const peer::Procedure& procedure,
                                         std::string body, Nanos deadline,
                                         std::function<void()> on_progress) {
  peer::Call request = procedure.call(std::move(body));
  request.on_progress = std::move(on_progress);
  NARAD_CO_TRY(const http::Response response, co_await caller_.call(std::move(node), procedure.lane,
                                                                    std::move(request), deadline));
  if (response.status != 200) co_return wire::error_of_refusal(response.status, response.body);
  co_return decode_state(response.body);
}

Task<std::vector<MemberAnswer>> Context::ask_in_sync(TopicPartition id, Row row,
                                                     std::function<void()> on_progress,
                                                     std::optional<delivery::LeaseVersion> leases) {
  NARAD_ASSERT(row);
  ConcurrentTasks calls(env);
  std::vector<MemberAnswer> answers;
  std::vector<ConcurrentTasks::Slot<Result<ReplicaState>>> slots;
  for (const PartitionReplica& replica : row->in_sync) {
    if (replica == row->owner()) continue;
    const metastore::Member* member = row.view->members.find(replica.node);
    const bool dead = member == nullptr || member->status == metastore::MemberStatus::dead;
    const bool lost = !row.view->has_disk(replica) ||
                      std::ranges::find(row->replicas, replica) == row->replicas.end();
    answers.push_back({replica, std::nullopt, dead, lost});
    const ReplicaRef ref{id, row->incarnation, replica.disk, row->owner_epoch, leases};
    slots.push_back(
        calls.add(call(replica.node, rpc::kState, encode(ref), options.silence, on_progress)));
  }
  if (!slots.empty()) co_await calls.run();
  for (std::size_t i = 0; i < slots.size(); ++i) {
    const std::optional<Result<ReplicaState>>& answer = *slots[i];
    if (answer && *answer) {
      answers[i].state = answer->value();
      silent_at_.erase(answers[i].replica.node);
    } else {
      silent_at_[answers[i].replica.node] = env.clock.mono();
    }
  }
  co_return answers;
}

Task<Result<void>> Context::propose(metastore::ReplicaChange change) {
  return propose_all({{std::move(change)}});
}

Task<Result<void>> Context::propose_all(metastore::ChangeReplicas changes) {
  changes.now = env.clock.wall_millis();
  metastore::Command entry = std::move(changes);
  NARAD_CO_TRY(metastore::require_done(co_await metastore.propose(std::move(entry))));
  co_return ok();
}

Task<Result<void>> Context::hand_over(TopicPartition id, Row row, PartitionReplica successor,
                                      bool leave, std::string why) {
  NARAD_ASSERT(row && row->owner_node == node_id);
  metastore::ReplicaChange change = handed_over(id, *row, row.min_in_sync, successor, leave);
  // The new view closes the partition, which may cancel the caller, so this is said beforehand.
  ++stats.hand_overs;
  handing_over(id, row->incarnation);
  log_hand_over(id, successor, why);
  co_return co_await propose(std::move(change));
}

void Context::log_hand_over(const TopicPartition& id, const PartitionReplica& successor,
                            std::string_view why) {
  // Operator: That replica has more of the log, which is normal after a failover. If `why` names a
  // disk error, check the disk.
  NARAD_LOG_WARN(env.log, "handing a partition over to another replica",
                 {"partition", to_string(id)}, {"to", successor.node}, {"why", why});
}

Task<Result<PartitionReplica>> Context::choose_successor(TopicPartition id, Row row) {
  const std::vector<MemberAnswer> answers = co_await ask_in_sync(std::move(id), row, [] {});
  const auto has_room = [](const ReplicaState& state) {
    return !state.space || has_ample_room({state.space->total, state.space->available});
  };
  const auto is_better = [&](const ReplicaState& a, const ReplicaState& b) {
    return is_ahead(a, b) || (!is_ahead(b, a) && has_room(a) && !has_room(b));
  };
  const MemberAnswer* best = nullptr;
  for (const MemberAnswer& answer : answers) {
    if (!answer.state || answer.state->failing) continue;
    if (row->used && answer.state->last_epoch == RaftIndex(0)) continue;
    if (best == nullptr || is_better(*answer.state, *best->state)) best = &answer;
  }
  if (best == nullptr) co_return Error(Errc::unavailable, "no in-sync follower can take over");
  co_return best->replica;
}

Task<Result<void>> Context::resign(TopicPartition id, Row row, std::string why,
                                   std::function<void()> proposing) {
  NARAD_CO_TRY(PartitionReplica successor, co_await choose_successor(id, row));
  proposing();
  co_return co_await hand_over(std::move(id), std::move(row), std::move(successor), true,
                               std::move(why));
}

}  // namespace narad::replication
