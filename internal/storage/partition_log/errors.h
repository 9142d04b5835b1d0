#pragma once
// The errors that the parts of Partition share.
#include "pkg/base/result.h"

namespace narad {

inline Error closed_error() {
  return Error(Errc::unavailable, "the partition is closed on this node");
}

// Maps a disk error to unavailable (503). It is never the caller's fault, nor proof that the data
// is gone.
inline Error as_unavailable(const Error& e) {
  if (e.code() == Errc::invalid_argument || e.code() == Errc::too_large) return e;
  return e.with_code(Errc::unavailable);
}

}  // namespace narad
