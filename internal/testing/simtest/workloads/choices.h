#pragma once
// What a seed of "swarm" can choose for a family of topics. Each choice is a line of the plan, at
// the time 0, whose node is the family's number. The line's own number is 1 for a favourite of a
// preset.
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/sim/rng.h"

namespace narad::simtest::swarm {

// A line "set:NAME" lets the family draw that topic setting, at creation and in edits.
struct SettingChoice {
  std::string_view name;
  std::vector<std::string_view> values;  // as JSON; empty if a link between topics sets it
  bool only_at_top = false;              // a child that is full would hold back its copies
};
std::span<const SettingChoice> setting_choices();

// A line "use:NAME" lets the family's operations use that feature.
struct FeatureChoice {
  std::string_view name;
  sim::Ppm odds;
};
std::span<const FeatureChoice> feature_choices();

// A scenario that runs "swarm" with higher odds for some lines and actions.
struct Preset {
  std::string_view name;
  std::vector<std::string_view> favourites;
  std::vector<std::string> marks;
};
std::span<const Preset> presets();

// Whether only plans with `option defaults` have that line. Such lines have their own random
// stream, so they do not change a seed's other lines.
bool is_about_losses(std::string_view line);

// Whether that line lets a topic have fewer copies than the default.
bool changes_copies(std::string_view line);

}  // namespace narad::simtest::swarm
