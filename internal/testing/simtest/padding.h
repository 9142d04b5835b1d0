#pragma once
// The simulator's part in padded files and early sends: their seeded settings, and the checks of a
// stopped machine's files. The functions change no file.
#include <string>

#include "internal/core/config/config.h"
#include "pkg/seglog/log.h"
#include "pkg/sim/reach.h"
#include "pkg/sim/sim.h"
#include "pkg/sim/sim_fs.h"

namespace narad::simtest {

// Draws when and by how much files are padded, and whether owners send during their syncs.
void draw_commit_knobs(const sim::Sim& sim, seglog::Knobs& log, Config& config);
// Draws how much longer the sync of a growing file takes.
Nanos draw_journal_latency(const sim::Sim& sim);

// Returns the size of a segment without the zeros after its frames, or 0 if there is no such file.
std::uint64_t unpadded_size(const sim::SimFs& disk, const std::string& path);
// Returns that size for all segments in a directory, whose path ends in a slash.
std::uint64_t frame_bytes_in(const sim::SimFs& disk, const std::string& directory);

// Returns a violation if a sealed segment, or one of a cleanly closed log, has padding. Counts the
// padded files that a crash has left.
std::string check_padding(const sim::SimFs& disk, sim::Reach& reach);

}  // namespace narad::simtest
