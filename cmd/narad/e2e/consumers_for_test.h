#pragma once
// The ways in which tests read the messages of a topic back. All calls block.
#include <atomic>
#include <cstdint>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "cmd/narad/e2e/cluster.h"

namespace narad::e2e {

// One record as a replay read shows it.
struct Record {
  int partition = 0;
  std::int64_t offset = 0;
  std::string key;
  std::string payload;
};
// Reads every record of a topic by replay, and checks that offsets have no gaps.
std::vector<Record> read_all(std::uint16_t port, const std::string& topic);

// Consumes through the running nodes in turn until every payload has been seen, and acks each
// message through another node. Returns the payloads that are still missing once none has arrived
// for `limit`. The node `unused` gets no requests.
std::set<std::string> consume_all(Cluster& cluster, const std::string& topic,
                                  std::set<std::string> payloads, Duration limit,
                                  std::optional<std::size_t> unused = {});

// Threads that consume single messages through every node and ack them, more slowly than Producers
// send: a partition has acked, leased and waiting messages at any time.
class Consumers {
 public:
  Consumers(Cluster& cluster, const std::string& topic);
  ~Consumers() { stop(); }
  void stop();

  struct OfNode {
    std::set<std::string> payloads;
    std::set<std::string> refusals;  // distinct errors, excluding expired leases
  };
  const std::vector<OfNode>& by_node() const { return by_node_; }  // REQUIRES: stopped

 private:
  void run(Http& http, const std::string& topic, OfNode& seen);
  std::vector<OfNode> by_node_;
  std::atomic<bool> stop_{false};
  std::vector<std::thread> threads_;
};

}  // namespace narad::e2e
