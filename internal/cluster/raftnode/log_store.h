#pragma once
// LogStore is one replica's persistent Raft state, in the metastore's directory. The SQLite
// database `raft.<generation>.db` holds the replica id, hard state, log and the latest snapshot's
// metadata. The snapshots are files named `snapshot.<index>.<checksum>`.
//
// Every call blocks, so use it inside jobs. Database calls must be made one at a time; calls on
// snapshot files may run concurrently with them.
//
// Every transaction is durable when its call returns ok (Synchronous::full). After a failed sync
// (sync_failed()) the owner must end the process, and the next start copies the file before
// trusting it.
//
// Installing a snapshot changes two databases, this one and the applied state. begin_install()
// records the intent. After a crash, recover() completes the installation if the applied state
// holds the snapshot, and otherwise discards it.
#include <memory>
#include <string>
#include <vector>

#include "internal/cluster/raftnode/state_machine.h"
#include "pkg/base/result.h"
#include "pkg/env/fs.h"
#include "pkg/raft/core.h"

namespace narad::sqlite {
class Database;
class GenerationStore;
}  // namespace narad::sqlite

namespace narad::raftnode {

// Name of the database within the generation store.
inline constexpr std::string_view kLogName = "raft";

// Computes a snapshot's checksum: each 256 KiB block is hashed with the previous sum as its seed.
class SnapshotSum {
 public:
  void add(ByteView bytes);
  std::uint64_t finish();
  std::uint64_t size() const { return size_; }

 private:
  Bytes block_;
  std::uint64_t sum_ = 0;
  std::uint64_t size_ = 0;
};

class LogStore {
 public:
  // The initial contents of a new replica. They are empty, or for the first replica of a group they
  // are a snapshot with its configuration, at index 0 or at the index where an older format ended.
  struct Creation {
    raft::ReplicaId replica;  // drawn at random, never 0
    std::string node;
    raft::HardState hard_state;
    raft::SnapshotMeta snapshot;
  };

  // Creates the database and makes it live. REQUIRES: the generation store has none.
  static Result<std::shared_ptr<LogStore>> create(FileSystem& fs, std::string directory,
                                                  std::shared_ptr<sqlite::GenerationStore> store,
                                                  Creation creation);
  // REQUIRES: the generation store has the database. Errors: data_loss, with recovery steps, if it
  // is damaged; conflict if it belongs to another node; internal for another release's format.
  static Result<std::shared_ptr<LogStore>> open(FileSystem& fs, std::string directory,
                                                std::shared_ptr<sqlite::GenerationStore> store,
                                                std::string node);
  ~LogStore();

  raft::ReplicaId replica() const;
  const std::string& node() const;

  // ---- the database -----------------------------------------------------------------------------
  // Returns the stored state for Core::create(). `applied` is the applied state's index. Resolves a
  // snapshot installation that a crash interrupted. Returns data_loss if the stored state is
  // incomplete or inconsistent.
  Result<raft::StartState> recover(raft::Index applied);
  // Stores Readies in order, in one transaction: entries, hard state, pieces of a snapshot.
  Result<void> write(const std::vector<const raft::Ready*>& readies);
  // Stores the first configuration, keeping the log and vote. Only for a replica without a
  // snapshot.
  Result<void> bootstrap(const raft::Configuration& configuration);
  // Records the latest snapshot and deletes the entries up to `base`. REQUIRES: the snapshot's file
  // is durable, and so is an applied state at or above its index.
  Result<void> compact(const raft::SnapshotMeta& snapshot, raft::Core::LogBase base);
  Result<void> begin_install(const raft::SnapshotMeta& snapshot);
  Result<void> cancel_install();
  // Replaces the whole log with the snapshot. REQUIRES: the applied state durably holds it.
  Result<void> finish_install(const raft::SnapshotMeta& snapshot);
  bool sync_failed() const;
  // Gives up the database so that it can be closed. No other method may be called afterwards.
  sqlite::Database release();

  // ---- snapshot files ---------------------------------------------------------------------------
  // Writes the file durably, and returns `meta` with its size and checksum filled in.
  Result<raft::SnapshotMeta> write_snapshot(raft::SnapshotMeta meta, const SnapshotWriter& writer);
  // Like write_snapshot(), for use before a LogStore exists.
  static Result<raft::SnapshotMeta> write_first_snapshot(FileSystem& fs,
                                                         const std::string& directory,
                                                         raft::SnapshotMeta meta,
                                                         const SnapshotWriter& writer);
  Result<Bytes> read_chunk(const raft::SnapshotMeta& meta, std::uint64_t offset,
                           std::uint64_t length);
  // Verifies the received snapshot and durably gives it its final name. Returns data_loss if it
  // does not match `meta`.
  Result<void> accept_staged(const raft::SnapshotMeta& meta);
  // Returns data_loss unless the file exists and is intact.
  Result<void> verify_snapshot(const raft::SnapshotMeta& meta);
  // Removes every snapshot file not in `keep`. REQUIRES: `keep` lists all that are still needed:
  // the latest one stored by compact() or finish_install(), and those being sent.
  Result<void> remove_snapshots_but(const std::vector<raft::SnapshotMeta>& keep);
  std::string path_of(const raft::SnapshotMeta& meta) const;

 private:
  struct Impl;
  explicit LogStore(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace narad::raftnode
