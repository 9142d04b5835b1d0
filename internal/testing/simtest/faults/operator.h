#pragma once
// Operator carries out the timed lines of a plan of "swarm", one after another: planned work, and
// faults. It runs on the clients' machine, and records each as an Incident.
#include <functional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "internal/testing/simtest/workloads/client.h"

namespace narad::simtest::swarm {

class Operator {
 public:
  struct Action {
    std::string_view name;
    bool is_planned;
    bool needs_peers;
    std::uint32_t weight;  // faults with many variants have more
    // 0 unless the manual lets it last while work goes on. The plan then names it "lasting:NAME".
    std::uint32_t lasting_weight;
    Task<void> (Operator::*run)();
  };
  static std::span<const Action> actions();

  explicit Operator(Cluster& cluster) : cluster_(cluster), client_(cluster, "operator") {}

  // Waits until the founders are ready, at the feature level that they support.
  Task<void> await_founders();
  // Carries out the lines whose time has come, counted from this call.
  Task<void> follow_plan();
  // Injects the plan's lasting fault, if it has one, and heals it once `is_over` holds. Calls
  // `resume_clients` as the fault begins.
  Task<void> make_fault_last(std::function<void()> resume_clients, std::function<bool()> is_over);
  // Restarts all nodes, and waits until the cluster has the newest feature level.
  Task<void> restart_at_end();
  Task<void> stop_all();
  // Fails the run unless `done` holds within that time.
  Task<void> await(std::string what, Time limit, std::function<bool()> done);

 private:
  Task<void> await_request();
  Task<void> carry_out(const Action& action, const sim::Fault& line);
  void meet_topics_on(const std::set<int>& nodes);
  void begin(Cause cause, std::set<int> nodes);
  Task<void> let_last();
  Task<void> await_ready(std::vector<int> nodes);
  Task<void> stop(std::vector<int> nodes);
  Task<void> await_in_sync();
  Task<void> crash(std::vector<int> nodes, sim::Machine::Kill how);
  Task<void> await_stops();
  // Whether the plan has any action besides planned work.
  bool has_failures() const;
  Task<void> stop_without_leader();
  // These start the nodes after a stop of all.
  Task<void> start_one_late();
  Task<void> stop_all_again();
  Task<void> restart_once_safe();
  // Whether each partition that has the node in sync needs it for `min_in_sync`.
  bool cannot_go_on_without(int node) const;
  Task<void> restart_while_full(const std::vector<int>& nodes);
  Task<void> step_clock(Time by);
  Task<void> return_damaged();
  Task<void> fill(std::vector<int> nodes);
  Task<void> delay_heartbeats();
  void make_distant(int distant, Time latency);
  int other() const;

  Task<void> restart();
  Task<void> restart_all();
  Task<void> join();
  Task<void> leave();
  Task<void> kill();
  Task<void> cut_power();
  Task<void> cut_all_power();
  Task<void> pause();
  Task<void> isolate();
  Task<void> break_link();
  Task<void> check_relay_is_kept(int node);
  Task<void> reset_connections();
  Task<void> stall_disk();
  Task<void> fill_disk();
  Task<void> fill_all_disks();
  Task<void> lose_disk();
  Task<void> rot_consumer_state();
  Task<void> tear_leases();
  Task<void> disk_errors();
  Task<void> wrong_clock();
  Task<void> slow_link();
  Task<void> break_store();

  Cluster& cluster_;
  Client client_;
  Time clock_corrected_at_ = -kLong;
  int last_stopped_ = 0;
  // Of the line that is being carried out:
  std::string_view action_;
  int node_ = 0;
  sim::Rng random_{0};
  std::function<void()> resume_clients_;
  std::function<bool()> is_over_;  // empty unless the fault lasts
  std::optional<std::size_t> incident_;
};

}  // namespace narad::simtest::swarm
