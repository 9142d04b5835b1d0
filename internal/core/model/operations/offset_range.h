#pragma once
// A range of offsets of one partition.
#include "pkg/base/ids.h"

namespace narad {

// The offsets [from, to).
struct OffsetRange {
  Offset from{0};
  Offset to{0};
  friend bool operator==(const OffsetRange&, const OffsetRange&) = default;
};

}  // namespace narad
