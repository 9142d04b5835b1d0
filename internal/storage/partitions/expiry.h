#pragma once
// Expiry ends the retention of each record on time, also in a partition that is quiet or closed. It
// remembers when each local log next has something that expires. It then seals the active segment
// if necessary, and has retention delete what has expired. Owned by the node; runs on its event
// loop.
#include <map>
#include <optional>
#include <set>
#include <string>

#include "internal/storage/partitions/clock_watch.h"
#include "internal/storage/partitions/partitions.h"
#include "internal/storage/partitions/retention.h"

namespace narad::storage {

class Expiry {
 public:
  // The references must outlive this object.
  Expiry(Env& env, Partitions& partitions, metastore::Proposer& metastore, ClockWatch& clock)
      : env_(env), partitions_(partitions), metastore_(metastore), clock_(clock) {}

  Task<void> run(RetentionOptions options);  // until it is cancelled
  // See PartitionsOptions::segment_is_old.
  bool segment_is_old(const TopicPartition& id, UnixMillis active_since);

 private:
  // No record of the log expires before `due`, while its row and its retention stay the same. A
  // later write cannot make that untrue.
  struct Next {
    RaftIndex row_changed_at{0};
    std::int64_t retention_ms = 0;
    UnixMillis due{0};
  };
  struct Place {
    TopicPartition id;
    Assignment row;
    std::int64_t retention_ms = 0;
  };
  struct Ages;

  Task<void> start_in_cluster();
  std::vector<Place> find_due(bool closed_too);
  // Returns when to look at the log again.
  Task<Result<UnixMillis>> visit(Place place);
  Task<Result<Ages>> read_ages(const Place& place, UnixMillis now);
  // Returns the end of the grace if the active segment has one, and otherwise seals it.
  Task<Result<std::optional<UnixMillis>>> seal(const Place& place, UnixMillis now);
  std::optional<UnixMillis> grace_of(const OpenPartition& partition,
                                     std::int64_t retention_ms) const;
  void warn_of_grace(const OpenPartition& partition, std::int64_t retention_ms);

  Env& env_;
  Partitions& partitions_;
  metastore::Proposer& metastore_;
  ClockWatch& clock_;
  std::map<TopicPartition, Next> next_;
  UnixMillis earliest_{0};                    // of next_
  std::pair<RaftIndex, RaftIndex> versions_;  // of the topics and assignments in next_
  std::set<std::string> named_;               // the topics whose grace has been logged
};

}  // namespace narad::storage
