#pragma once
// Combines the due times in the journal of leases with those in `consumer.deliveries`. Either file
// may be the newer one. Pure.
#include "internal/storage/delivery/journal/lease_format.h"

namespace narad::delivery {

// Whether a consumer has had the record since it was rescheduled.
bool is_outdated(const StoredDue& due, const DeliveryCount& known);
// Whether the lease has been counted as ended.
bool is_outdated(const StoredLease& lease, const DeliveryCount& known);
// Returns 0 if `to` is the earlier one. Any date from a file is safe.
std::uint64_t millis_between(UnixMillis from, UnixMillis to);
// Returns when a wait began, given the date `since` that this or another node has stored. The other
// node's clock may be ahead by twice the tolerance, so such a date is kept. Otherwise the wait
// would shrink each time its partition returns to the faster clock. A later date is replaced by
// `now`.
UnixMillis start_of_wait(UnixMillis since, UnixMillis now);
// Returns the rest of a wait that was `wait_ms` long at `since`.
std::uint64_t wait_ms_at(std::uint64_t wait_ms, UnixMillis since, UnixMillis now);
std::uint64_t wait_ms_at(const StoredDue& due, UnixMillis now);
// Adds `dues` to a history whose waits count from the later one of `written_at` and `now`.
void add_due_times(DeliveryHistory& history, UnixMillis& written_at,
                   const std::vector<StoredDue>& dues, UnixMillis now);

}  // namespace narad::delivery
