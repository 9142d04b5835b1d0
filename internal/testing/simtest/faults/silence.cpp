// Paused, suspended and isolated nodes. Checks that they stop committing to moving partitions once
// their move leases expire.
#include <algorithm>

#include "internal/testing/simtest/world/parts.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

// Such a node answers its own heartbeats, and nothing can replace it without its vote.
bool is_only_voter(const raftnode::Status& status) {
  return status.configuration.voters() == std::vector{status.replica};
}

}  // namespace

void World::pause(int node, Nanos length, bool suspended) {
  const auto at = static_cast<std::size_t>(node);
  sim::Machine& machine = *machines_[at];
  if (!machine.up() || machine.paused()) return;
  suspended_at_.erase(at);
  if (suspended) suspended_at_[at] = machine.clock().mono();
  machine.pause(suspended);
  later(length, [&machine] { machine.resume(); });
}

// The machine wakes before its network does, so for a while it has only its own clocks.
void World::suspend(int node, Nanos length) {
  later(length, [this, node] {
    for (int other = 0; other < knobs_.nodes; ++other) separate(node, other, 400ms);
  });
  pause(node, length, true);
}

// Seen from outside, the clock of a suspended machine runs on, and is set back when it wakes.
Nanos World::mono_of(std::size_t node) const {
  const bool suspended = suspended_at_.contains(node) && machines_[node]->paused();
  return suspended ? suspended_at_.at(node) : machines_[node]->clock().mono();
}

// A lease starts when an acknowledged heartbeat was sent, which was before the node became
// unreachable.
void World::check_leases() {
  const Nanos lease = knobs_.config.timing.dead_after / 2 * sim::kAlways / kSlowestClock;
  for (std::size_t node = 0; node < machines_.size(); ++node) {
    sim::Machine& machine = *machines_[node];
    const auto is_blocked = [&](const auto& other) {
      return other.get() == &machine || net_.blocked(machine.id(), other->id());
    };
    const bool runs = machine.up() && machine.component<App>().started();
    const bool cut_off = runs && std::ranges::all_of(machines_, is_blocked) &&
                         !is_only_voter(machine.component<App>().raft_status());
    if (!runs || !(cut_off || machine.paused())) {
      unreachable_.erase(node);
      continue;
    }
    const Unreachable fresh{sim_.now(), cut_off, {}};
    Unreachable& unreachable = unreachable_.emplace(node, fresh).first->second;
    // A heartbeat that the cut has held back may be answered while its sender is paused.
    if (std::exchange(unreachable.cut_off, cut_off) && !cut_off) unreachable = fresh;
    if (sim_.now() - unreachable.since > lease) check_standstill(node);
  }
}

// Checks that the node commits nothing to partitions that, in its own view, are moving.
void World::check_standstill(std::size_t node) {
  node::Node& source = machines_[node]->component<App>().node();
  const metastore::ViewPtr view = source.broker().view();
  for (const auto& open : source.partitions().open_now()) {
    const Assignment* row = view->assignment(open->id.topic, open->id.partition);
    if (row == nullptr || row->incarnation != open->incarnation || row->target_node.empty())
      continue;
    if (row->target_node == row->owner_node) continue;  // needs no lease
    const Offset hwm = open->log->hwm();
    const auto [known, first] =
        unreachable_[node].hwms.insert({{open->opening, row->move_id}, hwm});
    if (first) reach_.hit("move lease ran out");
    if (std::exchange(known->second, hwm) == hwm) continue;
    oracle_.violation(cat(source.node_id(), " committed to ", to_string(open->id), " up to ", hwm,
                          " after its move lease had run out"));
  }
}

}  // namespace narad::simtest
