#pragma once
// Reads is the leader's queue of read-index requests (Raft thesis 6.4). Each request waits for a
// heartbeat round that began after it arrived. Once a majority has acknowledged that round, the
// result is the commit index at the round's start. One round serves all waiting requests, and no
// leader lease is involved.
#include <cstdint>
#include <deque>
#include <vector>

#include "pkg/raft/types.h"

namespace narad::raft {

struct Read {
  ReplicaId from;  // the requesting replica
  std::uint64_t context = 0;
};

inline constexpr std::size_t kReadsMax = 100'000;

class Reads {
 public:
  std::uint64_t round() const { return round_; }
  bool empty() const { return waiting_.empty() && asked_.empty(); }
  bool full() const { return waiting_.size() + asked_.size() >= kReadsMax; }
  bool has_unasked() const { return !waiting_.empty(); }

  void add(Read read) { waiting_.push_back(read); }
  // Starts a round for all waiting requests at this commit index, and returns its number.
  std::uint64_t begin_round(Index commit);

  struct Answer {
    Read read;
    Index index;
  };
  // Returns the requests that are complete now that a majority has acknowledged round `confirmed`
  // or a later one.
  std::vector<Answer> confirm(std::uint64_t confirmed);
  // Removes and returns all pending requests. Called when leadership is lost.
  std::vector<Read> drop();

 private:
  struct Asked {
    std::uint64_t round;
    Index index;
    Read read;
  };
  std::deque<Read> waiting_;
  std::deque<Asked> asked_;
  std::uint64_t round_ = 0;
};

}  // namespace narad::raft
