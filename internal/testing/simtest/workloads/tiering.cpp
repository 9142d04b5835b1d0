// The scenario "tiering": a run of another scenario in which an operator tiers the topics, and the
// object store has faults too.
#include <algorithm>

#include "internal/testing/simtest/checks/store_watch.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/world/parts.h"

namespace narad::simtest {

using namespace std::chrono_literals;

sim::Plan tiering_plan_of(std::uint64_t seed) {
  constexpr std::array kBases = {replication_plan_of, replication_plan_of, replica_moves_plan_of,
                                 cluster_plan_of,     cluster_plan_of,     fanout_plan_of,
                                 recovery_plan_of,    fanout_plan_of};
  sim::Plan plan = kBases.at(sim::derive(seed, "tiered scenario") % kBases.size())(seed);
  plan.options["tiering"] = 1;
  if (const std::uint64_t fair = sim::derive(seed, "fair"); fair % 4 == 0) {
    plan.options["fair"] = 1;
    plan.options["key_leases"] = fair % 8 == 0 ? 20 : 0;
  }
  if (sim::derive(seed, "odd bucket") % 2 == 0) plan.options["odd_bucket"] = 1;
  // S3 refuses a node whose clock is wrong by more than a quarter of an hour.
  for (sim::Fault& fault : plan.faults) {
    if (fault.kind == "wall_step") fault.number = 3'600 + (fault.number % 7 - 3) * 3;
  }
  // Consumers that begin only after the faults find most records in the store.
  if (sim::derive(seed, "late consumers") % 3 == 0) plan.options["late_consumers"] = 1;
  sim::PlanShape shape;
  shape.nodes = {0};
  shape.duration_ms = plan.option("seconds", 15) * 1000;
  shape.faults_max = 6;
  shape.kinds = StoreWatch::fault_kinds();
  std::vector<sim::Fault> added = sim::draw_plan(shape, sim::derive(seed, "store faults")).faults;
  // An operator restarts a node without the store or with another one, until the faults end.
  if (const std::uint64_t slip = sim::derive(seed, "store setting"); slip % 3 == 0) {
    const int node = static_cast<int>(slip / 3 % 3);
    const auto from =
        static_cast<std::int64_t>(slip / 9 % static_cast<std::uint64_t>(shape.duration_ms / 3));
    added.insert(added.end(),
                 {{from, "store_setting", node, static_cast<std::int64_t>(1 + slip / 7 % 2)},
                  {from, "kill9", node, 0}});
  }
  for (const sim::Fault& fault : added) {
    plan.faults.insert(std::ranges::upper_bound(plan.faults, fault.at_ms, {}, &sim::Fault::at_ms),
                       fault);
  }
  return plan;
}

void World::start_store() {
  store_ = std::make_shared<StoreWatch>(sim_, net_, knobs_.nodes, oracle_, reach_);
  if (plan_.option("odd_bucket", 0) != 0) store_->make_odd();
  Rng random = sim_.stream("tiering knobs");
  knobs_.log.segment_bytes = 4096;
  knobs_.log.frame_raw_bytes = 2048;
  const objstore::Settings settings = store_->settings();
  Config::Tiering& tiering = knobs_.config.tiering;
  tiering.store = settings.store;
  tiering.endpoint = settings.endpoint;
  tiering.access_key_id = settings.access_key_id;
  tiering.secret_access_key = settings.secret_access_key;
  tiering.cache_bytes = random.below(2) == 0 ? 16'000 : 1'000'000;
  tiering.roll_after = random.below(3) == 0 ? Nanos(1h) : Nanos(1'500ms);
  tiering.upload_bytes_per_second = random.below(4) == 0 ? 20'000 : 0;
  knobs_.config.timing.tiering_check = 300ms;
  knobs_.config.timing.tiering_pulse = kSimulatedPulse;
  knobs_.config.timing.tiering_recheck = 20s;
  knobs_.text += cat(", tiered with a cache of ", tiering.cache_bytes, ", rolls after ",
                     format_duration(tiering.roll_after));
}

void World::show_to_store(const metastore::ViewPtr& state) {
  std::optional<UnixMillis> latest_wall;
  if (std::ranges::none_of(plan_.faults,
                           [](const sim::Fault& f) { return f.kind == "wall_step"; })) {
    latest_wall = UnixMillis(0);
    for (const auto& machine : machines_)
      latest_wall = std::max(*latest_wall, machine->clock().wall_millis());
  }
  store_->shown(state, latest_wall);
}

Task<void> App::tiering_operator() {
  Rng random = stream("tiering operator", 0);
  for (; world_.phase_ == Phase::faults; co_await sleep_for(env_, pause(random, 1s))) {
    for (const metastore::TopicRowPtr& row : topics()) {
      const bool tiered = row->topic.tiered();
      if (world_.phase_ != Phase::faults || (tiered && random.below(30) != 0)) continue;
      metastore::TopicPatch patch;
      patch.local_retention_ms = tiered ? 0 : kLocalRetentionMillisMin;
      if (co_await node_.broker().alter_topic(row->topic.name, std::move(patch))) {
        world_.reach_.hit(tiered ? "tiering: turned off" : "tiering: turned on");
      }
    }
  }
}

// A partition that was reset from the store has no records for a moment.
bool World::await_rebuilt_logs() {
  return !reset_from_store_ || settle("rebuilding from the store", [&] {
    look();
    bool rebuilt = true;
    each_log(
        ownership_.newest().get(), [&](const LogName& log, const Topic&, const Assignment& row) {
          if (!row.remote.active()) return;
          const auto open = open_at_owner(log);
          const bool reaches_end =
              open ? open->log->hwm() >= row.remote.end : row.used || row.remote.end == Offset(0);
          rebuilt = rebuilt && row.remote.version > row.reset_id && reaches_end;
        });
    return rebuilt;
  });
}

std::shared_ptr<storage::OpenPartition> World::open_at_owner(const LogName& log) {
  const std::optional<int> owner = owner_of(log);
  if (!owner || !machine(*owner).up() || !machine(*owner).component<App>().ready()) return nullptr;
  return machine(*owner).component<App>().node().partitions().find_open(log.partition);
}

// Without faults, every sealed segment of a tiered topic leaves the owner's disk, and no object
// stays that nothing needs.
bool World::await_store() {
  if (store_ == nullptr) return true;
  std::string why;
  const auto is_tidy = [&] {
    look();
    const std::optional<metastore::ClaimStore> claim = store_->claim();
    const auto ready = std::ranges::find_if(
        present_, [](sim::Machine* m) { return m->up() && m->component<App>().ready(); });
    if (claim && ready != present_.end()) (*ready)->component<App>().propose(*claim);
    why = store_->find_orphan();
    if (!why.empty()) why = cat("the store keeps the orphan ", why);
    each_log(ownership_.newest().get(),
             [&](const LogName& log, const Topic& topic, const Assignment& row) {
               const auto open = topic.tiered() && row.used ? open_at_owner(log) : nullptr;
               if (open && !open->log->view()->sealed->empty())
                 why = cat(to_string(log.partition), " keeps the segment at offset ",
                           open->log->first_local_segment().base, " on its owner");
             });
    return why.empty();
  };
  if (sim_.run_until(every(500ms, is_tidy), 300s)) return true;
  oracle_.violation(cat("after the faults, ", why));
  return false;
}

}  // namespace narad::simtest
