#include "internal/core/config/names.h"

#include <algorithm>

#include "internal/core/config/config.h"
#include "internal/core/config/retired_settings.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad {
namespace {

// Returns the candidate that is nearest to `name`, or an empty string if none is likely to be
// meant.
std::string nearest(std::string_view name, const std::vector<std::string>& candidates) {
  constexpr std::size_t kNameBytesMax = 80;
  const std::string_view wanted = name.substr(0, kNameBytesMax);
  std::string best;
  std::size_t best_distance = std::min<std::size_t>(4, wanted.size() / 2 + 1);
  for (const std::string& candidate : candidates) {
    const std::size_t distance = edit_distance(candidate, wanted);
    if (distance < best_distance) {
      best_distance = distance;
      best = candidate;
    }
  }
  return best;
}

// Returns what follows the last period. npos + 1 is 0, so a name without one is returned whole.
std::string last_part(std::string_view path) {
  return lower_case(path.substr(path.rfind('.') + 1));
}

}  // namespace

std::string suggest_key(std::string_view unknown) {
  std::vector<std::string> names;
  for (const SettingInfo& setting : describe_settings()) {
    names.push_back(setting.path);
    names.push_back(setting.path.substr(0, setting.path.find('.')));
  }
  std::string best = nearest(unknown, names);
  // The key may be in the wrong section, or may be a secret, which only a file of its own can hold.
  const std::string key = last_part(unknown);
  for (const std::string& name : names) {
    if (best.empty() && (last_part(name) == key || last_part(name) == key + "_file")) best = name;
  }
  return best.empty() ? "" : cat(" (did you mean \"", best, "\"?)");
}

std::vector<UnknownVariable> unknown_variables(const std::map<std::string, std::string>& env) {
  std::vector<std::string> known = {"NARAD_CLUSTER_SECRET", "NARAD_CLUSTER_PREVIOUS_SECRET",
                                    "NARAD_ADMIN_PASSWORD", "NARAD_ACCESS_KEY_SECRET",
                                    "NARAD_TESTING",        "NARAD_ADDR",
                                    "NARAD_USER",           "NARAD_PASS",
                                    "NARAD_PASS_FILE",      "NARAD_CAFILE",
                                    "NARAD_CONFIG_DIR",     "NARAD_RESTART_ON_UPGRADE"};
  std::map<std::string, std::string> by_key;  // NARAD_STORAGE_DATA_DIR is a likely guess
  for (const SettingInfo& setting : describe_settings()) {
    if (setting.env.empty()) continue;
    known.push_back(setting.env);
    std::string guess = "narad_" + setting.path;
    std::ranges::replace(guess, '.', '_');
    by_key.emplace(std::move(guess), setting.env);
  }
  std::vector<UnknownVariable> unknown;
  for (const auto& [name, value] : env) {
    if (!name.starts_with("NARAD_") || std::ranges::find(known, name) != known.end()) continue;
    if (std::ranges::count(retired_settings(), name, &RetiredSetting::env) != 0) continue;
    const auto guessed = by_key.find(lower_case(name));
    unknown.push_back({name, guessed != by_key.end() ? guessed->second : nearest(name, known)});
  }
  return unknown;
}

}  // namespace narad
