#pragma once
// Parsers for the request bodies of the two batch produce routes. They are pure functions that
// accept arbitrary bytes and return either the records or an error that names the first invalid
// record. There are three formats:
//
// binary (`produce:batch`, application/vnd.narad.batch): "NRB1", a u32 record count, and then for
// each record a u32 key length, a u32 value length, the key and the value. Integers are
// little-endian. No bytes may follow the last record. After "NRB2", a record has a u32 key length,
// a u32 value length, a u32 headers length, a u32 id length (0 or 16) and a u32 delay in
// milliseconds, and then the key, the value, the headers (header_formats.h) and the id.
//
// ndjson (`produce:batch`, application/x-ndjson): one object per line, with `value` or
// `value_base64`, and optionally `key` or `key_base64`. For a string value, the message is the
// string's content. For any other JSON value, the message is its JSON text, byte for byte. Blank
// lines are skipped.
//
// json (`produce/batch`): {"messages":[…]}. Each element has `payload`, and optionally
// `payload_encoding`, `key`, `key_encoding` and `partition`. Without an encoding, the message is
// the payload's JSON text, byte for byte, so a string keeps its quotes.
//
// Both JSON formats also take `headers`, `id`, `deduplication_id`, `priority`, and `delay_ms` or
// `deliver_at`. NDJSON also takes `dead_letter` (origins.h), `returned` and `generated_key`.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/messages/message_id.h"
#include "internal/messages/formats/header_formats.h"
#include "pkg/base/result.h"

namespace narad::api {

enum class BatchFormat : std::uint8_t { binary, ndjson, json };

inline constexpr std::size_t kJsonBatchMessagesMax = 1'000;

struct BatchRecord {
  std::string key;                           // any bytes; empty: the message has no key
  std::string value;                         // 1 to kMessageBytesMax bytes
  std::uint32_t line = 0;                    // ndjson only; counted from 1
  std::optional<std::uint64_t> partition{};  // json only; not yet checked against the topic
  MessageHeaders headers = {};
  std::optional<std::chrono::milliseconds> delay = {};
  MessageId id = {};                           // empty: the node makes one
  std::optional<UnixMillis> deliver_at = {};   // the handler derives `delay` from it
  std::string deduplication_id = {};           // empty: the id serves
  bool id_is_new = false;                      // this node has made it
  bool chosen_key = false;                     // see MessageAttributes
  std::vector<DeadLetterOrigin> origins = {};  // ndjson only
  bool returned = false;       // ndjson only: the topic and its children have had the message
  bool generated_key = false;  // ndjson only: a node before release 0.16.0 has generated the key
  // What accept() has learned from a topic with a deduplication window.
  bool duplicate = false;
  Offset offset{0};

  bool is_delayed() const { return delay && delay->count() > 0; }
  bool has_large_headers() const { return bytes_of(headers) > kHeadersBytesMax; }
};

// Fails with too_large if the text cannot be a valid record. Call it before parsing, because the
// parse tree can take forty times the size of the text.
Result<void> check_json_size(std::string_view json);

// Says that `error` is about the record at `index`, which counts from 0. The text then begins with
// "record 1" (binary), "record 1: line 3" (ndjson) or "message 0" (json).
Error about_record(const Error& error, BatchFormat format, std::size_t index,
                   std::uint32_t line = 0);

// Errors: invalid_argument (malformed, an empty batch or value, a key over kKeyBytesMax, too many
// records) or too_large (a value over kMessageBytesMax).
Result<std::vector<BatchRecord>> parse_binary_batch(std::string_view body);
Result<std::vector<BatchRecord>> parse_ndjson_batch(std::string_view body);
Result<std::vector<BatchRecord>> parse_json_batch(std::string_view body);

// Reads one of these fields of either JSON format, in this order. Null leaves it out.
enum class ExtraField : std::uint8_t {
  headers,
  delay_ms,
  deliver_at,
  id,
  deduplication_id,
  priority
};
Result<void> read_extra_field(ExtraField field, json::Value value, BatchRecord& record);

// Adds the header of a priority, unless the record has one. Errors: invalid_argument (the text is
// no priority, or the header does not fit); the record is then unchanged.
Result<void> add_priority(BatchRecord& record, std::string_view priority);

// The errors of both JSON formats for a field that is not known, and for one with two values.
Error unknown_field(std::string_view name);
Error repeated_field(std::string_view name);
Error delay_out_of_range();  // for `delay_ms`

}  // namespace narad::api
