#pragma once
// Knobs: the settings of a simulated run, chosen from its seed before it starts.
#include <string>

#include "internal/core/config/config.h"
#include "internal/messages/dispatch/dispatcher.h"
#include "internal/messages/ingress/ingress.h"
#include "pkg/seglog/log.h"
#include "pkg/sim/plan.h"
#include "pkg/sim/sim.h"

namespace narad::simtest {

// Sizes and probabilities are small and irregular, so that rolls, splits and limits are hit often.
struct Knobs {
  seglog::Knobs log;
  ingress::Options ingress;
  dispatch::Options dispatch;
  Config config;
  std::uint32_t producers = 1, consumers = 1;
  std::size_t message_bytes_max = 200;
  std::uint32_t keys = 20;  // the number of different message keys
  bool reroutes = false;
  int nodes = 1;
  bool joiner = false;        // the last node is not a bootstrap member and starts later
  bool quick = false;         // the faults last for seconds instead of a minute
  bool moves = false;         // an operator moves partitions
  bool volume = false;        // each node has a second disk
  bool pauses_moves = false;  // an operator pauses, throttles and resumes moves
  // One partition moves under constant load, and faults hit the participants of the move.
  bool under_load = false;
  bool recovery = false;  // the scenario "recovery": fixed topics, and one accident
  bool fanout = false;    // the scenario "fanout": parents and children instead of the usual topics
  bool resets = false;    // the operator resets lost partitions instead of deleting their topics
  std::uint32_t replication_factor =
      1;  // of all topics; above 1 only in the scenario "replication"
  std::uint32_t min_in_sync = 1;
  Nanos slow_disk_max{0};  // one disk call in ten takes up to this long
  std::string text;
};

// Returns the name of a cluster node, which is also the name of its machine.
std::string host_of(int index);
// `quick` shortens the timings so that a run of a few seconds still has elections and moves. If
// `nodes` is 0, the seed chooses the cluster size.
Knobs draw_knobs(const sim::Sim& sim, bool cluster, bool moves, bool quick = false, int nodes = 0);
// For the scenario "members": a quick cluster with moves, and one extra node.
Knobs draw_member_knobs(const sim::Sim& sim);
// For the scenario "moves": four nodes, one partition, and short move timeouts.
Knobs draw_load_knobs(const sim::Sim& sim);
// For the scenario "recovery": a quick cluster with moves, whose logs have many small segments.
Knobs draw_recovery_knobs(const sim::Sim& sim);
// For the scenario "fanout": a quick cluster with moves, small batches and frequent retention.
Knobs draw_fanout_knobs(const sim::Sim& sim);
// For the scenario "replication": a quick cluster with small segments, and the plan's replica
// counts.
Knobs draw_replication_knobs(const sim::Sim& sim, const sim::Plan& plan);
// For the scenario "walk": three nodes, one partition, and no randomness that could change a step.
Knobs walk_knobs(const sim::Sim& sim);
// Fixed settings, small enough that the script rolls segments and WAL files.
Knobs script_knobs();

}  // namespace narad::simtest
