#pragma once
// Validation of the `dry_run` parameter. A request that asks for a dry run must never be carried
// out, but routes ignore unknown parameters. This check therefore refuses every form of `dry_run`
// that the route would ignore. Pure function.
#include "pkg/base/result.h"
#include "pkg/http/message.h"

namespace narad::api {

// Returns invalid_argument if the request has a `dry_run` that the route does not support, that is
// in the body instead of the query, that is misspelled (different case, '-' or no '_'), or that has
// no value.
Result<void> check_dry_run(const http::Request& request, bool supported);

}  // namespace narad::api
