#pragma once
// Broker: one `narad serve` process that a test owns, on its own port, with helpers for common
// requests. All calls block.
#include <memory>
#include <string>
#include <vector>

#include "cmd/narad/e2e/child.h"
#include "cmd/narad/e2e/http.h"

namespace narad::e2e {

struct BrokerOptions {
  std::vector<std::string> args;           // extra flags for serve
  std::map<std::string, std::string> env;  // extra variables; security is off unless enabled here
  std::vector<std::string> wrapper;        // a command prefix, such as strace
  std::string addr = "127.0.0.1:0";        // for HTTP; port 0 picks a free port at each start
  bool testing = true;                     // NARAD_TESTING=1: timing.* may be set
  std::string binary{};                    // empty: the binary of this build
  std::string host = "127.0.0.1";          // where clients reach it
};

class Broker {
 public:
  explicit Broker(std::string data_dir, BrokerOptions options = {});

  // Starts the process and waits until it reports that it is ready. Returns false if it does not;
  // see why().
  bool start();
  // The same in two steps, for brokers that become ready together.
  void launch();
  bool await_ready(Duration limit = std::chrono::seconds(60));
  void kill9() { child_->kill9(); }
  // Kills the process, and deletes its data directory.
  void destroy();
  // Sends SIGTERM and waits up to `limit` for the exit.
  std::optional<Exit> terminate(Duration limit = std::chrono::seconds(10));
  Child& child() { return *child_; }
  std::uint16_t port() const { return port_; }
  const std::string& host() const { return options_.host; }
  Http client() const { return Http(port_, options_.host); }
  // The environment for the next start.
  std::map<std::string, std::string>& env() { return options_.env; }
  void set_binary(std::string path) { options_.binary = std::move(path); }
  // Returns everything that the broker has printed, across restarts.
  std::string log();
  std::string why() const { return why_; }  // what it printed instead of becoming ready

  // Creates a topic; fails the test if it is not created.
  void create_topic(const std::string& name, int partitions);

 private:
  std::string data_dir_;
  BrokerOptions options_;
  std::unique_ptr<Child> child_;
  std::uint16_t port_ = 0;
  std::string why_;
  std::string earlier_;  // the output of earlier processes
};

// Returns each partition's high watermark from the topic statistics.
std::map<int, std::int64_t> high_watermarks(std::uint16_t port, const std::string& topic);

// Polls the statistics until the topic's partitions hold `records` records in total, meaning that
// dispatch has finished. Returns false after `limit`.
bool await_records(std::uint16_t port, const std::string& topic, std::int64_t records,
                   Duration limit);

}  // namespace narad::e2e
