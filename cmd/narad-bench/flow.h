#pragma once
// An end-to-end load generator for benchmarks. It produces, consumes and acks concurrently, one
// message per request, each through a random node. One thread drives all clients, as in wrk,
// because a thread per client would take CPU time from the nodes being measured.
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

// Sends 256-byte messages through the empty `topic` for about ten seconds, and blocks meanwhile.
// Producers stay at most 5,000 messages ahead of the acks. Returns an error if any request is
// refused, or if the final ack count differs from the accepted count.
Result<FlowRate> run_flow(const std::vector<Broker*>& nodes, const std::string& topic,
                          FlowClients clients);

}  // namespace narad::e2e
