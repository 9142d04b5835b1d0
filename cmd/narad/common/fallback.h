#pragma once
// Finds a server that responds, among the contexts of one cluster.
#include <functional>

#include "cmd/narad/common/contexts.h"
#include "cmd/narad/common/terminal.h"
#include "pkg/async/task.h"

namespace narad::cli {

// Calls /readyz without a login, for at most three seconds. `prepare` may be empty; it gets the
// SSL_CTX of an https:// server.
Task<Result<void>> ask_readiness(Env& env, Connection server, std::function<void(void*)> prepare);

// If the current context's server is not ready, changes `connection` to the first other context of
// its cluster that is, and says so. A server or a context that the user has named is never
// replaced. Nothing but /readyz is sent, so no request is repeated. Returns 0.
Task<int> fall_back_if_down(Env& env, const Arguments& args, Terminal& terminal,
                            Connection& connection);

}  // namespace narad::cli
