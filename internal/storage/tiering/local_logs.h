#pragma once
// LocalLogs describes this node's copies of tiered partitions without opening them. The directory
// of a closed partition is read once, and again after it has changed. Owned by the Service; runs on
// the node's loop.
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "internal/storage/partitions/partitions.h"
#include "internal/storage/tiering/place.h"

namespace narad::tiering {

struct LocalLog {
  seglog::LogViewPtr view;
  Offset committed{0};
  UnixMillis last_write{0};
  bool exact = true;  // false after a crash, until the partition is opened: the log may be longer

  // Returns the sealed segment that holds the offset, if all its records are committed.
  const seglog::SegmentInfo* sealed_at(Offset offset) const;
};

class LocalLogs {
 public:
  LocalLogs(Env& env, storage::Partitions& partitions, Nanos valid_for)
      : env_(env), partitions_(partitions), valid_for_(valid_for) {}

  // Fails with not_found if the directory does not hold the partition's log.
  Task<Result<LocalLog>> look(Place place);
  // Call this when a partition has been opened or closed, or has lost segments.
  void changed(const TopicPartition& id) { closed_.erase(id); }
  // Forgets all other partitions. REQUIRES: `ids` is sorted.
  void keep_only(const std::vector<TopicPartition>& ids);

 private:
  struct Closed {
    RaftIndex row_changed_at{0};
    Nanos read_at{0};
    std::optional<LocalLog> log = {};  // unset while it is being read
  };

  Env& env_;
  storage::Partitions& partitions_;
  const Nanos valid_for_;
  std::map<TopicPartition, std::shared_ptr<Closed>> closed_;
};

}  // namespace narad::tiering
