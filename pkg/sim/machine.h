#pragma once
// Machine is one simulated computer. A test can boot, kill, pause and reboot the process on it,
// while its disk, clock and network address persist. It owns the node's implementations of all Env
// interfaces.
//
//   Sim sim(seed);
//   SimNet net(sim);
//   Machine m(sim, net, 0, "n0");
//   m.boot([](Env& env) { return std::make_shared<Node>(env); });
//   sim.run_for(5s);
//   m.kill(Machine::Kill::power_cut);
//
// Declare the Sim first, then the SimNet, then the Machines.
#include <boost/asio/executor_work_guard.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "pkg/env/env.h"
#include "pkg/sim/sim.h"
#include "pkg/sim/sim_env.h"
#include "pkg/sim/sim_fs.h"
#include "pkg/sim/sim_net.h"

namespace narad::sim {

class Machine {
 public:
  enum class Kill {
    power_cut,    // unsynced data may be lost; peers get no response, or a late reset
    process_exit  // kill -9 or exit(): the page cache survives, the kernel closes connections
  };
  struct Exit {
    int code = 0;
    std::string why;
    Nanos at{0};
  };
  // Builds the node's software and starts it by spawning tasks on env.executor. It is called
  // outside the loop. When the node is killed, the returned object is destroyed after all of the
  // node's coroutines. The tasks may refer only to that object and to `env`.
  using Factory = std::function<std::shared_ptr<void>(Env& env)>;

  // `host` is the name or IP literal that other machines use to connect to this one.
  Machine(Sim& sim, SimNet& net, NodeId id, std::string host);
  Machine(const Machine&) = delete;
  ~Machine();

  // REQUIRES: the machine is down.
  void boot(Factory factory);
  // Boots with the previous factory. REQUIRES: the machine is down and has been booted before.
  void boot() { boot(factory_); }
  // Schedules a boot after `delay`. It is skipped if the machine has been booted in the meantime.
  void boot_after(Nanos delay);
  // REQUIRES: not called from inside the node's own handlers and jobs (use kill_soon() there).
  // Nothing happens if it is down.
  void kill(Kill kind);
  // Cuts the node off from all I/O immediately, and tears it down in the next event.
  void kill_soon(Kill kind);
  // Kills the node in the middle of a job, at the n-th mutating disk call from now (1 is the next).
  // See SimFs::cut_power_at().
  void kill_at_disk_call(std::uint64_t n, Kill kind = Kill::power_cut,
                         SimFs::Cut how = SimFs::Cut::before_call);
  // Stops the process like SIGSTOP: its handlers and events wait, while its kernel, its clocks and
  // its peers keep running. With `suspended`, the whole machine sleeps, so mono() stops too.
  void pause(bool suspended = false);
  void resume();
  void signal(Signal signal) { signals_.deliver(signal); }

  bool up() const { return power_.on; }
  bool paused() const { return sim_.paused(id_); }
  NodeId id() const { return id_; }
  const std::string& host() const { return host_; }
  int boots() const { return boots_; }
  // Returns the process's exit, if it has called Process::exit() since the last boot.
  const std::optional<Exit>& last_exit() const { return exit_; }
  // Sets a callback that runs after every teardown. It may boot the machine again, now or later.
  void set_on_down(std::function<void(Kill)> on_down) { on_down_ = std::move(on_down); }

  // REQUIRES: up.
  Env& env();
  // Returns the object that the factory built. REQUIRES: the machine is up, and the object is a T.
  template <class T>
  T& component() {
    return *static_cast<T*>(component_.get());
  }
  const std::shared_ptr<void>& component_pointer() const { return component_; }

  Sim& sim() { return sim_; }
  SimFs& disk() { return disk_; }
  SimClock& clock() { return clock_; }
  SimTimers& timers() { return timers_; }
  SimBlocking& blocking() { return blocking_; }
  SimLogSink& log() { return log_; }
  // Returns the current process's suspended waits on events and mutexes. REQUIRES: up.
  Parking& parking() { return *parking_; }

 private:
  void go_inert();
  void tear_down(Kill kind);

  Sim& sim_;
  SimNet& net_;
  const NodeId id_;
  const std::string host_;
  Power power_;
  bool dying_ = false;
  std::uint64_t generation_ = 0;  // incremented at each boot and teardown, to detect stale events
  int boots_ = 0;
  bool machine_was_off_ = true;
  std::optional<Exit> exit_;
  Nanos suspended_at_{-1};
  Factory factory_;
  std::function<void(Kill)> on_down_;

  SimFs disk_;
  SimClock clock_;
  SimTimers timers_;
  Rng random_;
  SimBlocking blocking_;
  std::unique_ptr<Net> stack_;
  SimLogSink log_;
  SimProcess process_;
  SimSignals signals_;

  // Created at each boot and destroyed at teardown.
  std::optional<Parking> parking_;
  std::optional<Env> env_;
  std::unique_ptr<NodeContext> context_;
  std::optional<asio::executor_work_guard<asio::io_context::executor_type>> work_;
  std::shared_ptr<void> component_;
};

}  // namespace narad::sim
