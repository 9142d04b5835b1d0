#pragma once
// Reads the settings of a node from its file, the environment and flags, for `narad serve` and
// `narad config`. All calls block.
#include <string>
#include <vector>

#include "internal/core/config/config.h"

namespace narad::cli {

// The environment and flags are fixed at construction. Files are read by each load().
struct SettingSources {
  SettingSources();
  Result<Config> load(std::vector<SettingValue>* values = nullptr) const;

  std::string config_path;  // empty: no file
  ConfigInput input;
};

// Whether a running member has no use for the setting, because it learns of the members from the
// cluster.
bool is_only_for_joining(std::string_view setting);
// Returns the settings and secrets that differ, apart from those that a reload applies. Pure.
std::vector<std::string> changes_that_need_a_restart(const Config& running, const Config& fresh);

}  // namespace narad::cli
