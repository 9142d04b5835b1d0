#pragma once
// An owner's answer that its files of a partition are gone (an emptied or unmounted disk). To most
// who meet it that is `unavailable` like any other; a move has to tell. encode_error() keeps it.
#include <cerrno>

#include "pkg/base/text.h"

namespace narad::wire {

inline constexpr int kDataMissingErrno = ENOMEDIUM;

inline Error data_missing(std::string_view what) {
  return Error(Errc::unavailable, cat("data_missing: ", what), kDataMissingErrno);
}
inline bool is_data_missing(const Error& error) { return error.os_errno() == kDataMissingErrno; }

}  // namespace narad::wire
