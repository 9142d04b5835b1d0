#pragma once
// LightWorld is the base of the scenarios that need default timing, and therefore bring a light
// workload of their own. It owns the machines, and survives their crashes.
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "internal/node/node.h"
#include "internal/testing/simtest/world/world.h"
#include "pkg/sim/machine.h"

namespace narad::simtest {

// What runs on a machine during one boot.
struct LightNode {
  LightNode(Env& e, Config config, node::NodeOptions options)
      : env(e), node(e, std::move(config), std::move(options)), clients(e), tasks(e) {}
  Env& env;
  node::Node node;
  TaskGroup clients;  // the requests that an orderly stop cancels
  TaskGroup tasks;
  bool started = false;  // and not told to stop
};

class LightWorld {
 public:
  LightWorld(const sim::Plan& plan, const sim::RunRequest& request, bool echo_log);
  LightWorld(const LightWorld&) = delete;
  virtual ~LightWorld() = default;

 protected:
  // Runs at each boot, and must start the node.
  virtual Task<void> serve(LightNode& at, sim::Machine& machine) = 0;
  void boot(sim::Machine& machine);
  virtual void configure(node::NodeOptions& options, sim::Machine& machine) {}
  virtual void change_settings(Config& config) {}
  // Stops the node in order, and boots it again after `down`. `stopped` may be empty.
  Task<void> restart(LightNode& at, sim::Machine& machine, Nanos down,
                     std::function<void()> stopped);
  // Applies a fault of the machine or its links that ends after `length`.
  void inject(const std::string& kind, sim::Machine& machine, Nanos length);
  // Returns the machine's node if it is ready, and otherwise null.
  static LightNode* serving(sim::Machine& machine);
  Nanos true_time() const { return epoch_ + sim_.now(); }
  Nanos error_of(const Clock& clock) const { return std::chrono::abs(clock.wall() - true_time()); }
  // Kills all nodes. Call it before the derived object is destroyed.
  RunResult finish(const std::string& violation);

  const sim::Plan& plan_;
  sim::Sim sim_{plan_.seed};
  sim::SimNet net_{sim_};
  sim::Reach reach_;
  Nanos epoch_{0};  // the right wall time when the run began
  std::vector<std::unique_ptr<sim::Machine>> machines_;

 private:
  Nanos disk_latency_{0};
};

}  // namespace narad::simtest
