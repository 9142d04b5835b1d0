#include <algorithm>
#include <array>

#include "internal/core/model/feature_level.h"
#include "internal/testing/tidy/tidy.h"
#include "pkg/base/text.h"

namespace narad::tidy {
namespace {

constexpr std::string_view kReplayRules = "internal/cluster/metastore/rules/earlier_levels.h";
// These files declare the level at which a log begins, and store it.
constexpr std::array<std::string_view, 3> kUsersOfBaseLevel{"internal/core/model/feature_level.h",
                                                            "internal/cluster/metastore/state.h",
                                                            "internal/cluster/metastore/codec.cpp"};

// Whether the name at `at` is compared with or set to the number of a level that needs no gate.
bool meets_old_level(const std::vector<Token>& tokens, std::size_t at) {
  std::size_t next = at + 1;
  const auto is_in = [&](std::string_view signs) {
    return next < tokens.size() && tokens[next].text.size() == 1 &&
           signs.find(tokens[next].text) != std::string_view::npos;
  };
  while (is_in("()")) ++next;
  const std::size_t first_sign = next;
  while (is_in("<>=!")) ++next;
  if (next == first_sign || next == tokens.size()) return false;
  const auto level = parse_number<std::uint64_t>(tokens[next].text);
  return level && *level != 0 && *level <= kOldestServedLevel;
}

}  // namespace

Findings check_feature_levels(const Tree& tree) {
  Findings out;
  for (const SourceFile& file : tree) {
    if (!is_cpp(file.path) || is_test(file.path) || file.path == kReplayRules) continue;
    const bool may_name_base = std::ranges::count(kUsersOfBaseLevel, file.path) > 0;
    const std::string code = code_only(file.text);
    const std::vector<Token> tokens = tokens_of(code);
    for (std::size_t i = 0; i < tokens.size(); ++i) {
      const std::string_view name = tokens[i].text;
      const bool is_level = name.ends_with("FeatureLevel") || name.starts_with("feature_level");
      if (name == "kBaseFeatureLevel" ? may_name_base : !is_level || !meets_old_level(tokens, i))
        continue;
      out.push_back({file.path, tokens[i].line, "old-level",
                     cat("every served cluster has this feature level: delete the gate, or name a "
                         "rule of the replay in ",
                         kReplayRules)});
    }
  }
  return out;
}

}  // namespace narad::tidy
