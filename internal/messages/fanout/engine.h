#pragma once
// Engine runs the fan-out cursors of the partitions that this node owns. It starts and stops them
// as the metadata changes, deletes the cursor files of links that have ended, and publishes the
// metrics. Owned by the node; runs on its loop. Its only durable state is the cursor files. See
// docs/internals/fan-out.md.
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "internal/core/wire/fanout_messages.h"
#include "internal/messages/fanout/cursor.h"

namespace narad::fanout {

class Engine {
 public:
  // The references must outlive the engine.
  Engine(Env& env, std::string node_id, Options options, metastore::Proposer& metastore,
         storage::Partitions& partitions, metrics::Registry& registry);

  // Starts copying through `target`, which must stay valid until stop() has returned.
  void start(dispatch::CommitTarget& target);
  // Ends all tasks. Close the storage::CopyGate first, or a restart repeats their batches.
  // Idempotent.
  Task<void> stop();

  // Call whenever a partition has been opened, before its first commit.
  void opened(const storage::OpenPartition& partition);

  // Call before reporting a watermark that may become an attach offset.
  void reported(const TopicPartition& partition, Offset hwm) { shared_.reported[partition] = hwm; }

  // Returns the lag of each cursor of the topic that knows its position. Does no I/O.
  std::vector<wire::CursorLag> lags(const std::string& parent) const;

 private:
  using CursorId = std::pair<TopicPartition, std::string>;  // the child is the second
  struct Listed;

  Task<void> reconcile_loop();
  // Returns false if a cursor that should run could not be started yet.
  bool reconcile(const metastore::State& state);
  std::shared_ptr<ParentLog> parent_log(const OwnedPartition& partition);
  Task<void> run_cursor(std::shared_ptr<Cursor> cursor);
  Task<void> sweep_loop();
  // Returns false if an unlinked file may be left in a topic that changed after `since`.
  Task<bool> sweep(RaftIndex since);
  std::vector<std::string> unlinked_paths(const std::vector<Listed>& listed) const;
  Task<void> metrics_loop();

  const std::string node_id_;
  Shared shared_;
  std::map<TopicPartition, std::shared_ptr<ParentLog>> parents_;
  // A cursor stays here until its task has ended, so two never work on one file.
  std::map<CursorId, std::shared_ptr<Cursor>> cursors_;
  // From the end of a cursor until the next pass, with the epoch of its link. This node may still
  // own the partition, as it does when a topic gets replicas.
  std::map<std::pair<CursorId, std::uint64_t>, Unstored> unstored_;
  std::uint64_t ended_ = 0;  // how many cursors have ended
  bool removing_ = false;    // the sweep is removing files, so no cursor may start
  bool stopping_ = false;
};

}  // namespace narad::fanout
