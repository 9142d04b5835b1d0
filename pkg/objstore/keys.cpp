#include "pkg/objstore/keys.h"

#include <algorithm>
#include <limits>

#include "pkg/base/quoting.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"

namespace narad::objstore {
namespace {

constexpr std::size_t kKeyBytesMax = 1024;

Error invalid_name(std::string_view name, std::string_view kind) {
  return {Errc::unavailable,
          cat('"', printable(abridged(name, 200), false), "\" is not a valid ", kind,
              ": use at most 1,024 bytes of printable UTF-8, and no part that is empty, \".\" or "
              "\"..\"")};
}

}  // namespace

bool is_key(std::string_view key) {
  const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7f; };
  if (key.size() > kKeyBytesMax || !is_utf8(key) || std::ranges::any_of(key, is_control))
    return false;
  for (;;) {
    const std::size_t slash = key.find('/');
    const std::string_view part = key.substr(0, slash);
    if (part.empty() || part == "." || part == "..") return false;
    if (slash == std::string_view::npos) return true;
    key.remove_prefix(slash + 1);
  }
}

bool is_prefix(std::string_view prefix) {
  return prefix.empty() || (prefix.ends_with('/') && is_key(prefix.substr(0, prefix.size() - 1)));
}

Result<void> check_key(std::string_view key) {
  if (is_key(key)) return ok();
  return invalid_name(key, "key");
}

Result<void> check_prefix(std::string_view prefix) {
  if (is_prefix(prefix)) return ok();
  return invalid_name(prefix, "prefix, which ends with a slash");
}

Result<void> check_range(ByteRange range) {
  constexpr std::uint64_t kEndMax = std::numeric_limits<std::int64_t>::max();
  if (range.bytes > 0 && range.at <= kEndMax && range.bytes <= kEndMax - range.at) return ok();
  return Error(Errc::unavailable,
               cat(range.bytes, " bytes at offset ", range.at, " are not a valid range"));
}

}  // namespace narad::objstore
