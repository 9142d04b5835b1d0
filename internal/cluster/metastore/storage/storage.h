#pragma once
// Opens and closes the metastore's directory, which holds two databases: the Raft log and the
// applied state. Every call blocks, so use it inside jobs.
//
// The first start creates both. A directory in the format from before Raft (only a state database,
// with its own log table) is migrated to a group of one: the state is written as a snapshot, the
// Raft log is created on top of it, and only then is the state converted. After a crash at any
// point, the migration restarts or continues.
//
// A damaged state database is rebuilt from the latest snapshot, and the log is applied again. A
// damaged log prevents the start, because it holds votes and entries that other nodes rely on.
#include <memory>
#include <string>

#include "internal/cluster/metastore/storage/store.h"
#include "internal/cluster/raftnode/log_store.h"

namespace narad::metastore {

struct StorageOptions {
  std::string node;              // node id
  raft::ReplicaId replica;       // random; used only if the store is created
  bool bootstrap_alone = false;  // a store that belongs to no group becomes a group of one
};

struct Storage {
  std::shared_ptr<sqlite::GenerationStore> generations;
  std::shared_ptr<raftnode::LogStore> log;
  std::shared_ptr<Store> store;
  State state;             // the contents of `store`
  raft::StartState start;  // the contents of `log`
  std::string repaired;    // why the state was rebuilt; empty if it was not
};

// Errors: data_loss, which names the file, the damage and the recovery steps (nothing is changed);
// conflict if the files belong to another node; internal for another release's format; otherwise
// the disk's error.
Result<Storage> open_storage(FileSystem& fs, const std::string& directory, StorageOptions options);

// Closes both databases and writes the clean-shutdown mark. `storage` must not be used afterwards.
Result<void> close_storage(Storage& storage);

// Reads the snapshot file at `path`. Returns data_loss if it is malformed.
Result<State> read_snapshot_file(FileSystem& fs, const std::string& path);

}  // namespace narad::metastore
