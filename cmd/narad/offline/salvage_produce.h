#pragma once
// The part of `narad fsck salvage --produce` that talks to the broker.
#include "cmd/narad/common/session.h"
#include "cmd/narad/offline/salvage_view.h"
#include "internal/salvage/outbox.h"

namespace narad::cli {

// Sends the outbox's records in order, one batch at a time, until none is left, the user interrupts
// it, or it cannot continue. It prints each problem and fills in `report`. The references must
// outlive the task.
Task<void> produce_records(Session& session, salvage::Outbox& outbox, SalvageReport& report);

}  // namespace narad::cli
