#include "cmd/narad/parsing/suggest.h"

#include <utility>

#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli {
namespace {

constexpr std::size_t kWordBytesMax = 64;

// Words that other tools use for one of our commands.
constexpr std::pair<std::string_view, std::string_view> kSynonyms[] = {
    {"remove", "rm"},      {"produce", "pub"},   {"consume", "sub"}, {"drain", "decommission"},
    {"status", "members"}, {"nodes", "members"}, {"cancel", "abort"}};

std::string_view nearest(const CommandSpec& group, std::string_view word) {
  for (const auto& [theirs, ours] : kSynonyms) {
    if (word == theirs && find_child(group, ours) != nullptr) return ours;
  }
  std::string_view best;
  std::size_t least = 2 + word.size() / 5;  // exclusive
  for (const CommandSpec& child : group.children) {
    for (const std::string_view name : {child.name, child.alias}) {
      if (name.empty()) continue;
      const bool prefix = word.size() >= 3 && name.starts_with(word);
      const std::size_t distance = prefix ? 1 : edit_distance(word, name);
      if (distance >= least) continue;
      least = distance;
      best = name;
    }
  }
  return best;
}

}  // namespace

std::string unknown_command(const CommandPath& group, std::string_view word) {
  const std::string_view meant = nearest(group.leaf(), word.substr(0, kWordBytesMax));
  return cat("unknown command \"", word, "\" for \"", group.text(), "\"",
             meant.empty() ? "" : cat("; did you mean \"", meant, "\"?"));
}

}  // namespace narad::cli
