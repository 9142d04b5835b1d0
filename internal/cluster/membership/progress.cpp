#include "internal/cluster/membership/progress.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cluster {
namespace {

constexpr std::size_t kNamedMax = 5;

}  // namespace

std::vector<std::string> witnesses_of(const metastore::State& state, const std::string& self) {
  std::vector<std::string> alive;
  state.members.for_each([&](const std::shared_ptr<const metastore::Member>& m) {
    if (m->id != self && m->status != metastore::MemberStatus::dead) alive.push_back(m->id);
  });
  std::ranges::sort(alive);
  std::ranges::rotate(alive, std::ranges::upper_bound(alive, self));
  if (alive.size() > kWitnesses) alive.resize(kWitnesses);
  return alive;
}

RaftIndex progress_period(const Assignment& row) {
  return row.replicated() ? std::max(row.reset_id, row.promoted_epoch) : row.owned_by_move;
}

const Assignment* same_ownership(const metastore::State& state, const std::string& node,
                                 const wire::PartitionProgress& progress) {
  const Assignment* row = state.assignment(progress.partition.topic, progress.partition.partition);
  if (row == nullptr) return nullptr;
  const PartitionReplica* replica = row->replica_on(node);
  const bool holds = replica != nullptr ? row->is_in_sync(*replica) : row->owner_node == node;
  const bool same = holds && row->incarnation == progress.incarnation &&
                    progress_period(*row) == progress.owned_by_move;
  return same ? row : nullptr;
}

void OwnProgress::update(const wire::PartitionProgress& progress) {
  Entry& entry = partitions_[progress.partition];
  if (entry.progress != progress) entry = {progress, ++serial_};
}

void OwnProgress::update(const wire::NodeProgress& progress, const metastore::Versions& versions) {
  node_.raft_index = progress.raft_index;
  if (node_ != progress || versions_ != versions) ++serial_;
  node_ = progress;
  versions_ = versions;
}

void OwnProgress::prune(const metastore::State& state, const std::string& self) {
  std::erase_if(partitions_, [&](const auto& item) {
    return same_ownership(state, self, item.second.progress) == nullptr;
  });
}

wire::Progress OwnProgress::changes_after(std::uint64_t serial, std::size_t partitions_max) const {
  std::vector<const Entry*> changed;
  for (const auto& [id, entry] : partitions_) {
    if (entry.serial > serial) changed.push_back(&entry);
  }
  wire::Progress report{RaftIndex(0), serial_, node_};
  if (changed.size() > partitions_max) {
    std::ranges::sort(changed, {}, &Entry::serial);
    changed.resize(partitions_max);
    report.serial = changed.back()->serial;
  }
  for (const Entry* entry : changed) report.partitions.push_back(entry->progress);
  return report;
}

void WitnessedProgress::take(const std::string& node, wire::Progress report,
                             const metastore::State& state) {
  std::erase_if(nodes_, [&](const auto& item) { return !state.members.contains(item.first); });
  Record& record = nodes_[node];
  if (report.generation < record.latest.generation) return;
  if (report.generation > record.latest.generation) {
    const bool is_same_wal = report.node.disk == record.latest.node.disk;
    const RaftIndex dispatched = is_same_wal ? record.dispatched_at : RaftIndex(0);
    record = {};
    record.dispatched_at = dispatched;
  }
  const auto is_dispatched = [&](const wire::NodeProgress& then) {
    if (report.node.wal_dispatched < then.wal_end) return false;
    record.dispatched_at = std::max(record.dispatched_at, then.raft_index);
    return true;
  };
  if (record.awaited && is_dispatched(*record.awaited)) record.awaited.reset();
  if (report.node.wal_end != Sequence(0) && !record.awaited && !is_dispatched(report.node))
    record.awaited = report.node;
  for (wire::PartitionProgress& progress : std::exchange(report.partitions, {})) {
    const TopicPartition id = progress.partition;
    record.partitions.insert_or_assign(id, std::move(progress));
  }
  record.latest = std::move(report);
  // A state that is older than the reporter's may not show a new ownership yet.
  if (state.applied < record.latest.node.raft_index || record.pruned_at == state.versions) return;
  record.pruned_at = state.versions;
  std::erase_if(record.partitions, [&](const auto& item) {
    return same_ownership(state, node, item.second) == nullptr;
  });
}

wire::Progress WitnessedProgress::recall(const std::string& node,
                                         const metastore::State& state) const {
  const auto found = nodes_.find(node);
  if (found == nodes_.end()) return {};
  wire::Progress all = found->second.latest;
  for (const auto& [id, progress] : found->second.partitions) {
    if (all.partitions.size() == wire::kProgressPartitionsMax) break;
    if (same_ownership(state, node, progress) != nullptr) all.partitions.push_back(progress);
  }
  return all;
}

RaftIndex WitnessedProgress::dispatched_at(const std::string& node) const {
  const auto found = nodes_.find(node);
  return found == nodes_.end() ? RaftIndex(0) : found->second.dispatched_at;
}

bool is_newer(const wire::Progress& a, const wire::Progress& b) {
  return std::tie(a.generation, a.serial) > std::tie(b.generation, b.serial);
}

LostProgress lost_by_node(const wire::NodeProgress& before, const wire::NodeProgress& found) {
  LostProgress lost;
  if (before.replica == found.replica && before.raft_index > found.raft_index) {
    lost.raft_entries = before.raft_index.minus(found.raft_index);
  }
  if (found.wal_end != Sequence(0) && before.wal_end > found.wal_end) {
    lost.wal_records = before.wal_end.minus(found.wal_end);
    const Sequence safe = std::clamp(before.wal_dispatched, found.wal_end, before.wal_end);
    lost.wal_undispatched = before.wal_end.minus(safe);
  }
  return lost;
}

std::optional<LostProgress::Records> lost_records(const wire::PartitionProgress& before,
                                                  const wire::PartitionProgress& found) {
  const bool comparable = before.incarnation == found.incarnation &&
                          before.owned_by_move == found.owned_by_move && before.log == found.log;
  if (!comparable || found.hwm >= before.hwm) return std::nullopt;
  return LostProgress::Records{before.partition, found.hwm, before.hwm};
}

std::string describe(const LostProgress& lost) {
  std::string text;
  const auto add = [&](const std::string& part) { text += cat(text.empty() ? "" : ", ", part); };
  for (std::size_t i = 0; i < std::min(lost.partitions.size(), kNamedMax); ++i) {
    const LostProgress::Records& r = lost.partitions[i];
    add(cat("offsets ", r.from, " to ", r.to.value() - 1, " of ", to_string(r.partition)));
  }
  if (lost.partitions.size() > kNamedMax) {
    add(cat("records of ",
            counted(lost.partitions.size() - kNamedMax, "more partition", "more partitions")));
  }
  if (lost.wal_records > 0) {
    add(cat(counted(lost.wal_records, "ingress WAL record", "ingress WAL records"), " (",
            lost.wal_undispatched, " not known to be dispatched)"));
  }
  if (lost.raft_entries > 0) add(counted(lost.raft_entries, "Raft entry", "Raft entries"));
  return text;
}

}  // namespace narad::cluster
