#include "pkg/json/relaxed.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "pkg/base/text.h"
#include "pkg/base/text_file.h"
#include "pkg/base/utf8.h"
#include "pkg/json/null_handler.h"
#include "pkg/json/text.h"

namespace narad::json {
namespace {

constexpr std::string_view kSpace = " \t\r\n";
constexpr std::size_t kNone = std::string_view::npos;

Error error_at(std::string_view text, std::size_t offset, std::string_view cause) {
  return {Errc::invalid_argument, cat(position(text, offset), ": ", cause)};
}

// Returns the offset of the quote that closes the string at `open`, or kNone if the line ends
// first.
std::size_t closing_quote(std::string_view text, std::size_t open) {
  for (std::size_t i = open + 1; i < text.size() && text[i] != '\n' && text[i] != '\r'; ++i) {
    if (text[i] == '"') return i;
    if (text[i] == '\\') ++i;
  }
  return kNone;
}

// Appends one space for each character of a comment, and keeps its line breaks.
void append_blanked(std::string& out, std::string_view comment) {
  for (const char c : comment) {
    if (!continues_character(c)) out += c == '\n' || c == '\r' ? c : ' ';
  }
}

// Replaces comments and trailing commas with spaces, so that lines and columns do not change.
Result<std::string> to_strict(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  std::size_t comma = kNone;  // in `out`: a comma that follows a value, and precedes nothing yet
  char previous = '\0';       // the last character that is neither space nor part of a comment
  for (std::size_t i = 0; i < text.size();) {
    const std::string_view rest = text.substr(i);
    std::size_t length = 1;
    if (rest.starts_with("//")) {
      length = std::min(rest.find_first_of("\r\n"), rest.size());
      append_blanked(out, rest.substr(0, length));
    } else if (rest.starts_with("/*")) {
      const std::size_t end = rest.find("*/", 2);
      if (end == kNone) return error_at(text, i, "this comment has no closing */");
      length = end + 2;
      append_blanked(out, rest.substr(0, length));
    } else if (const char c = rest.front(); kSpace.find(c) != kNone) {
      out += c;
    } else {
      if (c == '"') {
        const std::size_t end = closing_quote(rest, 0);
        if (end == kNone) return error_at(text, i, "this string has no closing quote on its line");
        length = end + 1;
      }
      if (comma != kNone && (c == '}' || c == ']')) out[comma] = ' ';
      const bool after_value = std::string_view("{[,:").find(previous) == kNone;
      comma = c == ',' && after_value ? out.size() : kNone;
      previous = c;
      out += rest.substr(0, length);
    }
    i += length;
  }
  return out;
}

// What precedes an offset in strict JSON text.
struct Surroundings {
  char open = '\0';  // the innermost open '{' or '['
  std::size_t open_at = 0;
  char previous = '\0';  // the last character of the last token
  bool after_key = false;
  bool in_string = false;
};

Surroundings surroundings(std::string_view text, std::size_t offset) {
  Surroundings s;
  std::vector<std::size_t> open;
  for (std::size_t i = 0; i < offset; ++i) {
    const char c = text[i];
    if (kSpace.find(c) != kNone) continue;
    const bool in_object = !open.empty() && text[open.back()] == '{';
    s.after_key = c == '"' && in_object && s.previous != ':';
    if (c == '{' || c == '[') open.push_back(i);
    if ((c == '}' || c == ']') && !open.empty()) open.pop_back();
    if (c == '"') {
      i = std::min(closing_quote(text, i), text.size());
      s.in_string = i >= offset;
    }
    s.previous = c;
  }
  if (!open.empty()) {
    s.open_at = open.back();
    s.open = text[s.open_at];
  }
  return s;
}

std::string cause_at(std::string_view text, std::size_t offset) {
  const Surroundings s = surroundings(text, offset);
  const std::string_view rest = text.substr(offset);
  const char close = s.open == '{' ? '}' : ']';
  if (s.in_string) {
    return "this string has an invalid escape, a control character or text that is not UTF-8 "
           "(write a backslash as \\\\)";
  }
  if (rest.empty() && s.open != '\0') {
    return cat("the '", s.open, "' at ", position(text, s.open_at), " has no closing '", close,
               "'");
  }
  if (rest.empty()) return "the file is empty; write a JSON object into it, such as {}";
  if (rest.starts_with('#')) return "comments start with //, not with #";
  if (rest.starts_with('\'') || rest.starts_with("\u201c") || rest.starts_with("\u201d")) {
    return "strings need plain double quotes";
  }
  if (static_cast<unsigned char>(rest.front()) >= 0x80U) {
    return "this character is not allowed outside a string (it may be an invisible space)";
  }
  if (s.after_key) return "expected a colon after the key";
  if (s.open == '{' && (s.previous == '{' || s.previous == ',')) {
    return "expected a key in double quotes";
  }
  if (s.previous == '\0') return "expected JSON that starts with '{'";
  if (s.previous == ':' || s.previous == ',' || s.previous == '[') {
    return "expected a value: a string in double quotes, a number, true, false, null, {...} or "
           "[...]";
  }
  if (s.open == '\0') return "there is more text after the end of the value";
  if (s.previous >= '0' && s.previous <= '9' && text[offset - 1] == s.previous) {
    return "this is not a number (put durations and addresses in double quotes)";
  }
  return cat("expected a comma or '", close, "' before this");
}

// Explains why check() refused `text` with `error`.
Error explain_with_position(std::string_view text, std::size_t depth_max, const Error& error) {
  boost::json::parse_options options;
  options.max_depth = depth_max;
  boost::json::basic_parser<NullHandler> parser(options);
  boost::json::error_code ec;
  const std::size_t offset =
      std::min(parser.write_some(false, text.data(), text.size(), ec), text.size());
  if (ec == boost::json::error::too_deep) {
    return error_at(text, offset, cat("nested deeper than ", depth_max, " levels"));
  }
  if (!ec && offset == text.size()) return error;
  return error_at(text, offset, cause_at(text, offset));
}

std::size_t offset_of(const Document& document, Value value) {
  return static_cast<std::size_t>(value.raw().data() - document.text().data());
}

// Returns the offset of the colon, comma or bracket that follows the name or value at `at`.
std::size_t delimiter_after(std::string_view text, std::size_t at) {
  for (std::size_t depth = 0;; ++at) {
    const char c = text[at];
    if (depth == 0 && (c == ':' || c == ',' || c == '}' || c == ']')) return at;
    if (c == '"') at = closing_quote(text, at);
    if (c == '{' || c == '[') ++depth;
    if (c == '}' || c == ']') --depth;
  }
}

}  // namespace

Result<void> for_each_child(std::string_view container, const VisitChild& visit) {
  std::string_view name;
  for (std::size_t at = 1; at < container.size();) {
    at = container.find_first_not_of(kSpace, at);
    const std::size_t end = delimiter_after(container, at);
    std::string_view part = container.substr(at, end - at);
    part = part.substr(0, part.find_last_not_of(kSpace) + 1);
    if (container[end] == ':') {
      name = part;
    } else if (!part.empty()) {
      NARAD_TRY(visit(name, part));
    }
    at = end + 1;
  }
  return ok();
}

// Columns count characters, not bytes. A line ends with LF, CR LF or CR.
std::string position(std::string_view text, std::size_t offset) {
  std::size_t line = 1;
  std::size_t column = 1;
  for (std::size_t i = 0; i < std::min(offset, text.size()); ++i) {
    if (text[i] == '\n' || (text[i] == '\r' && !text.substr(i + 1).starts_with('\n'))) {
      ++line;
      column = 1;
    } else if (!continues_character(text[i])) {
      ++column;
    }
  }
  return cat("line ", line, ", column ", column);
}

Result<std::string> relaxed_to_json(std::string_view text, std::size_t depth_max) {
  NARAD_TRY(text, text_of_file(text));
  NARAD_TRY(std::string strict, to_strict(text));
  const Result<void> valid = check(strict, depth_max);
  if (!valid) return explain_with_position(strict, depth_max, valid.error());
  return strict;
}

Result<Document> parse_relaxed(std::string_view text, std::size_t depth_max) {
  NARAD_TRY(std::string strict, relaxed_to_json(text, depth_max));
  return Document::parse(std::move(strict), depth_max);
}

std::string position_of(const Document& document, Value value) {
  return position(document.text(), offset_of(document, value));
}

std::string position_of_name(const Document& document, Value value) {
  const std::string& text = document.text();
  // Only a colon and spaces lie between the name's closing quote and the value. A quote inside the
  // name follows a backslash, and its opening quote cannot.
  std::size_t at = text.rfind('"', offset_of(document, value) - 1);
  at = text.rfind('"', at - 1);
  while (text[at - 1] == '\\') at = text.rfind('"', at - 1);
  return position(text, at);
}

}  // namespace narad::json
