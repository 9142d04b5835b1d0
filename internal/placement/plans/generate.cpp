#include "internal/placement/plans/generate.h"

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "internal/placement/plans/generate_replicas.h"
#include "internal/placement/plans/resolve.h"
#include "internal/placement/spread/spread.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::plans {
namespace {

using spread::kNowhere;

constexpr std::size_t kCandidatesCompared = 32;  // for one move by count
constexpr std::uint64_t kToleranceDivisor = 20;  // by bytes, 5 % of the mean counts as even
constexpr int kRoundsMax = 16;
// By bytes, partitions are equally good if they differ by this part of the node's average one.
constexpr std::uint64_t kSimilarDivisor = 8;
// A command can afford more than a node's event loop.
constexpr spread::Effort kEffort{.for_topics = 20'000'000, .for_bytes = 4'000'000};

// One partition. Nodes and topics are indexes into the layout.
struct Item {
  const LayoutPartition* now = nullptr;
  std::size_t topic = 0;
  std::uint32_t number = 0;
  std::size_t home = kNowhere;  // its owner, or its target if it is moving
  std::size_t node = kNowhere;  // where the plan puts it
  std::uint64_t weight = 0;     // 0 if it is not part of the load that is evened out
  spread::Freedom freedom = spread::Freedom::stays;
};

// The order in which a node gives up partitions.
enum Rank : std::uint8_t {
  kEager,  // the plan moves it anyway, or it shares the node with one of its copies
  kNormal,
  kReluctant,  // it is pinned or moving
  kRanks,
};

struct Node : NodeRole {
  std::uint64_t load = 0;        // the sum of its items' weights
  std::uint64_t partitions = 0;  // of all topics
  std::array<std::vector<std::size_t>, kRanks> movable;
  std::size_t cursor = 0;  // where the next search in `movable` starts
};

class Generator {
 public:
  Generator(const Layout& layout, const GenerateOptions& options)
      : layout_(layout),
        options_(options),
        spreads_(options.all || !options.topics.empty()),
        nodes_(layout.members.size()),
        of_topic_(layout.topics.size() * layout.members.size()) {}

  Result<Generated> run() {
    NARAD_TRY(choose_nodes());
    NARAD_TRY(const std::vector<bool> selected, choose_topics());
    list_items();
    for (std::size_t i = 0; i < items_.size(); ++i) {
      if (!selected[items_[i].topic] || items_[i].home == kNowhere) continue;
      NARAD_TRY(classify(i));
    }
    place_leaving();
    int rounds = 0;
    while (rounds++ < kRoundsMax && even_out()) continue;
    if (options_.by == Balance::count && std::ranges::count(selected, true) > 0) spread_topics();
    Generated out = result();
    const std::vector<NodeRole> roles(nodes_.begin(), nodes_.end());
    NARAD_TRY(generate_replicas(layout_, options_, roles, replicated_, out));
    if (spreads_ && std::ranges::any_of(nodes_, &Node::must_empty)) list_staying(selected, out);
    return out;
  }

 private:
  std::size_t node_index(const std::string& id) const {
    const LayoutMember* member = find_member(layout_, id);
    return member == nullptr ? kNowhere : static_cast<std::size_t>(member - layout_.members.data());
  }
  std::size_t topic_index(const std::string& name) const {
    const LayoutTopic* topic = find_topic(layout_, name);
    return topic == nullptr ? kNowhere : static_cast<std::size_t>(topic - layout_.topics.data());
  }
  std::string name_of(const Item& item) const {
    return cat(layout_.topics[item.topic].name, '/', item.number);
  }
  std::size_t cell(std::size_t topic, std::size_t node) const {
    return topic * nodes_.size() + node;
  }

  Result<void> choose_nodes() {
    for (std::size_t n = 0; n < nodes_.size(); ++n) {
      const LayoutMember& member = layout_.members[n];
      const bool named = std::ranges::count(options_.to, member.id) > 0;
      const bool drained = std::ranges::count(options_.drain, member.id) > 0;
      if (named && (drained || !member.receives())) {
        return Error(Errc::conflict, cat(member.id, " cannot receive partitions, because it is ",
                                         drained ? "also named by --drain" : member.status,
                                         "; remove it from --to"));
      }
      nodes_[n].must_empty = drained || (!named && !options_.to.empty());
      nodes_[n].receives = member.receives() && !nodes_[n].must_empty;
      if (nodes_[n].receives) receivers_.push_back(n);
    }
    if (!receivers_.empty()) return ok();
    return Error(Errc::conflict, "no node can receive partitions; see narad cluster members");
  }

  Result<std::vector<bool>> choose_topics() {
    std::vector<bool> selected(layout_.topics.size(), options_.topics.empty());
    for (const std::string& name : options_.topics) {
      const std::size_t topic = topic_index(name);
      if (topic == kNowhere) {
        return Error(Errc::not_found,
                     cat("there is no topic ", quoted_name(name), "; see narad topic ls"));
      }
      selected[topic] = true;
      for (const std::string& child : layout_.topics[topic].replicas) {
        if (const std::size_t at = topic_index(child); at != kNowhere) selected[at] = true;
      }
    }
    for (std::size_t t = 0; t < selected.size(); ++t) {
      if (!selected[t] || layout_.topics[t].replication_factor == 0) continue;
      selected[t] = false;
      replicated_.push_back(&layout_.topics[t]);
    }
    return selected;
  }

  void list_items() {
    related_.resize(layout_.topics.size());
    for (std::size_t t = 0; t < layout_.topics.size(); ++t) {
      const LayoutTopic& topic = layout_.topics[t];
      first_item_.push_back(items_.size());
      for (std::uint32_t p = 0; p < topic.partitions.size(); ++p) {
        const LayoutPartition& now = topic.partitions[p];
        const std::size_t home = node_index(now.target.empty() ? now.owner : now.target);
        put(items_.emplace_back(Item{.now = &now, .topic = t, .number = p, .home = home}), home);
      }
      std::vector<std::size_t> family{t};
      for (const std::string& child : topic.replicas) {
        if (const std::size_t at = topic_index(child); at != kNowhere) family.push_back(at);
      }
      if (family.size() == 1) continue;
      for (const std::size_t member : family) related_[member] = family;
    }
  }

  void put(Item& item, std::size_t node) {
    if (item.node != kNowhere) {
      nodes_[item.node].load -= item.weight;
      --nodes_[item.node].partitions;
      --of_topic_[cell(item.topic, item.node)];
    }
    item.node = node;
    if (node == kNowhere) return;
    nodes_[node].load += item.weight;
    ++nodes_[node].partitions;
    ++of_topic_[cell(item.topic, node)];
  }

  // Returns how many other copies of the item's partition are on `node`.
  std::size_t copies_on(const Item& item, std::size_t node) const {
    std::size_t count = 0;
    for (const std::size_t topic : related_[item.topic]) {
      if (topic == item.topic || item.number >= layout_.topics[topic].partitions.size()) continue;
      if (items_[first_item_[topic] + item.number].node == node) ++count;
    }
    return count;
  }

  // Gives a selected partition its weight, and decides whether it must, may or cannot move.
  Result<void> classify(std::size_t index) {
    Item& item = items_[index];
    const LayoutPartition& now = *item.now;
    Node& node = nodes_[item.node];
    const LayoutMember* owner = find_member(layout_, now.owner);
    const bool stuck = now.used && owner != nullptr && owner->status == "dead";
    if (!node.receives && !node.must_empty && !stuck) return ok();
    if (options_.by == Balance::bytes && !now.bytes && !stuck) {
      return Error(Errc::unavailable, cat(now.owner, " did not report the size of ", name_of(item),
                                          "; try again, or use --by count"));
    }
    item.weight = options_.by == Balance::count ? 1 : now.bytes.value_or(0);
    node.load += item.weight;
    if (stuck) {
      stuck_.push_back(name_of(item));
    } else if (node.must_empty) {
      leaving_.push_back(index);
      item.freedom = spread::Freedom::must_move;
    } else if (spreads_ && now.pinned && !options_.move_pinned) {
      pinned_.push_back(name_of(item));
    } else if (spreads_) {
      const Rank usual = copies_on(item, item.node) > 0 ? kEager : kNormal;
      const bool reluctant = now.pinned || !now.target.empty();
      node.movable[reluctant ? kReluctant : usual].push_back(index);
      item.freedom = reluctant ? spread::Freedom::reluctant : spread::Freedom::may_move;
    }
    return ok();
  }

  // Places the partitions that must leave their node, heaviest first.
  void place_leaving() {
    std::ranges::sort(leaving_, [&](std::size_t a, std::size_t b) {
      return std::tie(items_[b].weight, a) < std::tie(items_[a].weight, b);
    });
    for (const std::size_t index : leaving_) {
      Item& item = items_[index];
      const std::size_t best = *std::ranges::min_element(receivers_, {}, [&](std::size_t n) {
        return std::tuple(copies_on(item, n), item.weight == 0 ? 0 : nodes_[n].load,
                          of_topic_[cell(item.topic, n)], nodes_[n].partitions);
      });
      put(item, best);
      nodes_[best].movable[kEager].push_back(index);
    }
  }

  // Moves partitions from the fullest nodes to the emptiest. Returns whether any moved. Every move
  // lowers the sum of the squared loads, so the loop ends.
  bool even_out() {
    std::uint64_t total = 0;
    for (const std::size_t n : receivers_) total += nodes_[n].load;
    tolerance_ = options_.by == Balance::count ? 1 : total / receivers_.size() / kToleranceDivisor;
    std::set<std::pair<std::size_t, std::size_t>> tried;
    bool any = false;
    while (move_one(total / receivers_.size(), tried)) any = true;
    return any;
  }

  bool move_one(std::uint64_t mean, std::set<std::pair<std::size_t, std::size_t>>& tried) {
    std::ranges::sort(receivers_, {}, [&](std::size_t n) {
      return std::tuple(nodes_[n].load, nodes_[n].partitions, n);
    });
    for (auto from = receivers_.rbegin(); from != receivers_.rend(); ++from) {
      if (std::ranges::all_of(nodes_[*from].movable, [](const auto& v) { return v.empty(); }))
        continue;
      for (const std::size_t to : receivers_) {
        if (nodes_[*from].load <= nodes_[to].load + tolerance_) break;
        if (tried.contains({*from, to})) continue;
        if (move_between({*from, to}, mean)) return true;
        tried.insert({*from, to});
      }
    }
    return false;
  }

  struct Route {
    std::size_t from, to;
  };

  bool move_between(Route route, std::uint64_t mean) {
    for (std::vector<std::size_t>& movable : nodes_[route.from].movable) {
      const auto at = options_.by == Balance::count ? best_by_count(movable, route)
                                                    : best_by_bytes(movable, route, mean);
      if (!at) continue;
      const std::size_t index = movable[*at];
      movable[*at] = movable.back();
      movable.pop_back();
      put(items_[index], route.to);
      nodes_[route.to].movable[kEager].push_back(index);
      return true;
    }
    return false;
  }

  bool keeps_apart(const Item& item, Route route) const {
    return copies_on(item, route.to) <= copies_on(item, route.from);
  }

  int topic_gap(const Item& item, Route route) const {
    return of_topic_[cell(item.topic, route.to)] - of_topic_[cell(item.topic, route.from)];
  }

  // Prefers a partition that leaves its copies, then one whose topic is the most uneven between the
  // two nodes, then a small one.
  std::optional<std::size_t> best_by_count(const std::vector<std::size_t>& movable, Route route) {
    const auto cost = [&](std::size_t at) {
      const Item& item = items_[movable[at]];
      return std::tuple(copies_on(item, route.to), topic_gap(item, route),
                        item.now->bytes.value_or(0));
    };
    std::optional<std::size_t> best;
    std::size_t& cursor = nodes_[route.from].cursor;
    for (std::size_t i = 0, seen = 0; i < movable.size() && seen < kCandidatesCompared; ++i) {
      const std::size_t at = cursor++ % movable.size();
      if (!keeps_apart(items_[movable[at]], route)) continue;
      ++seen;
      if (!best || cost(at) < cost(*best)) best = at;
    }
    return best;
  }

  // Chooses the partition that brings one of the two nodes closest to the mean. One that is nearly
  // as large as the difference between them would only exchange their roles. Among partitions of
  // similar size, it prefers one whose topic is the most uneven between the two nodes.
  std::optional<std::size_t> best_by_bytes(const std::vector<std::size_t>& movable, Route route,
                                           std::uint64_t mean) const {
    const std::uint64_t high = nodes_[route.from].load, low = nodes_[route.to].load;
    const std::uint64_t ideal =
        high > mean && low < mean ? std::min(high - mean, mean - low) : (high - low) / 2;
    std::optional<std::size_t> best;
    const std::uint64_t similar = 1 + high / nodes_[route.from].partitions / kSimilarDivisor;
    std::uint64_t miss_max = UINT64_MAX;  // of the partitions that are as good as the best so far
    std::tuple<std::uint64_t, int, std::uint64_t> best_rank;
    for (std::size_t at = 0; at < movable.size(); ++at) {
      const Item& item = items_[movable[at]];
      if (item.weight == 0 || item.weight > (high - low) / 4 * 3) continue;
      const std::uint64_t miss = std::max(item.weight, ideal) - std::min(item.weight, ideal);
      if (miss > miss_max) continue;
      const std::tuple rank(miss / similar, topic_gap(item, route), miss);
      if ((best && rank >= best_rank) || !keeps_apart(item, route)) continue;
      best = at;
      best_rank = rank;
      miss_max = miss + similar;
    }
    return best;
  }

  // Returns the plan so far, with each node's load as its share.
  spread::Problem describe() const {
    spread::Problem problem;
    for (const Node& node : nodes_) {
      const auto load = static_cast<std::int64_t>(node.load);
      problem.nodes.push_back({load, load, std::vector<spread::Disk>(node.receives ? 1 : 0)});
    }
    for (std::size_t t = 0; t < layout_.topics.size(); ++t) {
      problem.topics.push_back({layout_.topics[t].partitions.size()});
      for (const std::size_t other : related_[t]) {
        if (other != t) problem.topics.back().related.push_back({other});
      }
    }
    for (const Item& item : items_) {
      problem.partitions.push_back(
          {.freedom = item.freedom,
           .home = item.freedom == spread::Freedom::must_move ? kNowhere : item.home,
           .node = item.node,
           .bytes = item.now->bytes.value_or(0)});
    }
    return problem;
  }

  // Keeps the loads that were found, and chooses again which partitions move. A fresh plan is the
  // better start in a large cluster, but it may put copies together.
  void spread_topics() {
    spread::Problem kept = describe(), greedy = kept;
    for (spread::Partition& p : greedy.partitions) {
      if (p.node == p.home) continue;
      --greedy.nodes[std::exchange(p.node, p.home)].load;
      if (p.home != kNowhere) ++greedy.nodes[p.home].load;
    }
    spread::plan_greedily(greedy);
    const spread::Cost fresh = spread::refine(greedy, kEffort), old = spread::refine(kept, {0, 0});
    const bool better = fresh <= old && fresh.related <= old.related && fresh.load <= old.load;
    if (!better) spread::refine(kept, kEffort);
    for (std::size_t i = 0; i < items_.size(); ++i) {
      put(items_[i], (better ? greedy : kept).partitions[i].node);
    }
  }

  Generated result() const {
    Generated out;
    std::vector<std::string> moved_pins;
    for (const Item& item : items_) {
      if (item.node == item.home) continue;
      out.placements.push_back({{layout_.topics[item.topic].name, PartitionId(item.number)},
                                layout_.members[item.node].id});
      if (item.now->pinned) moved_pins.push_back(name_of(item));
    }
    const auto note = [&](const std::vector<std::string>& names, std::string_view what) {
      if (!names.empty()) out.notices.push_back(cat(what, some_of(names)));
    };
    note(stuck_, "partitions whose owner is dead cannot be copied, and are left out: ");
    note(pinned_, "pinned partitions stay where they are, unless you add --move-pinned: ");
    note(moved_pins, "the plan moves pinned partitions: ");
    return out;
  }

  // The planner would move partitions that stay to the nodes that the plan empties.
  void list_staying(const std::vector<bool>& selected, Generated& out) const {
    for (const Item& item : items_) {
      if (!selected[item.topic] || item.home == kNowhere || item.node != item.home) continue;
      if (item.now->pinned || !nodes_[item.node].receives) continue;
      out.staying.push_back({{layout_.topics[item.topic].name, PartitionId(item.number)},
                             layout_.members[item.node].id});
    }
    if (out.staying.empty()) return;
    out.notices.push_back(cat("the plan also lists ", counted(out.staying.size(), "partition"),
                              " already in place, to pin them; otherwise rebalancing would move "
                              "them to the nodes that the plan leaves out"));
  }

  const Layout& layout_;
  const GenerateOptions& options_;
  const bool spreads_;  // false: only partitions that must leave are moved
  std::vector<Node> nodes_;
  std::vector<int> of_topic_;  // the number of partitions of each topic on each node; see cell()
  std::vector<std::size_t> receivers_;
  std::vector<Item> items_;
  std::vector<std::size_t> first_item_;            // by topic
  std::vector<std::vector<std::size_t>> related_;  // by topic: a parent and its replica children
  std::vector<std::size_t> leaving_;
  std::vector<std::string> stuck_, pinned_;
  std::vector<const LayoutTopic*> replicated_;  // those of the selected topics
  std::uint64_t tolerance_ = 0;                 // a difference in load that is not worth a move
};

}  // namespace

Result<Generated> generate(const Layout& layout, const GenerateOptions& options) {
  return Generator(layout, options).run();
}

}  // namespace narad::plans
