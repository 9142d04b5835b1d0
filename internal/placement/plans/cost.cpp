#include "internal/placement/plans/cost.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <tuple>
#include <unordered_map>

#include "internal/core/model/disks/disk_space.h"
#include "internal/placement/plans/resolve.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::plans {
namespace {

// These follow the defaults of moves::RunnerTiming. A move copies in passes, each of which fetches
// what was written during the one before. It freezes the partition after a small pass, or when it
// gives up.
constexpr double kSmallPassBytes = 4 << 20;
constexpr int kPassesMax = 20;
constexpr int kPassesWithoutProgress = 4;

constexpr double kShortestFreezeMs = 20;
constexpr double kEstimateMax = 1e12;
constexpr auto kAssumed = static_cast<double>(kAssumedBytesPerSecond);

std::uint64_t rounded_up(double value) {
  return static_cast<std::uint64_t>(std::ceil(std::min(value, kEstimateMax)));
}

// Sets the move's freeze. Returns the bytes that it copies before the freeze.
double run_passes(MoveCost& move) {
  const double rate =
      move.bytes_per_second == 0 ? kAssumed : static_cast<double>(move.bytes_per_second);
  const double growth = static_cast<double>(move.write_bytes_per_second) / rate;
  move.converges = move.bytes_per_second == 0 || growth < 1;
  double pass = static_cast<double>(move.bytes.value_or(0));
  double copied = 0;
  for (int i = 0; i < (growth < 1 ? kPassesMax : kPassesWithoutProgress); ++i) {
    copied += pass;
    const bool last = i > 0 && pass <= kSmallPassBytes;
    pass *= growth;
    if (last) break;
  }
  if (!move.is_replica) move.freeze_ms = rounded_up(kShortestFreezeMs + 1000 * pass / kAssumed);
  return copied;
}

class Estimator {
 public:
  Estimator(const PlanRequest& request, const Layout& layout)
      : request_(request), layout_(layout) {}

  Cost run() && {
    for (const LayoutMember& member : layout_.members) cost_.nodes.push_back({.id = member.id});
    for (const LayoutTopic& topic : layout_.topics) count_present(topic);
    for (const ReplicaChange& change : request_.replica_changes) note_change(change);
    for (const Placement& entry : request_.entries) add(entry);
    estimate_time();
    warn_of_moves();
    warn_of_shared_nodes();
    warn_of_shared_zones();
    warn_of_space();
    warn_of_rebalancing();
    return std::move(cost_);
  }

 private:
  NodeCost* node(const std::string& id) {
    const LayoutMember* member = find_member(layout_, id);
    if (member == nullptr) return nullptr;
    return &cost_.nodes[static_cast<std::size_t>(member - layout_.members.data())];
  }

  void count_present(const LayoutTopic& topic) {
    for (const LayoutPartition& partition : topic.partitions) {
      for (const PartitionReplica& copy : original_replicas(as_assignment(partition))) {
        NodeCost* holder = node(copy.node);
        if (holder == nullptr) continue;
        holder->partitions_after = ++holder->partitions_before;
        holder->bytes_after = holder->bytes_before += partition.bytes.value_or(0);
      }
    }
  }

  void note_change(const ReplicaChange& change) {
    if (change.detach) detached_.insert(change.child);
    const LayoutTopic* parent = find_topic(layout_, change.parent);
    if (change.detach || parent == nullptr) return;
    parent_of_new_[change.child] = parent->name;
    for (const LayoutPartition& p : parent->partitions) cost_.replica_bytes += p.bytes.value_or(0);
  }

  void add(const Placement& entry) {
    const auto parent = parent_of_new_.find(entry.partition.topic);
    const bool is_new = parent != parent_of_new_.end();
    const LayoutPartition* now =
        find_partition(layout_, is_new ? TopicPartition{parent->second, entry.partition.partition}
                                       : entry.partition);
    NodeCost* to = node(entry.to);
    if (now == nullptr || to == nullptr) return;
    if (!is_new) planned_[now] = entry.to;
    if (!is_new && (!now->replicas.empty() || !entry.followers.empty()))
      return add_replicas(entry, *now);
    if (!is_new && now->owner == entry.to && (entry.disk.empty() || entry.disk == now->disk))
      return;
    MoveCost& move = cost_.moves.emplace_back();
    move.placement = entry;
    move.kind = is_new ? MoveKind::new_replica : now->used ? MoveKind::copy : MoveKind::reassign;
    move.bytes = now->used ? now->bytes : 0;
    move.write_bytes_per_second = now->write_bytes_per_second;
    if (!is_new)
      std::tie(move.from, move.from_disk, move.sender) =
          std::tie(now->owner, now->disk, now->owner);
    count(move);
  }

  void count(const MoveCost& move) {
    const std::uint64_t bytes = move.bytes.value_or(0);
    if (NodeCost* to = node(move.placement.to)) {
      ++to->partitions_after;
      to->bytes_after += bytes;
      to->bytes_in += bytes;
    }
    if (NodeCost* from = node(move.from)) {
      --from->partitions_after;
      from->bytes_after -= std::min(bytes, from->bytes_after);
    }
    if (move.kind != MoveKind::copy) return;
    cost_.bytes += bytes;
    if (NodeCost* sender = node(move.sender)) sender->bytes_out += bytes;
  }

  void add_replicas(const Placement& entry, const LayoutPartition& now) {
    const ReplicaList before = original_replicas(as_assignment(now));
    const ReplicaList after = replicas_after(entry, now);
    const auto add = [&](MoveKind kind, const PartitionReplica& from, const PartitionReplica& to) {
      const std::optional<std::uint64_t> bytes =
          now.used && kind != MoveKind::hand_over ? now.bytes : 0;
      cost_.moves.push_back({.placement = {entry.partition, to.node, to.disk},
                             .kind = kind,
                             .from = from.node,
                             .bytes = bytes,
                             .write_bytes_per_second = now.write_bytes_per_second,
                             .from_disk = from.disk,
                             .sender = from.node == to.node ? to.node : now.owner,
                             .is_replica = true});
      if (kind != MoveKind::hand_over) count(cost_.moves.back());
    };
    if (could_use_more_zones(after)) in_one_zone_.push_back(to_string(entry.partition));
    const std::size_t earlier = cost_.moves.size();
    const MoveKind copy = now.used ? MoveKind::copy : MoveKind::reassign;
    ReplicaList leaving = before;
    std::erase_if(leaving,
                  [&](const PartitionReplica& r) { return entry_on(after, r.node) != nullptr; });
    auto next = leaving.begin();
    for (const PartitionReplica& place : after) {
      const PartitionReplica* present = entry_on(before, place.node);
      if (present == nullptr)
        add(copy, next == leaving.end() ? PartitionReplica{} : *next++, place);
      if (present != nullptr && !satisfies({*present}, {place})) add(copy, *present, place);
    }
    for (; next != leaving.end(); ++next) add(MoveKind::removal, *next, {});
    if (cost_.moves.size() == earlier && !satisfies(before, after))
      add(MoveKind::hand_over, before.front(), after.front());
  }

  ReplicaList replicas_after(const Placement& entry, const LayoutPartition& now) const {
    const std::string& topic = entry.partition.topic;
    const auto change = std::ranges::find(request_.factor_changes, topic, &FactorChange::topic);
    const std::uint64_t factor = change != request_.factor_changes.end()
                                     ? change->replication_factor
                                     : find_topic(layout_, topic)->replication_factor;
    if (entry.followers.empty() && factor > 1)
      return replicas_led_by(as_assignment(now), {entry.to, entry.disk});
    ReplicaList replicas = entry.followers;
    replicas.insert(replicas.begin(), {entry.to, entry.disk});
    return replicas;
  }

  // The moves in flight share the plan's limit. Those into or out of one node share the throttle.
  void estimate_time() {
    struct Direction {
      std::uint64_t moves = 0;
      double bytes = 0;
    };
    std::map<std::string_view, Direction> sends, receives;
    std::uint64_t copies = 0;
    for (const MoveCost& move : cost_.moves) {
      if (move.kind != MoveKind::copy) continue;
      ++copies;
      ++sends[move.sender].moves;
      ++receives[move.placement.to].moves;
    }
    const std::uint64_t in_flight =
        std::max<std::uint64_t>(1, std::min(copies, layout_.max_in_flight));
    const std::uint64_t limit = request_.max_bytes_per_second.value_or(0);
    double total = 0, busiest = 0;
    for (MoveCost& move : cost_.moves) {
      if (move.kind != MoveKind::copy) continue;
      Direction& out = sends[move.sender];
      Direction& in = receives[move.placement.to];
      const std::uint64_t rivals = std::min(in_flight, std::max(out.moves, in.moves));
      const std::uint64_t share =
          std::min(limit == 0 ? UINT64_MAX : limit / in_flight,
                   layout_.throttle == 0 ? UINT64_MAX : layout_.throttle / rivals);
      move.bytes_per_second = share == UINT64_MAX ? 0 : std::max<std::uint64_t>(share, 1);
      const double copied = run_passes(move);
      total += copied;
      out.bytes += copied;
      in.bytes += copied;
      busiest = std::max({busiest, out.bytes, in.bytes});
    }
    double seconds = limit == 0 ? 0 : total / static_cast<double>(limit);
    if (layout_.throttle != 0)
      seconds = std::max(seconds, busiest / static_cast<double>(layout_.throttle));
    cost_.seconds = rounded_up(limit == 0 && layout_.throttle == 0 ? busiest / kAssumed : seconds);
  }

  void warn_of_moves() {
    std::vector<std::string> slow, unknown;
    bool any_replica = false;
    for (const MoveCost& move : cost_.moves) {
      if (!move.bytes) unknown.push_back(to_string(move.placement.partition));
      if (move.converges) continue;
      any_replica = any_replica || move.is_replica;
      slow.push_back(cat(to_string(move.placement.partition), " (written at ",
                         format_bytes(move.write_bytes_per_second), "/s, copied at ",
                         format_bytes(move.bytes_per_second), "/s)"));
    }
    if (!slow.empty()) {
      cost_.warnings.push_back(
          cat(counted(slow.size(), "move"), " will not converge: ", some_of(slow),
              any_replica ? ". A new replica never catches up"
                          : ". What remains is copied while the partition is frozen",
              ". Raise --max-rate or the cluster throttle, or move fewer partitions at once"));
    }
    if (!unknown.empty()) {
      cost_.warnings.push_back(cat("the estimate leaves out ", some_of(unknown),
                                   ", because the owner did not report a size"));
    }
  }

  std::string_view node_after(const LayoutPartition& partition) const {
    const auto planned = planned_.find(&partition);
    if (planned != planned_.end()) return planned->second;
    return partition.target.empty() ? partition.owner : partition.target;
  }

  // Returns whether a copy that the plan places ends on the same node as another copy.
  bool shares_node(const LayoutTopic& parent, std::uint32_t number) const {
    std::vector<const LayoutPartition*> copies{&parent.partitions[number]};
    for (const std::string& child : parent.replicas) {
      const LayoutPartition* copy = find_partition(layout_, {child, PartitionId(number)});
      if (copy != nullptr && !detached_.contains(child)) copies.push_back(copy);
    }
    return std::ranges::any_of(copies, [&](const LayoutPartition* copy) {
      const auto node_of = [&](const LayoutPartition* other) { return node_after(*other); };
      return planned_.contains(copy) && std::ranges::count(copies, node_after(*copy), node_of) > 1;
    });
  }

  // A node without a zone shares one with no other.
  bool could_use_more_zones(const ReplicaList& replicas) const {
    std::set<std::string_view> used;
    bool shared = false;
    for (const PartitionReplica& replica : replicas) {
      const LayoutMember* member = find_member(layout_, replica.node);
      if (member != nullptr && !member->zone.empty() && !used.insert(member->zone).second)
        shared = true;
    }
    return shared && std::ranges::any_of(layout_.members, [&](const LayoutMember& m) {
             return m.receives() && !used.contains(m.zone) && entry_on(replicas, m.id) == nullptr;
           });
  }

  void warn_of_shared_zones() {
    if (in_one_zone_.empty()) return;
    cost_.warnings.push_back(cat("two replicas of ", some_of(in_one_zone_),
                                 " will be in the same zone, although another zone has none"));
  }

  void warn_of_shared_nodes() {
    std::vector<std::string> shared;
    for (const LayoutTopic& topic : layout_.topics) {
      for (std::uint32_t p = 0; !topic.replicas.empty() && p < topic.partitions.size(); ++p) {
        if (shares_node(topic, p)) shared.push_back(cat(topic.name, '/', p));
      }
    }
    if (shared.empty()) return;
    cost_.warnings.push_back(cat("two copies of ", some_of(shared),
                                 " will be on the same node, so losing that node loses both"));
  }

  // Returns the bytes that each disk of each node can take once the plan's partitions have left it.
  // A node that did not report its disks gets no list.
  std::map<std::string_view, std::vector<std::uint64_t>> room_on_disks() const {
    std::map<std::pair<std::string_view, std::string_view>, std::uint64_t> freed;
    for (const MoveCost& move : cost_.moves) {
      freed[{move.from, move.from_disk}] += move.bytes.value_or(0);
    }
    std::map<std::string_view, std::vector<std::uint64_t>> room;
    for (const LayoutMember& member : layout_.members) {
      if (std::ranges::count(member.disks, 0U, &LayoutDisk::total_bytes) > 0) continue;
      for (const LayoutDisk& disk : member.disks) {
        const std::uint64_t free =
            disk.draining ? 0 : disk.free_bytes + disk.freeable_bytes + freed[{member.id, disk.id}];
        room[member.id].push_back(
            free - std::min(free, kept_from_copies(disk.total_bytes, layout_.max_disk_percent)));
      }
    }
    return room;
  }

  // Places the entries that name a disk, and then the others, largest first, on the roomiest disk.
  void warn_of_space() {
    std::vector<const MoveCost*> order;
    for (const MoveCost& move : cost_.moves) order.push_back(&move);
    std::ranges::sort(order, [](const MoveCost* a, const MoveCost* b) {
      return std::tuple(a->placement.disk.empty(), b->bytes, a) <
             std::tuple(b->placement.disk.empty(), a->bytes, b);
    });
    auto room = room_on_disks();
    std::map<std::string_view, std::vector<std::string>> left_over;  // by node
    for (const MoveCost* move : order) {
      const Placement& place = move->placement;
      const auto node = room.find(place.to);
      if (node == room.end()) continue;
      const std::vector<LayoutDisk>& disks = find_member(layout_, place.to)->disks;
      const auto named = std::ranges::find(disks, place.disk, &LayoutDisk::id);
      std::uint64_t& free = named == disks.end()
                                ? *std::ranges::max_element(node->second)
                                : node->second[static_cast<std::size_t>(named - disks.begin())];
      if (move->bytes.value_or(0) <= free) {
        free -= move->bytes.value_or(0);
      } else {
        left_over[place.to].push_back(to_string(place.partition));
      }
    }
    std::vector<std::string> full;
    for (const auto& [id, names] : left_over) {
      full.push_back(cat(id, " (no room for ", some_of(names), ')'));
    }
    if (full.empty()) return;
    cost_.warnings.push_back(
        cat("the plan does not fit on ", some_of(full),
            ". A move that would fill its disk above moves.max_disk_percent is dropped"));
  }

  // Warns if the plan makes the counts less even, and leaves the planner something to move.
  void warn_of_rebalancing() {
    std::vector<std::uint64_t> before, after;
    for (std::size_t n = 0; n < cost_.nodes.size(); ++n) {
      if (!layout_.members[n].receives()) continue;
      before.push_back(cost_.nodes[n].partitions_before);
      after.push_back(cost_.nodes[n].partitions_after);
    }
    if (after.empty()) return;
    const std::uint64_t fewest = std::ranges::min(after), spread = std::ranges::max(after) - fewest;
    if (spread <= 1 || spread <= std::ranges::max(before) - std::ranges::min(before)) return;
    const auto may_move = [&](const LayoutPartition& p) {
      const NodeCost* owner = node(p.owner);
      return !p.pinned && !planned_.contains(&p) && owner != nullptr &&
             owner->partitions_after > fewest + 1;
    };
    if (std::ranges::none_of(layout_.topics, [&](const LayoutTopic& topic) {
          return std::ranges::any_of(topic.partitions, may_move);
        })) {
      return;
    }
    cost_.warnings.emplace_back(
        "the plan leaves the partition counts uneven, so rebalancing will then move other "
        "partitions, without the plan's --max-rate. To prevent that, pin them with narad cluster "
        "pin");
  }

  const PlanRequest& request_;
  const Layout& layout_;
  std::map<std::string, std::string> parent_of_new_;
  std::set<std::string> detached_;
  std::unordered_map<const LayoutPartition*, std::string_view> planned_;  // the destination
  std::vector<std::string> in_one_zone_;
  Cost cost_;
};

}  // namespace

std::string_view to_string(MoveKind kind) {
  switch (kind) {
    case MoveKind::copy:
      return "copy";
    case MoveKind::reassign:
      return "reassign";
    case MoveKind::new_replica:
      return "new_replica";
    case MoveKind::hand_over:
      return "hand_over";
    case MoveKind::removal:
      return "removal";
  }
  return "?";
}

Cost estimate_cost(const PlanRequest& request, const Layout& layout) {
  return Estimator(request, layout).run();
}

}  // namespace narad::plans
