#pragma once
// World and App, the two halves of a simulated run. World owns the machines, injects faults and
// survives every crash. App is the software on one machine during one boot: a node and its clients.
// Private to this directory; other code includes world.h.
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "internal/core/wire/disk_messages.h"
#include "internal/node/node.h"
#include "internal/testing/simtest/checks/fsck_check.h"
#include "internal/testing/simtest/checks/ownership.h"
#include "internal/testing/simtest/world/knobs.h"
#include "internal/testing/simtest/world/world.h"
#include "pkg/async/task_group.h"
#include "pkg/sim/machine.h"

namespace narad::plans {
struct PlanRequest;
}

namespace narad::simtest {

using sim::Rng;

inline constexpr const char* kTopics[] = {"orders", "clicks", "audit", "short"};
// The scenario "recovery" uses only this many of them.
inline constexpr std::uint32_t kRecoveryTopics = 2;
// The topics of the scenario "fanout": two parents, then a plain, a replica and a delay child.
// Clients use the first kFanoutClientTopics of them.
inline constexpr const char* kFanoutTopics[] = {"orders", "short", "feed", "mirror", "later"};
inline constexpr std::uint32_t kFanoutClientTopics = 3;
// The topics of the scenario "replication": three that clients use, and a child of the first.
inline constexpr const char* kReplicationTopics[] = {"orders", "short", "clicks", "feed"};
inline constexpr std::uint32_t kReplicationClientTopics = 3;

// The range of clock rates in runs with moves. Any two clocks differ by less than a factor of two.
inline constexpr sim::Ppm kSlowestClock = 700'000, kFastestClock = 1'350'000;

// A fault that is injected in a given phase of a move (move_faults.cpp).
struct MoveFault {
  enum class Victim { source, target, leader, source_target, source_leader, target_leader };
  enum class Action { pause, cut_off, power_cut, kill9 };
  std::string phase;  // of the move, as its destination reports it
  Nanos delay{0};     // after that phase was first seen
  Victim victim = Victim::source;
  Action action = Action::pause;
  Nanos length{0};
  bool retargeted = false;  // the operator changes the destination during the fault
  // The source returns just before a force-promote, and the destination is paused.
  bool source_returns = false;
  bool whole = false;      // inject only while every listed byte has been copied
  bool in_commit = false;  // inject only while the source writes a commit
  bool suspends = false;   // a pause suspends the whole machine
  bool replaces = false;   // the follow-up fault of source_returns
};

enum class Phase { faults, calm, read_back };

class App;
class FanoutWatch;
class ReplicaWatch;
class StoreWatch;

// Owns the machines, the network and the oracle. Survives every crash.
class World {
 public:
  World(const sim::Plan& plan, const sim::RunRequest& request, Defect defect, bool echo_log);
  RunResult run();

 private:
  friend class App;
  void apply(const sim::Fault& fault);
  void went_down(int node);
  void apply_to_network(const sim::Fault& fault);
  void evacuate_and_fail(int node, std::uint64_t number);
  void heal_network();
  void keep_away(int node, bool alive);
  void refuse_calls(int node);
  void aim_at_source(sim::Fault fault, int looks);
  std::optional<int> source_of_whole_copy();
  void fail_during_freeze(std::uint64_t number);
  void watch_for_freezes(std::uint64_t number, int looks);
  void hit_frozen_move(const Assignment& frozen, std::uint64_t number);

  // Returns the highest Raft index that any node was seen to have applied.
  RaftIndex newest_applied() const {
    return ownership_.newest() ? ownership_.newest()->applied : RaftIndex(0);
  }

  // ---- paused, suspended and isolated nodes (silence.cpp)
  void pause(int node, Nanos length, bool suspended);
  void suspend(int node, Nanos length);
  Nanos mono_of(std::size_t node) const;
  // Call this whenever a network cut or a pause may have ended.
  void check_leases();
  void check_standstill(std::size_t node);

  // ---- permanent and temporary data loss (disks.cpp)
  void wipe(int node);
  void destroy_disk(int node);
  void note_data_lost();
  void note_copies_lost(int node);
  void note_only_copies(int source, sim::Machine& holder);
  void check_only_copies();
  void check_surviving_disks();
  void empty_raft(int node);
  void unmount(int node, Nanos length);
  void mount();
  std::vector<std::string> volumes_of(int node) const;  // excluding its data directory
  void rot(int node, std::uint64_t number);
  void rot_staging(std::uint64_t number);
  FsckCheck::Node disk_of(int node) const;
  void check_all_disks(const char* when, FsckCheck::Copies copies);
  void check_restore_errors();

  // ---- the operator's commands
  // Runs a command on a random node that is ready, and advances the simulation until it returns.
  // Fails with unknown_outcome if that node goes down first.
  template <class T>
  Result<T> call(const std::function<Task<Result<T>>(App&)>& command);
  App* draw_caller();

  // ---- lost partitions and salvage (salvage.cpp)
  // Returns true if the owner is gone, or may lack the partition's data.
  bool may_be_lost(const Assignment& a);
  bool give_up_lost_data();
  std::vector<QuarantinedCopy> quarantined_on(int node);
  const Topic* topic_of(std::string_view payload);
  Result<wire::CopyReport> work_on_copy(int node, const wire::CopyRequest& request,
                                        bool retry_conflicts);
  void salvage_copy(int node, const QuarantinedCopy& copy);
  void salvage_offline(sim::SimFs& image, const std::vector<std::string>& paths, bool with_wal);
  void produce_salvaged(const std::vector<MessagePtr>& messages);
  void salvage_everything();

  // ---- accidents and the recovery commands (recovery.cpp)
  enum class NodeOutcome : std::uint8_t { returns, returns_wiped, stays_off, salvaged };
  void run_recovery();
  bool wait_for(const char* what, const std::function<bool()>& done);
  void wait_up_to(Nanos most);
  void switch_off(const std::vector<int>& nodes);
  void switch_on(int node);
  sim::SimFs& idle_disk(int node);
  void lose(int node, bool keeps_running);
  void crash_during_command();
  NodeOutcome draw_node_outcome();
  void apply_node_outcome(int node, NodeOutcome outcome, const char* prefix);
  std::optional<std::pair<TopicPartition, int>> draw_victim();
  const Assignment& assignment_of(const TopicPartition& id);
  bool start_slow_move(const TopicPartition& id, int source);
  void promote_partial_copy(const TopicPartition& id, int source, bool keeps_running);
  bool promote(const TopicPartition& id, int source);
  void reset_partition(const TopicPartition& id, int owner);
  void reset_lost_owner(const TopicPartition& id, int owner, bool keeps_running);
  void reset_missing_data(const TopicPartition& id, int owner);
  void recover_quorum();
  bool run_recover_quorum();
  void return_and_stop(int node);
  void note_new_epoch(const metastore::State& before, const metastore::State& now);
  void roll_back(int node);

  // ---- moves between the disks of one node, and drains of disks (disk_moves.cpp)
  void hit_disk_move(std::uint64_t number, int looks);
  bool swap_drained_disk(int node, const wire::DiskReports& report);
  bool end_disk_drains();

  // ---- plans for moving partitions (reassignments.cpp)
  bool await_plans();
  void check_plan_and_revert();
  bool end_plans();

  // ---- cluster membership (members.cpp)
  void boot(int node);  // for the first time
  void join();
  void decommission(int node);
  void insist();
  void cancel_decommission();
  void was_removed(int node);
  bool end_decommission();

  // ---- the balance planner, without faults (balance.cpp)
  bool changes_in_calm() const { return plan_.option("calm_changes", 0) != 0; }
  bool come_to_rest(const char* what);
  bool check_one_change(const char* what, const std::function<void()>& change);
  void check_planner();

  // ---- fan-out (fanout.cpp)
  void watch_fanout();
  fanout::Hooks fanout_hooks_of(int node);
  // Waits until the children have caught up, and checks their copies.
  void check_copies();

  // ---- replicated topics (replication.cpp)
  void watch_replicas();
  bool await_replicas();
  // ---- moves of replicas (replica_moves.cpp)
  // Lifts the pauses that the operator has left.
  bool release_replica_moves();

  // ---- faults of replicated topics (replica_faults.cpp)
  // Returns false if the fault is of another kind.
  bool apply_to_replicas(const sim::Fault& fault);
  void rot_consumers(int node, std::uint64_t number);
  void check_quarantines();
  // These are in stalls.cpp.
  void stall_disk(const sim::Fault& fault);
  void check_failed_over(int node);
  void check_progress_in_stall(Nanos began);
  // These are in partial_failures.cpp. The first two return false for a fault of another kind.
  bool apply_partial(std::string_view kind, int node, int other);
  bool apply_lasting(const sim::Fault& fault);
  void flap(int node, int other, std::uint64_t number);
  void remove_when_both_dead(int node, int other, Nanos until);
  void restore_beside_dead_owner(std::uint64_t number);
  void restart_after_last_acks(int node, std::uint64_t number);
  void check_stored_acks();
  void watch_progress(Nanos fault_at);
  void aim(const std::string& role, sim::Fault fault, int looks);
  void within_promise(int node, bool with_raft_log, std::function<void()> lose);
  void note_disk_lost(int node, const char* how);
  void watch_healing();
  void empty_disk(int node);
  void remove_log(int node, std::uint64_t number);
  void rot_replica(int node, std::uint64_t number);
  void roll_back_later(int node, Nanos age, bool with_raft_log);
  void rejoin_when_safe(int node, int looks);
  void reset_metastore_if_stopped(int node);
  void roll_back_all(const sim::SimFs& earlier);

  // ---- tiered topics (tiering.cpp)
  void start_store();
  void show_to_store(const metastore::ViewPtr& state);
  bool await_store();
  bool await_rebuilt_logs();
  std::shared_ptr<storage::OpenPartition> open_at_owner(const LogName& log);

  // ---- retention and clocks (expiry.cpp)
  // From now on, records of this incarnation may be removed once they are `after` old.
  void expires(const std::string& topic, Incarnation incarnation, Nanos after);
  // Returns the retention of the topic "short".
  Nanos short_retention() const {
    return knobs_.quick ? std::chrono::seconds(2) : std::chrono::seconds(8);
  }
  void step_clock(std::size_t node, Nanos by);
  Nanos clock_error(std::size_t node) const;
  void watch_expiry(std::size_t node);
  void check_expiry(std::size_t node, const std::string& path, Nanos after);
  void watch_replica_expiry(sim::Machine& machine);

  // ---- one moving partition under load (move_faults.cpp)
  MoveFault draw_move_fault(std::uint64_t number) const;
  // Runs after each step of the simulation.
  void watch_moves();
  // Schedules the fault and returns true if the move has reached the fault's phase.
  bool watch_for(const MoveFault& fault, int node);
  bool commits_now(int node);
  void inject_move_fault(const Assignment& row, MoveFault fault);
  void hold(int node, const MoveFault& fault);
  void bring_back(int node);
  void await_replacement(int target, const MoveFault& fault);
  void separate(int a, int b, Nanos length);
  void move_on(const Assignment& row, int node);
  void move_to(App& app, const Assignment& row, const metastore::Member& to);
  App* anybody();
  int leader();

  // ---- one move, step by step (walk.cpp)
  // Runs after each step of the simulation. Returns true once the faults are over.
  bool watch_walk();
  void start_walk();
  void count_message();
  std::string shown_of_move();
  sim::Machine& of_role(Role role) {
    return *machines_[static_cast<std::size_t>(walk_.nodes[static_cast<std::size_t>(role)])];
  }
  void inject_walk_fault();
  void revert(sim::Machine& machine);
  // Returns true if producers must stop: new records would hide the source's data loss.
  bool quiet() const { return walk_.injected && walk_.point.fault == WalkFault::reverted; }
  void walk_abort_answered(const Result<metastore::AbortAnswer>& answer);
  void check_walk_abort();
  void walk_went_down(int node);

  sim::Machine& machine(int node) { return *machines_[static_cast<std::size_t>(node)]; }
  std::span<const char* const> topic_names() const {
    if (knobs_.fanout) return kFanoutTopics;
    if (replicas_) return kReplicationTopics;
    return kTopics;
  }
  bool each_node(const std::function<bool(App&)>& holds);
  std::uint64_t undispatched();
  bool has_disk(int node, const std::string& disk);
  // Stretches an interval so that a cluster does as much work in total as a single node.
  Nanos share(Nanos of_a_lone_node) const { return of_a_lone_node * knobs_.nodes; }
  // Scales an interval that suits a one-minute run: it is halved in a quick run.
  Nanos in_time(Nanos of_a_minute) const { return knobs_.quick ? of_a_minute / 2 : of_a_minute; }
  void later(Nanos delay, std::function<void()> what);
  void heal();
  // Wraps `holds` so that it runs at most once per `pause`; it costs more than a simulation step.
  std::function<bool()> every(Nanos pause, std::function<bool()> holds);
  bool settle(const char* what, const std::function<bool()>& done);
  // Returns where each node stands, for the report of a run that stalls.
  std::string describe_nodes();
  void read_back(const char* when);
  void collect_reach();
  void start_faults();
  void run_faults();
  bool deliver_everything();
  // Stops all nodes at once, checks their disks together, and reads every log back.
  void kill_all(sim::Machine::Kill how, const char* when);
  Config config_of(int node) const;
  void stop_all_cleanly();

  // ---- partition ownership (moves.cpp)
  // Polls the applied state of every running node. Cheap if nothing has changed.
  void look();
  void look_regularly();
  Oracle::Reroutes reroutes() const {
    if (replicas_ && !plan_.faults.empty()) return Oracle::Reroutes::mirrored;
    if (plan_.option("link_rate", 0) != 0) return Oracle::Reroutes::none;
    // The new log does not know which WAL records are among the uploaded ones.
    if (reset_from_store_) return Oracle::Reroutes::mirrored;
    return knobs_.reroutes || deaths_ ? Oracle::Reroutes::possible : Oracle::Reroutes::none;
  }
  void note_deaths(const metastore::State& state);
  // After a promotion, tells the oracles of the gaps that the operator had accepted for that move.
  void note_accepted_gaps(const LogName& log, RaftIndex move_id);
  void note_promotions(const metastore::State& before, const metastore::State& now);
  void check_promotion_delay(const Ownership::Change& change);
  void changed_hands(const Ownership::Change& change);
  void check_former_owners();
  bool moves_ended();
  void abort_moves();
  void resume_moves();  // pause_workload.cpp
  std::string standing_of(const Assignment& move);
  void name_moves();  // reports unfinished moves as violations
  bool end_moves();
  std::vector<std::string> leftovers() const;

  sim::Plan plan_;
  sim::RunRequest request_;
  Defect defect_;
  std::int64_t workload_percent_;
  bool scripted_;
  Nanos faults_for_;  // virtual time under faults
  bool script_done_ = false;
  std::uint64_t disk_calls_ = 0;
  sim::Sim sim_;
  sim::SimNet net_;
  Knobs knobs_;
  Oracle oracle_;
  sim::Reach reach_;
  std::optional<FsckCheck> fsck_;           // see runs_fsck()
  std::shared_ptr<FanoutWatch> fanout_;     // null outside the scenario "fanout"
  std::shared_ptr<ReplicaWatch> replicas_;  // null outside the scenario "replication"
  std::shared_ptr<StoreWatch> store_;       // null outside the scenario "tiering"
  bool check_crashes_ = true;               // fsck checks each node that goes down
  Rng operator_random_;
  Phase phase_ = Phase::faults;
  bool clean_stop_ = false;
  int read_backs_done_ = 0;
  bool drained_ = false;
  std::set<int> wiped_;             // the nodes that lost their disks
  std::string wiped_disk_;          // the contents of the last one's disk.id
  std::set<int> consumers_rotted_;  // the nodes that have not restarted since
  std::set<int> damaged_;           // the nodes whose disks lost a part of their data
  std::set<int> off_;               // machines that do not boot by themselves
  std::set<int> former_;            // running members of an epoch that has ended
  // The disks of nodes that stay off. The operator salvages them offline.
  std::vector<std::unique_ptr<sim::SimFs>> retired_disks_;
  int command_crashes_ = 0;
  bool gave_up_ = false;
  bool reset_from_store_ = false;
  bool salvaging_ = false;
  bool replica_lost_ = false;     // at most once per run: Raft cannot survive losing a majority
  std::set<int> raft_logs_lost_;  // in the scenario "replication", since the cluster last healed
  bool had_all_voters_ = false;
  bool producers_stopped_ = false;
  Nanos replies_lost_until_{0};   // of the owners' proposals
  std::optional<int> unmounted_;  // the node that started without its volume
  bool mounted_again_ = false;
  std::set<int> syncs_failed_;  // nodes
  struct OnlyCopy {
    LogName log;
    int holder = 0;
    std::set<std::string> payloads;
  };
  std::vector<OnlyCopy> only_copies_;  // staged when their source lost its disk
  struct Unreachable {
    Nanos since{0};
    bool cut_off = false;  // else only paused
    // High watermarks at the time the move lease expired, by log opening and move id.
    std::map<std::pair<std::uint64_t, RaftIndex>, Offset> hwms;
  };
  std::map<std::size_t, Unreachable> unreachable_;
  // For nodes whose last pause was a suspend: when it began, on the node's own clock.
  std::map<std::size_t, Nanos> suspended_at_;
  Ownership ownership_;
  bool deaths_ = false;                    // a dispatcher was told that an owner is dead
  std::vector<metastore::ViewPtr> shown_;  // each node's state at the last poll
  // A node that lost ownership of a log. It must not commit to that log again.
  struct FormerOwner {
    LogName log;
    int node = 0;
    int boots = 0;
    std::uint64_t opening = 0;
    Offset hwm{0};
  };
  std::vector<FormerOwner> former_owners_;
  std::map<std::string, Nanos> died_at_;  // members that count as dead, since when
  // Moves whose freeze the old cluster had ended, and a quorum recovery has brought back.
  std::set<RaftIndex> revived_freezes_;
  std::map<RaftIndex, CopyContents> accepted_copies_;  // by move, as reported to the operator
  struct Written {
    Nanos at{0};
    Nanos clock_error{0};  // at the time of the write
    // Set if the node has dated the file anew, by the cluster's time: that time's error then.
    std::optional<Nanos> cluster_error = {};
  };
  // For segments that may expire: the last write at each position.
  std::map<std::pair<std::size_t, std::string>, std::map<std::uint64_t, Written>> written_;
  // For replicas of such segments: when each frame with records was first written, by its header.
  std::map<std::string, Nanos, std::less<>> frames_written_;
  std::map<std::string, Nanos> expires_after_;  // the shortest retention each topic has had
  std::vector<Nanos> stepped_at_;               // when each node's clock was last stepped
  Nanos clocks_begin_{0};
  std::vector<Nanos> went_down_at_;
  std::vector<Nanos> down_until_;
  struct PendingMoveFault {
    MoveFault fault;
    int node = 0;  // selects the destination
    Nanos until{0};
  };
  std::vector<PendingMoveFault> move_faults_;
  Nanos operator_rests_until_{0};
  struct Walk {
    bool on = false;
    WalkPoint point;
    bool started = false, begun = false, injected = false;
    int nodes[kRoles] = {0, 0, 0};
    Incarnation incarnation{0};
    std::uint64_t chunks = 0;
    std::string shown;
    Nanos look_at{0}, heals_at{0}, ends_at{0};
    WalkSteps steps;
    std::string abort_answer;
    bool moved_at_answer = false;
    std::unique_ptr<sim::SimFs> earlier;  // an earlier state of the source's disk
  };
  Walk walk_;
  Nanos resume_checked_at_{0};
  std::set<int> cut_off_;  // from all others, until they are healed one by one
  std::vector<std::unique_ptr<sim::Machine>> machines_;
  std::vector<sim::Machine*> present_;  // all but one that has not joined yet, or has left
  std::optional<int> leaver_;           // the node that is decommissioned
  std::string keeps_leaver_;            // the reasons in its last drain verdict
  bool left_ = false;
  std::map<LogName, int> new_owners_;  // owner changes since the last join or decommission

  // The state that a client records before a request. A response about a lease is checked against
  // the boot and the clock that the owner had at that time.
  struct Moment {
    std::vector<int> boots;
    std::vector<Nanos> mono;
    std::uint64_t changes = 0;    // of owners, so far
    RaftIndex applied_by_all{0};  // the running nodes
  };
  Moment moment();
  // Returns true if the node has stayed up since `then`. A response can arrive after its sender has
  // died.
  bool up_since(std::size_t node, const Moment& then) const {
    return machines_[node]->up() && machines_[node]->boots() == then.boots[node];
  }
  // Returns an id for this boot that is unique across all nodes.
  int boot_id(std::size_t node, int boots) const {
    return boots * static_cast<int>(machines_.size()) + static_cast<int>(node);
  }
  // Returns the id of the boot that served a request sent at `asked`, or -1 if it is uncertain.
  int boot_id_since(std::size_t owner, const LogName& log, const Moment& asked) const {
    if (!up_since(owner, asked) || ownership_.changed_since(log, asked.changes)) return -1;
    // An owner that was replaced as dead may not know it yet, and may still respond.
    if (oracle_.contested(log) && phase_ == Phase::faults) return -1;
    if (replicas_ && ownership_.owned_since(log) > asked.applied_by_all) return -1;
    return boot_id(owner, asked.boots[owner]);
  }
  int node_of(const std::string& id) const;
  // Returns the node that owns the log, or nullopt if it has no owner.
  std::optional<int> owner_of(const LogName& log);
};

// The software on one machine during one boot: the node, and clients that crash with it.
class App {
 public:
  App(Env& env, World& world, int index);
  node::Node& node() { return node_; }
  // Returns true if the node has started, is a member, and has caught up with the cluster.
  bool ready() { return ready_ && !stopping_ && node_.broker().readiness().ready; }
  bool stopping() const { return stopping_; }
  bool produces() const { return producers_ > 0; }
  bool operates() const { return operators_ > 0; }
  bool stopped() const { return stopped_; }
  void stop_cleanly();
  std::string describe();
  void start_drain();
  void start_giving_up();
  void start_moving_away(int node);
  void start_decommission(std::string node, bool cancel);
  bool has_disk(const std::string& id) const { return node_.has_disk(id); }
  bool all_acked();
  bool nothing_to_hand_out();  // every unacked message is leased
  void check_lag();
  void each_owned(const std::function<void(const LogName&, const delivery::DeliveryStats*)>& look);
  void start_read_back();
  // Returns true if the node's state may be read.
  bool started() const { return ready_ && !stopping_; }
  // A node that is stopping still commits.
  bool may_commit() const { return ready_ && !stopped_; }
  void propose(metastore::Command command);
  void propose_after(Nanos delay, metastore::Command command);
  void start_aborting();
  // Resets the partition, and returns false if that is refused.
  Task<Result<bool>> reset(TopicPartition partition);
  // Starts `command`, and stores its result in `out` unless the node goes down first.
  template <class T>
  void start_command(Task<T> command, std::shared_ptr<std::optional<T>> out) {
    clients_.spawn("command", store_result(std::move(command), std::move(out)));
  }
  sim::Machine& machine() const { return world_.machine(index_); }
  raftnode::Status raft_status() {
    return dynamic_cast<metastore::Metastore&>(node_.metastore()).raft_status();
  }
  UnixMillis wall_millis() const { return env_.clock.wall_millis(); }
  std::vector<metastore::TopicRowPtr> topics();

 private:
  template <class T>
  static Task<void> store_result(Task<T> command, std::shared_ptr<std::optional<T>> out) {
    out->emplace(co_await std::move(command));
  }
  Task<void> main();
  Task<void> watch_catching_up(RaftIndex owed);
  Task<void> producer(std::uint32_t index);
  Task<void> consumer(std::uint32_t index);
  Task<void> operate(Task<void> work);
  Task<void> administrator();
  Task<void> mover();
  Task<void> plan_operator();
  Task<void> execute_plan(plans::PlanRequest request, const char* mark);
  Task<void> cancel_plan(RaftIndex plan);
  Task<void> disk_operator();
  Task<void> promote_partial_copies();
  Task<void> fanout_operator(std::uint32_t topic);
  Task<void> create_or_attach(Rng& random, std::string name);
  Task<void> change_fanout_topic(Rng& random, Topic topic);
  // These are in congestion.cpp.
  void start_congestion();
  Task<void> watch_duplicates();
  Task<void> bulk_producer(std::uint32_t index);

  // These are in fairness.cpp.
  struct FairRun;
  Task<void> fairness_workload();
  Task<bool> send_jobs(FairRun& run);
  Task<bool> work_on_jobs(FairRun& run);
  std::vector<Offset> ends_of_jobs(FairRun& run);

  Task<void> replication_operator();
  Task<void> tiering_operator();
  Task<void> replica_mover();
  Task<void> move_replicas(Rng& random, TopicPartition id);
  Task<void> change_factor(Rng& random, std::string topic);
  Task<void> toggle_disk_drain(Rng& random);
  std::unique_ptr<metastore::Proposer> as_replicas_see(metastore::Proposer& inner);
  Task<void> pause_workload();
  Task<void> pause_or_throttle(Rng& random);
  std::optional<metastore::Command> draw_pause(Rng& random);
  Task<void> make_topic(const char* name, std::uint32_t partitions);
  const char* draw_topic(Rng& random) const;
  // Checks that a request was not refused as invalid. That would be a bug in the workload, and
  // would leave the operation untested.
  void expect_valid(std::string_view what, const Error* refusal);
  Task<void> move_somewhere(Rng& random);
  Task<void> move_away(int node);
  Task<void> decommission(std::string node);
  Task<void> cancel_decommission(std::string node);
  std::optional<metastore::Command> draw_move(Rng& random, const metastore::TopicRow& row,
                                              PartitionId partition);
  Task<void> abort_the_move();
  static Task<void> propose_one(App* app, metastore::Command command);
  Task<void> script();
  Task<void> drain();
  Task<void> give_up_lost_partitions();
  Task<void> give_up(Topic topic);
  Task<void> read_everything();
  Task<Result<storage::Pin>> open_to_read(LogName log);
  Task<void> read_log(LogName name, Partition& log);
  Task<bool> consume_some(Rng& random, std::string name, bool drain);
  MessagePtr make_message(Rng& random, const Topic& topic, std::uint64_t& id);
  void note_durable_acks();
  Task<void> ack_all(Topic topic, std::vector<api::LeasedMessage> messages);
  bool sees_owner(const LogName& log);
  void note_delivery(const LogName& log, const StoredRecord& record, const World::Moment& asked,
                     Nanos visibility);
  Nanos pause(Rng& random, Nanos most) {
    return Nanos(static_cast<std::int64_t>(random.below(static_cast<std::uint64_t>(most.count()))));
  }
  Rng stream(const char* purpose, std::uint64_t index) {
    const std::uint64_t key = index * 1000 + static_cast<std::uint64_t>(machine().boots());
    return world_.sim_.stream(purpose, key + static_cast<std::uint64_t>(index_) * 1'000'000);
  }

  World& world_;
  const int index_;
  std::unique_ptr<FileSystem> fs_;
  Env env_;
  node::Node node_;
  bool ready_ = false;
  bool stopping_ = false;
  bool stopped_ = false;
  int producers_ = 0;  // still running
  int operators_ = 0;  // likewise
  TaskGroup clients_;  // they use the broker, which a clean stop destroys
  TaskGroup tasks_;
};

template <class T>
Result<T> World::call(const std::function<Task<Result<T>>(App&)>& command) {
  App* app = draw_caller();
  if (app == nullptr) return Error(Errc::unavailable, "no node is ready");
  const sim::Machine& caller = app->machine();
  const int boots = caller.boots();
  const auto result = std::make_shared<std::optional<Result<T>>>();
  app->start_command(command(*app), result);
  sim_.run_until([&] { return result->has_value() || !caller.up() || caller.boots() != boots; },
                 std::chrono::minutes(5));
  if (!result->has_value()) return Error(Errc::unknown_outcome, "the node did not respond");
  return std::move(**result);
}

}  // namespace narad::simtest
