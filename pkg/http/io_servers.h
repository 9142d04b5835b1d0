#pragma once
// IoServers runs a ServerState on each of a Server's I/O loops. The Server owns it, and uses it on
// its own loop. Internal to this directory.
#include <memory>
#include <vector>

#include "pkg/http/request_bridge.h"
#include "pkg/http/server_state.h"

namespace narad::http {

class IoServers {
 public:
  // `home` is the state of the server's own loop. REQUIRES: its options have I/O loops.
  explicit IoServers(const std::shared_ptr<ServerState>& home);
  IoServers(const IoServers&) = delete;

  // Gives a new connection to one of the loops. See ServerState::serve().
  // REQUIRES: begin_stop() has not been called.
  void serve(std::unique_ptr<Stream> stream, ConnectionSlot slot);
  // Like ServerState::evict_idle(), for the connection that has been idle longest on any loop. It
  // waits for every loop, so connections over the limit cannot pile up between the loops.
  Task<bool> evict_idle();

  // Calls ServerState::stop() on all loops at once. Idempotent.
  void begin_stop(Nanos grace);
  // Waits until no loop uses the server any more. REQUIRES: begin_stop() has been called.
  Task<void> stopped();

 private:
  // Calls `question` on loop `index`, and returns its result. Cancellation does not end the wait.
  template <class T>
  Task<T> ask(std::size_t index, T (*question)(ServerState&));

  Env& env_;
  IoLoops& loops_;
  RequestBridge bridge_;
  // One for each loop. begin_stop() passes them to their loops, which must be the ones to destroy
  // them.
  std::vector<std::shared_ptr<ServerState>> states_;
  std::size_t next_ = 0;     // the loop that gets the next connection
  std::size_t running_ = 0;  // loops that have not finished stopping
  Event loop_stopped_;
};

}  // namespace narad::http
