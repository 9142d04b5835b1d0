#pragma once
// One run of the peers benchmark: start a server on an empty directory, warm it up, measure one
// workload, and check that every accepted message is there. All calls block, and throw
// std::runtime_error on any failure.
#include <map>
#include <string>

namespace narad::e2e::peers {

struct Workload {
  enum class Kind {
    produce,
    latency,  // produces, and times each request
    consume,  // consumes and acks a stored backlog; Narad only
    flow,     // produces, consumes and acks at the same time; Narad only
  };
  Kind kind = Kind::produce;
  int connections = 1;  // a flow has this many producers and as many consumers
  int batch = 1;        // messages in a request
  bool authenticated = false;
};

struct RunOptions {
  double seconds = 2;  // of measurement
  bool verify = true;
};

struct Sample {
  double messages_per_second = 0;
  double p50_ms = 0;  // only for Kind::latency
  // CPU time for each message.
  double server_us = 0;
  double main_thread_us = 0;
  double generator_us = 0;
};

struct NaradServer {
  std::string binary;
  std::map<std::string, std::string> env;
};

Sample run_narad(const NaradServer& server, const std::string& directory, const Workload& workload,
                 const RunOptions& options);
Sample run_redis(const std::string& binary, const std::string& directory, const Workload& workload,
                 const RunOptions& options);

}  // namespace narad::e2e::peers
