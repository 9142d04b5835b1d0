#include <set>

#include "internal/testing/tidy/tidy.h"
#include "pkg/base/text.h"

namespace narad::tidy {
namespace {

constexpr std::string_view kDeclarations = "internal/core/metrics/narad_metrics.cpp";

// The string literals that calls of that name begin with. `code` is code_only(text).
std::set<std::string_view> first_arguments(std::string_view text, std::string_view code,
                                           std::string_view call) {
  std::set<std::string_view> out;
  for (std::size_t at = code.find(call); at != code.npos; at = code.find(call, at + 1)) {
    const std::size_t quote = text.find_first_not_of(" \n", at + call.size());
    if (quote == text.npos || text[quote] != '"') continue;
    out.insert(text.substr(quote + 1, text.find('"', quote + 1) - quote - 1));
  }
  return out;
}

}  // namespace

Findings check_metrics(const Tree& tree) {
  std::set<std::string_view> declared, fed;
  for (const SourceFile& file : tree) {
    if (!is_cpp(file.path) || is_test(file.path) || file.path.ends_with("_bench.cpp")) continue;
    const std::string code = code_only(file.text);
    if (file.path == kDeclarations) declared.merge(first_arguments(file.text, code, "add("));
    for (const char* call : {"counter(", "gauge(", "histogram(", "set(", "Series{"}) {
      fed.merge(first_arguments(file.text, code, call));
    }
  }
  Findings out;
  const auto say = [&out](std::string text) {
    out.push_back({std::string(kDeclarations), 0, "metric", std::move(text)});
  };
  if (declared.empty()) say("no declaration was found");
  for (const std::string_view name : declared) {
    if (!fed.contains(name)) say(cat(name, " is fed nowhere"));
  }
  return out;
}

}  // namespace narad::tidy
