// A node that joins late and one that is decommissioned, while all other faults go on.
#include "internal/testing/simtest/world/parts.h"

namespace narad::simtest {

using namespace std::chrono_literals;

void World::boot(int node) {
  sim::Machine& machine = *machines_[static_cast<std::size_t>(node)];
  present_.push_back(&machine);
  machine.boot([this, node](Env& env) { return std::make_shared<App>(env, *this, node); });
}

void World::join() {
  if (machines_.back()->boots() == 0) boot(knobs_.nodes - 1);
}

// At most one node per run, and never the first, which the final checks use.
void World::decommission(int node) {
  if (leaver_) return;
  leaver_ = 1 + node % (knobs_.nodes - 1);
  insist();
}

// Repeats the request until the node has left: it may be lost, refused for now, or cancelled.
void World::insist() {
  if (left_) return;
  look();
  if (App* app = anybody()) app->start_decommission(host_of(*leaver_), false);
  sim_.after(2s, sim::kWorld, "decommission", [this](bool) { insist(); });
}

void World::cancel_decommission() {
  App* app = anybody();
  if (leaver_ && app != nullptr) app->start_decommission(host_of(*leaver_), true);
}

// The node never starts again. Of its disk, only the quarantined copies named in its drain verdict
// still count. The oracle reports any other data that only this node had as lost.
void World::was_removed(int node) {
  if (leaver_ != node) oracle_.violation(cat(host_of(node), " was removed, and nobody had asked"));
  left_ = true;
  reach_.hit(phase_ == Phase::faults ? "member left under faults" : "member left in the calm");
  std::erase(present_, machines_[static_cast<std::size_t>(node)].get());
}

bool World::end_decommission() {
  if (!leaver_ || settle("the decommission", [this] { return left_; })) return true;
  oracle_.violation(cat(host_of(*leaver_), " stays", keeps_leaver_));
  name_moves();
  return false;
}

void App::start_decommission(std::string node, bool cancel) {
  clients_.spawn("decommission",
                 cancel ? cancel_decommission(std::move(node)) : decommission(std::move(node)));
}

Task<void> App::decommission(std::string node) {
  // One that lost its disk while it drained is not let in again before its WAL is given up.
  const metastore::Member* member = world_.ownership_.newest()->members.find(node);
  const bool wal_lost = member != nullptr && member->draining && !member->disks.empty() &&
                        world_.wiped_disk_.starts_with(member->disks[0]);
  const auto outcome = co_await node_.admin().decommission(std::move(node), wal_lost);
  if (!outcome) co_return;
  if (wal_lost) world_.reach_.hit("operator: gave a WAL up");
  if (!outcome.value().accepted) world_.reach_.hit("operator: decommission refused");
  world_.keeps_leaver_.clear();
  for (const DrainReason& reason : outcome.value().verdict.reasons) {
    world_.keeps_leaver_ += cat("; ", reason.detail);
  }
}

Task<void> App::cancel_decommission(std::string node) {
  const metastore::Member* member = node_.broker().view()->members.find(node);
  if (member == nullptr || !member->draining) co_return;
  const auto cancelled = co_await node_.admin().cancel_decommission(std::move(node));
  if (cancelled) world_.reach_.hit("operator: decommission cancelled");
}

}  // namespace narad::simtest
