#include "pkg/json/mend.h"

#include <algorithm>

#include "pkg/base/mend.h"

namespace narad::json {
namespace {

constexpr std::size_t kEscapeSize = 6;

// `halves` lists the second hexadecimal digits of the leading or the trailing surrogates.
bool starts_with_surrogate(std::string_view text, std::string_view halves) {
  return text.size() >= kEscapeSize && (text.starts_with("\\ud") || text.starts_with("\\uD")) &&
         halves.find(text[3]) != std::string_view::npos;
}

}  // namespace

std::string with_mended_strings(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const bool leads = starts_with_surrogate(text, "89abAB");
    std::size_t kept = text[0] == '\\' ? 2 : std::min(text.find('\\'), text.size());
    if (leads && starts_with_surrogate(text.substr(kEscapeSize), "cdefCDEF")) {
      kept = 2 * kEscapeSize;
    } else if (leads || starts_with_surrogate(text, "cdefCDEF")) {
      out += '?';
      text.remove_prefix(kEscapeSize);
      continue;
    }
    out += text.substr(0, kept);
    text.remove_prefix(std::min(kept, text.size()));
  }
  return mended(out, std::string::npos);
}

}  // namespace narad::json
