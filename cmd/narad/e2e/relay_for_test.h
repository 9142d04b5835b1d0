#pragma once
// A relay that adds delay between the nodes of a Network.
#include <atomic>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

#include "cmd/narad/e2e/child.h"

namespace narad::e2e {

// Forwards TCP on one port from relay_address(i) to address(i), delaying each chunk. Runs its own
// threads, in the namespace of the constructing thread.
class DelayingRelay {
 public:
  DelayingRelay(std::size_t nodes, std::uint16_t port, Duration delay, Duration jitter);
  ~DelayingRelay();
  void set(Duration delay, Duration jitter);

 private:
  void serve(int listener, std::string to);
  void pump(int from, int to);

  const std::uint16_t port_;
  std::atomic<std::int64_t> delay_ms_;
  std::atomic<std::int64_t> jitter_ms_;
  std::atomic<bool> stop_{false};
  std::vector<int> listeners_;
  std::vector<std::thread> threads_;
};

}  // namespace narad::e2e
