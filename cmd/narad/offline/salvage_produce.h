#pragma once
// The part of `narad fsck salvage --produce` that talks to the broker.
#include <optional>
#include <string>

#include "cmd/narad/common/session.h"
#include "cmd/narad/offline/salvage_view.h"
#include "internal/offline/salvage/outbox.h"

namespace narad::cli {

// Returns the id of the topic that --topic names, which changes if the topic is created again. The
// id is empty if the server does not show the topic; sending to it then reports the cause. Returns
// nothing after an interruption, or after a failure, which it prints and adds to `report`. Also
// notes there whether the topic has a deduplication window.
Task<std::optional<std::string>> identify_topic(Session& session, SalvageReport& report);

// Makes a complete report incomplete unless the topic still has this id.
Task<void> confirm_topic(Session& session, std::string id, SalvageReport& report);

// Sends the outbox's records in order, one batch at a time, until none is left, the user interrupts
// it, or it cannot continue. It prints each problem and fills in `report`. The references must
// outlive the task.
Task<void> produce_records(Session& session, salvage::Outbox& outbox, SalvageReport& report);

}  // namespace narad::cli
