#pragma once
// The error that an owner returns when a partition's files are missing (an emptied or unmounted
// disk). Most callers treat it like any other `unavailable`, but a move must distinguish it.
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad {

inline Error data_missing(std::string_view what) {
  return Error(Errc::unavailable, cat("data_missing: ", what)).with_reason(reasons::kDataMissing);
}
inline bool is_data_missing(const Error& error) { return error.has(reasons::kDataMissing); }

}  // namespace narad
