#pragma once
// Chooses which partitions move, and where to, once each node's share is known. plan_greedily()
// makes a first plan and refine() improves it. Pure and deterministic. Nodes and topics are
// indexes.
#include <compare>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace narad::spread {

inline constexpr std::size_t kNowhere = SIZE_MAX;

struct Disk {
  std::uint64_t free_bytes = UINT64_MAX;
  std::int64_t partitions = 0;
};

struct Node {
  // The partitions that count towards its share. These include every partition here that can move.
  std::int64_t load = 0;
  std::int64_t share = 0;
  std::vector<Disk> disks{};  // those that may receive partitions
  bool lacks_store = false;
};

// A topic whose partition p should not share a node with partition p of another topic.
struct Relation {
  std::size_t topic = 0;
  std::int64_t cost = 1;  // of each pair on one node; the same in both directions
};

struct Topic {
  std::size_t partitions = 0;
  std::vector<Relation> related{};
};

enum class Freedom : std::uint8_t {
  stays,
  may_move,
  reluctant,  // moves only if no other partition can move in its place
  must_move,  // its `home` is kNowhere
};

struct Partition {
  Freedom freedom = Freedom::stays;
  std::size_t home = kNowhere;  // where it is without the plan
  std::size_t node = kNowhere;  // where the plan puts it
  std::size_t disk = 0;         // in Node::disks, if `node` is not its home
  std::uint64_t bytes = 0;      // its weight when bytes are evened out
  // A disk receives it only with `needs_bytes` free, and then has `takes_bytes` less.
  std::uint64_t needs_bytes = 0;
  std::uint64_t takes_bytes = 0;  // at most needs_bytes
  bool needs_store = false;
};

struct Problem {
  std::vector<Node> nodes;
  std::vector<Topic> topics;
  std::vector<Partition> partitions;  // all of the first topic, then all of the second, and so on
};

// The part of a plan's score that depends only on counts. Lower is better, and an earlier field
// outweighs all later ones. A sum of squares is lowest when its terms are most even.
struct Cost {
  std::int64_t moves = 0;
  std::int64_t related = 0;    // the cost of the related partitions that share a node
  std::int64_t load = 0;       // the sum of the nodes' squared loads
  std::int64_t reluctant = 0;  // moves of reluctant partitions
  std::int64_t topics = 0;     // the sum of the squared counts of each topic on each node
  friend auto operator<=>(const Cost&, const Cost&) = default;
};

// Places the partitions that must move, and then moves each node's surplus to nodes below their
// share. A partition that must move exceeds a share if it fits nowhere else, and stays at kNowhere
// if it fits on no disk. REQUIRES: every partition is at its home.
void plan_greedily(Problem& problem);

// Limits on the work of refine(), in steps of about 10 ns. The defaults suit an event loop.
struct Effort {
  std::int64_t for_topics = 1'500'000;
  std::int64_t for_bytes = 200'000;
};

// Changes which partitions move, and where to, in order to lower the plan's cost and then to even
// out the nodes' bytes. It never adds a move, and never raises Cost::related or Cost::load. A
// node's share changes with its load. Returns the cost.
//
// The cost is the lowest possible if the effort suffices, no topics are related and no disk is
// short of space. Evening out bytes is NP-hard, so that result is a local optimum.
Cost refine(Problem& problem, Effort effort = {});

}  // namespace narad::spread
