#include "pkg/base/rfc3339.h"

#include <algorithm>
#include <chrono>

namespace narad {
namespace {

// Whether the text begins with the pattern, in which 0 stands for a digit and T for the separator
// of date and time.
bool begins_like(std::string_view text, std::string_view pattern) {
  return std::ranges::equal(text.substr(0, pattern.size()), pattern, [](char c, char wanted) {
    if (wanted == '0') return c >= '0' && c <= '9';
    return c == wanted || (wanted == 'T' && (c == 't' || c == ' '));
  });
}

int value_of_digits(std::string_view digits) {
  int value = 0;
  for (const char c : digits) value = value * 10 + (c - '0');
  return value;
}

// Removes a fraction of a second from the start of `text`, if there is one.
std::chrono::milliseconds take_fraction(std::string_view& text) {
  if (!begins_like(text, ".0")) return {};
  const std::string_view digits = text.substr(1, text.find_first_not_of("0123456789", 1) - 1);
  text.remove_prefix(1 + digits.size());
  int ms = value_of_digits(digits.substr(0, 3));
  for (std::size_t n = digits.size(); n < 3; ++n) ms *= 10;
  return std::chrono::milliseconds(ms + (digits.find_first_not_of('0', 3) != digits.npos ? 1 : 0));
}

}  // namespace

Result<UnixMillis> parse_rfc3339(std::string_view text) {
  namespace chrono = std::chrono;
  constexpr std::string_view kLocalTime = "0000-00-00T00:00:00";
  const Error malformed(Errc::invalid_argument,
                        "expected an RFC 3339 time, such as 2027-03-01T09:00:00Z");
  if (!begins_like(text, kLocalTime)) return malformed;
  const auto pair_at = [text](std::size_t at) { return value_of_digits(text.substr(at, 2)); };
  const chrono::year_month_day date(chrono::year(value_of_digits(text.substr(0, 4))),
                                    chrono::month(static_cast<unsigned>(pair_at(5))),
                                    chrono::day(static_cast<unsigned>(pair_at(8))));
  // Second 60 is a leap second.
  if (!date.ok() || pair_at(11) > 23 || pair_at(14) > 59 || pair_at(17) > 60)
    return Error(Errc::invalid_argument, "there is no such date or time");
  std::string_view zone = text.substr(kLocalTime.size());
  chrono::milliseconds time = chrono::sys_days(date).time_since_epoch() +
                              chrono::hours(pair_at(11)) + chrono::minutes(pair_at(14)) +
                              chrono::seconds(pair_at(17)) + take_fraction(zone);
  if (zone.empty()) {
    return Error(Errc::invalid_argument,
                 "the time has no offset: end it with Z for UTC, or with one such as +01:00");
  }
  if (zone == "Z" || zone == "z") return UnixMillis(time.count());
  if (zone.size() != 6 || !(begins_like(zone, "+00:00") || begins_like(zone, "-00:00")))
    return malformed;
  const int hours = pair_at(text.size() - 5), minutes = pair_at(text.size() - 2);
  if (hours > 23 || minutes > 59) return malformed;
  time -= (zone.front() == '+' ? 1 : -1) * chrono::minutes(hours * 60 + minutes);
  return UnixMillis(time.count());
}

}  // namespace narad
