#include "internal/core/model/topics/replica_moves.h"
#include "internal/core/model/topics/holders.h"

#include <algorithm>

namespace narad {

std::vector<std::string> nodes_in(const ReplicaList& replicas) {
  std::vector<std::string> nodes;
  nodes.reserve(replicas.size());
  for (const PartitionReplica& replica : replicas) nodes.push_back(replica.node);
  return nodes;
}

const PartitionReplica* entry_on(const ReplicaList& replicas, std::string_view node) {
  const auto found = std::ranges::find(replicas, node, &PartitionReplica::node);
  return found == replicas.end() ? nullptr : &*found;
}

bool satisfies(const ReplicaList& actual, const ReplicaList& wanted) {
  return std::ranges::equal(actual, wanted, [](const auto& is, const auto& should) {
    return is.node == should.node && (should.disk.empty() || is.disk == should.disk);
  });
}

ReplicaList original_replicas(const Assignment& row) {
  if (!row.replicated()) return {row.owner()};
  ReplicaList replicas = row.replicas;
  std::erase_if(replicas, [&](const PartitionReplica& r) { return is_adding(row, r.node); });
  return replicas;
}

ReplicaList planned_replicas(const Assignment& row) {
  if (!row.target_node.empty()) return {{row.target_node, row.target_disk}};
  if (row.goal.empty()) return original_replicas(row);
  ReplicaList replicas = row.goal;
  for (PartitionReplica& replica : replicas) {
    if (replica.disk.empty()) replica.disk = row.replica_on(replica.node)->disk;
  }
  return replicas;
}

bool is_adding(const Assignment& row, std::string_view node) {
  return std::ranges::find(row.adding, node) != row.adding.end();
}

std::vector<std::string> adding_nodes(const Assignment& row) {
  std::vector<std::string> nodes = nodes_in(row.goal);
  std::erase_if(nodes, [&](const std::string& node) { return !is_adding(row, node); });
  return nodes;
}

std::vector<std::string> removing_nodes(const Assignment& row) {
  if (row.goal.empty()) return {};
  std::vector<std::string> nodes = nodes_in(row.replicas);
  std::erase_if(nodes,
                [&](const std::string& node) { return entry_on(row.goal, node) != nullptr; });
  return nodes;
}

bool copies_a_replica(const Assignment& row) {
  return std::ranges::any_of(row.goal, [&](const PartitionReplica& wanted) {
    return !wanted.disk.empty() || is_adding(row, wanted.node);
  });
}

MoveEnds ends_of(const Assignment& row) {
  if (row.goal.empty()) return {row.owner(), {row.target_node, row.target_disk}};
  const std::vector<std::string> added = adding_nodes(row), removed = removing_nodes(row);
  const PartitionReplica from = removed.empty() ? row.owner() : *row.replica_on(removed.front());
  if (!added.empty()) return {from, *row.replica_on(added.front())};
  for (const PartitionReplica& wanted : row.goal) {
    if (!wanted.disk.empty()) return {*row.replica_on(wanted.node), wanted};
  }
  return {from, *row.replica_on(row.goal.front().node)};
}

ReplicaList replicas_led_by(const Assignment& row, const PartitionReplica& first) {
  ReplicaList replicas = original_replicas(row);
  // A move that changes the number of copies, or that leads there already, is not undone.
  if (row.moving() && (row.goal.size() != replicas.size() || row.goal.front().node == first.node)) {
    replicas = row.goal;
  }
  auto replaced = std::ranges::find(replicas, first.node, &PartitionReplica::node);
  if (replaced == replicas.end()) {
    replaced = std::ranges::find(replicas, row.owner_node, &PartitionReplica::node);
  }
  replicas.erase(replaced == replicas.end() ? replicas.begin() : replaced);
  for (PartitionReplica& replica : replicas) replica.disk.clear();
  replicas.insert(replicas.begin(), first);
  return replicas;
}

bool uses_disk(const Assignment& row, const PartitionReplica& place) {
  return has_replica_on(row, place.node, place.disk) || lists(row.goal, place);
}

bool loses_a_copy(const Assignment& before, const Assignment& now, std::string_view node) {
  const auto is_given_up = [&](const PartitionReplica& place) {
    return place.node == node && !place.disk.empty() && !uses_disk(now, place);
  };
  return std::ranges::any_of(before.replicas, is_given_up) ||
         std::ranges::any_of(before.in_sync, is_given_up) ||
         std::ranges::any_of(before.goal, is_given_up);
}

}  // namespace narad
