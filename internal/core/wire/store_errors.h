#pragma once
// The errors of reads that need the object store. Their text marks them, because only the code and
// the text of an error travel between nodes.
#include <string_view>

#include "pkg/base/result.h"
#include "pkg/base/text.h"

namespace narad::wire {

inline constexpr std::string_view kStoreErrorMark = "object store: ";

inline Error store_failure(std::string_view why) {
  return Error(Errc::unavailable, cat(kStoreErrorMark, why));
}
// The records are on their way, so the caller should ask again soon.
inline Error store_fetching() {
  return Error(Errc::busy, cat(kStoreErrorMark, "the records have not arrived yet"));
}

inline bool is_store_error(const Error& error) {
  return error.text().find(kStoreErrorMark) != std::string::npos;
}
inline bool is_store_fetching(const Error& error) {
  return error.code() == Errc::busy && is_store_error(error);
}

}  // namespace narad::wire
