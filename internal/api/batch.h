#pragma once
// Parsers for the request bodies of `produce:batch`. They are pure functions that accept arbitrary
// bytes and return either the records or an error that names the first invalid record, counting
// from 1. There are two formats:
//
// application/vnd.narad.batch: "NRB1", a u32 record count, and then for each record a u32 key
// length, a u32 value length, the key and the value. Integers are little-endian. No bytes may
// follow the last record.
//
// application/x-ndjson: one object per line, either {"key":…,"value":…} or
// {"key":…,"value_base64":…}. For a string value, the message is the string's content. For any
// other JSON value, the message is its JSON text, byte for byte. Blank lines are skipped.
//
// If a key is empty or missing, the server generates one.
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/result.h"

namespace narad::api {

struct BatchRecord {
  std::string key;
  std::string value;  // 1 to kMessageBytesMax bytes
};

// Errors: invalid_argument (malformed, an empty batch or value, a key over kKeyBytesMax or not
// UTF-8, more than kBatchRecordsMax records) or too_large (a value over kMessageBytesMax).
Result<std::vector<BatchRecord>> parse_binary_batch(std::string_view body);
Result<std::vector<BatchRecord>> parse_ndjson_batch(std::string_view body);

}  // namespace narad::api
