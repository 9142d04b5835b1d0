#pragma once
// Chooses the nodes of replicated partitions. It spreads each partition over zones first, then
// evens out the replicas with as few copies as it can, and then the preferred owners, which costs
// no copy. Among equal choices it spreads each topic. Pure and deterministic.
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace narad::spread {

struct ReplicaSet {
  std::size_t topic = 0;
  std::size_t factor = 1;
  std::vector<std::size_t> nodes;  // those that may keep their replicas; the preferred owner first
  std::uint64_t weight = 1;        // of one replica; 0 leaves it out of the load
  bool movable = false;            // whether it may change for the sake of balance
};

class ReplicaSpread {
 public:
  struct Node {
    std::string zone;  // empty: it shares a zone with no other node
    bool receives = false;
  };
  // Returns whether the node may get a replica of the set with that index.
  using Accepts = std::function<bool(std::size_t set, std::size_t node)>;

  // `sets` is changed in place, and outlives this. `accepts` may be empty.
  ReplicaSpread(const std::vector<Node>& nodes, std::vector<ReplicaSet>& sets,
                Accepts accepts = {});

  // Gives the set as many nodes as its factor, or as many as there are. A new node comes last, and
  // the first node is never removed.
  void complete(std::size_t set);

  // These change only movable sets. Loads that differ by at most `tolerance` count as even.
  void spread_over_zones();
  // Stops after `moves_max` moves, and then returns about how much load has yet to move. Returns 0
  // if it has finished.
  std::uint64_t even_replicas(std::uint64_t tolerance, std::size_t moves_max = SIZE_MAX);
  void even_owners();

  std::uint64_t mean_load() const;

 private:
  class LoadSearch;
  class OwnerSearch;

  // Returns how many of the set's nodes, other than `except`, are in the zone of `node`.
  std::size_t neighbours(const ReplicaSet& set, std::size_t node, std::size_t except) const;
  bool may_add(std::size_t set, std::size_t node) const;
  std::size_t best_new_node(std::size_t set) const;
  std::vector<std::size_t>::iterator worst_node(ReplicaSet& set, std::size_t first);
  void count(const ReplicaSet& set, std::size_t node, int sign);
  void replace(ReplicaSet& set, std::size_t& place, std::size_t node);
  std::size_t cell(std::size_t topic, std::size_t node) const {
    return topic * zones_.size() + node;
  }

  std::vector<ReplicaSet>& sets_;
  const Accepts accepts_;
  std::vector<std::size_t> zones_;  // by node
  std::vector<bool> receives_;
  std::vector<std::size_t> receivers_;
  std::vector<std::uint64_t> loads_;
  std::vector<int> of_topic_;  // replicas; see cell()
};

}  // namespace narad::spread
