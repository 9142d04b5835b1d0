#pragma once
// What the handlers that change a user share.
#include "internal/frontend/api/routes.h"

namespace narad::api {

// A change carries the version of the user row that it was checked against. If another request
// changes the row first, the checks run again, for at most this many attempts.
inline constexpr int kTries = 3;

inline http::Response user_not_found() { return http::error_response(404, "user not found"); }

template <class T>
bool changed_meanwhile(const Result<T>& result) {
  return !result && result.error().code() == Errc::conflict;
}

// Returns the user to change, or null if it does not exist. Catches up with the leader before
// returning null: a wrong 404 for a deletion would leave open an account that the caller believes
// is closed.
inline Task<Result<metastore::UserPtr>> user_to_change(Context& context, std::string name) {
  if (!context.security.view()->users.contains(name)) {
    NARAD_CO_TRY(co_await context.broker.catch_up());
  }
  co_return context.security.view()->users.get(name);
}

}  // namespace narad::api
