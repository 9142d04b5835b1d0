#pragma once
// The limits and the JSON fields that the messages and files of moves share.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/operations/move_marker.h"
#include "pkg/json/table.h"

namespace narad {

// The bound on offsets, indexes and counts. Adding one to a decoded value cannot overflow.
inline constexpr std::uint64_t kNumberMax = (std::uint64_t{1} << 63) - 2;
// The bound on durations in milliseconds (about 270 years), so that they fit in nanoseconds.
inline constexpr std::uint64_t kSpanMsMax = std::uint64_t{1} << 43;

constexpr json::Format move_format(std::string_view what, std::size_t bytes_max) {
  return {.what = what, .bytes_max = bytes_max, .text_bytes_max = 255, .number_max = kNumberMax};
}

void topic_field(json::Table& t, std::string_view name, std::string& topic);
// Exactly `count` lower-case hex digits.
void digits_field(json::Table& t, std::string_view name, std::string& digits, std::size_t count);
// A wall time that is safe to add to and subtract from.
void time_field(json::Table& t, std::string_view name, UnixMillis& time);
void time_field(json::Table& t, std::string_view name, std::optional<UnixMillis>& time);
void links_field(json::Table& t, std::vector<ChildLink>& links);
void describe_receipt(MoveReceipt& m, json::Table& t);

}  // namespace narad
