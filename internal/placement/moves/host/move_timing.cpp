#include "internal/placement/moves/host/move_timing.h"

#include <algorithm>

namespace narad::moves::host {

SourceTiming source_timing(const Config& config) {
  const Config::Timing& t = config.timing;
  SourceTiming timing;
  timing.freeze_ttl = t.freeze_ttl;
  timing.lease_drain = std::min(timing.lease_drain, t.freeze_ttl / 4);
  // Half of the heartbeat age at which an owner can be replaced, because one node's clock may run
  // twice as fast as another's (internal/placement/moves/source/move_lease.h). It must not depend
  // on moves.force_promote_after, because the destination may have another value.
  timing.move_lease = t.dead_after / 2;
  timing.retry = t.move_tick;
  timing.commit_latency_target = config.moves.commit_latency_target;
  return timing;
}

RunnerTiming runner_timing(const Config& config) {
  const Config::Timing& t = config.timing;
  RunnerTiming timing;
  timing.tick = t.move_tick;
  timing.full_pass = t.move_tick * 30;
  timing.retry = t.move_tick * 2;
  timing.between_passes = t.move_tick / 20;
  timing.freeze_ttl = t.freeze_ttl;
  timing.force_promote_after = force_promote_wait(config);
  timing.propose_again_for = t.freeze_ttl * 4;
  timing.quiet_before_undo = t.freeze_ttl / 2;
  timing.hung_after = t.freeze_ttl;
  timing.hold = t.move_hold;
  timing.hold_phase = t.move_hold_phase;
  timing.bytes_per_second = static_cast<std::uint64_t>(config.moves.max_bytes_per_second);
  // Twice what the planner starts, so that moves requested by an operator do not block others.
  timing.workers_max = std::max(timing.workers_max, 2 * config.moves.max_in_flight);
  timing.sweep_wait = t.move_tick * 60;
  timing.max_disk_percent = config.moves.max_disk_percent;
  return timing;
}

}  // namespace narad::moves::host
