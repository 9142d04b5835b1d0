#pragma once
// The origin table, with which a partition recognises records that are sent to it twice. An origin
// is one epoch of a node's ingress WAL. For each origin the table holds the highest sequence number
// committed here (docs/internals/partition-log.md, "Opening"). No I/O.
//
// The table is derived from the log: a control frame sets it and later frames advance it. It
// advances together with the high watermark, never earlier. Rerouted frames and origin 0 do not
// change it.
#include <map>
#include <vector>

#include "pkg/seglog/control.h"

namespace narad::seglog {

class OriginTable {
 public:
  OriginTable() = default;
  explicit OriginTable(const std::vector<OriginEntry>& entries) { reset(entries); }
  void reset(const std::vector<OriginEntry>& entries);

  // Returns whether the record (origin, sequence) is committed. Always false for origin 0.
  bool known(OriginId origin, Sequence sequence) const;
  // Marks the entry as recently used, so that it is evicted after idle entries.
  void touch(OriginId origin);

  // Records that a frame became part of the log. Adding a new origin evicts entries that are more
  // than 7 days older than the newest commit, and all but the 1,024 most recently used.
  void advance(OriginId origin, Sequence last_sequence, UnixMillis commit_time);
  // The same, from a frame's header. Ignores control frames, rerouted frames and origin 0.
  void advance(const FrameHeader& header);

  std::size_t size() const { return entries_.size(); }
  std::vector<OriginEntry> entries() const;  // by ascending origin
  std::uint64_t dropped() const { return dropped_; }
  void check_invariants() const;

 private:
  struct Entry {
    Sequence last_sequence{0};
    UnixMillis last_commit{0};
    std::uint64_t used = 0;  // tick of the last use
  };
  void prune(OriginId keep);
  std::map<OriginId, Entry> entries_;
  UnixMillis newest_{0};
  std::uint64_t tick_ = 0;
  std::uint64_t dropped_ = 0;
};

}  // namespace narad::seglog
