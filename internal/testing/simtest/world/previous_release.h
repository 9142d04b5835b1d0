#pragma once
// The release that the old members of a mixed cluster report. They run this binary's code, and
// keep the cluster at their feature level until they are upgraded.
#include "internal/core/model/feature_level.h"

namespace narad::simtest {

inline NodeRelease previous_release() { return {"0.15.0", kOldestServedLevel}; }

}  // namespace narad::simtest
