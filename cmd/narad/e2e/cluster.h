#pragma once
// Cluster: several `narad serve` processes that a test owns, on loopback or in a private Network.
// This file also has the load generators and probes that cluster tests use.
#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "cmd/narad/e2e/broker.h"
#include "cmd/narad/e2e/network.h"
#include "cmd/narad/e2e/relay.h"

namespace narad::e2e {

// Returns unused ports of 127.0.0.1. They are below the ephemeral range, so an outgoing connection
// cannot take the port of a node that is down. Nor can another test, because no port is returned
// twice, or to two processes that run at the same time. Not thread-safe.
std::vector<std::uint16_t> free_ports(std::size_t count);

struct ClusterOptions {
  std::size_t nodes = 3;
  std::map<std::string, std::string> env{};  // for every node; overrides the cluster's defaults
  bool testing = true;                       // see BrokerOptions
  std::string binary{};                      // see BrokerOptions
  // If set, the nodes run in this network instead of on loopback. It must outlive the cluster.
  Network* network = nullptr;
  // The nodes reach each other only through a Relay. On loopback that is Cluster::relay(), and no
  // node can be added. In a Network, the test runs the relay.
  bool through_relay = false;
  // The data directories of the first nodes. The others are in Cluster::directory().
  std::vector<std::string> directories{};
};

// Nodes are named "n0", "n1", … and keep their ports across restarts. In a test, n0 has two I/O
// threads and the others have none.
class Cluster {
 public:
  explicit Cluster(ClusterOptions options);
  explicit Cluster(std::size_t nodes) : Cluster(ClusterOptions{.nodes = nodes}) {}

  // Starts all nodes. Returns true once they are ready.
  bool start();
  // Adds a node to the running cluster. Returns true once it is ready.
  bool add();
  std::string why() const;  // what nodes printed instead of becoming ready
  std::size_t size() const { return nodes_.size(); }
  Broker& node(std::size_t i) { return *nodes_[i]; }
  static std::string id(std::size_t i);
  // In a Network, every node uses these client and peer ports.
  static constexpr std::uint16_t kHttp = 7942, kPlane = 7943;
  std::uint16_t cluster_port(std::size_t i) const { return cluster_ports_[i]; }
  const std::string& peers() const { return peers_; }  // as NARAD_CLUSTER_PEERS
  const std::string& directory() const { return dir_.path(); }
  Relay& relay() { return *relay_; }  // REQUIRES: through_relay, on loopback
  static constexpr const char* kSecret = "a secret of this test";

  // Returns the leader according to node `asked`, or nullopt if it knows none or does not respond.
  std::optional<std::size_t> leader_by(std::size_t asked);
  // Waits for a node that reports itself as the leader, and returns it.
  std::optional<std::size_t> leader(Duration limit = std::chrono::seconds(20));
  // Creates a topic and waits until every node knows it; fails the test otherwise.
  void create_topic(const std::string& name, int partitions);

 private:
  std::vector<std::uint16_t> ports(std::size_t count) const;
  std::string peer(std::size_t i) const;
  void make_node(std::size_t i, std::uint16_t http_port, const std::string& peers);

  ClusterOptions options_;
  TempDir dir_;
  std::vector<std::uint16_t> cluster_ports_;
  std::string peers_;
  std::unique_ptr<Relay> relay_;
  std::vector<std::unique_ptr<Broker>> nodes_;
};

// Polls until `holds` returns true, or returns false after `limit`. A change on one node takes a
// moment to become visible on another.
bool soon(const std::function<bool()>& holds, Duration limit = std::chrono::seconds(20),
          Duration look_every = std::chrono::milliseconds(5));

bool knows_topic(Broker& node, const std::string& topic);

// Returns the reasons in a /readyz response; empty if the node is ready or does not respond.
std::string waiting_for(std::uint16_t port);

// Threads that produce through every node, as fast as possible unless rate-limited, and record the
// messages that got a 202. A broken connection leaves the outcome unknown; any other status counts
// as refused.
class Producers {
 public:
  // Every payload begins with `label`.
  Producers(Cluster& cluster, std::string topic, std::size_t threads_per_node = 1,
            std::string label = "");
  ~Producers();
  void stop();
  std::size_t accepted() const { return accepted_count_; }
  // Limits the combined rate of all threads.
  void hold_to(std::size_t per_second);
  int refused() const { return refused_; }
  std::string first_refusal();
  // Returns the distinct error responses of a node.
  std::set<std::string> refusals_of(std::size_t node);
  int broken_by(std::size_t node) const { return by_node_[node].broken; }  // connections
  std::set<std::string> accepted_payloads();                               // REQUIRES: stopped

 private:
  void run(std::size_t node, std::size_t thread, std::uint16_t port, std::string host);
  const std::string topic_;
  const std::string label_;
  struct OfNode {
    std::atomic<int> broken{0};
    std::set<std::string> refusals;
  };
  std::vector<OfNode> by_node_;
  std::atomic<std::int64_t> gap_us_{0};  // between two requests of a thread
  std::mutex mutex_;
  std::set<std::string> accepted_;
  std::string first_refusal_;
  std::atomic<std::size_t> accepted_count_{0};
  std::atomic<int> refused_{0};
  std::atomic<bool> stop_{false};
  std::vector<std::thread> threads_;
};

}  // namespace narad::e2e
