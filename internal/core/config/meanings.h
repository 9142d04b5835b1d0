#pragma once
// The description of each setting, for the manual page and docs/configuration.md.
#include <string_view>

namespace narad {

// Returns the description of the setting with this key, or an empty string if it has none.
std::string_view meaning_of_setting(std::string_view key);

}  // namespace narad
