#pragma once
// Finds a server that responds, among the listed servers or the contexts of one cluster.
#include <cstdint>
#include <functional>

#include "cmd/narad/common/contexts.h"
#include "cmd/narad/common/terminal.h"
#include "pkg/async/task.h"

namespace narad::cli {

// A node that is held for a stop, or is being decommissioned, serves every request but a produce.
enum class ReadyFor : std::uint8_t { requests, producing };

// Calls /readyz without a login, for at most three seconds. `prepare` may be empty; it gets the
// SSL_CTX of an https:// server.
Task<Result<void>> ask_readiness(Env& env, Connection server, std::function<void(void*)> prepare,
                                 ReadyFor purpose = ReadyFor::requests);

// If the server of `connection` is not ready, changes it to the first one that is, and says so. The
// candidates are the other listed servers, or the other contexts of the current context's cluster.
// A single server or a context that the user has named is never replaced. Nothing but /readyz is
// sent, so no request is repeated. Returns 0.
Task<int> fall_back_if_down(Env& env, const Arguments& args, Terminal& terminal,
                            Connection& connection, ReadyFor purpose);

}  // namespace narad::cli
