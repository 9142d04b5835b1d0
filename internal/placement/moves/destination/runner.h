#pragma once
// Runner finds the moves whose destination is this node and runs one Worker (worker.h) for each,
// until this node owns the partition or the move ends. At start it also finds the staging
// directories that an earlier process left, and resumes or disposes of them. A node has one Runner,
// on its loop. The decisions are in move_state_machine.h, and the copying in
// internal/storage/transfer.
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "internal/cluster/metastore/metastore.h"
#include "internal/core/wire/promote_messages.h"
#include "internal/placement/moves/calls.h"
#include "internal/placement/moves/destination/move_state_machine.h"
#include "internal/storage/transfer/commit_latency.h"
#include "pkg/async/task_group.h"
#include "pkg/env/fs.h"

namespace narad::moves {

class Sweep;

// A disk of this node that may receive a copy.
struct MoveDisk {
  std::string id;
  std::string path;
  bool usable = false;
};

// The runner's interface to this node's disks and partitions, implemented in
// host/partition_installer.h. prepare(), install() and uninstall() run under the topic's lock, with
// the partition closed.
class Installer {
 public:
  virtual ~Installer() = default;
  virtual MoveDisk disk(const std::string& id) const = 0;
  virtual std::vector<MoveDisk> disks() const = 0;
  virtual std::string partition_directory(const std::string& disk_id,
                                          const TopicPartition& partition) const = 0;
  // Makes the topic's directory belong to `incarnation`, which the applied state must still show.
  // The directory of another incarnation is removed if its deletion is known, and quarantined
  // otherwise. Also clears the partition's path as install() does, so that this work is done before
  // the freeze, and returns the same value as install().
  virtual Task<Result<std::string>> prepare(TopicPartition partition, Incarnation incarnation,
                                            std::string disk_id) = 0;
  // Renames `staged` to the partition's path. An existing directory that holds records is
  // quarantined with its consumer state. Returns its quarantine path, or an empty string.
  virtual Task<Result<std::string>> install(TopicPartition partition, Incarnation incarnation,
                                            std::string disk_id, std::string staged) = 0;
  // Renames this move's installed copy back to `staged`. Returns `conflict` if the path holds
  // anything else. REQUIRES (proof): a barrier made after the last proposal of this flip showed
  // that it can never apply.
  virtual Task<Result<void>> uninstall(TopicPartition partition, Incarnation incarnation,
                                       std::string disk_id, std::string staged,
                                       RaftIndex move_id) = 0;
};

// Returns the bytes that must remain free for a copy to start. This is at least spare_of(), and
// usually more, so that a copy is not abandoned near its end because the partition grew a little.
std::uint64_t spare_at_admission(const DiskSpace& space, std::uint32_t max_disk_percent);

// Bytes that a move has yet to write to a disk of this node.
struct Promise {
  RaftIndex move_id{0};
  std::string disk;
  std::uint64_t bytes = 0;
};

struct RunnerStats {
  std::uint64_t started = 0, done = 0, ended_without_flip = 0, force_promoted = 0;
  std::uint64_t bytes = 0;  // received
  std::uint64_t full_passes = 0, skipped_ticks = 0;
  std::uint64_t blocked_unverifiable = 0, blocked_copy_behind = 0, blocked_went_back = 0;  // now
  std::uint64_t blocked_data_missing = 0, blocked_failing = 0;                             // now
  std::uint64_t quarantine = 0;  // copies put in quarantine by this runner
};

// How long an operator's promotion request waits for the copy to be read and promoted.
inline constexpr Nanos kPromoteDeadline = std::chrono::seconds(15);

// Both may be empty. See freeing::Relief.
struct RoomMaker {
  // Frees until the disk has that many bytes available, and returns whether it has.
  std::function<Task<bool>(std::string disk, std::uint64_t available)> on_disk;
  // Asks the owner to make the partition fit in `bytes`. Returns false if its topic frees nothing.
  std::function<Task<bool>(TopicPartition, std::uint64_t bytes)> shrink;
};

class Runner {
 public:
  // References outlive this.
  Runner(Env& env, std::string node_id, metastore::Proposer& metastore, SourceCalls& source,
         LeaderCalls& leader, Installer& place, RunnerTiming timing = {});
  ~Runner();  // REQUIRES: stop() has returned, or the node was killed

  void start();
  Task<void> stop();  // cancels the workers; what is staged and installed stays

  // Serves an operator's request to promote the staged copy of a move to this node. It starts with
  // a barrier. An accepted loss is kept in memory until the copy is installed, and in its marker
  // from then on. Errors: not_found; unavailable (nothing was changed).
  Task<Result<wire::Promotion>> promote(wire::PromoteRequest request);

  std::vector<wire::MoveReport> reports() const;
  RunnerStats stats() const;
  // Whether no move is running and every staging directory of an ended move has been disposed of.
  bool idle() const;
  // Returns the reserved space of each move that has received a listing.
  std::vector<Promise> promises() const;
  // Under the gentle throttle, copies yield to client writes while the number that `written`
  // returns grows (copy_pacer.h).
  void yield_to(std::function<std::uint64_t()> written);
  // Lets a move that does not fit have finished work freed.
  void make_room_with(RoomMaker maker);
  // Lets moves follow the commit latency of both nodes, and report the current write rate. Without
  // this call they run at full speed. The references must outlive this object.
  void pace_by(StatusCalls& status, transfer::CommitLatency& latency);
  // Lets moves wait for the sweep of their partition's previous move. `sweep` is this node's, and
  // must outlive this object. REQUIRES: pace_by() was called.
  void wait_for(Sweep& sweep);
  // Calls `listener` after each tick. The sweep uses this for its schedule.
  void on_tick(std::function<void()> listener);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace narad::moves
