#pragma once
// Reads the Raft storage of a stopped node (log_store.h) without changing any file, also after an
// unclean stop. For offline tools; every call blocks. log_store.cpp, which knows the format,
// implements it.
#include <optional>
#include <string>

#include "pkg/base/result.h"
#include "pkg/env/fs.h"
#include "pkg/raft/core.h"

namespace narad::raftnode {

struct StoredLog {
  raft::ReplicaId replica;
  std::string node;
  raft::StartState start;  // `applied` is 0: the state database holds it
  // A snapshot whose installation a crash interrupted. It replaces the log if the applied state has
  // reached its index, and is discarded otherwise.
  std::optional<raft::SnapshotMeta> installing;
};

// Verifies and reads the database `raft.<generation>.db` at `path`. Errors: not_found; data_loss,
// whose text is only the cause; internal for another release's format; otherwise the disk's error.
Result<StoredLog> read_stored_log(FileSystem& fs, const std::string& path);

// Returns the path of a snapshot's file in the metastore's directory.
std::string snapshot_path(const std::string& directory, const raft::SnapshotMeta& meta);
// Returns data_loss unless the file at `path` exists and has the size and checksum in `meta`.
Result<void> verify_snapshot_file(FileSystem& fs, const std::string& path,
                                  const raft::SnapshotMeta& meta);

}  // namespace narad::raftnode
