#pragma once
// StateMachine is the interface to which a replica applies its committed log entries.
#include <functional>
#include <span>
#include <string>

#include "pkg/async/task.h"
#include "pkg/base/result.h"
#include "pkg/raft/types.h"

namespace narad::raftnode {

// Takes the bytes of a snapshot in order.
using SnapshotSink = std::function<Result<void>(ByteView)>;
// Writes a snapshot; runs once, inside a job, and owns what it writes.
using SnapshotWriter = std::function<Result<void>(const SnapshotSink&)>;

// All methods are called on the loop.
class StateMachine {
 public:
  virtual ~StateMachine() = default;
  // Receives entries of every kind, in order, each exactly once per object. Never suspends.
  virtual void apply(std::span<const raft::Entry> entries) = 0;
  // Reports that pending proposals are abandoned because of `why`: the replica is restarting from
  // its stored state, or has stopped permanently. If `certain`, none of them can still be applied.
  virtual void abandoned(const Error& why, bool certain) = 0;
  // Returns a writer for a snapshot of the state as it is applied at this moment.
  virtual SnapshotWriter freeze() = 0;
  // Returns once the state, applied at least up to `index`, would survive a power cut. Returns
  // unavailable if it cannot be written at present.
  virtual Task<Result<void>> make_durable(raft::Index index) = 0;
  // Durably replaces the whole state with the snapshot in the file at `path`, whose checksum has
  // been verified. Returns data_loss and changes nothing if the snapshot is malformed.
  virtual Task<Result<void>> install(std::string path, raft::SnapshotMeta meta) = 0;
  // Called when the role, term, leader, standing or RaftNode::trouble() may have changed.
  virtual void status_changed() = 0;
};

}  // namespace narad::raftnode
