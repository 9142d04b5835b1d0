#pragma once
// Finds a server that responds, among the listed servers or the contexts of one cluster.
#include <cstddef>
#include <cstdint>
#include <functional>

#include "cmd/narad/common/contexts.h"
#include "cmd/narad/common/terminal.h"
#include "pkg/async/task.h"

namespace narad {
class Client;
}

namespace narad::cli {

// A node that is held for a stop, or is being decommissioned, serves every request but a produce.
enum class ReadyFor : std::uint8_t { requests, producing };

// Calls /readyz without a login, for at most three seconds. `prepare` may be empty; it gets the
// SSL_CTX of an https:// server.
Task<Result<void>> ask_readiness(Env& env, Connection server, std::function<void(void*)> prepare);

// From the worst to the best. A ready node without a leader may be cut off from the others.
enum class NodeState : std::uint8_t { not_ready, no_leader, ready };

// Calls /readyz. `client` must outlive the task.
Task<NodeState> ask_state(Client& client, ReadyFor purpose);

struct NodeChoice {
  std::size_t index = 0;
  NodeState state = NodeState::not_ready;
  NodeState state_of_first = NodeState::not_ready;
};
// Asks `count` nodes in turn, and chooses the first one with the best state. It stops at a node
// that is ready and has a leader, and waits at most three seconds for each.
Task<NodeChoice> choose_node(Env& env, std::size_t count,
                             std::function<Task<NodeState>(std::size_t)> ask);

// Changes the server of `connection` if choose_node() finds a better one, and says so. The
// candidates are the other listed servers, or the other contexts of the current context's cluster.
// A single server or a context that the user has named is never replaced. Nothing but /readyz is
// sent, so no request is repeated. Returns 0.
Task<int> fall_back_if_down(Env& env, const Arguments& args, Terminal& terminal,
                            Connection& connection, ReadyFor purpose);

}  // namespace narad::cli
