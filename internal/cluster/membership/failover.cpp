#include "internal/cluster/membership/failover.h"

#include <algorithm>
#include <utility>

namespace narad::cluster {

Failover::Failover(Env& env, Consensus& consensus, const Leadership& leadership,
                   FailoverOptions options)
    : env_(env), consensus_(consensus), leadership_(leadership), options_(options), tasks_(env) {}

Task<void> Failover::run() {
  for (bool awaited_faults = false;;) {
    const RaftView raft = any_topic_is_replicated() ? consensus_.raft() : RaftView();
    if (!raft.leads) {
      planned_ = {};
      scan_ = {};
      co_await consensus_.changed().wait();
      continue;
    }
    // A plan may read every partition, so a stream of other entries must not cause one each.
    Basis basis = current_basis(raft);
    const Nanos now = env_.clock.mono();
    if (basis == planned_ || (basis.nodes == planned_.nodes && now < next_scan_) || in_doubt_()) {
      (void)co_await consensus_.changed().wait_for(options_.look);
      continue;
    }
    planned_ = std::move(basis);
    std::vector<PlannedChange> plan = scan_.plan(
        *consensus_.view(), {planned_.nodes, planned_.drops_absent, planned_.awaits_restarts});
    // Faults that all nodes have at once are recorded one after another, and need no failover.
    awaited_faults = !awaited_faults && std::ranges::count(plan, ChangeReason::owner_disk_faulty,
                                                           &PlannedChange::reason) > 0;
    if (awaited_faults) {
      planned_ = {};
      scan_ = {};
      co_await sleep_for(env_, options_.look);
      continue;
    }
    if (!plan.empty()) {
      dropped_ = dropped_ || std::ranges::count(plan, ChangeReason::follower_absent,
                                                &PlannedChange::reason) > 0;
      co_await propose(std::move(plan));
      continue;
    }
    next_scan_ = now + options_.look;
    // A follower that only the leader cannot reach is admitted again by its owner. The pause keeps
    // the two from filling the log.
    if (std::exchange(dropped_, false)) next_drop_ = now + options_.timing.absent_after;
  }
}

bool Failover::any_topic_is_replicated() {
  const metastore::ViewPtr view = consensus_.view();
  if (std::exchange(counted_version_, view->versions.topics) != view->versions.topics) {
    const auto count = [](const metastore::TopicRow* row) -> std::size_t {
      return row != nullptr && row->topic.replicated() ? 1 : 0;
    };
    counted_topics_.diff(view->topics, [&](const auto* before, const auto* now) {
      replicated_topics_ = replicated_topics_ + count(now) - count(before);
    });
    counted_topics_ = view->topics;
  }
  return replicated_topics_ > 0;
}

// Every follower has then exchanged its consumer state with the partition's owner.
bool Failover::all_have_rejoined() const {
  bool all = true;
  consensus_.view()->members.for_each([&](const auto& member) {
    const auto reported = leadership_.drains.find(member->id);
    const bool has_rejoined = reported != leadership_.drains.end() && !reported->second.rejoining;
    all = all && (has_rejoined || member->status == metastore::MemberStatus::dead);
  });
  return all;
}

Failover::Basis Failover::current_basis(const RaftView& raft) const {
  const metastore::Versions versions = consensus_.view()->versions;
  Basis basis{{},
              env_.clock.mono() >= next_drop_,
              awaits_restarts_() && !all_have_rejoined(),
              versions.members,
              versions.topics,
              versions.assignments};
  for (const auto& [node, contact] : raft.contacts) {
    const Presence least =
        leadership_.rejoining.contains(node) ? Presence::uncertain : Presence::present;
    basis.nodes.emplace(node, std::max(least, presence_of(contact, options_.timing)));
  }
  return basis;
}

// A refused change is tried again only when its basis has changed, because it would be refused
// again.
Task<void> Failover::propose(std::vector<PlannedChange> plan) {
  metastore::ChangeReplicas entry;
  for (const PlannedChange& planned : plan) entry.changes.push_back(planned.change);
  metastore::Command command = std::move(entry);
  const auto result = co_await consensus_.propose(std::move(command));
  report(plan);
  next_scan_ = Nanos(0);
  if (result && result.value().done()) co_return;
  NARAD_LOG_INFO(env_.log, "not all changes of replicas were applied",
                 {"why", result ? result.value().text : result.error().text()});
  if (result) co_return;
  planned_ = {};
  co_await sleep_for(env_, options_.look);
}

// Logs one line for each node and reason, and counts the changes that the state now shows.
void Failover::report(const std::vector<PlannedChange>& plan) {
  const metastore::ViewPtr view = consensus_.view();
  std::map<std::pair<ChangeReason, std::string>, std::vector<const PlannedChange*>> applied;
  for (const PlannedChange& planned : plan) {
    const metastore::ReplicaChange& change = planned.change;
    const Assignment* row = view->assignment(change.name, change.partition);
    if (row == nullptr || row->changed_at == change.version) continue;
    const bool shows =
        is_failover(planned.reason)
            ? row->owner() == change.owner
            : row->replicas == change.replicas && row->in_sync.size() == change.in_sync.size();
    if (shows) applied[{planned.reason, planned.node}].push_back(&planned);
  }
  for (const auto& [key, changes] : applied) {
    const metastore::ReplicaChange& change = changes.front()->change;
    const std::string first = to_string(TopicPartition{change.name, change.partition});
    if (is_failover(key.first)) {
      failovers_ += changes.size();
      // Operator: Node `from` or its disk failed. Restart or repair it, and it catches up. If it
      // was only slow, raise `replication.failover_after`. This is normal while the whole cluster
      // stops or starts.
      NARAD_LOG_WARN(env_.log, "partitions failed over to other replicas", {"from", key.second},
                     {"why", describe(key.first)}, {"partitions", changes.size()},
                     {"first", first});
    } else {
      NARAD_LOG_INFO(env_.log, "replicas changed", {"node", key.second},
                     {"why", describe(key.first)}, {"partitions", changes.size()},
                     {"first", first});
    }
  }
}

}  // namespace narad::cluster
