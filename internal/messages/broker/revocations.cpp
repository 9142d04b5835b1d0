#include "internal/messages/broker/revocations.h"

#include <algorithm>

#include "pkg/base/assert.h"

namespace narad::broker {
namespace {

constexpr Nanos kRevocationOverdue = std::chrono::seconds(2);

// Returns an empty string for a partition that this node does not know yet.
std::string owner_in(const metastore::TopicRow& row, PartitionId partition) {
  return partition.value() < row.assignments.size() ? row.assignments[partition.value()].owner_node
                                                    : "";
}

std::set<std::string> replicas_in(const metastore::TopicRow& row, PartitionId partition) {
  std::set<std::string> nodes;
  if (partition.value() >= row.assignments.size()) return nodes;
  for (const PartitionReplica& replica : row.assignments[partition.value()].replicas)
    nodes.insert(replica.node);
  return nodes;
}

}  // namespace

void RevokedCalls::add(std::uint64_t call, Nanos now) {
  for (; !by_age_.empty() && now - by_age_.front().first > kCallDelayMax; by_age_.pop_front())
    calls_.erase(by_age_.front().second);
  if (calls_.insert(call).second) by_age_.emplace_back(now, call);
  NARAD_ASSERT(calls_.size() == by_age_.size());
}

void Revocations::add(Pending revocation) {
  NARAD_ASSERT(revocation.call != 0 || !revocation.handles.empty());
  NARAD_ASSERT(pending_.size() + confirmed_.size() <= kPendingMax);
  auto& expendable = confirmed_.empty() ? pending_ : confirmed_;
  if (pending_.size() + confirmed_.size() == kPendingMax) expendable.erase(expendable.begin());
  pending_.emplace(++added_, std::move(revocation));
}

void Revocations::reopen_changed(const metastore::TopicRow& row) {
  std::set<PartitionId> changed;
  const RaftIndex seen = changed_at_;
  for (PartitionId p(0); p.value() < row.assignments.size(); p = p.next()) {
    const RaftIndex at = row.assignments[p.value()].changed_at;
    if (at > seen) changed.insert(p);
    changed_at_ = std::max(changed_at_, at);
  }
  if (changed.empty()) return;
  pending_.merge(confirmed_);
  for (auto& [number, one] : pending_) {
    if (one.call != 0) {
      one.partitions.insert(changed.begin(), changed.end());
    } else if (changed.contains(one.handles.front().partition)) {
      one.partitions.insert(one.handles.front().partition);
    }
  }
}

// The callee may have known of a change of owner earlier or later than this node.
void Revocations::add_call(const metastore::TopicRow& row, const std::string& callee,
                           std::uint64_t call, RaftIndex since, Nanos now) {
  reopen_changed(row);
  Pending revocation{callee, now, call};
  for (PartitionId p(0); p.value() < row.assignments.size(); p = p.next()) {
    const Assignment& a = row.assignments[p.value()];
    if (a.owner_node == callee || a.replica_on(callee) != nullptr || a.moving() ||
        a.changed_at > since)
      revocation.partitions.insert(p);
  }
  add(std::move(revocation));
}

void Revocations::add_handles(const metastore::TopicRow& row,
                              const std::vector<ReceiptHandle>& handles, Nanos now) {
  reopen_changed(row);
  std::map<PartitionId, std::vector<ReceiptHandle>> by_partition;
  for (const ReceiptHandle& handle : handles) by_partition[handle.partition].push_back(handle);
  for (auto& [partition, part] : by_partition)
    add({owner_in(row, partition), now, 0, std::move(part), {partition}});
}

std::set<std::string> Revocations::nodes(const metastore::TopicRow& row, bool is_current,
                                         Nanos now) {
  reopen_changed(row);
  std::set<std::string> nodes;
  for (auto at = pending_.begin(); at != pending_.end();) {
    Pending& one = at->second;
    if (now - one.added_at > kCallDelayMax || (one.call == 0 && one.partitions.empty()))
      one.lessor.clear();
    nodes.insert(one.lessor);
    one.overdue = now - one.added_at > kRevocationOverdue;
    for (const PartitionId partition : one.partitions) {
      nodes.insert(owner_in(row, partition));
      if (one.overdue) nodes.merge(replicas_in(row, partition));
    }
    const auto visited = at++;
    if (one.lessor.empty() && one.partitions.empty()) confirmed_.insert(pending_.extract(visited));
  }
  while (is_current && !confirmed_.empty() &&
         now - confirmed_.begin()->second.added_at > kCallDelayMax)
    confirmed_.erase(confirmed_.begin());
  nodes.erase("");
  return nodes;
}

Revocations::Batch Revocations::batch_for(const metastore::TopicRow& row,
                                          const std::string& node) const {
  Batch batch{{row.topic.name, row.topic.incarnation}, changed_at_};
  std::set<PartitionId> partitions;
  bool is_callee = false;
  for (const auto& [number, one] : pending_) {
    if (batch.call.handles.size() + one.handles.size() > wire::kItemsMax) continue;
    bool concerns = one.lessor == node;
    is_callee = is_callee || (concerns && one.call != 0);
    for (const PartitionId partition : one.partitions) {
      if (owner_in(row, partition) != node) {
        if (!one.overdue || !replicas_in(row, partition).contains(node)) continue;
        batch.guessed.insert(partition);
      }
      partitions.insert(partition);
      concerns = true;
    }
    if (!concerns) continue;
    batch.numbers.push_back(number);
    if (one.call != 0) batch.call.calls.push_back(one.call);
    batch.call.handles.insert(batch.call.handles.end(), one.handles.begin(), one.handles.end());
  }
  // A late call may have reached a partition that the callee has got since.
  for (PartitionId p(0); is_callee && p.value() < row.assignments.size(); p = p.next()) {
    if (owner_in(row, p) == node) partitions.insert(p);
  }
  batch.call.partitions.assign(partitions.begin(), partitions.end());
  return batch;
}

void Revocations::on_answer(const std::string& node, const Batch& batch,
                            const std::vector<Result<void>>& outcomes) {
  if (outcomes.size() != batch.call.partitions.size()) return;
  for (const std::uint64_t number : batch.numbers) {
    const auto found = pending_.find(number);
    if (found == pending_.end()) continue;
    Pending& one = found->second;
    for (std::size_t i = 0; i < outcomes.size(); ++i) {
      if (batch.guessed.contains(batch.call.partitions[i])) continue;
      if (outcomes[i]) {
        if (batch.changed_at == changed_at_) one.partitions.erase(batch.call.partitions[i]);
      } else if (one.lessor == node && one.call != 0) {
        one.partitions.insert(batch.call.partitions[i]);
      }
    }
    if (one.lessor == node) one.lessor.clear();
  }
}

bool Revocations::awaits_owners() const {
  return std::ranges::any_of(pending_,
                             [](const auto& item) { return !item.second.partitions.empty(); });
}

bool Revocations::awaits(const std::string& node) const {
  return std::ranges::any_of(pending_,
                             [&](const auto& item) { return item.second.lessor == node; });
}

}  // namespace narad::broker
