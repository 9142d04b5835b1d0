#pragma once
// Measures what the clients of the surviving nodes notice when one of three nodes fails.
#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "pkg/base/result.h"

namespace narad::e2e {

enum class Fault { kill, hang, cut, stop };

struct OutageOptions {
  Fault fault = Fault::kill;
  bool of_leader = false;  // whether the failing node is the Raft leader
  std::size_t idle_partitions = 0;
  std::string binary{};         // empty: the binary of this build
  bool count_messages = false;  // fail if the topic ends with fewer messages than were accepted
  std::map<std::string, std::string> env{};  // see ClusterOptions
  std::vector<std::string> directories{};    // likewise
};

struct Outage {
  double longest_produce_ms = 0;
  int produce_errors = 0;
  // From the fault until the first 202 for a message that was sent after it.
  double accepts_again_s = 0;
  // From the fault until each partition of the node has delivered a message that was sent after it.
  double delivers_again_s = 0;
  // For each partition of the node, the longest time between two deliveries.
  std::vector<double> pauses_ms;
  int consume_errors = 0;  // includes failed acks
};

// Starts a cluster, puts a topic with three copies under load, and applies the fault once. Blocks.
// Fails if the cluster does not start, or if a partition does not deliver again within a minute.
Result<Outage> measure_outage(const OutageOptions& options);

}  // namespace narad::e2e
