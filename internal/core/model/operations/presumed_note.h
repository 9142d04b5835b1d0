#pragma once
// A salvage skips the records whose verdict is `presumed`. Its PartReport counts them as acked, and
// has this note among the unreadable ranges. So every release keeps the copy, as after any other
// partial salvage.
#include <string_view>

namespace narad {

inline constexpr std::string_view kPresumedNote =
    "skipped: the owner has finished these offsets, and had the same records unless its disk was "
    "restored. If it was, export them with narad fsck salvage";

}  // namespace narad
