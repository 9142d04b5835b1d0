// Checks that the balance planner converges from the state that the faults and the operator left,
// and again after a join and after a decommission.
#include "internal/placement/planner/targets.h"
#include "internal/testing/simtest/world/parts.h"

namespace narad::simtest {
namespace {

// What an operator has placed stays, so that its owner may have more, and others less.
bool is_even(const metastore::State& state) {
  std::map<std::string, std::size_t> owned, movable;
  std::size_t all = 0;
  state.members.for_each([&](const auto& m) { owned[m->id] = 0; });
  state.topics.for_each([&](const auto& row) {
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p, ++all) {
      const std::string& owner = row->assignments[p].owner_node;
      ++owned[owner];
      if (!row->assignments[p].pinned) ++movable[owner];
    }
  });
  const std::size_t least = all / owned.size(), most = (all + owned.size() - 1) / owned.size();
  bool lacks = false, hoards = false;
  for (const auto& [node, count] : owned) {
    if (count > most && movable.contains(node)) return false;
    lacks = lacks || count < least;
    hoards = hoards || (count > least && !movable.contains(node));
  }
  return !lacks || hoards;
}

}  // namespace

// Nothing has moved for three passes of the planner.
bool World::come_to_rest(const char* what) {
  const Nanos dead_after = knobs_.config.timing.dead_after;
  // The end of a hold, after an abort or a full disk, is a change of its own.
  const auto holds_nothing = [&](App& app) {
    const auto limits =
        placement::with_orders({}, *ownership_.newest(), app.wall_millis(), dead_after * 10);
    return limits.held.empty() && limits.full.empty();
  };
  Nanos since = sim_.now();
  std::uint64_t changes = ownership_.changes();
  return settle(what, [&] {
    const bool rests = moves_ended() && changes == ownership_.changes() && died_at_.empty() &&
                       ownership_.newest()->members.size() == present_.size() &&
                       (!leaver_ || left_);
    changes = ownership_.changes();
    if (!rests || !each_node(holds_nothing)) since = sim_.now();
    return sim_.now() - since > dead_after;
  });
}

bool World::check_one_change(const char* what, const std::function<void()>& change) {
  new_owners_.clear();
  change();
  if (!come_to_rest(what)) return false;
  if (!is_even(*ownership_.newest())) oracle_.violation(cat(what, " leaves the shares uneven"));
  for (const auto& [log, times] : new_owners_) {
    reach_.hit(cat("moved for ", what));
    if (times > 1) {
      oracle_.violation(cat(to_string(log.partition), " moved ", times, " times for ", what));
    }
  }
  return true;
}

void World::check_planner() {
  const auto drain = [&] { decommission(static_cast<int>(sim_.stream("leaver").below(60))); };
  if (come_to_rest("the planner's work") && check_one_change("one join", [&] { join(); }) &&
      check_one_change("one decommission", drain)) {
    end_moves();
  }
}

}  // namespace narad::simtest
