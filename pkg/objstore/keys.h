#pragma once
// Keys, ranges and pages, which follow the same rules in every store. Pure.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/result.h"

namespace narad::objstore {

struct ByteRange {
  std::uint64_t at;
  std::uint64_t bytes;  // above 0
};

struct Object {
  std::string key;
  std::uint64_t bytes;
  friend bool operator==(const Object&, const Object&) = default;
};

inline constexpr std::size_t kPageObjectsMax = 1000;

// A part of a listing, in ascending order of keys.
struct Page {
  std::vector<Object> objects;
  bool more;  // whether to continue after the last key; if so, `objects` is not empty
};

// The directory store writes an object as "<key>.tmp-<16 hex digits>" and then renames it. Such a
// file is listed like any object, so that a caller can remove one that a crash has left.
inline constexpr std::string_view kTemporaryMark = ".tmp-";

// Returns whether `key` is UTF-8 without control characters, has at most 1,024 bytes, and has no
// part between slashes that is empty, "." or "..".
bool is_key(std::string_view key);
// Returns whether `prefix` is empty, or a key followed by '/'.
bool is_prefix(std::string_view prefix);

// The same checks, with the error that a Store returns.
Result<void> check_key(std::string_view key);
Result<void> check_prefix(std::string_view prefix);
// Refuses a range that is empty, or whose end is not a valid offset.
Result<void> check_range(ByteRange range);

}  // namespace narad::objstore
