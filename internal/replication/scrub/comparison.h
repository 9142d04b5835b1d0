#pragma once
// Compares the digests of a partition's replicas, one step at a time. Pure. See
// docs/internals/replica-repair.md.
#include <map>
#include <string>

#include "internal/core/wire/replica_comparison.h"
#include "internal/replication/scrub/digests.h"

namespace narad::scrub {

using StepDigests = std::map<std::string, StepDigest>;  // by node

// Returns the frames that all of these replicas must have. Every member of the in-sync set holds
// every committed record, so they reach to the highest high watermark that any member knows.
Remaining common_frames(const StepDigests& replicas);

// Whether `step` can be the answer to a call for `frames`. Such answers make a comparison advance.
bool answers(const StepDigest& step, const Remaining& frames);

// Adds what the answers to one call show to `result`, and returns the frames that are left.
// REQUIRES: `replicas` is not empty, and each of them answers() the call for `frames`.
Remaining compare_step(const Remaining& frames, const StepDigests& replicas,
                       wire::ReplicaComparison& result);

}  // namespace narad::scrub
