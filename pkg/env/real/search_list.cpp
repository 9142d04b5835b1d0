#include "pkg/env/real/search_list.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string_view>
#include <utility>

#include "pkg/base/text.h"

namespace narad {
namespace {

// Returns the words of a line, up to a comment.
std::vector<std::string> resolv_conf_words(const std::string& line) {
  std::istringstream text(line.substr(0, line.find_first_of("#;")));
  return {std::istream_iterator<std::string>(text), {}};
}

int ndots_or(const std::vector<std::string>& options, int ndots) {
  constexpr std::string_view kPrefix = "ndots:";
  for (const std::string_view option : options) {
    if (option.starts_with(kPrefix))
      ndots = parse_number<int>(option.substr(kPrefix.size())).value_or(ndots);
  }
  return ndots;
}

}  // namespace

SearchList SearchList::parse(std::istream& resolv_conf, const Host& host) {
  SearchList list;
  if (const std::size_t dot = host.name.find('.'); dot != std::string::npos)
    list.domains = {host.name.substr(dot + 1)};
  for (std::string line; std::getline(resolv_conf, line);) {
    const std::vector<std::string> words = resolv_conf_words(line);
    if (words.size() < 2) continue;
    if (words[0] == "search") list.domains.assign(words.begin() + 1, words.end());
    if (words[0] == "domain") list.domains = {words[1]};
    if (words[0] == "options") list.ndots = ndots_or(words, list.ndots);
  }
  if (!host.localdomain.empty()) list.domains = resolv_conf_words(host.localdomain);
  list.ndots = ndots_or(resolv_conf_words(host.res_options), list.ndots);
  return list;
}

SearchList SearchList::read(const std::string& resolv_conf_path) {
  const auto variable = [](const char* name) {
    const char* value = std::getenv(name);
    return value != nullptr ? value : "";
  };
  std::array<char, HOST_NAME_MAX + 1> name{};
  ::gethostname(name.data(), name.size() - 1);
  std::ifstream file(resolv_conf_path);
  return parse(file, {name.data(), variable("LOCALDOMAIN"), variable("RES_OPTIONS")});
}

std::deque<std::string> SearchList::names_to_query(const std::string& name) const {
  if (name.ends_with('.')) return {name};
  std::deque<std::string> names;
  const auto add = [&](std::string full) {
    if (std::ranges::find(names, full) == names.end()) names.push_back(std::move(full));
  };
  if (std::ranges::count(name, '.') >= ndots) add(name);
  for (std::string_view domain : domains) {
    while (domain.starts_with('.')) domain.remove_prefix(1);
    add(domain.empty() ? name : cat(name, ".", domain));
  }
  add(name);
  return names;
}

}  // namespace narad
