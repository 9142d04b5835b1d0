#include "pkg/jsonschema/number.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>

#include "pkg/base/assert.h"

namespace narad::jsonschema {
namespace {

constexpr std::int64_t kExactIntegerDigits = 20;  // as many as 2^64 has

// REQUIRES: `text` is a JSON number.
Decimal parse_decimal(std::string_view text) {
  Decimal out;
  out.exponent = written_exponent(text);
  bool fraction = false;
  for (const char c : text.substr(0, text.find_first_of("eE"))) {
    if (c == '-') {
      out.negative = true;
    } else if (c == '.') {
      fraction = true;
    } else {
      if (c != '0' || !out.digits.empty()) out.digits += c;
      if (fraction) --out.exponent;
    }
  }
  if (out.digits.empty()) return {};
  for (; out.digits.back() == '0'; ++out.exponent) out.digits.pop_back();
  return out;
}

// REQUIRES: `value` is finite.
Decimal shortest_decimal(double value) {
  char buffer[40];
  const auto [end, ec] =
      std::to_chars(buffer, buffer + sizeof buffer, value, std::chars_format::scientific);
  NARAD_ASSERT(ec == std::errc{});
  return parse_decimal({buffer, static_cast<std::size_t>(end - buffer)});
}

// The number of digits before the point; 0 or less for a value below 1.
std::int64_t magnitude(const Decimal& d) {
  return static_cast<std::int64_t>(d.digits.size()) + d.exponent;
}

// Rounding never changes a number of at most 15 digits without an exponent.
bool is_short(std::string_view text) {
  return text.size() <= 15 &&
         std::none_of(text.begin(), text.end(), [](char c) { return c == 'e' || c == 'E'; });
}

}  // namespace

std::strong_ordering operator<=>(const Decimal& a, const Decimal& b) {
  const auto sign = [](const Decimal& d) { return d.digits.empty() ? 0 : d.negative ? -1 : 1; };
  if (sign(a) != sign(b)) return sign(a) <=> sign(b);
  const Decimal& x = a.negative ? b : a;
  const Decimal& y = a.negative ? a : b;
  if (magnitude(x) != magnitude(y)) return magnitude(x) <=> magnitude(y);
  return x.digits <=> y.digits;
}

std::int64_t written_exponent(std::string_view number) {
  const std::size_t e = number.find_first_of("eE");
  if (e == std::string_view::npos) return 0;
  const std::string_view text = number.substr(e + 1);
  std::int64_t value = 0;
  for (const char c : text) {
    if (c >= '0') value = std::min<std::int64_t>(value * 10 + (c - '0'), 1'000'000'000);
  }
  return text.starts_with('-') ? -value : value;
}

double nearest_float(json::Value number) {
  if (const auto value = number.as_double()) return *value;
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  return number.raw().starts_with('-') ? -kInfinity : kInfinity;
}

Decimal decimal_of(json::Value number, Precision precision) {
  Decimal exact = parse_decimal(number.raw());
  if (precision == Precision::exact || is_short(number.raw())) return exact;
  if (precision == Precision::integers && exact.is_integer() &&
      magnitude(exact) <= kExactIntegerDigits) {
    return exact;
  }
  const auto value = number.as_double();
  return value ? shortest_decimal(*value) : exact;
}

std::optional<Decimal> beyond_float(json::Value number, Precision precision) {
  if (precision == Precision::floats || is_short(number.raw())) return std::nullopt;
  Decimal decimal = decimal_of(number, precision);
  const auto value = number.as_double();
  if (value && shortest_decimal(*value) == decimal) return std::nullopt;
  return decimal;
}

bool is_integer(json::Value number, Precision precision) {
  const double value = nearest_float(number);
  if (std::floor(value) != value) return false;
  if (precision != Precision::exact || is_short(number.raw())) return true;
  return number.raw().find_first_of(".eE") == std::string_view::npos ||
         parse_decimal(number.raw()).is_integer();
}

bool is_multiple(const Decimal& value, const Decimal& unit) {
  NARAD_ASSERT(!unit.digits.empty() && unit.digits.size() <= kUnitDigitsMax);
  if (value.digits.empty()) return true;
  // The last digit of `value` is not 0, so no power of ten divides its digits.
  if (value.exponent < unit.exponent) return false;
  using Wide = unsigned __int128;  // every intermediate result is below 10^37
  Wide divisor = 0;
  for (const char c : unit.digits) divisor = divisor * 10 + static_cast<unsigned>(c - '0');
  Wide rest = 0;
  for (const char c : value.digits) rest = (rest * 10 + static_cast<unsigned>(c - '0')) % divisor;
  // The divisor has fewer than 128 factors of 2 or 5, so further zeros make no difference.
  std::int64_t zeros = std::min<std::int64_t>(value.exponent - unit.exponent, 128);
  for (; zeros > 0 && rest != 0; --zeros) rest = rest * 10 % divisor;
  return rest == 0;
}

}  // namespace narad::jsonschema
