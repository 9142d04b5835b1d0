#pragma once
// Relay: forwards the connections between the nodes of a test, and can delay or stop their bytes.
#include <atomic>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

#include "cmd/narad/e2e/child.h"

namespace narad::e2e {

// Runs its own threads, in the network namespace of the constructing thread.
class Relay {
 public:
  // Connections to `host` go on to the same port of `node_host`.
  struct Route {
    std::string host;
    std::string node_host;
    std::uint16_t port = 0;
  };
  // Route i leads to node i. Throws std::runtime_error if it cannot listen.
  explicit Relay(std::vector<Route> routes);
  // Leads from Network::relay_address(i) to Network::address(i).
  Relay(std::size_t nodes, std::uint16_t port);
  ~Relay();

  void delay(Duration delay, Duration jitter);
  // Stops all bytes between one node and the others until heal(). As in a network that drops
  // packets, connections stay open and silent. The relay reads the caller's id from its hello, so
  // the nodes must not use TLS.
  void cut_off(std::size_t node) { cut_off_ = node; }
  void heal() { cut_off_ = kNobody; }

 private:
  static constexpr std::size_t kNobody = SIZE_MAX;

  void serve(int listener, std::size_t node);
  void pump(int near, int far, std::size_t node);

  const std::vector<Route> routes_;
  std::atomic<std::int64_t> delay_ms_{0};
  std::atomic<std::int64_t> jitter_ms_{0};
  std::atomic<std::size_t> cut_off_{kNobody};
  std::atomic<bool> stop_{false};
  std::vector<int> listeners_;
  std::vector<std::thread> threads_;
};

}  // namespace narad::e2e
