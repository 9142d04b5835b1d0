#pragma once
// A request that asks for a dry run must never be carried out. Unknown parameters are otherwise
// ignored, so this check refuses every form of `dry_run` that the route would overlook. Pure.
#include "pkg/base/result.h"
#include "pkg/http/message.h"

namespace narad::api {

// invalid_argument if the query or the body has a `dry_run` that the route does not support, that
// is misspelt (other case, '-' or no '_'), or that has no value.
Result<void> check_dry_run(const http::Request& request, bool supported);

}  // namespace narad::api
