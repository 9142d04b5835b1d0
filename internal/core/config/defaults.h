#pragma once
// The setting `defaults`, which selects the default values of a release. Pure.
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad {

// The number for which a flag takes "latest". A test compares it with the version.
inline constexpr std::string_view kLatestDefaults = "0.15.0";

// Accepts an empty value, and a release up to kLatestDefaults, such as "0.14.0" or "0.14".
Result<void> check_defaults(std::string_view release);
// Whether a valid value selects the defaults of release 0.`minor`.0, or later ones.
bool selects_defaults_of(std::string_view release, std::uint32_t minor);
// Whether a valid value selects the defaults that 0.14.0 has changed.
bool selects_job_defaults(std::string_view release);
// Returns the value that the flag --defaults stands for.
std::string defaults_of_flag(std::string_view text);
// Says in one line what is missing without those defaults.
std::string missing_defaults(bool has_contract_3);

}  // namespace narad
