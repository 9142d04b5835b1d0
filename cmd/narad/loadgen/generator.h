#pragma once
// The load generator behind `narad bench`. It produces messages to one topic from concurrent
// workers, optionally consumes them afterwards, and measures both phases. It runs on the client's
// loop, and stores nothing.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cmd/narad/loadgen/histogram.h"
#include "cmd/narad/loadgen/ledger.h"
#include "pkg/async/event.h"
#include "pkg/client/client.h"

namespace narad::loadgen {

struct Settings {
  std::string topic;
  std::uint64_t count = 0;
  std::size_t size = 0;  // bytes per message
  std::size_t workers = 0;
  std::uint64_t batch = 0;  // messages per request
  double rate = 0;          // messages a second; 0 = closed loop
  Nanos duration{0};        // of the produce phase; 0 = no limit
  bool consume = false;
  bool verify = false;     // account for every message in a Ledger
  std::uint64_t keys = 0;  // the messages take this many keys in turn; 0 = they have none
};

// The results of producing or of consuming.
struct Phase {
  std::uint64_t ok = 0;      // messages
  std::uint64_t failed = 0;  // messages
  Nanos took{0};
  Histogram latency;  // of requests
  std::string first_error;
  void note(const Error& error) {
    if (first_error.empty()) first_error = error.text();
  }
};

class ProgressListener {
 public:
  virtual ~ProgressListener() = default;
  // Called twice a second during a phase, and when its last worker ends. `name` is "producing" or
  // "consuming".
  virtual void update(std::string_view name, const Phase& phase, Nanos elapsed) = 0;
  virtual void end_phase() = 0;
};

// One run. The client and the listener, which may be null, must outlive it.
class Generator {
 public:
  Generator(Env& env, Client& client, Settings settings, ProgressListener* progress);

  // Returns whether the topic has a message to deliver. Leases one message and releases it.
  Task<Result<bool>> topic_has_messages();
  // Runs the phases, and completes when all workers have ended. Failed requests are counted in the
  // results. A run that consumes takes every message in the topic, unless it verifies.
  Task<void> run();

  const Phase& produced() const { return produced_; }
  const Phase& consumed() const { return consumed_; }
  const Settings& settings() const { return settings_; }
  Tally tally() const { return ledger_.tally(); }

 private:
  struct Share {
    std::uint64_t first = 0;
    std::uint64_t count = 0;
    Nanos due{0};
  };

  Task<void> produce();
  Task<void> consume();
  Task<void> release_foreign();
  Task<void> run_workers(const char* name, Task<void> (Generator::*worker)(), Phase& phase);
  Task<void> run_worker(Task<void> (Generator::*worker)());
  std::optional<Share> next_share();
  std::string payload(std::uint64_t index) const;
  Task<Result<void>> send(Share share);
  Task<void> produce_worker();
  void keep_ours(std::vector<client::Received>& messages);
  bool enough(int empty) const;
  Task<void> settle(std::vector<std::string> handles);
  Task<void> consume_worker();

  Env& env_;
  Client& client_;
  ProgressListener* progress_;
  Settings settings_;
  Ledger ledger_;
  std::string payload_;
  Phase produced_;
  Phase consumed_;
  std::vector<std::string> foreign_;  // leases
  std::uint64_t next_ = 0;
  Nanos started_{0};
  Nanos phase_start_{0};
  Nanos last_delivery_{0};
  std::size_t running_ = 0;
  Event done_;
};

}  // namespace narad::loadgen
