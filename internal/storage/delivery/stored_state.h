#pragma once
// The one reader of a partition's stored consumer state. It merges `consumer.offset`,
// `consumer.acks`, `consumer.deliveries` and `consumer.leases`, so that every part of a node, and
// the offline tools, see what an opening partition sees. The reads block. They change nothing, so
// they may run beside a writer.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/clock_setback.h"
#include "internal/storage/delivery/history_file.h"
#include "internal/storage/delivery/journal/lease_format.h"

namespace narad::delivery {

struct StoredStateQuery {
  std::uint64_t identity = 0;  // the topic's incarnation; 0 if it is unknown, so no ack counts
  // The log's mark of freed records, but not above its oldest record. All below it are settled.
  Offset settled_below{0};
  // The waits count from this time. Without it, `consumer.deliveries`, which may be large, is not
  // read, and the history is empty.
  std::optional<UnixMillis> now = {};
  ClockSetback setback = {};
  // A file that cannot be read, or has an unknown version, counts as damaged instead of failing.
  bool tolerant = false;
};

struct StoredState {
  ConsumerPositions positions;  // all that any file has as settled
  LoadedHistory history;        // with the due times of the journal; it may name settled records
  DecodedLeases journal;
  std::vector<std::string> ack_problems;  // see ConsumerStateReport::unreadable

  bool is_settled(Offset offset) const { return next_unsettled(offset) != offset; }
  // Returns the first offset from `at` on that is not settled.
  Offset next_unsettled(Offset at) const;
  // Returns one past the highest settled or leased offset. All records below it were once
  // committed.
  Offset reach() const;
  // Returns a sentence for each file that could not be fully used.
  std::vector<std::string> problems() const;
  // Whether an opening partition would resume a lease. REQUIRES: the query had a time.
  bool has_leases() const;
};

// Errors: the file system's, and unavailable for a file with an unknown version.
Result<StoredState> read_stored_state(FileSystem& fs, const std::string& directory,
                                      const StoredStateQuery& query);

// The part of that which an opening partition applies to the files that it has loaded itself. It
// converts the dates from before the setback, and adds the journal's due times to the history.
// Pure.
void merge_waits(LoadedHistory& history, LeaseState& leases, const ClockSetback& setback,
                 UnixMillis now);

}  // namespace narad::delivery
