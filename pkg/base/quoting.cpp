#include "pkg/base/quoting.h"

#include "pkg/base/text.h"

namespace narad {

std::string printable(std::string_view text, bool keep_lines) {
  std::string out;
  out.reserve(text.size());
  const bool utf8 = is_utf8(text);
  for (std::size_t i = 0; i < text.size(); ++i) {
    auto byte = static_cast<unsigned char>(text[i]);
    bool line = keep_lines && (byte == '\n' || byte == '\t');
    bool c1 = utf8 && byte == 0xc2 && static_cast<unsigned char>(text[i + 1]) < 0xa0;
    if (c1) {
      out += cat("\\u00", to_hex(as_bytes(text.substr(++i, 1))));
    } else if ((byte < 0x20 && !line) || byte == 0x7f || (byte >= 0x80 && !utf8)) {
      out += cat("\\x", to_hex(as_bytes(text.substr(i, 1))));
    } else {
      out += text[i];
    }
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
