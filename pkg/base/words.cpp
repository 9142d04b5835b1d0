#include "pkg/base/words.h"

#include "pkg/base/text.h"

namespace narad {
namespace {

std::string noun_for(std::uint64_t count, std::string_view noun, std::string_view plural) {
  if (count == 1) return std::string(noun);
  return plural.empty() ? cat(noun, 's') : std::string(plural);
}

}  // namespace

std::string counted(std::uint64_t count, std::string_view noun, std::string_view plural) {
  return cat(count, ' ', noun_for(count, noun, plural));
}

std::string counted_with_commas(std::uint64_t count, std::string_view noun,
                                std::string_view plural) {
  return cat(with_commas(count), ' ', noun_for(count, noun, plural));
}

std::string with_commas(std::uint64_t number) {
  std::string text = std::to_string(number);
  for (std::size_t at = text.size(); at > 3; at -= 3) text.insert(at - 3, ",");
  return text;
}

}  // namespace narad
