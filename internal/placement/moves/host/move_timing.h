#pragma once
// Derives the timeouts of moves from the few durations in the configuration, keeping the
// proportions of the defaults (docs/internals/moves.md). Pure.
#include "internal/core/config/config.h"
#include "internal/placement/moves/destination/runner.h"
#include "internal/placement/moves/source/source.h"

namespace narad::moves::host {

SourceTiming source_timing(const Config& config);
RunnerTiming runner_timing(const Config& config);

}  // namespace narad::moves::host
