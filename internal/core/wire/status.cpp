#include "internal/core/wire/status.h"

#include "pkg/base/assert.h"

namespace narad::wire {

int status_of(Errc code) {
  switch (code) {
    case Errc::invalid_argument:
      return 400;
    case Errc::unauthenticated:
      return 401;
    case Errc::forbidden:
      return 403;
    case Errc::not_found:
      return 404;
    case Errc::exists:
    case Errc::conflict:
      return 409;
    case Errc::gone:
      return 410;
    case Errc::too_large:
      return 413;
    case Errc::not_owner:
    case Errc::not_leader:
      return 421;
    case Errc::busy:
      return 429;
    case Errc::unavailable:
    case Errc::owner_down:
    case Errc::unknown_outcome:
    case Errc::cancelled:  // abandoned because the node is stopping; the client should retry
      return 503;
    case Errc::unreachable:
      return 502;
    case Errc::data_loss:
    case Errc::internal:
      return 500;
  }
  NARAD_ASSERT(false, "unknown error code");
}

}  // namespace narad::wire
