#pragma once
// The load of benchmarks that follow messages all the way: produced, consumed and acked at the same
// time, by single calls, each through a node picked at random. One thread drives all clients, as
// wrk does: a thread for each would take the machine from the nodes that are measured.
#include <cstdint>
#include <string>
#include <vector>

#include "cmd/narad/e2e/broker.h"
#include "pkg/base/result.h"

namespace narad::e2e {

// Each client has one request under way at a time.
struct FlowClients {
  int producers = 0;
  int consumers = 0;
};

struct FlowRate {
  double messages_per_second = 0;  // produced or acked, whichever is less
  double cpu_us_per_message = 0;   // of all nodes together
};

// Sends messages of 256 bytes through `topic`, which is empty, for about ten seconds. Producers are
// at most 5,000 messages ahead of the acks. An error if any request is refused, or if in the end
// not as many were acked as accepted. Blocking.
Result<FlowRate> run_flow(const std::vector<Broker*>& nodes, const std::string& topic,
                          FlowClients clients);

}  // namespace narad::e2e
