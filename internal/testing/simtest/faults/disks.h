#pragma once
// Reads partitions and WALs directly from a simulated disk. This tells the oracle which records it
// may still require after a disk was damaged or lost.
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/messages/ingress/wal.h"
#include "internal/testing/simtest/checks/oracle.h"
#include "pkg/sim/sim_fs.h"

namespace narad::simtest {

inline constexpr const char* kWalDirectory = "/data/ingress";

// Returns a clone of the disk as a new process would see it, without the disk's faults.
std::unique_ptr<sim::SimFs> image_of(const sim::SimFs& disk);

// Calls `found` for each intact record of a segment, from the offset `from` on.
void read_segment(ByteView bytes, LogId log, Offset base, Offset from,
                  const std::function<void(StoredRecord)>& found);

// Calls `found` for each intact record in a copy of a partition, whatever the state of the
// directory.
void read_copy(FileSystem& fs, const std::string& directory,
               const std::function<void(Offset, std::string_view payload)>& found);

// Returns the records of the WAL that a start would dispatch.
Result<std::vector<DurableRecord>> pending_records(FileSystem& fs);

// Calls `visit` for each partition of each topic. `state` may be null.
void each_log(const metastore::State* state,
              const std::function<void(const LogName&, const Topic&, const Assignment&)>& visit);

}  // namespace narad::simtest
