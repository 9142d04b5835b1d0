#include "internal/frontend/api/spelling.h"

#include <algorithm>

namespace narad::api {
namespace {

// No name that is longer than this resembles a parameter.
constexpr std::size_t kSpellingBytesMax = 64;
// "amp" is what remains of an "&amp;" that was copied from HTML.
constexpr std::string_view kNamePrefixes[] = {"amp", "xnarad", "x", "only", "is"};
constexpr std::string_view kNameSuffixes[] = {"ms",   "millis", "seconds", "secs", "sec",
                                              "s",    "id",     "name",    "only", "after",
                                              "time", "base64", "encoding"};

std::string letters_of(std::string_view name) {
  std::string out;
  for (const char c : name.substr(0, kSpellingBytesMax)) {
    if (c >= 'A' && c <= 'Z') out += static_cast<char>(c - 'A' + 'a');
    if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9')) out += c;
  }
  return out;
}

bool is_typo_of(std::string_view typed, std::string_view word) {
  const std::size_t length = word.size();
  const auto common =
      static_cast<std::size_t>(std::ranges::mismatch(typed, word).in1 - typed.begin());
  typed.remove_prefix(common);
  word.remove_prefix(common);
  const bool swapped = typed.size() >= 2 && word.size() >= 2 && typed[0] == word[1] &&
                       typed[1] == word[0] && typed.substr(2) == word.substr(2);
  const bool dropped = !word.empty() && typed == word.substr(1);
  const bool added = !typed.empty() && typed.substr(1) == word;
  const bool replaced = !typed.empty() && !word.empty() && typed.substr(1) == word.substr(1);
  return (length >= 3 && swapped) || (length >= 4 && dropped) ||
         (length >= 5 && (added || replaced));
}

}  // namespace

Spelling::Spelling(std::string_view name) : letters_(letters_of(name)) {
  std::string_view stem = letters_;
  const auto prefix =
      std::ranges::find_if(kNamePrefixes, [&](auto p) { return stem.starts_with(p); });
  if (prefix != std::end(kNamePrefixes)) stem.remove_prefix(prefix->size());
  const auto suffix =
      std::ranges::find_if(kNameSuffixes, [&](auto s) { return stem.ends_with(s); });
  if (suffix != std::end(kNameSuffixes)) stem.remove_suffix(suffix->size());
  stem_ = stem;
}

bool Spelling::resembles(std::string_view intended) const {
  const std::string word = letters_of(intended);
  if (letters_ == word || stem_ == word || is_typo_of(letters_, word)) return true;
  // The unit may be missing or different: `hold` and `hold_seconds` for `hold_ms`.
  return intended.ends_with("_ms") && stem_ == std::string_view(word).substr(0, word.size() - 2);
}

}  // namespace narad::api
