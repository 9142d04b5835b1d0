#pragma once
// Ingress is the node's write-ahead log (WAL) for produced messages. It makes a message durable on
// the node that received it, so that the producer can get its 202 before the message reaches its
// partition. It then supplies the record to the dispatcher until it is dispatched. It is an actor
// that the node owns and calls on its loop.
//
// A record is acknowledged after one write and one datasync of its WAL segment. Requests that
// arrive during a sync share the next one. A crash at any point keeps every record whose accept()
// succeeded, and may keep records whose accept() had not returned.
//
// A stalled partition does not harm the others. Dispatched records that follow its records are
// compacted away (compaction.h), and its new messages are refused before the WAL is full.
//
// After a failed write or on a full disk, accept() fails with `unavailable` until the problem
// clears. A failed sync ends the process with kExitSyncFailed. README.md lists every disk error.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "internal/core/model/disks/disk_space.h"
#include "internal/core/model/messages/backlog.h"
#include "internal/messages/ingress/claim.h"
#include "internal/messages/ingress/mirroring.h"
#include "pkg/async/event.h"
#include "pkg/async/task.h"
#include "pkg/base/result.h"

namespace narad::ingress {

struct Options {
  std::string directory;                              // "<data>/ingress"; created if absent
  std::uint64_t max_backlog_bytes = 10ull << 30;      // of WAL segments on disk
  std::uint64_t segment_bytes_max = 16u << 20;        // roll before a write that would pass it
  std::uint64_t preallocate_bytes = 512u << 10;       // step in which space is preallocated
  std::uint64_t group_bytes_max = 8u << 20;           // accept() waits while a group is this full
  std::uint64_t memory_bytes_max = 64u << 20;         // durable records kept for the dispatcher
  std::uint32_t min_free_percent = kKeptFreePercent;  // of the disk
  Nanos open_retry = std::chrono::seconds(10);        // after opening failed with a transient error
  Nanos refusal_retry = std::chrono::seconds(1);      // after a write failed
  // Minimum time between checkpoint writes. An idle, fully dispatched WAL shrinks below 1 MiB after
  // two intervals.
  Nanos checkpoint_interval = std::chrono::seconds(1);
  // A segment with dispatched records is sealed at this age, so that they leave the disk before any
  // retention ends.
  Nanos segment_age_max = std::chrono::seconds(30);
  // Receives, on the loop, how long each group took to write and sync, and its bytes. May be empty.
  std::function<void(Nanos, std::uint64_t)> timed = {};
  // Whether the node's disk is stalled. The WAL then claims nothing, so that the mirrors dispatch
  // its records. May be empty.
  std::function<bool()> disk_stalled = {};
  // Copies records to other nodes. May be null. No write waits for it, only the accept() of a
  // record that it copies.
  Mirrors* mirrors = nullptr;
  // May replace the messages of an accept() with copies that have another time. May be empty.
  std::function<void(std::span<MessagePtr>)> correct_times = {};
};

enum class State : std::uint8_t {
  opening,   // start() has not finished, or a disk error prevents opening
  open,      // accepting messages
  refusing,  // a write failed or space ran out; the disk is probed periodically
  closed,    // close() began, or a sync failed and the process is ending
};
std::string_view to_string(State state);

struct Stats {
  State state = State::opening;
  std::string reason;  // empty while open; otherwise what is wrong and what happens next
  Sequence checkpoint{1};
  Sequence durable_end{1};
  std::uint64_t backlog_bytes = 0;  // bytes of WAL segments on disk
  std::uint64_t segments = 0;
  std::uint64_t memory_bytes = 0;  // of durable records kept for the dispatcher
  std::uint64_t accepted = 0;      // records made durable by this process
  std::uint64_t refused = 0;       // records refused with an error
  std::uint64_t groups = 0;        // syncs that made records durable
  std::uint64_t disk_reads = 0;    // jobs that read records back from disk
  std::uint64_t shrinks = 0;       // segments sealed because they were idle or old
  std::uint64_t compactions = 0;   // compacted segments written
  std::uint64_t checkpoint_failures = 0;
};

// The records known to be dispatched: those of `origins` with a sequence below `below`. Each was
// committed in its own or another partition of its topic, or discarded with the topic.
struct DispatchedRecords {
  std::vector<OriginId> origins;
  Sequence below{0};
  bool covers(OriginId origin, Sequence sequence) const {
    return sequence < below && std::find(origins.begin(), origins.end(), origin) != origins.end();
  }
};

// Returns whether `directory` exists and holds a WAL segment or a checkpoint. Blocks.
Result<bool> has_wal(FileSystem& fs, const std::string& directory);

class Ingress {
 public:
  Ingress(Env& env, Options options);
  // REQUIRES: never started, or close() has returned, or the node was killed in simulation.
  ~Ingress();
  Ingress(const Ingress&) = delete;

  // Recovers and opens the WAL. After data_loss or invalid_argument nothing was changed and the
  // node must not start; the message names the location and the command to run. Other disk errors
  // do not fail the call: the ingress stays in State::opening, accept() refuses messages, and
  // opening is retried every Options::open_retry.
  Task<Result<void>> start();

  // Makes the message durable, here and on its mirrors, and returns its sequence. Once the record
  // is staged, cancelling the caller does not end the wait for the local sync. Errors:
  //   unavailable                  certainly not accepted
  //   unknown_outcome              a failed write could not be rolled back, or too few mirrors
  //                                have confirmed the record; it may still be delivered
  //   too_large, invalid_argument  the message can never be accepted
  Task<Result<Sequence>> accept(MessagePtr message);
  // Accepts all of the messages or none, with one sync. Returns the first one's sequence; the
  // others follow consecutively. REQUIRES: not empty.
  Task<Result<Sequence>> accept_batch(std::vector<MessagePtr> messages);

  // Stops accepting, finishes the staged records, stores the stop record (stop_record.h) and the
  // checkpoint, and marks the WAL clean. Stop the dispatcher first. Idempotent.
  Task<Result<void>> close();

  Stats stats() const;
  bool is_open() const;  // the WAL was opened (it may be refusing right now)
  // Returns once stats() no longer reports State::refusing, or after `limit`.
  Task<void> wait_while_refusing(Nanos limit);

  // Returns the records that this node knows to be dispatched.
  DispatchedRecords dispatched() const;

  // Returns whether it is certain that no record of the origin is missing. A WAL that was repaired
  // looks like one that was compacted, so that holds only for the origins of this process, and for
  // those of a valid stop record.
  bool vouches_for(OriginId origin) const;
  // Returns whether this process began the origin. Otherwise a mirror may have dispatched it too.
  bool has_begun(OriginId origin) const;
  // Returns whether the last process left a valid stop record. REQUIRES: is_open().
  bool follows_orderly_stop() const;
  Claim claim(OriginId origin) const;
  // Returns the end of the records that are durable or are being written.
  Sequence written_end() const;
  // Returns the sequence from which a restart would dispatch.
  Sequence stored_checkpoint() const;

  // ---- for the dispatcher; documented in internal/messages/dispatch/source.h
  Sequence checkpoint() const;
  Sequence durable_end() const;
  Event& changed();
  Task<Result<WalRange>> read(Sequence from, std::size_t records_max, std::uint64_t bytes_max);
  void advance_checkpoint(Sequence checkpoint);
  void set_backlog(Backlog backlog);

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace narad::ingress
