#pragma once
// A log that was written as a single copy has no marker before the point where it became
// replicated. A replica that has copied only that part looks like the log of a former owner, which
// may hold records that no other node has. This empty file tells the two apart.
#include <string_view>

namespace narad::seglog {

inline constexpr std::string_view kCopiedName = "copied";

}  // namespace narad::seglog
