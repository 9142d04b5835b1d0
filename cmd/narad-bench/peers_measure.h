#pragma once
// The workloads of the benchmarks, and the code that times them in the same way for every
// kind of server. All calls block, and throw std::runtime_error on any failure.
#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cmd/narad-bench/load.h"

namespace narad::e2e::peers {

inline constexpr double kWarmUpSeconds = 0.3;
inline constexpr double kStallSecondsMax = 20;
inline constexpr int kBulkBatch = 500;  // for filling and reading back, which are not timed

struct Workload {
  enum class Kind {
    produce,
    latency,   // produces, and times each request
    consume,   // consumes and acks a stored backlog; Narad only
    flow,      // produces, consumes and acks at the same time; not for Redis
    failover,  // kills a node of a cluster under a light load
    // The others are for Narad only.
    delivery,         // times each message of a light load, from its send to its delivery
    single_delivery,  // likewise, but sends a message only when the previous one has arrived
    first_messages,   // times the messages that make new partitions create their files
    owner_lost,       // kills the owner of a topic's only partition, which has 100,000 messages
  };
  // What the topic of a cluster promises. NATS has only the first two.
  enum class Promise { none, deduplication, order };
  Kind kind = Kind::produce;
  int connections = 1;         // a flow has this many producers and as many consumers
  int batch = 1;               // messages in a request
  bool authenticated = false;  // only for one node
  std::size_t nodes = 1;       // each has a copy of every message
  int partitions = 3;          // of each of Narad's topics
  std::size_t topics = 1;      // each of several has one consumer; only for a cluster
  bool new_topic = false;      // a delivery is timed from the topic's first message on
  Promise promise = Promise::none;
  std::uint64_t keys = 65'536;  // at most that many
  Transport transport = {};  // TLS is only for a cluster, which then has it everywhere, and a login
};

enum class Disks { local, cloud };

// Returns the number of writes to the disks of all servers so far. Empty if they are not counted.
using WriteCount = std::function<std::uint64_t()>;

// Where the servers of one run keep their data.
struct Storage {
  std::vector<std::string> directories;  // an empty one for each server
  WriteCount writes;
};

// The servers that a Meter observes.
struct Servers {
  std::vector<pid_t> pids{};
  WriteCount writes{};
};

struct RunOptions {
  double seconds = 2;  // of measurement
  bool verify = true;
};

struct Sample {
  double messages_per_second = 0;
  double p50_ms = 0;                              // for Kind::latency and deliveries
  double p99_ms = 0;                              // for deliveries
  double produce_p50_ms = 0, produce_p99_ms = 0;  // likewise
  double elapsed_ms = 0;                          // for the kinds that time one event
  // CPU time for each message. The nodes of a cluster are added up.
  double server_us = 0;
  double main_thread_us = 0;
  double generator_us = 0;
  std::optional<double> disk_writes{};  // likewise, if they are counted
};

// Measures elapsed time, CPU time and disk writes from its construction.
class Meter {
 public:
  explicit Meter(Servers servers);
  Sample sample(std::uint64_t messages) const;

 private:
  struct Reading {
    double elapsed = 0, server = 0, main_thread = 0, generator = 0;
    std::uint64_t writes = 0;
  };
  Reading read() const;

  Servers servers_;
  Reading start_;
};

// Pauses the producers, and waits for the responses to their requests.
void stop_producers(Generator& generator, Traffic& traffic);

// Times the generator's producers. The clock starts and stops with no request in progress, after
// `await_visible` has returned.
Sample measure_producers(Generator& generator, Traffic& traffic, const Servers& servers,
                         const Workload& workload, double seconds,
                         const std::function<void()>& await_visible);

// Times the generator's producers and consumers together. The slower of the two counts.
Sample measure_flow(Generator& generator, Traffic& traffic, const Servers& servers, double seconds);

// Lets the generator's producers send at a steady, low rate or one message at a time, and times
// each message until a consumer has it.
Sample measure_delivery(Generator& generator, Traffic& traffic, const Servers& servers,
                        const Workload& workload, double seconds);

// Stops the producers and lets the consumers finish. Throws unless they have received every
// accepted message exactly once, and acked it.
void read_back(Generator& generator, Traffic& traffic);

}  // namespace narad::e2e::peers
