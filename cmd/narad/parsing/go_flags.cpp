#include "cmd/narad/parsing/go_flags.h"

#include <algorithm>

#include "cmd/narad/spec.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

bool is_switch(const std::string& name) {
  const auto& flags = find_child(root_command(), "serve")->flags;
  const auto flag = std::ranges::find(flags, name, &FlagSpec::name);
  return name == "help" || (flag != flags.end() && flag->kind == FlagKind::boolean);
}

}  // namespace

std::vector<std::string> go_flag_words(const std::vector<std::string>& words) {
  std::vector<std::string> out;
  if (!words.empty()) out.push_back(words[0]);
  for (std::size_t i = 1; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (word.empty()) continue;  // an unset variable in a unit file
    if (word.size() < 2 || word[0] != '-' || word == "--") {
      if (word != "--") out.emplace_back("--");
      out.insert(out.end(), words.begin() + static_cast<std::ptrdiff_t>(i), words.end());
      break;
    }
    std::string name = word.substr(word[1] == '-' ? 2 : 1);
    if (name == "h") name = "help";
    std::string& flag = out.emplace_back("--" + name);
    bool takes_value = !is_switch(name) && name.find('=') == std::string::npos;
    if (!takes_value || i + 1 == words.size()) continue;
    // The parser decides whether a word that begins like a flag can be a value.
    if (words[++i].starts_with("--")) {
      out.push_back(words[i]);
    } else {
      flag += "=" + words[i];
    }
  }
  return out;
}

bool looks_like_a_setting(std::string_view word) {
  // A flag, NAME=VALUE, a path or an address; a port; the value of a switch.
  return word.starts_with('-') || word.find_first_of("=/.:") != word.npos ||
         parse_number<std::uint64_t>(word) || word == "true" || word == "false";
}

}  // namespace narad::cli
