#pragma once
// Two background loops over a node's partitions: one deletes the segments that are older than
// their topic's retention, the other closes partitions that are idle. Both run on the node's event
// loop until they are cancelled. The referenced objects must outlive them.
#include <functional>

#include "internal/cluster/metastore/metastore.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/partitions/clock_watch.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::storage {

struct RetentionOptions {
  Nanos interval{0};
  // Returns true while this node's metadata may be out of date. Retention then waits, because an
  // operator may have extended it to save a backlog. It does not wait if a disk has 10 % or less
  // free, since a full disk may be the reason why the node is behind.
  std::function<bool()> metadata_is_stale;
  // The least time between two passes that include closed partitions. 0: no pass includes them.
  Nanos closed_interval{0};
};

Task<void> retention_loop(Env& env, const datadir::DataDir& data, Partitions& partitions,
                          metastore::Proposer& metastore, ClockWatch& clock,
                          RetentionOptions options);

// Calls `on_pass` after each pass with the number of partitions that it closed.
Task<void> idle_close_loop(Env& env, Partitions& partitions, Nanos interval,
                           std::function<void(std::size_t closed)> on_pass);

}  // namespace narad::storage
