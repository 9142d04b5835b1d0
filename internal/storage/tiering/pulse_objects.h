#pragma once
// Reads the pulses in the store (format/pulse.h). Runs on the node's loop.
#include <cstdint>
#include <vector>

#include "internal/storage/tiering/cluster_store.h"
#include "internal/storage/tiering/format/pulse.h"

namespace narad::tiering {

struct SeenPulses {
  std::vector<Pulse> newest;  // newest first
  Pulse writer_object;        // has no serial if that object is missing or damaged
  bool damaged = false;       // the writer object
};

// Reads the pulse objects and the writer object.
Task<Result<SeenPulses>> read_pulses(ClusterStore& store, std::uint64_t store_id);
// Returns the newest of those, or a Pulse without a serial. Fails with data_loss if there is only a
// damaged one.
Task<Result<Pulse>> read_newest_pulse(ClusterStore& store, std::uint64_t store_id);
// Lists the newest `count` pulse objects below `prefix`, or all if there are fewer.
Task<Result<std::vector<Pulse>>> list_pulses(ClusterStore& store, std::string prefix,
                                             std::size_t count);

}  // namespace narad::tiering
