#include "cmd/narad/parsing/suggest.h"

#include <algorithm>
#include <vector>

#include "pkg/base/text.h"
#include "pkg/http/ascii.h"

namespace narad::cli {
namespace {

constexpr std::size_t kWordBytesMax = 64;

// Counts insertions, deletions, substitutions and swaps of adjacent characters, ignoring case.
std::size_t edit_distance(std::string_view a, std::string_view b) {
  const auto same = [&](std::size_t i, std::size_t j) {
    return http::to_lower(a[i - 1]) == http::to_lower(b[j - 1]);
  };
  std::vector d(a.size() + 1, std::vector<std::size_t>(b.size() + 1));
  for (std::size_t i = 0; i <= a.size(); ++i) {
    for (std::size_t j = 0; j <= b.size(); ++j) {
      if (i == 0 || j == 0) {
        d[i][j] = i + j;
        continue;
      }
      d[i][j] =
          std::min({d[i - 1][j] + 1, d[i][j - 1] + 1, d[i - 1][j - 1] + (same(i, j) ? 0 : 1)});
      if (i > 1 && j > 1 && same(i, j - 1) && same(i - 1, j)) {
        d[i][j] = std::min(d[i][j], d[i - 2][j - 2] + 1);
      }
    }
  }
  return d[a.size()][b.size()];
}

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
