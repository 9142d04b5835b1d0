#pragma once
// Combines the due times in the journal of leases with those in `consumer.deliveries`. Either file
// may be the newer one. Pure.
#include "internal/storage/delivery/journal/lease_format.h"

namespace narad::delivery {

// Whether a consumer has had the record since it was rescheduled.
bool is_outdated(const StoredDue& due, const DeliveryCount& known);
// Returns the rest of the wait. A clock that went back never lengthens it.
std::uint64_t wait_ms_at(const StoredDue& due, UnixMillis now);
// Adds `dues` to a history whose waits count from the later one of `written_at` and `now`.
void add_due_times(DeliveryHistory& history, UnixMillis& written_at,
                   const std::vector<StoredDue>& dues, UnixMillis now);

}  // namespace narad::delivery
