#pragma once
// The functions that build error responses.
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "internal/core/wire/status.h"
#include "pkg/base/error.h"
#include "pkg/env/log.h"
#include "pkg/http/message.h"

namespace narad::api {

using wire::status_of;

// Returns the response to a request that failed with `error` during `op` (such as "create topic").
// For a 500, the text is "<op> failed" and the cause is logged. Every other status carries the
// error's own text and reasons. `owner_down` and `unavailable` add Retry-After.
http::Response fail(LogSink& log, std::string_view op, const Error& error);

// Returns `response` with a header that names the reasons of `error`, if it has any.
http::Response with_reasons(http::Response response, const Error& error);
http::Response topic_not_found_response();

// Returns the error text of a response, or "" if it is not an error.
std::string error_text(const http::Response& response);

// One rule that blocks a cluster operation.
struct Reason {
  std::string rule;    // machine-readable name
  std::string detail;  // human-readable explanation
  // The rule's reason code. If it is set, the reason also has `code` and `message`.
  std::string code = {};
};
// A refused cluster operation, with every rule that blocks it.
struct Refusal {
  std::string text;
  std::string code;  // the rule that caused the refusal
  std::vector<Reason> reasons;
  std::vector<std::pair<std::string, std::string>> more{};  // additional JSON fields
};
// Returns a 409 with the body {"error":…,"code":…,"reasons":[{"rule":…,"detail":…}],…}.
http::Response refuse(const Refusal& refusal);

}  // namespace narad::api
