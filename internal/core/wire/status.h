#pragma once
// The only mapping from error codes to HTTP statuses, for responses to clients and to other nodes.
#include "pkg/base/error.h"

namespace narad::wire {

int status_of(Errc code);

}  // namespace narad::wire
