#pragma once
// Decides whether a redrive may continue, how much it moves at once, and where each message goes.
// Pure.
#include <string>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/messages/message.h"
#include "pkg/base/result.h"

namespace narad::queue_admin {

inline constexpr std::uint32_t kRedriveBatchMax = 1000;

// Returns the topic's running redrive if `node` owns its current partition, and otherwise null.
const Redrive* redrive_due_on(const metastore::TopicRow& row, const std::string& node);

// Fails if the redrive must end: its target was deleted, or its user may no longer consume `from`.
Result<void> check_redrive(const metastore::State& state, const Topic& from,
                           const RedriveOrder& order);

// Returns how many messages the next step may move, which is at least 1.
std::uint32_t redrive_batch_size(const Redrive& redrive);

// Returns the message to commit for a record of that partition of `from`; it names its topic and
// partition. Fails, with the reason, if the record must stay. Does not check the schema.
// REQUIRES: check_redrive() succeeds.
Result<Message> redriven_message(const metastore::State& state, const Topic& from,
                                 PartitionId partition, const RedriveOrder& order,
                                 StoredRecord record);

}  // namespace narad::queue_admin
