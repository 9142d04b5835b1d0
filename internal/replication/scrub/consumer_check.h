#pragma once
// Checks the stored consumer state of a replica: its acks, delivery counts, leases and fan-out
// cursors.
#include <string>

#include "internal/cluster/metastore/state.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "pkg/async/task.h"
#include "pkg/env/env.h"

namespace narad::scrub {

struct ConsumerCheck {
  bool damaged = false;  // or unreadable
  // Of the acks and the cursors. It is equal on replicas that agree, and is never 0.
  std::uint64_t digest = 1;
};

// The files may be in use. It changes none of them. The journal of leases must have at least the
// version `confirmed`.
Task<ConsumerCheck> check_consumers(Env& env, metastore::ViewPtr state, TopicPartition id,
                                    Incarnation incarnation, std::string directory,
                                    delivery::LeaseVersion confirmed = {});

}  // namespace narad::scrub
