#pragma once
// Text formatting of messages, durations and sizes for the CLI. All functions are pure, except
// local_utc_offset_s().
#include <chrono>
#include <string>
#include <string_view>

#include "pkg/base/quoting.h"
#include "pkg/client/queues.h"

namespace narad::cli {

// Return `text` left-aligned or right-aligned in `width` columns. Longer text is not truncated.
std::string left(std::string_view text, std::size_t width);
std::string right(std::string_view text, std::size_t width);

// Formats one message as `sub` and `replay` print it, including the newline:
//   [p2 @17] key=customer-42 10:31:05.000 {"id":1}
// A key that is not UTF-8 is shown in hex, followed by "(binary)".
// `utc_offset_s` is added to the time shown. `for_terminal` escapes control characters.
std::string message_line(const client::Received& message, std::int64_t utc_offset_s,
                         bool for_terminal = false);
// Formats only the payload, for --raw. JSON and binary payloads are unchanged, and other text is
// quoted as a JSON string. Scripts rely on this format.
std::string raw_line(const client::Received& message, bool for_terminal = false);
// Formats a message as one line of JSON, with the members of the API's consume response. A JSON
// payload that spans several lines is compacted.
std::string json_line(const client::Received& message, bool with_handle);
// Writes the members of that line into an open object.
void write_message_members(json::Writer& w, const client::Received& message, bool with_handle);

// Returns "3 ready, 1 leased, 0 delayed", and says if the figures leave out partitions.
std::string backlog_text(const client::Backlog& backlog);

// Returns a sentence that names a partition that is not available(), its owner and the reason.
std::string unavailable_text(std::string_view topic, const client::PartitionStats& partition);

// Returns a hex dump with 16 bytes per line: offset, hex and printable characters.
std::string hex_dump(std::string_view bytes);

// Returns "1.234s" or "2m3.5s": rounded to milliseconds, or to microseconds below 1ms.
std::string short_duration(std::chrono::nanoseconds d);
// Returns "7d", "1h30m" or "250ms", which a flag takes too. REQUIRES: it is not negative.
std::string readable_duration(std::chrono::milliseconds d);
// Returns `count` per second as a whole number, or "0" if `d` is not positive.
std::string rate_text(std::uint64_t count, std::chrono::nanoseconds d);
// Returns a size in binary units, such as "512B" or "1.5KiB".
std::string short_bytes(std::uint64_t bytes);
// The same for a rate, such as "1.5KiB/s".
std::string rate_of(std::uint64_t bytes_per_second);

// Returns the current offset of local time, in seconds east of UTC.
std::int64_t local_utc_offset_s();

}  // namespace narad::cli
