#pragma once
// The metastore's record of the part of a partition's log that is in the object store. A pure
// value.
#include <cstdint>

#include "pkg/base/ids.h"

namespace narad {

inline constexpr std::int64_t kLocalRetentionMillisMin = 1'000;

// The store holds every record in [start, end). Each object names the one before it, so `last`
// identifies all of them, even if the store also has objects that a former owner wrote.
struct RemoteLog {
  // The entry that last changed this record, or 0 if the partition has not been tiered. From that
  // entry on, records expire only by a rise of `start`, also after the topic has stopped uploading.
  RaftIndex version{0};
  // Part of the objects' keys: the latest reset that gave up earlier objects, or 0.
  RaftIndex series{0};
  Offset start{0};  // every record below it has expired, whether or not it was uploaded
  Offset end{0};    // at least `start`
  // The rest is 0 exactly if start == end.
  std::uint64_t last = 0;  // the id of the object that ends at `end`
  std::uint64_t segments = 0;
  std::uint64_t bytes = 0;
  // Within [fork_from, fork_to), the store also has records of
  // another history. No object there is deleted until an operator has released the fork.
  Offset fork_from{0};
  Offset fork_to{0};
  bool fork_released = false;
  Offset acked{0};  // in the cluster from whose store the partition was adopted

  bool keeps_fork() const { return fork_from < fork_to && !fork_released; }
  bool active() const { return version != RaftIndex(0); }
  bool empty() const { return start == end; }
  // Whether the store may have objects of the partition.
  bool may_have_objects() const { return active() || series != RaftIndex(0); }
  friend bool operator==(const RemoteLog&, const RemoteLog&) = default;
};

}  // namespace narad
