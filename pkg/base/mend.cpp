#include "pkg/base/mend.h"

#include "pkg/base/text.h"
#include "pkg/base/utf8.h"

namespace narad {
namespace {

constexpr std::size_t kCharacterBytesMax = 4;

std::string with_valid_characters(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const std::size_t size = first_character_size(text);
    out += size == 0 ? "?" : text.substr(0, size);
    text.remove_prefix(size == 0 ? 1 : size);
  }
  return out;
}

// Moves `at` by `step` to the start of a character, if one is near.
std::size_t character_start(std::string_view text, std::size_t at, int step) {
  for (std::size_t moved = 1; moved < kCharacterBytesMax && at > 0 && at < text.size(); ++moved) {
    if (!continues_character(text[at])) break;
    at = step < 0 ? at - 1 : at + 1;
  }
  return at;
}

}  // namespace

std::string mended(std::string_view text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) return with_valid_characters(text);
  const std::size_t half = (bytes_max - kOmissionMark.size()) / 2;
  return cat(with_valid_characters(text.substr(0, character_start(text, half, -1))), kOmissionMark,
             with_valid_characters(text.substr(character_start(text, text.size() - half, 1))));
}

}  // namespace narad
