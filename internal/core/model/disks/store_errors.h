#pragma once
// The errors of reads that need the object store.
#include <string_view>

#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad {

inline constexpr std::string_view kStoreErrorMark = "object store: ";

inline Error store_error(Errc code, std::string_view why) {
  return Error(code, cat(kStoreErrorMark, why)).with_reason(reasons::kObjectStore);
}
inline Error store_failure(std::string_view why) { return store_error(Errc::unavailable, why); }
// The records are on their way, so the caller should ask again soon.
inline Error store_fetching() {
  return store_error(Errc::busy,
                     "it is slow or down, and has not sent the next messages yet; try again");
}

inline bool is_store_error(const Error& error) { return error.has(reasons::kObjectStore); }
inline bool is_store_fetching(const Error& error) {
  return error.code() == Errc::busy && is_store_error(error);
}

}  // namespace narad
