#pragma once
// The simulator's part in padded files and early sends: their seeded settings, a fault that is
// aimed at padded files, and the checks of a stopped machine's files.
#include <string>
#include <vector>

#include "internal/core/config/config.h"
#include "pkg/seglog/log.h"
#include "pkg/sim/machine.h"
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

// Returns the end of each entry of a lease journal, up to the first that does not verify.
std::vector<std::size_t> lease_entry_ends(ByteView file);
// Slows the machine's syncs, so that its followers write several lease entries at once. Cuts the
// power during the first such write that can lose its first sector and keep a later entry.
void tear_joined_lease_write(sim::Machine& machine, Nanos sync_latency);

// Returns a violation if a sealed segment, or one of a cleanly closed log, has padding. Counts the
// padded files that a crash has left.
std::string check_padding(const sim::SimFs& disk, sim::Reach& reach);

}  // namespace narad::simtest
