#include "internal/cluster/metastore/rules/apply.h"

#include "internal/cluster/metastore/rules/apply_commands.h"
#include "internal/cluster/metastore/rules/earlier_levels.h"
#include "internal/cluster/metastore/rules/plan_tracking.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace commands {

// Commands that concern the whole cluster.

CommandResult run(State& state, RaftIndex, const BootstrapCluster& c) {
  if (!parse_hex16(c.cluster_id)) return invalid("cluster_id must be 16 hex digits");
  if (state.cluster_id.empty()) state.cluster_id = c.cluster_id;
  if (state.cluster_id == c.cluster_id) return done();
  return refuse(ResultCode::conflict,
                cat("this is cluster ", state.cluster_id, ", not ", c.cluster_id));
}

CommandResult run(State& state, RaftIndex index, const RaiseFeatureLevel& c) {
  if (c.level <= state.feature_level) return done();
  if (c.members != state.versions.members) {
    return refuse(ResultCode::conflict, "the members changed while their releases were checked");
  }
  if (earlier_levels::raise_stores_pins(state, c.level)) store_pins_from_history(state, index);
  if (earlier_levels::raise_marks_lost_offsets(state, c.level))
    distrust_zero_attach_offsets(state, index);
  if (earlier_levels::raise_distrusts_first_disks(state, c.level))
    distrust_first_disks(state, index);
  state.feature_level = c.level;
  return done();
}

CommandResult run(State&, RaftIndex, const Unsupported& c) {
  return refuse(ResultCode::unsupported, cat("unsupported command \"", c.op, "\", version ",
                                             c.version, ": all members must run the same release"));
}

}  // namespace commands

CommandResult apply(State& state, RaftIndex index, const Command& command) {
  NARAD_ASSERT(index > state.applied, cat(index, " after ", state.applied));
  CommandResult result =
      std::visit([&](const auto& c) { return commands::run(state, index, c); }, command);
  state.applied = index;
  return result;
}

}  // namespace narad::metastore
