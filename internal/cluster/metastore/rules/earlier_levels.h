#pragma once
// The rules of apply() that differ at earlier feature levels. Pure, and private to apply().
//
// Never change or remove one. Every Raft log begins at kBaseFeatureLevel, and a log of an earlier
// release has entries of that level and of later ones. A node that replays them must reach the same
// state as the release that first applied them. `testdata/compat/replayed-states.txt` has the
// digests of such states.
#include "internal/cluster/metastore/state.h"

namespace narad::metastore::earlier_levels {

// Each of these returns true while the state's level is below the one that introduced the rule.

// An operator's move does not pin its partition.
inline bool moves_do_not_pin(const State& state) { return state.feature_level < 4; }
// The schema of a new topic is not checked against the cluster's limit on schemas.
inline bool first_schemas_are_unlimited(const State& state) { return state.feature_level < 5; }
// A further schema is checked only against the cluster's limit, and only if the topic has children.
inline bool topics_have_no_schema_limit(const State& state) { return state.feature_level < 5; }
// The numbers in the schemas of a parent and its child are compared as floats.
inline bool schemas_compare_floats(const State& state) { return state.feature_level < 5; }
// A disk that has replicas cannot be drained.
inline bool replicas_cannot_move(const State& state) { return state.feature_level < 8; }
// A raise of min_in_sync from 1 does not set Topic::mirrored_since.
inline bool mirroring_has_no_start(const State& state) { return state.feature_level < 8; }
// A new member does not get Member::outlived.
inline bool new_members_outlive_nobody(const State& state) { return state.feature_level < 12; }
// A removed member does not get Tombstone::was_empty.
inline bool tombstones_are_never_empty(const State& state) { return state.feature_level < 12; }
// An unused partition cannot get a remote log.
inline bool remote_logs_need_records(const State& state) { return state.feature_level < 12; }
// An attach offset that is set to 0 is not kept in Topic::former_attach_offsets.
inline bool attach_offsets_are_forgotten(const State& state) { return state.feature_level < 13; }
// An AttachChild that repeats its epoch does not replace lost attach offsets.
inline bool attach_offsets_stay_lost(const State& state) { return state.feature_level < 13; }
// An AttachChild that replaces a link is not checked against the protection of either topic.
inline bool skips_ignore_protection(const State& state) { return state.feature_level < 15; }
// A replacement of a member's first disk does not set Member::first_disk_since.
inline bool replaced_disks_are_forgotten(const State& state) { return state.feature_level < 15; }

// These convert the state when an entry raises its level to `level`.

// Whether the raise must call store_pins_from_history().
inline bool raise_stores_pins(const State& state, std::uint64_t level) {
  return state.feature_level < 4 && level >= 4;
}
// Whether the raise must call distrust_zero_attach_offsets().
inline bool raise_marks_lost_offsets(const State& state, std::uint64_t level) {
  return state.feature_level < 13 && level >= 13;
}
// Whether the raise must call distrust_first_disks().
inline bool raise_distrusts_first_disks(const State& state, std::uint64_t level) {
  return state.feature_level < 15 && level >= 15;
}

}  // namespace narad::metastore::earlier_levels
