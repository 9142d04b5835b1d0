#pragma once
// Simulated implementations of the Env interfaces that depend on the scheduler: clock, timers,
// blocking jobs, log, signals and process. A Machine owns them, and they persist across its boots.
// While the node is down, requests are ignored and their handlers are dropped, so a dead node has
// no effect on the rest of the simulation.
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "pkg/env/blocking.h"
#include "pkg/env/log.h"
#include "pkg/env/process.h"
#include "pkg/env/timers.h"
#include "pkg/sim/sim.h"
#include "pkg/sim/sim_fs.h"

namespace narad::sim {

// Whether the node's process is running. The classes below read it; only the Machine changes it.
struct Power {
  bool on = false;
};

// A clock that reads virtual time * rate + offset. mono() and boot() restart at a reboot.
class SimClock final : public Clock {
 public:
  explicit SimClock(Sim& sim) : sim_(sim) {}
  Nanos mono() const noexcept override;
  Nanos boot() const noexcept override { return mono() + suspended_; }
  Nanos wall() const noexcept override { return boot() + wall_offset_; }

  // Sets the clock's speed in seconds per million virtual seconds. The current reading is kept.
  void set_rate(Ppm rate);
  Ppm rate() const { return rate_; }
  void step_wall(Nanos by) { wall_offset_ += by; }
  // Simulates a reboot: mono() restarts near zero, and wall() continues.
  void reboot();
  // Records a suspension of this much virtual time, during which mono() did not advance.
  void slept(Nanos virtual_time);
  // Returns the virtual time that it takes for this clock to advance by `delay`.
  Nanos to_virtual(Nanos delay) const;

 private:
  Nanos scaled(Nanos virtual_time) const;
  Sim& sim_;
  Ppm rate_ = kAlways;
  Nanos anchor_virtual_{0}, anchor_mono_{0};
  Nanos suspended_{0};
  Nanos wall_offset_ = std::chrono::seconds(1'767'225'600);  // 2026-01-01
};

class SimTimers final : public Timers {
 public:
  SimTimers(Sim& sim, NodeId node, const Power& power, const SimClock& clock)
      : sim_(sim), node_(node), power_(power), clock_(clock), rng_(sim.stream("timers", index())) {}
  void wait(Nanos delay, VoidHandler handler) override;
  // Every timer fires up to this much late, which varies the order of events.
  Nanos stretch_max = std::chrono::microseconds(50);

 private:
  std::uint64_t index() const { return static_cast<std::uint64_t>(node_); }
  Sim& sim_;
  const NodeId node_;
  const Power& power_;
  const SimClock& clock_;
  Rng rng_;
};

// A simulated pool of `threads` workers. A job runs to completion at one instant of virtual time,
// and its worker then stays busy for the latency of the job's disk calls. Other jobs wait in FIFO
// order.
class SimBlocking final : public Blocking {
 public:
  SimBlocking(Sim& sim, NodeId node, const Power& power, SimFs& disk)
      : sim_(sim),
        node_(node),
        power_(power),
        disk_(disk),
        rng_(sim.stream("blocking", static_cast<std::uint64_t>(node))) {}
  void run(const char* name, UniqueFunction job, VoidHandler handler) override;

  std::size_t threads = 4;
  Nanos latency_min = std::chrono::microseconds(20);
  Nanos latency_spread = std::chrono::milliseconds(2);

  std::size_t waiting() const { return queue_.size(); }
  std::uint64_t jobs() const { return jobs_; }
  void drop_all();  // the node is dead

 private:
  struct Job {
    const char* name;
    UniqueFunction work;
    VoidHandler handler;
  };
  void pump();
  void finish(VoidHandler handler);
  Sim& sim_;
  const NodeId node_;
  const Power& power_;
  SimFs& disk_;
  Rng rng_;
  std::deque<Job> queue_;
  std::size_t busy_ = 0;
  std::uint64_t jobs_ = 0;
};

// Stores log lines, counts them by message, and records a reach mark "log: <message>" for each.
class SimLogSink final : public LogSink {
 public:
  SimLogSink(Sim& sim, NodeId node) : sim_(sim), node_(node) {}
  bool enabled(LogLevel level) const noexcept override { return level >= level_; }
  void write(const LogRecord& record) override;

  struct Line {
    Nanos at;
    LogLevel level;
    std::string message;
    std::string text;  // message and fields
  };
  const std::deque<Line>& lines() const { return lines_; }
  std::uint64_t count(std::string_view message) const;
  std::uint64_t count(LogLevel level) const;
  // Returns the newest line with that message, or nullptr.
  const Line* last(std::string_view message) const;
  void set_level(LogLevel level) { level_ = level; }
  void set_echo(bool on) { echo_ = on; }  // also prints to stderr
  void clear();

 private:
  static constexpr std::size_t kKeep = 20'000;
  Sim& sim_;
  const NodeId node_;
  LogLevel level_ = LogLevel::info;
  bool echo_ = false;
  std::deque<Line> lines_;
  std::map<std::string, std::uint64_t, std::less<>> counts_;
  std::map<LogLevel, std::uint64_t> levels_;
};

class SimSignals final : public Signals {
 public:
  explicit SimSignals(const Power& power) : power_(power) {}
  void wait(SignalHandler handler) override;
  void deliver(Signal signal);
  void drop_all();

 private:
  const Power& power_;
  std::map<std::uint64_t, SignalHandler> waiting_;
  std::uint64_t last_ = 0;
  std::deque<Signal> pending_;
};

class SimProcess final : public Process {
 public:
  using OnExit = std::function<void(int code, std::string_view why)>;
  SimProcess(const Power& power, OnExit on_exit) : power_(power), on_exit_(std::move(on_exit)) {}
  void exit(int code, std::string_view why) override {
    if (power_.on) on_exit_(code, why);
  }

 private:
  const Power& power_;
  OnExit on_exit_;
};

}  // namespace narad::sim
