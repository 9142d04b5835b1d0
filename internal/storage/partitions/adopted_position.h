#pragma once
// What consumers had settled in the cluster that wrote a partition's objects.
#include "internal/storage/partitions/partitions.h"

namespace narad::storage {

// Applies RemoteLog::acked, as far as the log reaches. Only a stored position lies beyond the first
// object. Any other value may come from a proof of freeing, which settles no straggler.
inline void take_position_of_store(OpenPartition& open, const RemoteLog& remote) {
  // The records before the first object must not count as expired without an ack.
  open.log->note_freed(std::min(remote.acked, remote.start));
  if (remote.acked <= remote.start || open.delivery->stats().frontier >= remote.acked) return;
  (void)open.delivery->adopt({remote.start, {}}, {});
  (void)open.delivery->purge(remote.acked);  // fails only while the partition closes
}

}  // namespace narad::storage
