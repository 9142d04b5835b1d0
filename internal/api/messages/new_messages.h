#pragma once
// Turns the records of a produce request into messages. The keys and values are moved out of the
// records. Pure. REQUIRES: every record has a partition that exists.
#include <cstddef>
#include <span>
#include <vector>

#include "internal/api/messages/batch.h"
#include "internal/model/message.h"
#include "internal/model/topic.h"

namespace narad::api {

// Messages of one batch and one partition share an allocation, up to these limits. The broker
// visits each message about ten times on its way to the log, and sharing turns most of those cache
// misses into hits. A partition's messages are released in order, so a queue or cache keeps at most
// this much more than it accounts for, at each of its ends.
inline constexpr std::size_t kSharedMessagesMax = 16;
inline constexpr std::size_t kSharedBytesMax = 8192;  // of keys and values

MessagePtr make_message(const Topic& topic, BatchRecord& record, UnixMillis now);
// Returns the messages in the order of the records.
std::vector<MessagePtr> make_messages(const Topic& topic, std::span<BatchRecord> records,
                                      UnixMillis now);

}  // namespace narad::api
