#pragma once
// Finds the frames of stand-ins in a log, on the local disk and in the object store. It follows
// their chain from the last one, and scans the log where that chain is broken. Runs on the loop,
// and reads in blocking jobs. See docs/internals/freeing.md.
#include <optional>
#include <vector>

#include "internal/storage/partition_log/partition.h"
#include "pkg/seglog/stand_in.h"

namespace narad {

struct StandInChain {
  std::vector<seglog::StandInFrame> frames;  // ascending, committed or not
  bool is_broken = false;                    // a later frame must not rely on the links to these
  bool may_lack_some = false;    // because of damage, or because the log has lost its end
  std::optional<Offset> damage;  // the first offset of such damage, which no replica could repair
};

// Returns the frames from the log's first segment on. `remote` may be null. Errors: those of the
// disk, the object store and a repair, after which another attempt may succeed.
Task<Result<StandInChain>> read_stand_in_chain(Env& env, Partition& log, RemoteRecords* remote);

// Returns the last frame of stand-ins in the objects, if it is within `range`. Errors: those of the
// object store.
Task<Result<std::optional<seglog::StandInFrame>>> last_stand_ins_in_store(Env& env,
                                                                          RemoteRecords& remote,
                                                                          RemoteRange range);

// Follows the chain as far as the segments of `view` reach. Blocks. Returns nullopt if it is broken
// or cannot be read.
std::optional<std::vector<seglog::StandInFrame>> read_local_chain(FileSystem& fs,
                                                                  const std::string& directory,
                                                                  const seglog::LogView& view);

}  // namespace narad
