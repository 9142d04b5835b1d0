#pragma once
// SecureCluster runs nodes as `narad cluster init` sets them up, with a login and TLS everywhere.
// The constructor returns when all are ready, and throws std::runtime_error otherwise.
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "cmd/narad-bench/peers_runs.h"
#include "cmd/narad/e2e/child.h"

namespace narad::e2e::peers {

class SecureCluster {
 public:
  // Starts one node in each of the directories.
  SecureCluster(const NaradServer& server, const std::vector<std::string>& directories);

  const std::vector<std::uint16_t>& ports() const { return ports_; }
  std::vector<pid_t> pids() const;
  const std::string& authorization() const { return authorization_; }
  // Creates the topic with a copy on every node, and waits until all nodes know it.
  void create_topic(const std::string& name, int partitions) const;

 private:
  std::string narad(std::vector<std::string> arguments) const;

  const std::string binary_;
  const TempDir files_;
  std::vector<std::uint16_t> ports_;
  std::string authorization_;
  std::vector<std::unique_ptr<Child>> nodes_;
};

}  // namespace narad::e2e::peers
