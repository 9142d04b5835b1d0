#pragma once
// Parses the timestamps of RFC 3339. format_rfc3339() in text.h writes them.
#include <string_view>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad {

// Parses a time such as 2027-03-01T09:00:00+01:00, and rounds a fraction up to a millisecond. Fails
// with invalid_argument, also for a local time without an offset.
Result<UnixMillis> parse_rfc3339(std::string_view text);

}  // namespace narad
