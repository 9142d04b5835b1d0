#pragma once
// Makes the consumer state of an open partition durable on this node and on every in-sync replica.
// `role` is null without replicas. The arguments must outlive the task. Errors: those of the
// writes, and unavailable if the followers have not stored it after `timeout`.
#include "internal/storage/partitions/partitions.h"

namespace narad::storage {

// Stores the acks.
Task<Result<void>> store_acks(delivery::Delivery& consumers, ReplicaRole* role, Nanos timeout);
// Also stores the counts and the due times. The journal of leases then drops its changes to single
// records.
Task<Result<void>> store_everything(delivery::Delivery& consumers, ReplicaRole* role,
                                    Nanos timeout);

}  // namespace narad::storage
