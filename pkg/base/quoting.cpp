#include "pkg/base/quoting.h"

#include "pkg/base/text.h"

namespace narad {

namespace {

// Appends the escape of the character at `text[i]` if it is an unsafe one beyond ASCII, and then
// leaves `i` at its last byte. REQUIRES: the text is UTF-8.
bool escape_unicode(std::string_view text, std::size_t& i, std::string& out) {
  const auto byte = [&](std::size_t n) -> unsigned {
    return static_cast<unsigned char>(text[i + n]);
  };
  if (byte(0) != 0xc2 && byte(0) != 0xd8 && byte(0) != 0xe2) return false;
  const std::size_t more = byte(0) == 0xe2 ? 2 : 1;
  unsigned code = byte(0) & (more == 2 ? 0x0fu : 0x1fu);
  for (std::size_t n = 1; n <= more; ++n) code = code << 6 | (byte(n) & 0x3fu);
  const bool unsafe = code < 0xa0 || code == 0x061c || code == 0x200e || code == 0x200f ||
                      (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
  if (!unsafe) return false;
  out += cat("\\u", to_hex16(code).substr(12));
  i += more;
  return true;
}

}  // namespace

std::string printable(std::string_view text, bool keep_lines) {
  std::string out;
  out.reserve(text.size());
  const bool utf8 = is_utf8(text);
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (utf8 && escape_unicode(text, i, out)) continue;
    auto byte = static_cast<unsigned char>(text[i]);
    bool line = keep_lines && (byte == '\n' || byte == '\t');
    if ((byte < 0x20 && !line) || byte == 0x7f || (byte >= 0x80 && !utf8)) {
      out += cat("\\x", to_hex(as_bytes(text.substr(i, 1))));
    } else {
      out += text[i];
    }
  }
  return out;
}

std::string printable_json(std::string_view json) {
  if (!is_utf8(json)) return printable(json, true);
  std::string out;
  out.reserve(json.size());
  for (std::size_t i = 0; i < json.size(); ++i) {
    if (!escape_unicode(json, i, out)) out += json[i] == 0x7f ? "\\u007f" : json.substr(i, 1);
  }
  return out;
}

std::string shell_quote(std::string_view text) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@%+:,./_-";
  if (!text.empty() && text.find_first_not_of(kPlain) == text.npos) return std::string(text);
  if (printable(text, false) == text) {
    std::string out = "'";
    for (const char c : text) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
    return out + "'";
  }
  std::string out = "$'";
  for (std::size_t i = 0; i < text.size(); ++i) {
    const std::string_view c = text.substr(i, 1);
    out += kPlain.find(c) != kPlain.npos ? std::string(c) : cat("\\x", to_hex(as_bytes(c)));
  }
  return out + "'";
}

std::string shell_path(std::string_view path) {
  return shell_quote(path.starts_with('-') ? cat("./", path) : std::string(path));
}

std::string shell_command(std::string_view command,
                          std::initializer_list<std::string_view> operands,
                          std::string_view flags) {
  std::string words;
  bool like_a_flag = false;
  for (const std::string_view operand : operands) {
    words += cat(' ', shell_quote(operand));
    like_a_flag = like_a_flag || operand.starts_with('-');
  }
  const std::string options = flags.empty() ? "" : cat(' ', flags);
  return like_a_flag ? cat(command, options, " --", words) : cat(command, words, options);
}

}  // namespace narad
