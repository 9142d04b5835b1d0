#pragma once
// FanoutOracle: a model of the links between parent and child topics, and of every record that was
// committed to either. It checks the guarantees of fan-out and reports broken ones to the Oracle.
// It does no I/O and survives every crash of the nodes. FanoutWatch supplies its input.
//
// A link lasts from one attach to its detach. A copy is a record in a child whose message was sent
// to another topic. Copies may repeat, so only the first copy of a record counts for the order.
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "internal/core/model/topics/topic.h"
#include "internal/testing/simtest/checks/oracle.h"
#include "pkg/sim/reach.h"

namespace narad::simtest {

class FanoutOracle {
 public:
  // Both arguments must outlive this.
  FanoutOracle(Oracle& oracle, sim::Reach& reach) : oracle_(oracle), reach_(reach) {}

  // ---- links
  // Reports the current row of a child. The first report of an epoch starts a link.
  void linked(const Topic& child, Incarnation parent);
  // The link ended at or before the Raft entry `at`.
  void unlinked(const std::string& epoch, RaftIndex at);
  // The operator asked this link to copy everything that the parent retained.
  void from_earliest(const std::string& epoch);

  // ---- logs
  struct Commit {
    StoredRecord record;
    RaftIndex applied{0};  // the newest Raft entry that the node had applied
    bool by_owner = true;  // false if the partition already has another owner
    bool fresh = true;     // false if it was found in a log that was just opened
  };
  // A node's log holds this record below its high watermark. Repeated reports are ignored.
  void committed(const LogName& log, const Commit& commit);
  // The owner opened the log, which ends at `hwm`.
  void opened(const LogName& log, Offset hwm);
  // A force-promote or a reset stranded the records from `hwm` on.
  void promoted(const LogName& log, Offset hwm);
  // The promoted copy lacks these records too.
  void gap_accepted(const LogName& log, OffsetRange gap);
  void moved(const LogName& log);
  // Retention removed the owner's records below `oldest`.
  void expired(const LogName& log, Offset oldest);
  // Returns the latest time that any owner's clock has shown while it owned the log. The caller
  // raises it. The reference stays valid.
  UnixMillis& owner_clock(const LogName& log) { return logs_[log].owner_clock; }

  // ---- cursors
  struct Drop {
    std::string child;
    Offset from{0}, to{0};
    double counter = 0;    // the value of the metric afterwards
    bool by_owner = true;  // false if the partition already has another owner
  };
  // A cursor skipped the records [from, to).
  void dropped(const LogName& log, const Drop& drop);
  // A node went down with this cursor on its disk. It may not have counted its last skip.
  void cursor_after_crash(const LogName& log, const std::string& epoch, Offset next);

  // ---- final checks
  // From now on, a salvage may add copies to children in any order and to any partition.
  void salvage_begins() { salvage_at_ = ++time_; }
  // Returns true if each existing link has copied or counted every record that it must.
  bool complete() const;
  // Reports records that are missing or out of order.
  void check();

 private:
  // The position of a report among all reports.
  using Time = std::uint64_t;

  struct Record {
    LogName log;
    Offset offset{0};
    std::uint64_t id = 0;
    std::string key;
    UnixMillis commit_time{0};
    RaftIndex applied{0};
    Time committed_at = 0;  // 0 if unknown
    bool expired = false;
  };
  struct Log {
    std::map<Offset, std::size_t> live;  // indexes into records_, without the stranded records
    UnixMillis owner_clock{0};
    bool promoted = false;
  };
  struct Link {
    Topic child;  // as it was at the attach
    Incarnation parent{0};
    std::uint32_t child_partitions = 0;  // the newest count
    Time attached_at = 0;
    std::optional<RaftIndex> ended_at;
    bool from_earliest = false;
    std::set<std::size_t> counted;  // expired records that were skipped, as indexes into records_
  };

  Link* find_link(const std::string& epoch);
  static std::string describe(const Link& link, const Record& record);
  static bool is_parent(const Link& link, const LogName& log) {
    return log.incarnation == link.parent;
  }
  // Returns true if the link is allowed to copy the record, or is required to.
  bool may_copy(const Link& link, const Record& record) const;
  static bool must_copy(const Link& link, const Record& record);
  // Returns when the first copy of the message arrived after the attach.
  std::optional<Time> first_copy(const Link& link, std::uint64_t id) const;
  // Returns the records that the link must copy, and has neither copied nor counted.
  std::vector<const Record*> missing(const Link& link) const;
  // Returns true if a copy of the record's message can stem from nothing but this link and record.
  bool is_only_source(const Link& link, const Record& record) const;
  void check_copy(const LogName& log, std::uint64_t id, const StoredRecord& copy);
  static bool belongs_in(const Link& link, const Record& source, PartitionId partition);
  void mark_copy(const Link& link, const Record& source);
  void check_order(const Link& link, const Log& log);
  void mark_pending(const LogName& log, const char* event);

  Oracle& oracle_;
  sim::Reach& reach_;
  Time time_ = 0;
  std::optional<Time> salvage_at_;
  std::vector<Link> links_;  // in the order of their attaches
  std::vector<Record> records_;
  std::map<LogName, Log> logs_;
  // For each topic incarnation and message: its records, as indexes into records_.
  std::map<std::pair<Incarnation, std::uint64_t>, std::vector<std::size_t>> stored_;
  // For each child incarnation and message: when its copies arrived.
  std::map<std::pair<Incarnation, std::uint64_t>, std::vector<Time>> copies_;
};

}  // namespace narad::simtest
