#pragma once
// Reads and writes `consumer.deliveries` (format in consumer_state.h). The calls block, so Delivery
// makes them from blocking jobs, one at a time.
//
// The file is replaced as a whole and is independent of the acks. Everything in it stays true when
// it is out of date: counts only grow, and a message that was acked once was acked. A missing, old
// or damaged file therefore lowers counts and shortens delays, and affects no message and no ack.
#include <optional>
#include <string>

#include "internal/storage/delivery/consumer_state.h"
#include "pkg/base/result.h"
#include "pkg/env/fs.h"

namespace narad::delivery {

struct LoadedHistory {
  DeliveryHistory history;  // its waits count from `now`
  bool file_exists = false;
  std::string problem;  // why the file must be rewritten; empty if it need not be
  UnixMillis written_at{0};
  // The records whose backoffs or new due times are over, with the time since then. Before
  // version 5, a wait that was over when the file was written counts as having ended then.
  std::vector<std::pair<Offset, std::uint64_t>> ended_ms_ago = {};
  // The same for the delays in the attributes of records. A later entry of either list overrides an
  // earlier one.
  std::vector<std::pair<Offset, std::uint64_t>> undelayed_ms_ago = {};
  // The cause of `problem`, if the file could not be read. It may still be intact.
  std::optional<Error> read_error = {};
};

// Returns the history stored for `identity`, or for any if that is 0. Changes nothing. Fails only
// for a file with an unknown version, with unavailable.
Result<LoadedHistory> read_history(FileSystem& fs, const std::string& directory,
                                   std::uint64_t identity, UnixMillis now);
// The same for the file's only writer. It removes the remains of an interrupted write, and the
// offsets at or above `hwm`, because other records will reuse them.
Result<LoadedHistory> load_history(FileSystem& fs, const std::string& directory,
                                   std::uint64_t identity, Offset hwm, UnixMillis now);

// Durably replaces the file.
Result<void> store_history(FileSystem& fs, const std::string& directory, std::uint64_t identity,
                           const DeliveryHistory& history, UnixMillis now);

}  // namespace narad::delivery
