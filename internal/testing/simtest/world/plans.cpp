#include <algorithm>
#include <utility>

#include "internal/testing/simtest/world/world.h"

namespace narad::simtest {
namespace {

std::vector<sim::FaultKind> cluster_faults(std::int64_t seconds, bool moves) {
  const auto in_time = [&](std::int64_t ms) { return ms * seconds / kFaultSeconds; };
  std::vector<sim::FaultKind> kinds = {
      {"power_cut", 3, 0},
      {"kill9", 2, 0},
      {"cut_at_call", 3, 120},
      {"eio_write", 1, 20},
      {"eio_sync", 2, 20},
      {"eio_read", 1, 20},
      {"partition_refuses", 1, in_time(9'000)},
      {"disk_full", 1, 20'000},
      {"slow_disk", 1, 2'000},
      {"wall_step", 1, 7'200},
      {"clean_restart", 1, 0},
      {"isolate", 3, in_time(20'000)},
      {"split", 2, in_time(20'000)},
      {"one_way", 2, in_time(20'000)},
      {"deaf", 1, in_time(20'000)},
      {"resets", 2, 3},
      {"slow_link", 1, 8'000},
      {"pause", 1, in_time(15'000)},
      {"suspend", 1, in_time(15'000)},
      {"wipe", 1, 0},
  };
  if (moves) {
    kinds.push_back({"evacuate_and_fail", 2, in_time(4'000)});
    kinds.push_back({"fail_during_freeze", 4, 1'199});
    kinds.push_back({"source_away", 2, 43});
    kinds.push_back({"source_suspend", 1, in_time(20'000)});
    kinds.push_back({"source_wipe", 1, 10});
  }
  kinds.push_back({moves ? "source_empty_raft" : "empty_raft", 1, 10});
  kinds.push_back({moves ? "source_unmount" : "unmount", 1, in_time(30'000)});
  return kinds;
}

void add_fault(sim::Plan& plan, const sim::Fault& fault) {
  plan.faults.insert(std::ranges::upper_bound(plan.faults, fault.at_ms, {}, &sim::Fault::at_ms),
                     fault);
}

// In a quarter of the runs, who was away for some entries catches up by a snapshot.
void draw_snapshots(sim::Plan& plan) {
  if (sim::derive(plan.seed, "snapshots") % 4 == 0) plan.options["snapshot_entries"] = 20;
}

// In a quarter of the runs with moves, and once only: a copy that is damaged twice blocks its move.
void draw_staging_rot(sim::Plan& plan, std::int64_t within_ms) {
  sim::Rng random(sim::derive(plan.seed, "staging rot"));
  if (random.below(4) != 0) return;
  const auto at = static_cast<std::int64_t>(random.below(static_cast<std::uint64_t>(within_ms)));
  add_fault(plan, {at, "staging_rot", 0, static_cast<std::int64_t>(random.below(100'000))});
}

void prepare_for_faults(sim::Plan& plan) {
  // Early enough for the source to be replaced.
  for (sim::Fault fault : std::exchange(plan.faults, {})) {
    if (fault.kind == "source_away") fault.at_ms = 500 + fault.at_ms / 4;
    add_fault(plan, fault);
  }
  const auto unmounts = [](const sim::Fault& f) { return f.kind.ends_with("unmount"); };
  if (std::ranges::any_of(plan.faults, unmounts)) plan.options["volume"] = 1;
  // After a wiped disk, the operator resets its partitions, or else deletes their topics.
  const auto wipes = [](const sim::Fault& f) { return f.kind.ends_with("wipe"); };
  if (std::ranges::any_of(plan.faults, wipes) && sim::derive(plan.seed, "resets") % 3 != 0) {
    plan.options["resets"] = 1;
  }
}

std::vector<std::string> recovery_marks() {
  std::vector<std::string> marks{"promote: partial copy",
                                 "promote: interrupted",
                                 "promote: the source returns during the command",
                                 "reset: owner_dead",
                                 "reset: data_missing",
                                 "reset: interrupted",
                                 "reset: the old owner kept committing",
                                 "quorum: the power failed during the command",
                                 "quorum: the survivor had missed a move",
                                 "quorum: a former member stopped",
                                 "quorum: a former owner returns after a reset",
                                 "fsck: copy_stranded",
                                 "salvage: records returned",
                                 "salvage: continued after a power cut",
                                 "salvage: copy removed",
                                 "salvage: records produced from a disk"};
  for (const char* who :
       {"promote: the source", "reset: the old owner", "quorum: a former member"}) {
    for (const char* outcome : {"returns with its data", "returns wiped", "stays off",
                                "stays off and its disk is salvaged"}) {
      marks.push_back(cat(who, " ", outcome));
    }
  }
  return marks;
}

std::vector<std::string> fanout_marks() {
  std::vector<std::string> marks{"power cuts", "partition promoted", "salvage: records returned"};
  for (const char* mark :
       {"attached", "attached again", "attach unavailable", "created with a parent", "detached",
        "parent deleted", "child deleted", "child grew", "plain copy", "delayed copy",
        "copy to a replica", "duplicate copy", "copy from before the attach",
        "copy from a partition that was added later", "copy after the detach",
        "copied record stranded", "promoted by the operator", "expired records counted"}) {
    marks.push_back(cat("fan-out: ", mark));
  }
  for (const char* event :
       {"parent moved", "delay parent moved", "child moved", "parent promoted",
        "delay parent promoted", "child promoted", "parent crashed", "delay parent crashed"}) {
    marks.push_back(cat("fan-out: ", event, " with copies pending"));
  }
  return marks;
}

std::vector<std::string> disk_marks() {
  return {"disks: flipped",
          "disks: drain cancelled",
          "disks: drained disk swapped",
          "disks: drained in the calm",
          "disks: failing during a move",
          "disks: full during a move"};
}

std::vector<std::string> plan_marks() {
  return {"plans: executed",
          "plans: retargeted",
          "plans: reverted",
          "plans: cancel stopped a move",
          "plans: cancel emptied the queue",
          "plans: done",
          "plans: incomplete",
          "plans: cancelled",
          "plans: there and back without faults"};
}

std::vector<std::string> tiering_marks() {
  std::vector<std::string> marks{"topic deleted", "fault: store_down", "fault: store_full",
                                 "fault: store_corrupt_body", "fault: store_late_put"};
  for (const char* mark :
       {"turned on", "turned off", "object expired", "new owner of remote records",
        "reset from the store", "read back from the store", "second writer noticed",
        "node without the store", "node with another store"}) {
    marks.push_back(cat("tiering: ", mark));
  }
  return marks;
}

std::vector<std::string> replication_marks() {
  std::vector<std::string> marks{"torn writes",
                                 "EIO",
                                 "topic deleted",
                                 "fault: one_way",
                                 "fault: pause",
                                 "crash with padding",
                                 "age of an expired replica judged",
                                 "log: cut a replica's log where it differs from the owner's",
                                 "log: handing a partition over to another replica"};
  for (const char* mark : {"new epoch",
                           "new owner",
                           "dropped",
                           "admitted",
                           "lost disk replaced",
                           "reply lost",
                           "follower ahead after a failed sync",
                           "disk emptied",
                           "undispatched records lost",
                           "log removed",
                           "frame rotted",
                           "disk rolled back",
                           "all but the Raft log rolled back",
                           "lost after healing",
                           "two disks lost at once",
                           "move started",
                           "move retargeted",
                           "move aborted",
                           "factor changed",
                           "disk drain changed",
                           "one copy became a replica",
                           "other disk of the owner"}) {
    marks.push_back(cat("replicas: ", mark));
  }
  return marks;
}

}  // namespace

sim::Plan plan_of(std::uint64_t seed) {
  sim::PlanShape shape;
  shape.scenario = "single-node";
  shape.nodes = {0};
  shape.duration_ms = 58'000;
  shape.faults_max = 16;
  shape.kinds = {
      {"power_cut", 3, 0},
      {"kill9", 2, 0},
      {"cut_at_call", 4, 120},
      {"eio_write", 2, 20},
      {"eio_sync", 3, 20},
      {"eio_read", 2, 20},
      {"partition_refuses", 2, 9'000},
      {"disk_full", 2, 20'000},
      {"short_io", 1, 300'000},
      {"slow_disk", 2, 2'000},
      {"wall_step", 1, 7'200},
      {"clean_restart", 1, 0},
  };
  return sim::draw_plan(shape, seed);
}

sim::Plan cluster_plan_of(std::uint64_t seed) {
  sim::PlanShape shape;
  shape.scenario = kClusterScenario;
  shape.nodes = {0, 1, 2, 3, 4};
  // Most bugs show in a few seconds of a cluster that works and has many faults, at a third of what
  // a minute costs. Some take the minute.
  const bool minute = sim::derive(seed, "a minute") % 16 == 0;
  const std::int64_t seconds = minute ? kFaultSeconds : 10;
  shape.duration_ms = 58'000 * seconds / kFaultSeconds;
  shape.faults_max = minute ? 23 : 14;
  // Found plans of before (testdata/sim) have no moves; a quarter of the seeds neither.
  const bool moves = seed % 4 != 0;
  shape.kinds = cluster_faults(seconds, moves);
  sim::Plan plan = sim::draw_plan(shape, seed);
  if (moves) {
    plan.options["moves"] = 1;
    draw_staging_rot(plan, shape.duration_ms / 2);
  }
  draw_snapshots(plan);
  prepare_for_faults(plan);
  if (!minute) {
    plan.options["seconds"] = seconds;
    // The faults wait until there is a cluster, or else there often is none.
    if (sim::derive(seed, "founded") % 8 != 0) plan.options["founded"] = 1;
    if (sim::derive(seed, "four nodes") % 4 == 0) plan.options["nodes"] = 4;
    // The very last stop and start meet no fault, and are much the same every time.
    if (sim::derive(seed, "last stop") % 8 != 0) plan.options["last_stop"] = 0;
  }
  return plan;
}

sim::Plan members_plan_of(std::uint64_t seed) {
  constexpr std::int64_t kSeconds = 20;
  sim::PlanShape shape;
  shape.scenario = kMembersScenario;
  shape.nodes = {0, 1, 2, 3, 4, 5};
  shape.duration_ms = (kSeconds - 1) * 1000;
  shape.faults_max = 17;
  shape.kinds = cluster_faults(kSeconds, true);
  shape.kinds.push_back({"rot", 5, 999});
  shape.kinds.push_back({"cancel_decommission", 2, 0});
  sim::Plan plan = sim::draw_plan(shape, seed);
  draw_staging_rot(plan, shape.duration_ms / 2);
  draw_snapshots(plan);
  prepare_for_faults(plan);
  plan.options["seconds"] = kSeconds;
  plan.options["founded"] = 1;
  if (sim::derive(seed, "calm changes") % 10 == 0) {
    plan.options["calm_changes"] = 1;
    return plan;
  }
  sim::Rng random(sim::derive(seed, "members"));
  for (const char* kind : {"join", "decommission"}) {
    add_fault(plan, {static_cast<std::int64_t>(random.below(10'000)), kind,
                     static_cast<int>(random.below(5)), 0});
  }
  return plan;
}

sim::Plan moves_plan_of(std::uint64_t seed) {
  sim::PlanShape shape;
  shape.scenario = kMovesScenario;
  shape.nodes = {0, 1, 2};
  shape.duration_ms = 40'000;
  shape.faults_max = 7;
  shape.kinds = {{"move_fault", 1, 999'999}};
  sim::Plan plan = sim::draw_plan(shape, seed);
  // A first one in every plan, early enough for the longest.
  sim::Rng first(sim::derive(seed, "first strike"));
  const sim::Fault early{3'000, "move_fault", static_cast<int>(first.below(3)),
                         static_cast<std::int64_t>(first.below(1'000'000))};
  add_fault(plan, early);
  draw_staging_rot(plan, 10'000);
  plan.options["workload"] = 300;
  return plan;
}

sim::Plan recovery_plan_of(std::uint64_t seed) {
  sim::PlanShape shape;
  shape.scenario = kRecoveryScenario;
  shape.nodes = {0, 1, 2, 3, 4};
  shape.duration_ms = 15'000;
  shape.faults_max = 6;
  shape.kinds = {{"power_cut", 2, 0}, {"kill9", 1, 0},       {"cut_at_call", 3, 120},
                 {"resets", 1, 3},    {"isolate", 1, 2'000}, {"slow_link", 1, 3'000},
                 {"pause", 1, 2'000}, {"slow_disk", 1, 200}};
  sim::Plan plan = sim::draw_plan(shape, seed);
  constexpr Accident kAccidents[] = {Accident::source_dead,  Accident::source_cut_off,
                                     Accident::owner_dead,   Accident::owner_cut_off,
                                     Accident::data_missing, Accident::quorum_lost,
                                     Accident::quorum_lost};
  const Accident accident = kAccidents[seed % std::size(kAccidents)];
  plan.options["accident"] = static_cast<std::int64_t>(accident);
  // Other moves run too, unless the accident needs a move of its own.
  plan.options["mover"] =
      accident > Accident::source_cut_off && sim::derive(seed, "mover") % 3 != 0 ? 1 : 0;
  plan.options["last_stop"] = 0;
  draw_snapshots(plan);
  return plan;
}

sim::Plan fanout_plan_of(std::uint64_t seed) {
  constexpr std::int64_t kSeconds = 15;
  sim::PlanShape shape;
  shape.scenario = kFanoutScenario;
  shape.nodes = {0, 1, 2, 3};
  shape.duration_ms = (kSeconds - 1) * 1000;
  shape.faults_max = 14;
  shape.kinds = cluster_faults(kSeconds, true);
  std::erase_if(shape.kinds, [](const sim::FaultKind& k) { return k.kind == "source_unmount"; });
  for (sim::FaultKind& kind : shape.kinds) {
    if (kind.kind == "source_away") kind.weight = 4;
    if (kind.kind == "wall_step") kind.weight = 3;
  }
  sim::Plan plan = sim::draw_plan(shape, seed);
  for (sim::Fault& fault : std::exchange(plan.faults, {})) {
    // These steps are as long as the delays: multiples of 3 s, between -9 s and 9 s.
    if (fault.kind == "wall_step") fault.number = 3'600 + (fault.number % 7 - 3) * 3;
    // Late enough for links to exist, and early enough for the source to be replaced.
    if (fault.kind == "source_away") fault.at_ms = 2'000 + fault.at_ms / 3;
    add_fault(plan, fault);
  }
  if (sim::derive(seed, "lost source") % 3 != 0) plan.options["lost_source"] = 1;
  draw_snapshots(plan);
  plan.options["seconds"] = kSeconds;
  plan.options["founded"] = 1;
  plan.options["last_stop"] = 0;
  return plan;
}

namespace {

std::vector<ScenarioInfo> with_swarm(std::vector<ScenarioInfo> all) {
  for (const std::string_view name : swarm_scenarios())
    all.push_back({name, std::bind_front(swarm_plan_of, name)});
  return all;
}

}  // namespace

const std::vector<ScenarioInfo>& scenarios() {
  static const std::vector<ScenarioInfo> all = with_swarm({
      {"single-node", plan_of},
      {kClusterScenario, cluster_plan_of},
      {kMembersScenario, members_plan_of},
      {kMovesScenario, moves_plan_of},
      {kRecoveryScenario, recovery_plan_of},
      {kDisksScenario, disks_plan_of},
      {kFanoutScenario, fanout_plan_of},
      {kPlansScenario, plans_plan_of},
      {kReplicationScenario, replication_plan_of},
      {kLastingScenario, lasting_plan_of},
      {kFairnessScenario, fairness_plan_of},
      {kVerdictsScenario, verdicts_plan_of},
      {kCongestionScenario, congestion_plan_of},
      {kTieringScenario, tiering_plan_of},
      {kStallsScenario, stalls_plan_of},
      {kWalkScenario, [](std::uint64_t seed) { return walk_plan(seed); }},
  });
  return all;
}

const ScenarioInfo* find_scenario(std::string_view name) {
  const auto at = std::ranges::find(scenarios(), name, &ScenarioInfo::name);
  return at == scenarios().end() ? nullptr : &*at;
}

sim::Plan scripted_plan(std::uint64_t seed, std::uint64_t call, bool torn) {
  sim::Plan plan;
  plan.scenario = "single-node";
  plan.seed = seed;
  plan.options["script"] = 1;
  if (call > 0) {
    plan.faults.push_back(
        {0, "cut_at_call", 0, static_cast<std::int64_t>(2 * (call - 1) + (torn ? 1 : 0))});
  }
  return plan;
}

namespace {

// Returns the marks of the scenarios that have no list of their own.
std::vector<std::string> common_marks(std::string_view scenario) {
  std::vector<std::string> marks{"power cuts",
                                 "torn writes",
                                 "dropped writes",
                                 "garbage sectors",
                                 "lost names",
                                 "EIO",
                                 "ENOSPC",
                                 "produce refused",
                                 "topic deleted",
                                 "nack",
                                 "fault: kill9",
                                 "fault: eio_sync",
                                 "fault: slow_disk",
                                 "fault: clean_restart",
                                 "lease left to expire",
                                 "segment expired",
                                 "log: ingress WAL compacted",
                                 "exit after a failed sync",
                                 "fsck: after a crash",
                                 "fsck: after the salvage",
                                 "fsck: rot in a log",
                                 "fsck: rot in a WAL"};
  if (scenario == kMembersScenario) {
    marks.insert(marks.end(), {"member left under faults", "member left in the calm",
                               "operator: decommission refused", "operator: decommission cancelled",
                               "operator: gave a WAL up", "records rotted", "moved for one join",
                               "moved for one decommission", "fsck: after bit rot"});
  } else if (scenario != kClusterScenario) {
    marks.emplace_back("short writes");
    return marks;
  }
  for (const char* mark : {"delivered by another node than the owner",
                           "rerouted",
                           "caught up from behind",
                           "fault: isolate",
                           "fault: split",
                           "fault: one_way",
                           "fault: deaf",
                           "fault: resets",
                           "fault: slow_link",
                           "fault: pause",
                           "topic given up with its disk",
                           "reset: data_missing",
                           "salvage: copy removed",
                           "log: leading the cluster",
                           "log: no longer the leader",
                           "log: leadership transferred",
                           "log: snapshot installed",
                           "operator: held moves back",
                           "operator: let moves go on",
                           "fault: suspend",
                           "fault: unmount",
                           "Raft store emptied",
                           "only copy looked for",
                           "staged segment damaged",
                           "move lease ran out",
                           "partition moved",
                           "partition promoted",
                           "operator: aborted a move"}) {
    marks.emplace_back(mark);
  }
  return marks;
}

}  // namespace

std::vector<std::string> required_marks(std::string_view scenario) {
  if (scenario == kRecoveryScenario) return recovery_marks();
  if (scenario == kLastingScenario) return lasting_marks();
  if (scenario == kFairnessScenario) return fairness_marks();
  if (std::ranges::count(swarm_scenarios(), scenario) > 0) return swarm_marks(scenario);
  if (scenario == kVerdictsScenario) return verdicts_marks();
  if (scenario == kCongestionScenario) return congestion_marks();
  if (scenario == kDisksScenario) return disk_marks();
  if (scenario == kStallsScenario) return stalls_marks();
  if (scenario == kFanoutScenario) return fanout_marks();
  if (scenario == kPlansScenario) return plan_marks();
  if (scenario == kReplicationScenario) return replication_marks();
  if (scenario == kTieringScenario) return tiering_marks();
  return common_marks(scenario);
}

}  // namespace narad::simtest
