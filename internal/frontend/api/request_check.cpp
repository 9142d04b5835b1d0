#include "internal/frontend/api/request_check.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/http/ascii.h"
#include "pkg/http/query.h"
#include "pkg/json/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {
namespace {

// These limits bound the work for one request and the size of the response.
constexpr std::size_t kArgumentsMax = 256;
constexpr std::size_t kEmptyBodyBytesMax = 64;
constexpr std::size_t kShownNameBytesMax = 64;

// Every route takes it, so that a client can mark its requests in the log of a proxy.
constexpr std::string_view kTraceParameter = "trace_id";

constexpr std::string_view kOwnFieldPrefix = "X-Narad-";
// The beginnings of the header fields with that prefix that a request may have.
constexpr std::string_view kOwnRequestFields[] = {"X-Narad-Client", "X-Narad-Message-Id",
                                                  "X-Narad-Header", "X-Narad-Binary-Header"};
// Header fields that other servers obey.
constexpr std::string_view kForeignFields[] = {"X-Delay", "X-Dry-Run", "Dry-Run"};

struct RawArgument {
  std::string_view name;
  std::string_view value;
  bool has_value = false;
};

// Takes the next "name=value" off `rest`. Returns false at the end.
bool take_argument(std::string_view& rest, RawArgument& out) {
  while (rest.starts_with('&')) rest.remove_prefix(1);
  if (rest.empty()) return false;
  const std::string_view pair = rest.substr(0, rest.find('&'));
  rest.remove_prefix(pair.size());
  const std::size_t equals = pair.find('=');
  out.has_value = equals != pair.npos;
  out.name = pair.substr(0, equals);
  out.value = out.has_value ? pair.substr(equals + 1) : std::string_view();
  return true;
}

bool has_valid_escapes(std::string_view text) {
  for (std::size_t at = text.find('%'); at != text.npos; at = text.find('%', at + 3)) {
    if (text.size() - at < 3) return false;
    if (http::hex_digit(text[at + 1]) < 0 || http::hex_digit(text[at + 2]) < 0) return false;
  }
  return true;
}

std::string shown_name(std::string_view name) { return shortened(name, kShownNameBytesMax, "..."); }

Error not_understood(std::string_view why) {
  return bad_input(cat(why, "; nothing was changed")).with_reason(reasons::kNothingChanged);
}

std::string what_it_takes(const RouteInputs& inputs) {
  std::vector<std::string_view> names;
  names.reserve(inputs.query.size());
  for (const RouteInputs::Parameter& parameter : inputs.query) names.push_back(parameter.name);
  return names.empty() ? "this route has no query parameters"
                       : cat("the query of this route takes ", joined(names));
}

Error unknown_parameter(const RouteInputs& inputs, std::string_view name) {
  const bool is_body_field = std::ranges::count(inputs.body_fields, name) > 0;
  return not_understood(cat("unknown query parameter \"", shown_name(name), "\": ",
                            is_body_field ? "it belongs in the JSON body" : what_it_takes(inputs)));
}

Result<void> check_argument_value(const RouteInputs::Parameter& parameter, const RawArgument& raw) {
  const std::string& name = parameter.name;
  if (!has_valid_escapes(raw.value))
    return bad_input(cat("invalid query: the value of \"", name, "\" has a bad percent escape"));
  if (name == "dry_run" ? raw.value.empty() : parameter.is_switch && !raw.has_value)
    return not_understood(cat(name, " needs a value"));
  return ok();
}

Result<void> check_arguments(const RouteInputs& inputs, std::string_view query) {
  std::uint64_t seen = 0;  // one bit for each of the route's parameters
  std::size_t count = 0;
  std::string_view rest = query;
  for (RawArgument raw; take_argument(rest, raw);) {
    if (++count > kArgumentsMax)
      return bad_input(cat("a query may have at most ", kArgumentsMax, " parameters"));
    auto known = std::ranges::find(inputs.query, raw.name, &RouteInputs::Parameter::name);
    if (known == inputs.query.end()) {
      const auto name = http::decode_query(raw.name);
      if (!name) return bad_input("invalid query: bad escape in a parameter name");
      if (*name == kTraceParameter) continue;
      known = std::ranges::find(inputs.query, *name, &RouteInputs::Parameter::name);
      if (known == inputs.query.end()) return unknown_parameter(inputs, *name);
    }
    NARAD_TRY(check_argument_value(*known, raw));
    const std::uint64_t bit = std::uint64_t{1} << (known - inputs.query.begin());
    if ((seen & bit) != 0 && http::Query(query).first(known->name) != http::decode_query(raw.value))
      return bad_input(cat(known->name, " is given more than once"));
    seen |= bit;
  }
  return ok();
}

// Some HTTP libraries cannot send a POST without a body.
bool says_nothing(std::string_view body) {
  if (body.empty() || body == "{}") return true;
  if (body.size() > kEmptyBodyBytesMax) return false;
  const std::string compacted = json::compact(body).value_or("");
  return compacted == "{}" || compacted == "null";
}

Result<void> check_body_is_read(const RouteInputs& inputs, const http::Request& request) {
  if (!inputs.reads_body) {
    if (says_nothing(request.body)) return ok();
    return not_understood(cat("this request must not have a body: ", what_it_takes(inputs)));
  }
  // The ack route reads its body only if the query names no lease.
  if (request.body.empty() || http::Query(request.query()).count("receipt_handle") == 0 ||
      says_nothing(request.body))
    return ok();
  return not_understood(cat("a request with receipt_handle in its query must not have a body: ",
                            what_it_takes(inputs)));
}

Result<void> check_header_field(std::string_view field, std::string_view value,
                                http::Method method) {
  const auto is = [field](std::string_view name) { return http::equal_ignoring_case(field, name); };
  const auto begins = [field](std::string_view prefix) {
    return http::equal_ignoring_case(field.substr(0, prefix.size()), prefix);
  };
  if (begins(kOwnFieldPrefix) ? std::ranges::none_of(kOwnRequestFields, begins)
                              : std::ranges::any_of(kForeignFields, is)) {
    return not_understood(cat("the header field ", shown_name(field),
                              " is not read: remove it, or use the query or the body"));
  }
  if (is("If-Match") && value != "*")
    return not_understood("If-Match is not supported, because resources have no entity tags");
  if (is("X-HTTP-Method-Override") && http::parse_method(value) != method)
    return not_understood("X-HTTP-Method-Override is not supported: use the method itself");
  return ok();
}

}  // namespace

Result<void> check_request(const RouteInputs& inputs, const http::Request& request) {
  for (std::size_t i = 0; i < request.headers.size(); ++i) {
    const auto [field, value] = request.headers.at(i);
    NARAD_TRY(check_header_field(field, value, request.method));
  }
  NARAD_TRY(check_arguments(inputs, request.query()));
  return check_body_is_read(inputs, request);
}

}  // namespace narad::api
