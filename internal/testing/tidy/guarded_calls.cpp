#include <algorithm>
#include <array>

#include "internal/testing/tidy/tidy.h"
#include "pkg/base/text.h"

namespace narad::tidy {
namespace {

constexpr std::string_view kLossGuardFile = "internal/frontend/api/topics/loss_guard.cpp";
constexpr std::array<std::string_view, 3> kGuardedCalls{"alter_topic", "delete_topic",
                                                        "detach_child"};

}  // namespace

Findings check_guarded_calls(const Tree& tree) {
  Findings out;
  for (const SourceFile& file : tree) {
    if (!file.path.starts_with("internal/frontend/api/") || !is_cpp(file.path) ||
        is_test(file.path) || file.path == kLossGuardFile)
      continue;
    const std::string code = code_only(file.text);
    const std::vector<Token> tokens = tokens_of(code);
    for (std::size_t i = 2; i < tokens.size(); ++i) {
      if (!tokens[i - 2].text.starts_with("broker") ||
          std::ranges::count(kGuardedCalls, tokens[i].text) == 0)
        continue;
      out.push_back({file.path, tokens[i].line, "unguarded",
                     cat(tokens[i].text, " can give up messages: call it through LossGuard")});
    }
  }
  return out;
}

}  // namespace narad::tidy
