#pragma once
// The error that an owner returns when a partition's files are missing (an emptied or unmounted
// disk). Most callers treat it like any other `unavailable`, but a move must distinguish it. The
// distinction survives encode_error().
#include <cerrno>

#include "pkg/base/text.h"

namespace narad::wire {

inline constexpr int kDataMissingErrno = ENOMEDIUM;

inline Error data_missing(std::string_view what) {
  return Error(Errc::unavailable, cat("data_missing: ", what), kDataMissingErrno);
}
inline bool is_data_missing(const Error& error) { return error.os_errno() == kDataMissingErrno; }

}  // namespace narad::wire
