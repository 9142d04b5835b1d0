#include "pkg/jsonschema/formats.h"

#include <string>
#include <utility>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/jsonschema/pattern.h"

namespace narad::jsonschema {
namespace {

// A regular expression that a whole text must match. These have few states, so RE2 matches any text
// quickly.
class Grammar {
 public:
  explicit Grammar(std::string_view expression) : pattern_(compile(expression)) {}
  bool matches(std::string_view text) const { return pattern_.found_without_limit(text); }

 private:
  static Pattern compile(std::string_view expression) {
    auto pattern = Pattern::compile(cat("^(", expression, ")$"));
    NARAD_ASSERT(pattern.has_value(), pattern.error().text());
    return std::move(pattern).value();
  }
  Pattern pattern_;
};

// ---- dates and times (RFC 3339)

// REQUIRES: `text` has two digits at `at`.
int two_digits(std::string_view text, std::size_t at) {
  return (text[at] - '0') * 10 + (text[at + 1] - '0');
}

bool is_date(std::string_view text) {
  static const Grammar kDate(R"(\d{4}-(0[1-9]|1[0-2])-(0[1-9]|[12]\d|3[01]))");
  if (!kDate.matches(text)) return false;
  constexpr int kDays[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
  const int year = two_digits(text, 0) * 100 + two_digits(text, 2);
  const int month = two_digits(text, 5);
  const bool leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
  return two_digits(text, 8) <= kDays[month - 1] + (month == 2 && leap ? 1 : 0);
}

bool is_time(std::string_view text) {
  static const Grammar kTime(
      R"(([01]\d|2[0-3]):[0-5]\d:([0-5]\d|60)(\.\d+)?([Zz]|[+-]([01]\d|2[0-3]):[0-5]\d))");
  if (!kTime.matches(text)) return false;
  if (two_digits(text, 6) < 60) return true;
  // A leap second follows 23:59:59 UTC.
  constexpr int kDay = 24 * 60;
  int minute = two_digits(text, 0) * 60 + two_digits(text, 3);
  if (const std::size_t sign = text.find_first_of("+-"); sign != std::string_view::npos) {
    const int offset = two_digits(text, sign + 1) * 60 + two_digits(text, sign + 4);
    minute += text[sign] == '-' ? offset : kDay - offset;
  }
  return minute % kDay == kDay - 1;
}

bool is_date_time(std::string_view text) {
  return text.size() > 10 && (text[10] == 'T' || text[10] == 't') && is_date(text.substr(0, 10)) &&
         is_time(text.substr(11));
}

// ISO 8601. Unlike the grammar in RFC 3339, it allows the fractions of a second and the omitted
// units that common serializers write.
bool is_duration(std::string_view text) {
  static const Grammar kDuration(
      R"(P(\d+W|(\d+Y)?(\d+M)?(\d+D)?(T(\d+H)?(\d+M)?(\d+([.,]\d+)?S)?)?))");
  return kDuration.matches(text) && text.back() != 'P' && text.back() != 'T';
}

// ---- hosts (RFC 1123, RFC 3986) and email addresses (RFC 5321)

constexpr std::string_view kIpv4 =
    R"(((25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){3}(25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d))";

std::string ipv6_expression() {
  constexpr std::string_view kGroup = "[0-9A-Fa-f]{1,4}";
  const auto last = [&](int groups) -> std::string {
    if (groups < 2) return groups == 0 ? "" : std::string(kGroup);
    return cat("(", kGroup, ":){", groups - 2, "}(", kGroup, ":", kGroup, "|", kIpv4, ")");
  };
  std::string out = cat("(", last(8), "|::", last(7));
  for (int after = 6; after >= 0; --after) {
    out += cat("|((", kGroup, ":){0,", 6 - after, "}", kGroup, ")?::", last(after));
  }
  return out + ")";
}

bool is_ipv4(std::string_view text) {
  static const Grammar kAddress(kIpv4);
  return kAddress.matches(text);
}

bool is_ipv6(std::string_view text) {
  static const Grammar kAddress(ipv6_expression());
  return kAddress.matches(text);
}

bool is_hostname(std::string_view text) {
  constexpr std::string_view kLabel = "[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?";
  static const Grammar kName(cat("(", kLabel, "\\.)*", kLabel));
  if (text.ends_with('.')) text.remove_suffix(1);
  return text.size() <= 253 && kName.matches(text);
}

bool is_email(std::string_view text) {
  constexpr std::string_view kAtom = "[A-Za-z0-9!#$%&'*+/=?^_`{|}~-]+";
  static const Grammar kLocal(cat(kAtom, "(\\.", kAtom, R"()*|"([ !#-\[\]-~]|\\[ -~])*")"));
  const std::size_t at = text.rfind('@');
  if (text.size() > 254 || at > 64 || !kLocal.matches(text.substr(0, at))) return false;
  std::string_view domain = text.substr(at + 1);
  if (!domain.starts_with('[') || !domain.ends_with(']')) {
    return !domain.ends_with('.') && is_hostname(domain);
  }
  domain = domain.substr(1, domain.size() - 2);
  return domain.starts_with("IPv6:") ? is_ipv6(domain.substr(5)) : is_ipv4(domain);
}

// ---- URIs (RFC 3986), IRIs (RFC 3987) and URI templates (RFC 6570)

constexpr std::string_view kEscape = "%[0-9A-Fa-f]{2}";
constexpr std::string_view kBeyondAscii = R"(\x{A0}-\x{10FFFD})";

// `letters` are allowed besides the unreserved characters of ASCII.
std::string uri_expression(std::string_view letters, bool relative_too) {
  const auto one_of = [&](std::string_view more) {
    return cat("([A-Za-z0-9._~!$&'()*+,;=", letters, more, "-]|", kEscape, ")");
  };
  const std::string segment = one_of(":@");
  const std::string segments = cat("(/", segment, "*)*");
  const std::string host = cat("(\\[(", ipv6_expression(), "|[Vv][0-9A-Fa-f]+\\.", one_of(":"),
                               "+)\\]|", one_of(""), "*)");
  const std::string scheme = "[A-Za-z][A-Za-z0-9+.-]*:";
  std::string start =
      cat("(", scheme, relative_too ? ")?" : ")", "(//(", one_of(":"), "*@)?", host, "(:\\d*)?",
          segments, "|/(", segment, "+", segments, ")?|)|", scheme, segment, "+", segments);
  if (relative_too) start += cat("|", one_of("@"), "+", segments);
  return cat("(", start, ")(\\?", one_of(":@/?"), "*)?(#", one_of(":@/?"), "*)?");
}

template <bool kInternational, bool kRelativeToo>
bool is_uri(std::string_view text) {
  static const Grammar kUri(uri_expression(kInternational ? kBeyondAscii : "", kRelativeToo));
  return kUri.matches(text);
}

bool is_uri_template(std::string_view text) {
  static const std::string kWord = cat("(\\w|", kEscape, ")+");
  static const std::string kVariable = cat(kWord, "(\\.", kWord, R"()*(:[1-9]\d{0,3}|\*)?)");
  static const Grammar kTemplate(cat(R"(([!#$&-;=?-\[\]_a-z~)", kBeyondAscii, "]|", kEscape,
                                     R"(|\{[+#./;?&=,!@|]?)", kVariable, "(,", kVariable,
                                     R"()*\})*)"));
  return kTemplate.matches(text);
}

// ---- identifiers (RFC 4122) and JSON pointers (RFC 6901)

bool is_uuid(std::string_view text) {
  static const Grammar kUuid("[0-9A-Fa-f]{8}(-[0-9A-Fa-f]{4}){3}-[0-9A-Fa-f]{12}");
  return kUuid.matches(text);
}

bool is_pointer(std::string_view text) {
  static const Grammar kPointer("(/([^/~]|~[01])*)*");
  return kPointer.matches(text);
}

bool is_relative_pointer(std::string_view text) {
  static const Grammar kPointer(R"((0|[1-9]\d*)(#|(/([^/~]|~[01])*)*))");
  return kPointer.matches(text);
}

constexpr std::pair<std::string_view, FormatCheck> kFormats[] = {
    {"date", is_date},
    {"date-time", is_date_time},
    {"duration", is_duration},
    {"email", is_email},
    {"hostname", is_hostname},
    {"ipv4", is_ipv4},
    {"ipv6", is_ipv6},
    {"iri", is_uri<true, false>},
    {"iri-reference", is_uri<true, true>},
    {"json-pointer", is_pointer},
    {"relative-json-pointer", is_relative_pointer},
    {"time", is_time},
    {"uri", is_uri<false, false>},
    {"uri-reference", is_uri<false, true>},
    {"uri-template", is_uri_template},
    {"uuid", is_uuid},
};

}  // namespace

FormatCheck find_format(std::string_view name) {
  for (const auto& [known, check] : kFormats) {
    if (known == name) return check;
  }
  return nullptr;
}

}  // namespace narad::jsonschema
