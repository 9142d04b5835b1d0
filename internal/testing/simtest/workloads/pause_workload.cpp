// A simulated operator who pauses and resumes moves (one, those of a node, or all) and sets the
// cluster-wide throttle. Pauses left behind by an operator whose node crashed are lifted at the
// end.
#include <iterator>

#include "internal/testing/simtest/world/parts.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr Nanos kReleaseEvery = 2s;

// REQUIRES: a pause.
void set_paused(metastore::Command& command, bool paused) {
  if (auto* one = std::get_if<metastore::PauseMove>(&command)) one->paused = paused;
  if (auto* many = std::get_if<metastore::PauseMoves>(&command)) many->paused = paused;
}

// Returns the commands that lift every pause and set the throttle to `rate`.
std::vector<metastore::Command> releases(const metastore::State& state,
                                         std::optional<std::uint64_t> rate) {
  std::vector<metastore::Command> out;
  if (state.move_rate != rate || state.moves_gentle) out.emplace_back(metastore::SetMoveRate{rate});
  if (state.moves_paused) out.emplace_back(metastore::PauseMoves{"", false});
  state.members.for_each([&](const auto& m) {
    if (m->moves_paused) out.emplace_back(metastore::PauseMoves{m->id, false});
  });
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (!a.paused) continue;
      out.emplace_back(metastore::PauseMove{row->topic.name, row->topic.incarnation, PartitionId(p),
                                            a.move_id, false});
    }
  });
  return out;
}

}  // namespace

Task<void> App::pause_workload() {
  Rng random = stream("brakes", 0);
  while (world_.phase_ == Phase::faults) {
    co_await sleep_for(env_, pause(random, world_.in_time(6s)));
    if (world_.phase_ == Phase::faults) co_await pause_or_throttle(random);
  }
}

// Returns a pause of a random move, a random node's moves, or all moves.
std::optional<metastore::Command> App::draw_pause(Rng& random) {
  const std::uint64_t dice = random.below(4);
  if (dice == 0) return metastore::PauseMoves{"", true};
  if (dice == 1) {
    const auto nodes = static_cast<std::uint64_t>(world_.knobs_.nodes);
    return metastore::PauseMoves{host_of(static_cast<int>(random.below(nodes))), true};
  }
  std::vector<metastore::PauseMove> moves;
  for (const auto& row : topics()) {
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (a.target_node.empty()) continue;
      moves.push_back({row->topic.name, row->topic.incarnation, PartitionId(p), a.move_id, true});
    }
  }
  if (moves.empty()) return std::nullopt;
  return moves[random.below(moves.size())];
}

Task<void> App::pause_or_throttle(Rng& random) {
  if (random.below(4) == 0) {
    const std::optional<std::uint64_t> rates[] = {std::nullopt, 0, 20'000, 100'000};
    metastore::SetMoveRate throttle{rates[random.below(std::size(rates))]};
    // Without a rate, alternate between the gentle throttle and none.
    const metastore::ViewPtr view = node_.metastore().view();
    throttle.gentle = !throttle.bytes_per_second && !view->moves_gentle;
    metastore::Command rate = throttle;
    auto set = co_await node_.metastore().propose(std::move(rate));
    if (set && set.value().done()) world_.reach_.hit("operator: throttled moves");
    co_return;
  }
  auto command = draw_pause(random);
  if (!command) co_return;
  metastore::Command again = *command;
  auto held = co_await node_.metastore().propose(std::move(*command));
  if (held && held.value().done()) world_.reach_.hit("operator: held moves back");
  co_await sleep_for(env_, pause(random, world_.in_time(3s)));
  set_paused(again, false);
  auto released = co_await node_.metastore().propose(std::move(again));
  if (released && released.value().done()) world_.reach_.hit("operator: let moves go on");
}

void World::resume_moves() {
  // A short run does not wait for slow copies.
  std::optional<std::uint64_t> rate;
  if (knobs_.quick && knobs_.moves) rate = 0;
  if (!(knobs_.pauses_moves || rate) || ownership_.newest() == nullptr) return;
  if (sim_.now() < resume_checked_at_ + kReleaseEvery) return;
  resume_checked_at_ = sim_.now();
  App* app = anybody();
  if (app == nullptr) return;
  for (metastore::Command& command : releases(*ownership_.newest(), rate)) {
    app->propose(std::move(command));
  }
}

}  // namespace narad::simtest
