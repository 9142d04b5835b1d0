#pragma once
// JSON numbers as decimals, for comparisons that a 64-bit float would get wrong. Pure.
#include <compare>
#include <cstdint>
#include <optional>
#include <string>

#include "pkg/json/document.h"

namespace narad::jsonschema {

// How a number is read. To round a number is to read the shortest decimal that has the same nearest
// 64-bit float, so that 0.10000000000000001 is 0.1.
enum class Precision : std::uint8_t {
  floats,    // every number is rounded
  integers,  // integers of up to 20 digits are exact, and other numbers are rounded
  exact,
};

// The value digits × 10^exponent. `digits` has no leading or trailing zeros, and is empty for 0.
struct Decimal {
  bool negative = false;
  std::string digits;
  std::int64_t exponent = 0;

  bool is_integer() const { return exponent >= 0; }
  friend bool operator==(const Decimal&, const Decimal&) = default;
  friend std::strong_ordering operator<=>(const Decimal& a, const Decimal& b);
};

// All functions REQUIRE that their json::Value is a number.
Decimal decimal_of(json::Value number, Precision precision);
// Returns the nearest float, or an infinity if the number overflows.
double nearest_float(json::Value number);
// Returns the number's decimal if rounding would change it, and otherwise nullopt.
std::optional<Decimal> beyond_float(json::Value number, Precision precision);
bool is_integer(json::Value number, Precision precision);
// Returns the number after `e` or `E`, clamped to ±10^9, or 0 if there is none.
std::int64_t written_exponent(std::string_view number);

inline constexpr std::size_t kUnitDigitsMax = 36;
// Returns whether `value` is an integer multiple of `unit`. REQUIRES: `unit` has 1 to
// kUnitDigitsMax digits.
bool is_multiple(const Decimal& value, const Decimal& unit);

}  // namespace narad::jsonschema
