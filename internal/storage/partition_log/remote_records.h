#pragma once
// RemoteRecords is the interface through which a Partition reads the part of its log that is in the
// object store. internal/storage/tiering implements it. It is used on the partition's loop.
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "pkg/async/task.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"
#include "pkg/base/text.h"

namespace narad {

// The longest that a read waits for the store.
inline constexpr Nanos kStoreWaitMax = std::chrono::seconds(2);

// Records below `start` have expired, and those in [start, end) are in the store.
struct RemoteRange {
  Offset start{0};
  Offset end{0};
  bool may_be_longer = false;  // after a reset, until the owner has looked for further objects
};

// Consecutive frames that hold the offsets [base, end). They are the bytes that were uploaded.
struct RemoteFrames {
  LogId log{0};
  Offset base{0};
  Offset end{0};
  std::shared_ptr<const std::string> bytes;
};

// Whether the log may take new records, which could get offsets that the store has.
enum class Appending : std::uint8_t {
  allowed,
  undecided,  // the store is being asked
  refused,    // it has more records than the log
};

class RemoteRecords {
 public:
  virtual ~RemoteRecords() = default;

  // Returns nullopt if the log begins with its oldest local segment. Called often, so it is cheap.
  virtual std::optional<RemoteRange> range() = 0;
  // Also cheap.
  virtual Appending may_append() { return Appending::allowed; }
  // Returns once appending is decided, or after kStoreWaitMax.
  virtual Task<void> decide_appending() { co_return; }
  // Begins to fetch the frames that hold `offset`, and succeeds if they have arrived. Fails with
  // busy while they are on their way, and with unavailable if they cannot be fetched.
  virtual Result<void> try_prefetch(Offset offset) = 0;
  // Returns once a try_prefetch() that was busy may have another result.
  virtual Task<void> wait_for_store() = 0;
  // Returns the frames. Fails with unavailable if they cannot be fetched, or have not arrived
  // after kStoreWaitMax. In that case the fetch goes on.
  virtual Task<Result<RemoteFrames>> fetch(Offset offset) = 0;
  // Estimates when a record in the store was committed, from the times of its segment's first and
  // last commits. Makes no request. Returns nullopt while this node does not know the segment.
  virtual std::optional<UnixMillis> committed_at(Offset offset) = 0;
};

}  // namespace narad
