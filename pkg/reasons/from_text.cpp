#include "pkg/reasons/from_text.h"

#include "pkg/reasons/reasons.h"

namespace narad::reasons {

Error from_router_response(const Error& error, int status, std::string_view text) {
  const bool has_no_route = (status == 404 && text.ends_with("404 page not found")) ||
                            (status == 405 && text.ends_with("Method Not Allowed"));
  return has_no_route ? error.with_reason(kNoSuchRoute) : error;
}

Error from_settle_result(const Error& error) {
  return error.text().starts_with("data_missing: ") ? error.with_reason(kDataMissing) : error;
}

}  // namespace narad::reasons
