#pragma once
// Store keeps the applied state on disk, in `state.<generation>.db` in the metastore's directory.
// Every call blocks, so use it inside jobs, one at a time.
//
// It may lag behind the Raft log (internal/cluster/raftnode). Each commit is an atomic transaction,
// but is not synced. After a power cut the file holds some earlier state with its applied index,
// and the remaining entries are applied again from the log. checkpoint() makes the commits durable.
//
// After a failed sync the owner must end the process (kExitSyncFailed). The next start copies the
// file before trusting it (pkg/sqlite/generation_store.h).
#include <memory>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "pkg/base/result.h"
#include "pkg/env/fs.h"

namespace narad::sqlite {
class Database;
class GenerationStore;
}  // namespace narad::sqlite

namespace narad::metastore {

// Name of the database within the generation store.
inline constexpr std::string_view kStateName = "state";

class Store {
 public:
  struct Opened;
  // Durably creates a database that holds `state` and makes it the live one. If a live one exists,
  // the caller must have proof that it may be discarded.
  static Result<std::unique_ptr<Store>> create(std::shared_ptr<sqlite::GenerationStore> generations,
                                               const State& state);
  // REQUIRES: the generation store has a state database. Errors: data_loss, which names the file,
  // the damage and the recovery steps (nothing is changed); internal for another release's format;
  // otherwise the disk's error.
  static Result<Opened> open(std::shared_ptr<sqlite::GenerationStore> generations);
  ~Store();

  // Writes the difference between `before` and `after`. On an error nothing was written, except
  // after a failed sync (sync_failed()), when the outcome is unknown.
  Result<void> commit(const State& before, const State& after);
  // Makes all earlier commits durable.
  Result<void> checkpoint();
  // Durably replaces the contents with `state`, or returns an error and changes nothing.
  Result<void> replace(const State& state);
  // Durably upgrades from format 1 by dropping its log table, which the Raft log has replaced.
  Result<void> drop_old_log();
  bool sync_failed() const;
  // Gives up the database so that it can be closed. No other method may be called afterwards.
  sqlite::Database release();

 private:
  struct Impl;
  explicit Store(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

struct Store::Opened {
  std::unique_ptr<Store> store;
  State state;
  bool has_old_log = false;  // format 1: written before there was a Raft log beside it
};

}  // namespace narad::metastore
