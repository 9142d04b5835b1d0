#pragma once
// Ownership: tracks the owner of each log, according to the newest metastore state that any node
// has applied. The oracle needs this to know when leases and acks may be lost. It does no I/O, is
// owned by the World, and survives every crash of the nodes.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/testing/simtest/checks/oracle.h"

namespace narad::simtest {

class Ownership {
 public:
  struct Change {
    LogName log;
    std::string from;  // empty if the log had no owner
    std::string to;    // equals `from` if the log moved away and back
    metastore::MoveOutcome how = metastore::MoveOutcome::running;  // running: a new assignment
    // For a move: the freeze of its flip was armed after this time, so acks confirmed earlier are
    // in the copy.
    Nanos armed_after{0};
    bool between_disks = false;  // it moved to another disk of the same node
    bool reset = false;          // the partition was reset, perhaps before a further change
  };

  // Takes a node's current state and returns the ownership changes since the newest state seen
  // before. Returns none if `view` is not newer.
  std::vector<Change> shown(const metastore::ViewPtr& view);
  // Records that every running node has been polled.
  void asked_all(Nanos now) { asked_all_ = now; }

  // Returns the last known owner, or nullopt if there is none.
  std::optional<std::string> owner(const LogName& log) const;
  // Returns Assignment::owned_by_move, or 0 if the log is unknown.
  RaftIndex owned_since(const LogName& log) const;
  // changes() counts all ownership changes so far. changed_since() returns true if `log` changed
  // owner after the count was `changes`.
  std::uint64_t changes() const { return changes_; }
  bool changed_since(const LogName& log, std::uint64_t changes) const {
    return tenure(log) > changes;
  }
  // Identifies the log's present period of ownership: the count at its last change, or 0.
  std::uint64_t tenure(const LogName& log) const;
  // The newest state seen; null before the first.
  const metastore::ViewPtr& newest() const { return newest_; }

 private:
  struct Known {
    std::string owner;
    std::uint64_t epoch = 0;  // of the last freeze that was seen
    bool armed = false;
    Nanos armed_after{0};
    RaftIndex owned_by_move{0};
    RaftIndex reset_id{0};
    std::uint64_t changed = 0;  // the count at its last change
  };
  void look_at(const metastore::TopicRow& row, const metastore::State& state,
               std::vector<Change>& out);

  metastore::ViewPtr newest_;
  Nanos asked_all_{0};
  std::uint64_t changes_ = 0;
  std::map<LogName, Known> logs_;
};

}  // namespace narad::simtest
