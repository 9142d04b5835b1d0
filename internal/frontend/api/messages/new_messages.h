#pragma once
// Turns the records of a produce request into messages. The keys and values may be moved out of
// the records. Pure. REQUIRES: every record has a partition that exists.
#include <span>
#include <vector>

#include "internal/core/model/messages/message.h"
#include "internal/core/model/topics/topic.h"
#include "internal/frontend/api/messages/batch.h"

namespace narad::api {

MessagePtr make_message(const Topic& topic, BatchRecord& record, UnixMillis now);
// Returns the messages in the order of the records. Those of one partition share MessageBlocks.
std::vector<MessagePtr> make_messages(const Topic& topic, std::span<BatchRecord> records,
                                      UnixMillis now);

}  // namespace narad::api
