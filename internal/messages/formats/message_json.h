#pragma once
// Serializes a consumed message as JSON. It appends to a string directly instead of using
// json::Writer, because this is the hot path of consume. Pure function.
#include <string>
#include <string_view>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/messages/message.h"
#include "internal/core/model/queues/receipt.h"
#include "internal/core/model/topics/topic.h"

namespace narad::formats {

struct MessageFormat {
  bool base64 = false;  // encode every payload as base64 (`encoding=base64`)
  bool lines = false;   // NDJSON: encode a payload that contains CR or LF as base64
};

// What a leased message has in addition to its record.
struct LeaseFields {
  ReceiptHandle handle;
  std::uint32_t delivery_count = 0;  // 0 if the owner did not report it; omitted then
  UnixMillis ends{0};
};

// Appends the message object to `out`, without a newline. The order of its keys is part of the API.
// The payload is embedded unchanged if it is a single JSON value, written as a string if it is
// UTF-8, and otherwise written as base64 with `payload_encoding`. A key that is not UTF-8 is
// written as base64 with `key_encoding`, and an empty key is omitted. For a replay, `lease` is
// null, and its fields are omitted. So are `headers` and `dead_letter` if the message has none.
void append_message(std::string& out, const Topic& topic, PartitionId partition,
                    const StoredRecord& record, const LeaseFields* lease, MessageFormat format);

// Returns the value of `dead_letter`.
std::string dead_letter_json(const DeadLetterOrigin& origin);

}  // namespace narad::formats
