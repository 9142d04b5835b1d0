#pragma once
// The values of `format` that a strict schema asserts. Every check takes linear time. Thread-safe.
// Internal to this directory.
#include <string_view>

namespace narad::jsonschema {

using FormatCheck = bool (*)(std::string_view text);

// Returns null if the format is not asserted.
FormatCheck find_format(std::string_view name);

}  // namespace narad::jsonschema
