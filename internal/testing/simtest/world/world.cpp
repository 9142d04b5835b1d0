#include "internal/testing/simtest/world/world.h"

#include <algorithm>

#include "internal/testing/simtest/checks/replica_watch.h"
#include "internal/testing/simtest/checks/store_watch.h"
#include "internal/testing/simtest/faults/padding.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/base/assert.h"
#include "pkg/sqlite/database.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr Nanos kFoundedMax = 60s;  // then the faults begin anyway
constexpr Nanos kCalmMax = 900s;    // by then everything must be handed over and consumable
constexpr Nanos kWorldPollInterval = 5ms;

Knobs knobs_of(const sim::Plan& plan, const sim::Sim& sim) {
  if (plan.option("script", 0) != 0) return script_knobs();
  if (plan.scenario == kMovesScenario) return draw_load_knobs(sim);
  if (plan.scenario == kWalkScenario) return walk_knobs(sim);
  if (plan.scenario == kRecoveryScenario) return draw_recovery_knobs(sim);
  if (plan.scenario == kFanoutScenario) return draw_fanout_knobs(sim);
  if (plan.scenario == kReplicationScenario) return draw_replication_knobs(sim, plan);
  const bool cluster = plan.scenario == kClusterScenario ||
                       (plan.scenario == kDisksScenario && plan.option("alone", 0) == 0);
  Knobs knobs = plan.scenario == kMembersScenario
                    ? draw_member_knobs(sim)
                    : draw_knobs(sim, cluster, plan.option("moves", 0) != 0,
                                 plan.option("seconds", kFaultSeconds) < kFaultSeconds,
                                 static_cast<int>(plan.option("nodes", 0)));
  knobs.volume = plan.option("volume", 0) != 0;
  knobs.resets = plan.option("resets", 0) != 0;
  return knobs;
}

bool lacks_a_disk(App& app) {
  return std::ranges::any_of(app.node().broker().readiness().waiting_for,
                             [](const std::string& why) { return why.starts_with("disk: "); });
}

}  // namespace

World::World(const sim::Plan& plan, const sim::RunRequest& request, Defect defect, bool echo_log)
    : plan_(plan),
      request_(request),
      defect_(defect),
      workload_percent_(plan.option("workload", 100)),
      scripted_(plan.option("script", 0) != 0),
      faults_for_(std::chrono::seconds(plan.option("seconds", kFaultSeconds))),
      sim_(plan.seed),
      net_(sim_),
      knobs_(knobs_of(plan, sim_)),
      oracle_(knobs_.nodes > 1, [this] { return sim_.now(); }),
      operator_random_(sim_.stream("operator")),
      shown_(static_cast<std::size_t>(knobs_.nodes)),
      stepped_at_(shown_.size(), Nanos(-1h)),
      went_down_at_(shown_.size(), Nanos(-1h)),
      down_until_(shown_.size(), Nanos(0)) {
  if (plan.scenario == kWalkScenario) {
    walk_.on = true;
    walk_.point.fault = static_cast<WalkFault>(plan.option("fault", 0));
    walk_.point.role = static_cast<Role>(plan.option("role", 0));
    walk_.point.step = static_cast<std::uint64_t>(plan.option("step", 0));
    walk_.point.lasting = plan.option("long_fault", 0) != 0;
  }
  if (runs_fsck(defect)) fsck_.emplace(oracle_, reach_, defect, sim_.stream("fsck"));
  // SQLite's generator is one for the process: it starts anew with every run.
  sim::Rng sqlite_random = sim_.stream("sqlite");
  sqlite::reseed_randomness(sqlite_random);
  sim_.set_tracing(request.trace_lines);
  sim_.set_recording(request.record);
  if (plan.option("tiering", 0) != 0) start_store();
  draw_commit_knobs(sim_, knobs_.log, knobs_.config);
  for (int i = 0; i < knobs_.nodes; ++i) {
    machines_.push_back(
        std::make_unique<sim::Machine>(sim_, net_, static_cast<sim::NodeId>(i), host_of(i)));
    machines_.back()->log().set_echo(echo_log);
    if (knobs_.moves) {
      // Any two clocks differ by less than a factor of two: all that moves assume of them.
      sim::Rng random = sim_.stream("clock rate", static_cast<std::uint64_t>(i));
      machines_.back()->clock().set_rate(
          static_cast<sim::Ppm>(random.range(kSlowestClock, kFastestClock)));
    }
    machines_.back()->disk().faults.journal_latency = draw_journal_latency(sim_);
    if (knobs_.slow_disk_max > Nanos(0)) {
      machines_.back()->disk().faults.slow = 100'000;
      machines_.back()->disk().faults.slow_max = knobs_.slow_disk_max;
    }
    machines_.back()->set_on_down([this, i](sim::Machine::Kill) { went_down(i); });
    // A tiered partition removes segments before they expire.
    if (walk_.on || store_) continue;
    if (knobs_.replication_factor == 1) {
      watch_expiry(static_cast<std::size_t>(i));
    } else {
      watch_replica_expiry(*machines_.back());
    }
  }
  clocks_begin_ = machines_[0]->clock().wall() - sim_.now();
  expires_after_["short"] = short_retention();
  if (knobs_.fanout) watch_fanout();
  if (knobs_.replication_factor > 1) watch_replicas();
}

Config World::config_of(int node) const {
  Config config = knobs_.config;
  if (knobs_.nodes > 1 || knobs_.moves) config.cluster.node_id = host_of(node);
  // The bootstrap members do not know about the node that joins later.
  if (knobs_.joiner && node + 1 < knobs_.nodes) config.cluster.peers.pop_back();
  config.storage.data_dirs = volumes_of(node);
  if (store_) store_->misconfigure(node, config);
  if (const std::int64_t zones = plan_.option("zones", 0); zones != 0)
    config.cluster.zone = cat("z", node % zones);
  if (const std::int64_t slots = plan_.option("plan_slots", 0); slots != 0) {
    config.moves.max_in_flight = static_cast<std::uint32_t>(slots);
  }
  if (phase_ == Phase::read_back) {
    // Nobody is to be found dead any more, and hurried heartbeats are much of what a start costs.
    config.timing.heartbeat = Config::Timing{}.heartbeat;
    config.timing.dead_after = Config::Timing{}.dead_after;
    config.timing.raft_tick = 50ms;
  }
  return config;
}

World::Moment World::moment() {
  look();
  Moment m;
  m.changes = ownership_.changes();
  m.applied_by_all = newest_applied();
  for (const auto& machine : machines_) {
    const metastore::ViewPtr& view = shown_[static_cast<std::size_t>(machine->id())];
    if (machine->up() && view) m.applied_by_all = std::min(m.applied_by_all, view->applied);
    m.boots.push_back(machine->boots());
    m.mono.push_back(mono_of(static_cast<std::size_t>(machine->id())));
  }
  return m;
}

int World::node_of(const std::string& id) const {
  if (machines_.size() == 1) return 0;
  for (int i = 0; i < knobs_.nodes; ++i) {
    if (host_of(i) == id) return i;
  }
  NARAD_ASSERT(false, id);
}

std::optional<int> World::owner_of(const LogName& log) {
  const auto owner = ownership_.owner(log);
  if (!owner) return std::nullopt;
  return node_of(*owner);
}

// False if a node is down or not ready, or `holds` does not hold for it.
bool World::each_node(const std::function<bool(App&)>& holds) {
  return std::all_of(present_.begin(), present_.end(), [&](const auto& machine) {
    if (!machine->up()) return false;
    App& app = machine->template component<App>();
    return app.ready() && !app.stopping() && holds(app);
  });
}

bool World::has_disk(int node, const std::string& disk) {
  const auto& machine = machines_[static_cast<std::size_t>(node)];
  return machine->up() && machine->component<App>().ready() &&
         machine->component<App>().has_disk(disk);
}

std::uint64_t World::undispatched() {
  std::uint64_t sum = 0;
  for (const auto& machine : present_) {
    if (!machine->up() || !machine->component<App>().ready()) return 1;  // nobody knows
    if (machine->component<App>().produces()) return 1;
    sum += machine->component<App>().node().undispatched().value_or(1);
  }
  return sum;
}
std::function<bool()> World::every(Nanos pause, std::function<bool()> holds) {
  return [this, pause, holds = std::move(holds), next = sim_.now()]() mutable {
    if (sim_.now() < next) return false;
    next = sim_.now() + pause;
    return holds();
  };
}

bool World::settle(const char* what, const std::function<bool()>& done) {
  if (sim_.run_until(every(kWorldPollInterval, done), kCalmMax)) return true;
  oracle_.violation(cat("no progress: ", what, " does not end within ", format_duration(kCalmMax),
                        " after all faults stopped", describe_nodes()));
  return false;
}

std::string World::describe_nodes() {
  std::string why;
  for (const auto& machine : present_) {
    if (machines_.size() > 1) why += cat("; ", machine->host(), ":");
    if (!machine->up())
      why += "; the machine is down";
    else if (!machine->component<App>().ready())
      why += "; the node is not ready";
    else
      why += machine->component<App>().describe();
    if (const auto& exit = machine->last_exit())
      why += cat("; last exit ", exit->code, " (", exit->why, ")");
  }
  return why;
}

void World::read_back(const char* when) {
  const auto ready = [&] { return each_node([](App&) { return true; }); };
  if (!settle(cat("start ", when).c_str(), ready)) return;
  // A partition that changes hands meanwhile may be read by neither owner.
  for (bool again = true; again;) {
    const std::uint64_t changes = moment().changes;
    // So may one whose new owner does not know of the change yet.
    const auto knows = [applied = newest_applied()](App& app) {
      return app.node().metastore().view()->applied >= applied;
    };
    if (!settle(cat("catching up ", when).c_str(), [&] { return each_node(knows); })) return;
    const int all = read_backs_done_ + static_cast<int>(present_.size());
    for (const auto& machine : present_) machine->component<App>().start_read_back();
    if (!settle(cat("reading back ", when).c_str(), [&] { return read_backs_done_ >= all; }))
      return;
    again = moment().changes != changes;
  }
  if (replicas_) replicas_->check_all();
  std::set<Incarnation> incarnations;
  for (const auto& row : machines_[0]->component<App>().topics()) {
    if (const auto ms = row->topic.retention_ms; ms > 0) {
      expires(row->topic.name, row->topic.incarnation, std::chrono::milliseconds(ms));
    }
    oracle_.topic_read(row->topic.name, row->topic.incarnation, sim_.now(), reroutes());
    incarnations.insert(row->topic.incarnation);
  }
  oracle_.lives_left(incarnations);
}

void World::collect_reach() {
  reach_.hit("records stranded", oracle_.counts().salvaged);
  for (const auto& machine : machines_) {
    const auto& d = machine->disk().stats;
    reach_.hit("power cuts", d.cuts);
    reach_.hit("torn writes", d.torn);
    reach_.hit("dropped writes", d.dropped);
    reach_.hit("garbage sectors", d.garbage);
    reach_.hit("lost names", d.names_lost);
    reach_.hit("EIO", d.eio + d.scripted);
    reach_.hit("ENOSPC", d.enospc);
    reach_.hit("short writes", d.short_writes);
  }
}

void World::start_faults() {
  for (const auto& fault : plan_.faults) {
    sim_.after(std::chrono::milliseconds(fault.at_ms), sim::kWorld, "fault", [this, fault](bool) {
      if (phase_ == Phase::faults) apply(fault);
      check_leases();
    });
  }
}

void World::run_faults() {
  if (knobs_.recovery) return run_recovery();
  // A short run has no time for a cluster that is founded under faults.
  if (plan_.option("founded", 0) != 0) {
    sim_.run_until(every(100ms, [this] { return each_node([](App&) { return true; }); }),
                   kFoundedMax);
  }
  const Nanos begin = sim_.now();
  start_faults();
  if (scripted_) {
    // Until the script is through, or the crash has happened and the node is back.
    sim::Machine& machine = *machines_[0];
    sim_.run_until(
        [&] {
          return script_done_ ||
                 (machine.boots() > 1 && machine.up() && machine.component<App>().ready());
        },
        faults_for_);
  } else if (walk_.on) {
    sim_.run_until([this] { return watch_walk(); }, faults_for_ * 2);
  } else if (knobs_.under_load) {
    sim_.run_until(
        [this] {
          watch_moves();
          return false;
        },
        faults_for_);
  } else {
    sim_.run_until(begin + faults_for_);
  }
}

void World::stop_all_cleanly() {
  for (const auto& machine : present_) {
    if (!machine->up() || !machine->component<App>().ready()) return;
  }
  for (const auto& machine : present_) machine->component<App>().stop_cleanly();
  const auto stopped = [&] {
    return std::all_of(present_.begin(), present_.end(), [](const auto& machine) {
      return machine->up() && machine->template component<App>().stopped();
    });
  };
  if (!settle("clean stop", stopped)) return;
  kill_all(sim::Machine::Kill::process_exit, "after a clean stop");
}

void World::kill_all(sim::Machine::Kill how, const char* when) {
  check_crashes_ = false;
  for (const auto& machine : present_) machine->kill(how);
  check_all_disks(when, FsckCheck::Copies::may_remain);
  read_back(when);
}

App* World::draw_caller() {
  std::vector<App*> ready;
  for (sim::Machine* machine : present_) {
    if (!machine->up() || machine->paused()) continue;
    if (cut_off_.contains(machine->id()) || former_.contains(machine->id())) continue;
    if (machine->component<App>().ready()) ready.push_back(&machine->component<App>());
  }
  return ready.empty() ? nullptr : ready[operator_random_.below(ready.size())];
}

// Waits until every WAL is dispatched, and then consumes and acks until nothing is left.
bool World::deliver_everything() {
  const auto handed_over = [](App& app) { return app.node().undispatched() == 0U; };
  if (!settle("start", [&] { return each_node([](App&) { return true; }); }) ||
      !settle("hand-over", [&] { return each_node(handed_over); })) {
    return false;
  }
  drained_ = false;
  sim::Machine& consumer = *machines_[0];
  consumer.component<App>().start_drain();
  int boots = consumer.boots();
  return settle("consuming everything", [&] {
    // A sync that has failed on a slow disk may end the process only now.
    if (consumer.boots() != boots && syncs_failed_.contains(0) && consumer.up() &&
        consumer.component<App>().ready()) {
      boots = consumer.boots();
      consumer.component<App>().start_drain();
    }
    return drained_;
  });
}

RunResult World::run() {
  for (int i = 0; i < knobs_.nodes - (knobs_.joiner ? 1 : 0); ++i) boot(i);
  if (knobs_.nodes > 1 || knobs_.moves) look_regularly();
  run_faults();
  disk_calls_ = machines_[0]->disk().ops();
  check_all_disks("at the end of the faults", FsckCheck::Copies::may_remain);
  if (fsck_) fsck_->probe(disk_of(present_[plan_.seed % present_.size()]->id()));
  phase_ = Phase::calm;
  heal();
  if (!changes_in_calm()) join();
  for (const auto& machine : present_) {
    machine->clock().set_rate(sim::kAlways);
    if (!machine->up() && !off_.contains(machine->id())) machine->boot_after(500ms);
  }
  // A node that was told to stop cleanly just now is started anew, as is one that could not read a
  // disk at its start.
  for (const auto& machine : machines_) {
    if (!machine->up()) continue;
    App& app = machine->component<App>();
    if (!app.ready() || app.stopping() || lacks_a_disk(app)) {
      machine->kill(sim::Machine::Kill::process_exit);
    }
  }
  // Lost data comes first: a decommission waits for such partitions, and for messages to them.
  if (give_up_lost_data() && (!replicas_ || release_replica_moves()) && end_decommission() &&
      await_replicas() && await_rebuilt_logs() && deliver_everything() && await_store()) {
    for (const auto& machine : present_) {
      reach_.hit("rerouted", machine->component<App>().node().dispatch_stats().rerouted);
    }
    if (knobs_.moves && end_plans() && end_moves() && end_disk_drains() && changes_in_calm())
      check_planner();
    if (walk_.on) check_walk_abort();
    check_copies();
    salvage_everything();
    phase_ = Phase::read_back;
    read_back("after the faults");
    kill_all(sim::Machine::Kill::power_cut, "after a last power cut");
    if (!walk_.on && plan_.option("last_stop", 1) != 0) stop_all_cleanly();
    check_copies();
  }
  check_restore_errors();
  clean_stop_ = true;
  check_crashes_ = false;
  for (const auto& machine : machines_) {
    if (machine->up()) machine->kill(sim::Machine::Kill::process_exit);
  }
  if (store_) store_->machine().kill(sim::Machine::Kill::process_exit);
  sim_.set_step_observer({});
  collect_reach();
  RunResult result;
  result.outcome.take(sim_);
  result.outcome.reach.add(reach_);
  for (const std::string& violation : oracle_.violations()) {
    result.outcome.violation += (result.outcome.violation.empty() ? "" : "\n") + violation;
  }
  result.counts = oracle_.counts();
  result.options = knobs_.text;
  result.disk_calls = disk_calls_;
  result.walk = std::move(walk_.steps);
  return result;
}

RunResult run(const sim::Plan& plan, const sim::RunRequest& request, Defect defect, bool echo_log) {
  if (plan.scenario == kFairnessScenario) return run_tenants(plan, request, echo_log);
  if (plan.scenario == kSwarmScenario) return run_swarm(plan, request, defect, echo_log);
  if (plan.scenario == kVerdictsScenario) return run_verdicts(plan, request, echo_log);
  return World(plan, request, defect, echo_log).run();
}

}  // namespace narad::simtest
