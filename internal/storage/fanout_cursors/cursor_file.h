#pragma once
// The file format of a fan-out cursor. `fanout-<child>.offset`, in the directory of a parent's
// partition, records how far that partition's records have been sent to the child. It has two
// alternating slots (pkg/base/two_slot.h) with magic "NRDC", seeded with the parent's incarnation;
// the value is {u64 attach epoch, u64 next offset, the child's name}. Pure.
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/names.h"
#include "pkg/base/bytes.h"

namespace narad::fanout {

struct FanoutCursor {
  std::uint64_t sequence = 0;  // of the slot
  std::uint64_t epoch = 0;     // of the attachment
  Offset next{0};              // the first offset that has not gone to the child
  std::string child;
  friend bool operator==(const FanoutCursor&, const FanoutCursor&) = default;
};

// "fanout-<child>.offset"; a name that would not fit a file system is shortened and hashed.
std::string cursor_file_name(const std::string& child);
bool is_cursor_file_name(std::string_view name);
// Follows the name while a new file is being written.
inline constexpr std::string_view kCursorTemporarySuffix = ".tmp";

// Returns a file with one valid slot.
Bytes encode_cursor_file(const FanoutCursor& cursor, Incarnation parent);
// Returns the newest slot that verifies, if any.
std::optional<FanoutCursor> decode_cursor_file(ByteView file, Incarnation parent);

}  // namespace narad::fanout
