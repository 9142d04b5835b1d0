#pragma once
// Derives the timeouts of moves from the few durations in the configuration, keeping the
// proportions of the defaults (docs/internals/moves.md). Pure.
#include "internal/config/config.h"
#include "internal/moves/destination/runner.h"
#include "internal/moves/source/source.h"

namespace narad::moves::host {

SourceTiming source_timing(const Config& config);
RunnerTiming runner_timing(const Config& config);

}  // namespace narad::moves::host
