#include "pkg/json/text.h"

#include "pkg/base/text.h"
#include "pkg/base/text_file.h"
#include "pkg/json/null_handler.h"

namespace narad::json {
namespace {

using boost::system::error_code;

bool is_space(char c) { return c == ' ' || c == '\t' || c == '\n' || c == '\r'; }

// Boost.JSON reports a leading surrogate that no escape follows as a plain syntax error.
bool ends_with_leading_surrogate(std::string_view text) {
  if (text.ends_with('\\')) text.remove_suffix(1);
  if (text.size() < 6) return false;
  text.remove_prefix(text.size() - 6);
  return (text.starts_with("\\ud") || text.starts_with("\\uD")) &&
         std::string_view("89abAB").find(text[3]) != text.npos;
}

// `read` is the part of `text` before the error.
Error explain(const error_code& ec, std::string_view text, std::string_view read,
              std::size_t depth_max) {
  namespace bj = boost::json;
  const Result<std::string_view> decoded = text_of_file(text);
  if (!decoded) return decoded.error();
  if (decoded.value().size() != text.size()) {
    return bad_input(
        "it starts with a byte order mark, which JSON forbids; save it as UTF-8 without one");
  }
  const auto here = [&](std::string_view problem) {
    return bad_input(cat(problem, " (byte ", read.size(), ")"));
  };
  if (ec == bj::error::incomplete) return here("the text ends inside a value");
  if (ec == bj::error::too_deep)
    return here(cat("nested deeper than ", depth_max, " levels")).with_reason(kTooDeep);
  if (ec == bj::error::illegal_leading_surrogate || ec == bj::error::illegal_trailing_surrogate ||
      (ec == bj::error::syntax && ends_with_leading_surrogate(read))) {
    return here("a \\u escape names half of a surrogate pair").with_reason(kLoneSurrogate);
  }
  if (ec == bj::error::exponent_overflow) return here("the exponent of a number is out of range");
  return here(ec.message());
}

// Where the string that opens at `at` ends (just past its closing quote). REQUIRES valid JSON.
std::size_t string_end(std::string_view text, std::size_t at) {
  for (++at; text[at] != '"'; ++at) {
    if (text[at] == '\\') ++at;
  }
  return at + 1;
}

void append_line(std::string& out, std::size_t depth) {
  out += '\n';
  out.append(2 * depth, ' ');
}

}  // namespace

Result<void> check(std::string_view text, std::size_t depth_max) {
  boost::json::parse_options options;
  options.max_depth = depth_max;
  boost::json::basic_parser<NullHandler> parser(options);
  error_code ec;
  std::size_t used = parser.write_some(false, text.data(), text.size(), ec);
  if (ec) return explain(ec, text, text.substr(0, used), depth_max);
  while (used < text.size() && is_space(text[used])) ++used;
  if (used < text.size()) {
    return Error(Errc::invalid_argument, cat("more text after the value (byte ", used, ")"));
  }
  return ok();
}

bool is_payload(std::string_view text) {
  // Fast path: most non-JSON fails at its first byte, and building an Error costs far more.
  const std::size_t first = text.find_first_not_of(" \t\n\r");
  if (first == std::string_view::npos) return false;
  if (std::string_view("{[\"-0123456789tfn").find(text[first]) == std::string_view::npos)
    return false;
  return check(text, kPayloadDepthMax).has_value();
}

std::string quote(std::string_view text) {
  std::string out;
  append_json_string(out, text);
  return out;
}

std::optional<std::string> pretty(std::string_view text) {
  if (!is_payload(text)) return std::nullopt;
  std::string out;
  std::size_t depth = 0;
  for (std::size_t i = 0; i < text.size();) {
    const char c = text[i];
    if (c == '"') {
      const std::size_t end = string_end(text, i);
      out.append(text.substr(i, end - i));
      i = end;
      continue;
    }
    ++i;
    if (is_space(c)) continue;
    if (c == '{' || c == '[') {
      out += c;
      while (is_space(text[i])) ++i;
      if (text[i] == '}' || text[i] == ']') {
        out += text[i++];
      } else {
        append_line(out, ++depth);
      }
    } else if (c == '}' || c == ']') {
      append_line(out, --depth);
      out += c;
    } else if (c == ',') {
      out += c;
      append_line(out, depth);
    } else if (c == ':') {
      out += ": ";
    } else {
      out += c;
    }
  }
  return out;
}

std::optional<std::string> compact(std::string_view text) {
  if (!is_payload(text)) return std::nullopt;
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size();) {
    if (text[i] == '"') {
      const std::size_t end = string_end(text, i);
      out.append(text.substr(i, end - i));
      i = end;
    } else {
      if (!is_space(text[i])) out += text[i];
      ++i;
    }
  }
  return out;
}

}  // namespace narad::json
