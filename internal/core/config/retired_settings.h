#pragma once
// The settings that earlier releases had, and that configurations and cluster descriptions may
// still name. Every reader of settings consults this one table. Pure.
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad {

// The last release that had the setting `defaults`.
inline constexpr std::string_view kLastDefaults = "0.15.0";

struct RetiredSetting {
  enum class Type : std::uint8_t { text, number, boolean };

  std::string_view path;
  std::string_view env;  // empty if it had no variable
  Type type;             // in a file; a release that still has the setting requires it
  // Returns a warning, or an empty string. Fails with invalid_argument if the value asks for a
  // behaviour that no longer exists. Neither text names the setting. Null if the setting never had
  // an effect.
  Result<std::string> (*check)(std::string_view value) = nullptr;
};

std::span<const RetiredSetting> retired_settings();

// Returns null if `path` is not retired. Keys are case-insensitive.
const RetiredSetting* find_retired_setting(std::string_view path);

// Returns the value of `defaults` that the flag --defaults stands for.
std::string defaults_of_flag(std::string_view value);

}  // namespace narad
