#pragma once
// Pure text helpers: concatenation, letter case, hex, base64, byte sizes, timestamps, and durations
// in the Go syntax that the HTTP API accepts. It also provides utf8.h.
#include <charconv>
#include <chrono>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include "pkg/base/bytes.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"
#include "pkg/base/utf8.h"  // IWYU pragma: export

namespace narad {

namespace detail {
// One argument of cat(). The work is done out of line, because thousands of calls would inline it.
class TextPart {
 public:
  explicit TextPart(std::string_view text) : text_(text.data()), value_(text.size()) {}
  explicit TextPart(char c) : value_(static_cast<unsigned char>(c)), kind_(Kind::character) {}
  template <class T>
    requires(std::is_integral_v<T> && !std::is_same_v<T, char> && !std::is_same_v<T, bool>)
  explicit TextPart(T n)
      : value_(static_cast<std::uint64_t>(n)),
        kind_(std::is_signed_v<T> ? Kind::signed_number : Kind::unsigned_number) {}
  template <class Tag, class Rep>
  explicit TextPart(StrongNumber<Tag, Rep> n) : TextPart(n.value()) {}

  static std::string join(std::initializer_list<TextPart> parts);

 private:
  enum class Kind : std::uint8_t { text, character, signed_number, unsigned_number };
  const char* text_ = nullptr;
  std::uint64_t value_;  // the length of the text, the character or the number
  Kind kind_ = Kind::text;
};
}  // namespace detail

// Joins strings, characters, integers and strong numbers: cat("p", partition, " at ", offset).
template <class... Parts>
std::string cat(const Parts&... parts) {
  return detail::TextPart::join({detail::TextPart(parts)...});
}

// These convert ASCII letters to lower case, whatever the locale, and keep all other bytes.
constexpr char to_lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; }
std::string lower_case(std::string_view text);

// Lower-case hex, two digits a byte.
std::string to_hex(ByteView bytes);
// Parses exactly 16 hex digits of either case. Returns nullopt for any other input.
std::optional<std::uint64_t> parse_hex16(std::string_view text);

// Standard padded base64 (RFC 4648, section 4). Decoding is strict: padding required, no spaces.
std::string to_base64(ByteView bytes);
std::optional<Bytes> parse_base64(std::string_view text);

// Appends `text` as a JSON string, quotes included. Bytes that are not UTF-8 become U+FFFD.
void append_json_string(std::string& out, std::string_view text);

// Parses all of `text` as a decimal integer. A minus sign is allowed only for signed types.
template <class T>
std::optional<T> parse_number(std::string_view text) {
  T value{};
  auto [end, ec] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (ec != std::errc{} || end != text.data() + text.size() || text.empty()) return std::nullopt;
  return value;
}

using Nanos = std::chrono::nanoseconds;

// Parses a duration like Go's time.ParseDuration: an optional sign, then one or more decimal
// numbers with units ("1h30m", "1.5s", "-2us"). The units are Go's ns, us, µs, ms, s, m and h,
// and also d (24 hours) and w (7 days). A plain "0" needs none. Returns invalid_argument for any
// other input and on overflow.
Result<Nanos> parse_duration(std::string_view text);
// Formats like Go's Duration.String: "168h0m0s", "1.5s", "0s".
std::string format_duration(Nanos duration);
// Formats a size with binary units: "512 B", "1.5 KiB", "64.0 MiB".
std::string format_bytes(std::uint64_t bytes);
// Parses a size: digits with an optional unit (B, KB/KiB, MB/MiB, GB/GiB, TB/TiB; KB is 1000).
Result<std::uint64_t> parse_bytes(std::string_view text);
// Formats a time in UTC with milliseconds: "2026-01-02T03:04:05.678Z".
std::string format_rfc3339(UnixMillis time);

}  // namespace narad
