#pragma once
// Suggests the nearest setting or variable for a misspelled name.
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace narad {

// Returns a text such as ` (did you mean "http.addr"?)`, or an empty string if no key is similar.
std::string suggest_key(std::string_view unknown);

struct UnknownVariable {
  std::string name;
  std::string nearest;  // empty if no variable is similar
};
// Returns the NARAD_* variables that neither a node nor the CLI nor the packages read.
std::vector<UnknownVariable> unknown_variables(const std::map<std::string, std::string>& env);

}  // namespace narad
