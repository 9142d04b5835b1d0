#pragma once
// The entry point of the whole-node simulation. run() starts one node or a cluster on simulated
// machines, applies a random workload and a plan of faults, and checks the results with an Oracle.
// A run is single-threaded and is determined by its plan, which is normally generated from a seed.
//
// A run has these phases:
//   1. Faults are injected.
//   2. The calm: all faults are healed, and the nodes must make progress.
//   3. The operator salvages and removes every quarantined copy.
//   4. Every log is read back: once as it is, once after a power cut, and once after a clean
//      restart.
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/testing/simtest/checks/oracle.h"
#include "internal/testing/simtest/faults/defects.h"
#include "pkg/sim/plan.h"
#include "pkg/sim/runner.h"

namespace narad::simtest {

// A cluster of three to five nodes instead of a single node.
inline constexpr const char* kClusterScenario = "cluster";
// A cluster of four to six nodes: one joins late, one is decommissioned, and segments suffer bit
// rot.
inline constexpr const char* kMembersScenario = "members";
// Four nodes and one partition that moves under constant load. In a randomly chosen phase of the
// move, a participant is paused, cut off or killed.
inline constexpr const char* kMovesScenario = "moves";

// A cluster of three to five nodes has one accident that needs an operator, who runs `moves
// promote`, `reset-partition` or `recover quorum` while clients keep working.
inline constexpr const char* kRecoveryScenario = "recovery";
// Plans store the numeric value, in the option "accident".
enum class Accident : std::uint8_t {
  source_dead,     // the source of a move loses power while the copy is incomplete
  source_cut_off,  // that source is isolated instead, and keeps running
  owner_dead,      // the owner of a partition loses power
  owner_cut_off,   // that owner is isolated instead, and keeps committing
  data_missing,    // a partition's directory disappears
  quorum_lost,     // all nodes but one lose power
};

// A cluster of three or four nodes in which an operator attaches, detaches, grows, deletes and
// moves parent and child topics under faults.
inline constexpr const char* kFanoutScenario = "fanout";

// A single node or a cluster, with two disks on each node. An operator moves partitions between the
// disks of a node, drains disks and replaces them.
inline constexpr const char* kDisksScenario = "disks";

// A run of "cluster" or "members" in which operators execute, retarget, cancel and revert plans for
// moving partitions. The option "plan_slots" turns that on, and limits the moves in flight.
inline constexpr const char* kPlansScenario = "plans";
sim::Plan plans_plan_of(std::uint64_t seed);

// Three to five nodes with replicated topics. Disks are emptied, rolled back and damaged, but never
// more of them than min_in_sync allows, so no message may be lost and no operator may be needed.
// With the option "replica_moves", an operator also moves replicas, changes replication factors,
// and drains disks and nodes.
inline constexpr const char* kReplicationScenario = "replication";
sim::Plan replication_plan_of(std::uint64_t seed);
sim::Plan replica_moves_plan_of(std::uint64_t seed);  // always has that option

// A run of "replication" in which one disk hangs. Unless it has other faults, progress is checked.
inline constexpr const char* kStallsScenario = "stalls";
sim::Plan stalls_plan_of(std::uint64_t seed);
std::vector<std::string> stalls_marks();

// A run of "replication" with default timing and one lasting fault, in which progress is checked.
inline constexpr const char* kLastingScenario = "lasting";
sim::Plan lasting_plan_of(std::uint64_t seed);
std::vector<std::string> lasting_marks();

// A run of "replication" without faults, in which the turns of one topic's messages are checked.
inline constexpr const char* kFairnessScenario = "fairness";
sim::Plan fairness_plan_of(std::uint64_t seed);
std::vector<std::string> fairness_marks();
sim::Plan tenants_plan_of(std::uint64_t seed);  // three of its seeds in four

// Three or five nodes, one of which is away with a copy while the owner frees the copy's offsets.
inline constexpr const char* kVerdictsScenario = "verdicts";
sim::Plan verdicts_plan_of(std::uint64_t seed);
std::vector<std::string> verdicts_marks();

// One to five nodes, whose settings, operations and faults a seed draws together. One model judges
// what the clients see through HTTP and SQS.
inline constexpr const char* kSwarmScenario = "swarm";
// Returns that name, and those of its presets, which only change the odds.
std::vector<std::string_view> swarm_scenarios();
sim::Plan swarm_plan_of(std::string_view scenario, std::uint64_t seed);
std::vector<std::string> swarm_marks(std::string_view scenario);
// Returns the pairs of settings, operations and faults that have never met on one partition.
std::vector<std::string> swarm_unmet_pairs(const sim::Reach& reach);

// A run of "replication" without faults, in which producers overload slow links.
inline constexpr const char* kCongestionScenario = "congestion";
sim::Plan congestion_plan_of(std::uint64_t seed);
std::vector<std::string> congestion_marks();

// A run of "replication", "cluster", "fanout" or "recovery" in which an operator tiers
// the topics, and a simulated S3 has faults. The option "tiering" turns that on.
inline constexpr const char* kTieringScenario = "tiering";
sim::Plan tiering_plan_of(std::uint64_t seed);

// One move of the partition of "moves", with a fault at one chosen step. A step is a disk change on
// the source, the destination or the leader, or a message between nodes. The plan names the step
// and the fault (option "fault"). A plan without a fault only counts the steps.
inline constexpr const char* kWalkScenario = "walk";

// How long the faults last, unless the plan overrides it with "option seconds 10". With "option
// founded 1", faults start only once every node is a member and ready.
inline constexpr std::int64_t kFaultSeconds = 60;

// Each returns the plan that `seed` generates for one scenario.
sim::Plan plan_of(std::uint64_t seed);
sim::Plan cluster_plan_of(std::uint64_t seed);
sim::Plan members_plan_of(std::uint64_t seed);
sim::Plan moves_plan_of(std::uint64_t seed);
sim::Plan recovery_plan_of(std::uint64_t seed);
sim::Plan disks_plan_of(std::uint64_t seed);
sim::Plan fanout_plan_of(std::uint64_t seed);

struct ScenarioInfo {
  std::string_view name;
  std::function<sim::Plan(std::uint64_t seed)> plan_of;
};
const std::vector<ScenarioInfo>& scenarios();
// Returns null if no scenario has that name.
const ScenarioInfo* find_scenario(std::string_view name);

// Returns a plan with a fixed script instead of the random workload: create, produce across segment
// rolls, consume, ack out of order, retention, delete, recreate. If `call` is not 0, the power is
// cut before that disk call, or in the middle of it if `torn`. Running the plan for every call
// visits every crash point.
sim::Plan scripted_plan(std::uint64_t seed, std::uint64_t call = 0, bool torn = false);

// The participants of a move.
enum class Role : std::uint8_t { source, target, leader };
inline constexpr std::size_t kRoles = 3;

// The fault that a walk injects at a step. cut_before and cut_torn cut the power before or during a
// disk call. The others are injected when a message has arrived. Plans store the numeric value.
enum class WalkFault : std::uint8_t {
  none,
  cut_before,
  cut_torn,
  kill9,
  power_cut,
  pause,
  separate_all_but,  // disconnects the other two roles from each other
  restart_isolated,  // power cut; the node restarts isolated from all others
  reverted,          // power cut; the node restarts with an earlier state of its log
  abort,             // asks the role to abort the move; the response must be true
};
std::string_view to_string(Role role);
std::string_view to_string(WalkFault fault);

// One fault of a walk. `step` is 1-based and counts the role's disk calls, or all messages.
struct WalkPoint {
  WalkFault fault = WalkFault::none;
  Role role = Role::source;
  std::uint64_t step = 0;
  bool lasting = false;  // lasts until the calm instead of ending by itself
};
sim::Plan walk_plan(std::uint64_t seed, const WalkPoint& point = {});

// The steps that a walk without a fault recorded.
struct WalkSteps {
  bool whole = false;               // the move ended and left nothing behind
  bool leader_apart = false;        // the leader is neither source nor destination
  Role leads = Role::leader;        // otherwise, which of the two leads
  std::vector<bool> calls[kRoles];  // per disk call: it makes data durable or removes it
  std::uint64_t flip = 0;           // the message at which the new owner first appeared
  std::vector<bool> covered;        // per message: the destination is known to have every record
  std::vector<bool> messages;       // per message: it is next to a visible change of the move
};
// Returns the faults to try: at every marked step, and at every `every`-th other step (none if 0),
// beginning with `start`. If `every` is 2 or more, an eighth of them are also tried as lasting
// faults; otherwise all are. An abort is raced against the flip at each message around it.
std::vector<WalkPoint> walk_points(const WalkSteps& steps, std::uint64_t every,
                                   std::uint64_t start);

struct RunResult {
  sim::Outcome outcome;  // its violation lists the broken rules, one per line
  Oracle::Counts counts;
  std::string options;           // describes the randomly chosen settings
  std::uint64_t disk_calls = 0;  // calls that changed the disk before the calm
  WalkSteps walk;                // only in the walk scenario
};
// Runs one plan. With `echo_log`, the nodes' logs are copied to standard error.
RunResult run(const sim::Plan& plan, const sim::RunRequest& request = {},
              Defect defect = Defect::none, bool echo_log = false);

// Returns the coverage marks that a CI run must reach at least once across its seeds.
std::vector<std::string> required_marks(std::string_view scenario);

// What run() does for the plans that have a world of their own.
RunResult run_tenants(const sim::Plan& plan, const sim::RunRequest& request, bool echo_log);
RunResult run_swarm(const sim::Plan& plan, const sim::RunRequest& request, Defect defect,
                    bool echo_log);
RunResult run_verdicts(const sim::Plan& plan, const sim::RunRequest& request, bool echo_log);

}  // namespace narad::simtest
