#include "internal/placement/plans/generate_replicas.h"

#include <algorithm>

#include "internal/placement/plans/resolve.h"
#include "internal/placement/spread/replica_sets.h"
#include "pkg/base/text.h"

namespace narad::plans {
namespace {

constexpr std::uint64_t kReplicaToleranceDivisor = 20;  // by bytes, 5 % of the mean counts as even

class ReplicaGenerator {
 public:
  ReplicaGenerator(const Layout& layout, const GenerateOptions& options,
                   const std::vector<NodeRole>& roles)
      : layout_(layout),
        options_(options),
        roles_(roles),
        spreads_(options.all || !options.topics.empty()) {}

  Result<void> add(const LayoutTopic& topic) {
    for (std::uint32_t p = 0; p < topic.partitions.size(); ++p) {
      const LayoutPartition& now = topic.partitions[p];
      if (options_.by == Balance::bytes && !now.bytes) {
        return Error(Errc::unavailable, cat(now.owner, " did not report the size of ", topic.name,
                                            '/', p, "; try again, or use --by count"));
      }
      spread::ReplicaSet set{topics_, topic.replication_factor, {}};
      if (options_.by == Balance::bytes) set.weight = now.bytes.value_or(0);
      for (const PartitionReplica& replica : replicas_of(now)) {
        const LayoutMember* member = find_member(layout_, replica.node);
        const auto node =
            static_cast<std::size_t>(member == nullptr ? 0 : member - layout_.members.data());
        if (member != nullptr && !roles_[node].must_empty) set.nodes.push_back(node);
      }
      const bool leaves = set.nodes.size() < replicas_of(now).size();
      set.movable = spreads_ && (!now.pinned || options_.move_pinned);
      if (spreads_ && !set.movable && !leaves) pinned_.push_back(cat(topic.name, '/', p));
      if (leaves || (set.movable && set.nodes.size() != set.factor))
        incomplete_.push_back(sets_.size());
      sets_.push_back(std::move(set));
      items_.push_back({&topic, p});
    }
    ++topics_;
    return ok();
  }

  Result<void> run(Generated& out) {
    std::vector<spread::ReplicaSpread::Node> nodes;
    nodes.reserve(roles_.size());
    for (std::size_t n = 0; n < roles_.size(); ++n) {
      nodes.push_back(
          {options_.ignore_zones ? std::string() : layout_.members[n].zone, roles_[n].receives});
    }
    spread::ReplicaSpread spread(nodes, sets_);
    for (const std::size_t index : incomplete_) {
      spread.complete(index);
      if (sets_[index].nodes.size() == sets_[index].factor) continue;
      return Error(Errc::conflict,
                   cat("topic ", quoted_name(items_[index].topic->name), " keeps ",
                       sets_[index].factor, " copies on different nodes, but only ",
                       sets_[index].nodes.size(), " can hold them; name more nodes"));
    }
    spread.spread_over_zones();
    spread.even_replicas(
        options_.by == Balance::count ? 1 : spread.mean_load() / kReplicaToleranceDivisor);
    spread.even_owners();
    const bool pins_the_rest = spreads_ && std::ranges::any_of(roles_, &NodeRole::must_empty);
    for (std::size_t i = 0; i < sets_.size(); ++i) list(i, pins_the_rest, out);
    if (!pinned_.empty()) {
      out.notices.push_back(cat(
          "pinned replicas stay where they are, unless you add --move-pinned: ", some_of(pinned_)));
    }
    return ok();
  }

 private:
  struct Item {
    const LayoutTopic* topic = nullptr;
    std::uint32_t number = 0;
  };

  // A partition that is moving counts at its goal.
  static const ReplicaList& replicas_of(const LayoutPartition& now) {
    return now.goal.empty() ? now.replicas : now.goal;
  }

  void list(std::size_t index, bool pins_the_rest, Generated& out) const {
    const LayoutPartition& now = items_[index].topic->partitions[items_[index].number];
    const std::vector<std::size_t>& nodes = sets_[index].nodes;
    const auto id_of = [this](std::size_t node) -> const std::string& {
      return layout_.members[node].id;
    };
    const bool stays =
        std::ranges::equal(nodes, replicas_of(now), {}, id_of, &PartitionReplica::node);
    if (stays && (!pins_the_rest || now.pinned)) return;
    Placement placement{{items_[index].topic->name, PartitionId(items_[index].number)},
                        id_of(nodes.front())};
    for (std::size_t i = 1; i < nodes.size(); ++i)
      placement.followers.push_back({id_of(nodes[i]), {}});
    (stays ? out.staying : out.placements).push_back(std::move(placement));
  }

  const Layout& layout_;
  const GenerateOptions& options_;
  const std::vector<NodeRole>& roles_;
  const bool spreads_;  // false: only replicas that must leave are moved
  std::size_t topics_ = 0;
  std::vector<spread::ReplicaSet> sets_;
  std::vector<Item> items_;  // in the order of `sets_`
  std::vector<std::size_t> incomplete_;
  std::vector<std::string> pinned_;
};

}  // namespace

Result<void> generate_replicas(const Layout& layout, const GenerateOptions& options,
                               const std::vector<NodeRole>& roles,
                               const std::vector<const LayoutTopic*>& topics, Generated& out) {
  ReplicaGenerator generator(layout, options, roles);
  for (const LayoutTopic* topic : topics) {
    NARAD_TRY(generator.add(*topic));
  }
  return generator.run(out);
}

}  // namespace narad::plans
