#pragma once
// What `narad fsck salvage` and the batch routes agree on.
#include <string_view>

namespace narad::formats {

// Begins the deduplication id of a salvaged record. A topic without a window ignores such an id in
// a batch, because a salvage that writes a file does not know the destination.
inline constexpr std::string_view kSalvagedPrefix = "salvaged-";

}  // namespace narad::formats
