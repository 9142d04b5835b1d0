#pragma once
// Reads the state database of a stopped node (store.h) without changing any file, also after an
// unclean stop. For offline tools; the call blocks. store.cpp, which knows the format, implements
// it.
#include <string>

#include "internal/cluster/metastore/state.h"
#include "pkg/base/result.h"
#include "pkg/env/fs.h"

namespace narad::metastore {

struct StoredState {
  State state;               // may lag behind the Raft log
  bool has_old_log = false;  // format 1: written before there was a Raft log beside it
};

// Verifies and reads the database `state.<generation>.db` at `path`. Errors: not_found; data_loss,
// whose text is only the cause; internal for another release's format; otherwise the disk's error.
Result<StoredState> read_stored_state(FileSystem& fs, const std::string& path);

}  // namespace narad::metastore
