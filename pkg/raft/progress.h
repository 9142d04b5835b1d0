#pragma once
// Progress is the leader's record of one follower: how much of the log it has, and how much may be
// sent to it. It sends no messages itself. The core calls may_append(), and reports what was sent
// and acknowledged. There are three states:
//
//   probe      searching for the last matching index, with one append at a time
//   replicate  appends are pipelined, up to a limit of bytes and messages
//   snapshot   the entries that the follower needs are compacted, so a snapshot is sent
#include <cstdint>
#include <deque>
#include <memory>

#include "pkg/raft/types.h"

namespace narad::raft {

struct FlowLimits {
  std::uint64_t inflight_bytes_max;
  std::size_t inflight_messages_max;
};

class Progress {
 public:
  enum class State : std::uint8_t { probe, replicate, snapshot };

  explicit Progress(Index next) : next_(next) {}

  State state() const { return state_; }
  Index match() const { return match_; }  // durable there, and equal to the leader's log
  Index next() const { return next_; }    // the next entry to send
  std::uint64_t inflight_bytes() const { return inflight_bytes_; }
  const std::shared_ptr<const SnapshotMeta>& snapshot() const { return snapshot_; }
  std::uint64_t snapshot_offset() const { return snapshot_offset_; }

  bool may_append(const FlowLimits& limits) const;
  // REQUIRES: may_append. `last` and `bytes` describe the entries sent (none: last == next - 1).
  void sent(Index last, std::uint64_t bytes);

  // Records that the replica has every entry up to `index`. Returns true if match() advanced.
  bool matched(Index index);
  // Records that the replica rejected an append after index `refused`; `retry` is the highest index
  // that may match. Returns true if the rejection is not stale and a new append should be sent.
  bool refused(Index refused, Index retry);

  // Records a heartbeat reply from a replica that had received entries up to `received`. Returns
  // true if a message seems to be lost and should be resent.
  bool heard(Index received);

  void become_snapshot(std::shared_ptr<const SnapshotMeta> snapshot);
  // Records the reply to the outstanding chunk at offset `answered`. Returns true if the next chunk
  // should be sent.
  bool chunk_answered(std::uint64_t answered, std::uint64_t next_offset);
  // Goes back to probing, because the snapshot was installed or is unavailable.
  void leave_snapshot();

  // The highest commit index that was sent to the replica.
  Index commit_sent() const { return commit_sent_; }
  void set_commit_sent(Index commit) { commit_sent_ = commit; }

  // Whether the replica has responded within the last election timeout.
  bool active() const { return active_; }
  // The ticks since it last responded, or since the election if it has not.
  std::int64_t silent_ticks() const { return silent_ticks_; }
  void mark_active();
  void tick(int election_ticks);

  // The last read round it has confirmed.
  std::uint64_t round() const { return round_; }
  void confirm_round(std::uint64_t round) { round_ = round > round_ ? round : round_; }

  // For how many more ticks a removed replica receives messages, so that it learns of its removal.
  // Negative for a member.
  int departing_ticks = -1;

 private:
  void become_probe(Index next);

  struct Flight {
    Index last;
    std::uint64_t bytes;
  };
  State state_ = State::probe;
  Index match_;
  Index next_;
  Index commit_sent_;
  bool probe_sent_ = false;
  bool active_ = false;
  std::int64_t silent_ticks_ = 0;
  int beats_waiting_ = 0;  // heartbeat replies since anything outstanding made progress
  int beats_short_ = 0;    // of those, consecutive ones that reported less than was sent
  std::deque<Flight> inflight_;
  std::uint64_t inflight_bytes_ = 0;
  std::uint64_t round_ = 0;
  std::shared_ptr<const SnapshotMeta> snapshot_;
  std::uint64_t snapshot_offset_ = 0;
};

}  // namespace narad::raft
