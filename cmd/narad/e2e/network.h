#pragma once
// Network: private network namespaces for a test, one for the test and one per node, joined by a
// bridge and removed when the test ends. Faults are nftables rules in a node's namespace, or a
// relay that adds delay (relay.h). Needs root, iproute2, nftables and util-linux.
//
// The constructing thread stays in the test's namespace, as do the threads and processes that it
// starts, so construct a Network on a dedicated thread.
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "cmd/narad/e2e/child.h"

namespace narad::e2e {

// Returns why this machine cannot create the namespaces; empty if it can.
std::string no_networks();

class Network {
 public:
  // Node i has the address 10.77.0.(i + 1). Throws std::runtime_error if the kernel refuses.
  explicit Network(std::size_t nodes);

  static std::string address(std::size_t node);
  // Where others reach node i through the relay: 10.77.0.(i + 101).
  static std::string relay_address(std::size_t node);
  // Returns the command prefix that runs a command in the node's namespace.
  std::vector<std::string> inside(std::size_t node) const;

  // Drops all packets from `from` to `to`. The other direction stays open.
  void cut(std::size_t from, std::size_t to);
  // Drops this percentage of the packets that the node receives from other nodes.
  void lose(std::size_t node, int percent);
  // Connections with other nodes are reset as soon as something arrives on them.
  void reset(std::size_t node);
  // Removes all faults of the node.
  void heal(std::size_t node);

 private:
  void rule(std::size_t node, const std::string& text);
  std::vector<std::unique_ptr<Child>> holders_;  // each keeps a namespace
};

}  // namespace narad::e2e
