#pragma once
// A cluster of nats-server processes on 127.0.0.1, which sync each write to disk. All calls block,
// and throw std::runtime_error on any failure. The destructor kills the processes.
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cmd/narad-bench/nats/clients.h"
#include "cmd/narad/e2e/child.h"

namespace narad::e2e::peers {

class NatsServers {
 public:
  // Starts a server for each data directory.
  NatsServers(const std::string& binary, const std::vector<std::string>& directories);

  // Creates the stream with a replica on each server, and waits until they are all current.
  void create_stream();
  // Creates the stream's durable pull consumer. With acks, it has the stream's replicas. Without,
  // it only serves to read the stream back, and has one replica in memory.
  void create_consumer(NatsAcks acks);

  std::uint64_t stored_messages() const;
  // Waits until the consumer has delivered every message, and has recorded every ack.
  void await_all_acked() const;

  // The client ports of the running servers. That of the stream's first leader comes first.
  std::vector<std::uint16_t> ports() const;
  std::vector<pid_t> pids() const;
  // Sends SIGKILL to the server of ports().front(), and waits for its exit.
  void kill_leader();
  std::string logs();

 private:
  struct Server {
    std::string name;
    std::uint16_t port;
    std::unique_ptr<Child> process;
  };
  // Repeats a call of the JetStream API until it succeeds with a response that `wanted` accepts.
  std::string call(const std::string& api, const std::string& body = "",
                   const std::function<bool(const std::string&)>& wanted = nullptr) const;
  // Returns the response of an INFO call, once it names a leader whose followers are all current.
  std::string await_replicas(const std::string& api) const;

  const TempDir directory_;  // for the configurations and the logs
  std::deque<Server> servers_;
};

}  // namespace narad::e2e::peers
