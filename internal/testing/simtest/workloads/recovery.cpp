// The scenario "recovery": one accident that a cluster cannot overcome by itself, and the command
// with which an operator recovers from it. Clients keep working, and the plan's faults continue.
// The functions here advance the simulation themselves, so each reads as a sequence of steps.
#include <algorithm>

#include "internal/offline/quorum_recovery/quorum.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/base/assert.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr Nanos kStepMax = 90s;  // for each thing that the operator waits for
constexpr Nanos kRecoveryPollInterval = 10ms;
constexpr Nanos kAttemptEvery = 300ms;
constexpr int kCrashesMax = 2;  // aimed at the operator's commands, in one run

std::vector<TopicPartition> partitions_of(const metastore::State& state, const std::string& node) {
  std::vector<TopicPartition> owned;
  each_log(&state, [&](const LogName& log, const Topic&, const Assignment& a) {
    if (a.used && a.owner_node == node) owned.push_back(log.partition);
  });
  return owned;
}

bool has_all_partitions_in_use(App& app) {
  const metastore::ViewPtr view = app.node().broker().view();
  bool all = view->topics.size() == kRecoveryTopics;
  each_log(view.get(),
           [&](const LogName&, const Topic&, const Assignment& a) { all = all && a.used; });
  return all;
}

// Returns the payloads in all logs on the disk, and those in its WAL that are not dispatched.
std::set<std::string> payloads_on(const sim::SimFs& disk) {
  const auto image = image_of(disk);
  std::set<std::string> payloads;
  for (const std::string& path : image->all_paths()) {
    if (path.back() != '/') continue;
    read_copy(*image, path.substr(0, path.size() - 1),
              [&](Offset, std::string_view payload) { payloads.emplace(payload); });
  }
  const auto pending = pending_records(*image);
  for (const DurableRecord& record : pending.value()) payloads.emplace(record.message->payload);
  return payloads;
}

}  // namespace

bool World::wait_for(const char* what, const std::function<bool()>& done) {
  const auto look_and_ask = [&] {
    look();
    return done();
  };
  if (sim_.run_until(every(kRecoveryPollInterval, look_and_ask), kStepMax)) return true;
  oracle_.violation(cat("the operator waits in vain for ", what));
  return false;
}

void World::wait_up_to(Nanos most) {
  const auto nanos = operator_random_.below(static_cast<std::uint64_t>(most.count()));
  sim_.run_for(Nanos(static_cast<std::int64_t>(nanos)));
}

// The machines lose power at the same instant, and stay off until switch_on().
void World::switch_off(const std::vector<int>& nodes) {
  // A machine that is down has a boot scheduled.
  wait_for("a boot", [&] {
    return std::ranges::all_of(nodes, [&](int node) { return machine(node).up(); });
  });
  for (const int node : nodes) {
    off_.insert(node);
    machine(node).kill(sim::Machine::Kill::power_cut);
  }
}

void World::switch_on(int node) {
  off_.erase(node);
  if (cut_off_.erase(node) > 0) heal_network();
  if (!machine(node).up()) machine(node).boot_after(Nanos(0));
}

// Returns the disk of a machine that is off, without the failures that faults have armed.
sim::SimFs& World::idle_disk(int node) {
  machine(node).disk().cancel_cut();
  return machine(node).disk();
}

// The node stops, or keeps running in isolation.
void World::lose(int node, bool keeps_running) {
  if (!keeps_running) return switch_off({node});
  cut_off_.insert(node);
  heal_network();
}

// Now and then, a random node loses power during the next command.
void World::crash_during_command() {
  if (command_crashes_ >= kCrashesMax || operator_random_.below(3) != 0) return;
  sim::Machine& victim = *machines_[operator_random_.below(machines_.size())];
  if (!victim.up()) return;
  ++command_crashes_;
  victim.kill_at_disk_call(operator_random_.range(1, 12), sim::Machine::Kill::power_cut,
                           sim::SimFs::Cut::during_call);
}

// Decides what becomes of a node that the cluster has given up. `prefix` begins the mark.
void World::apply_node_outcome(int node, NodeOutcome outcome, const char* prefix) {
  if (outcome != NodeOutcome::returns && !off_.contains(node)) switch_off({node});
  if (outcome == NodeOutcome::salvaged) {
    retired_disks_.push_back(image_of(machine(node).disk()));
    machine(node).disk().wipe();
  } else if (outcome != NodeOutcome::returns) {
    destroy_disk(node);
  }
  if (outcome == NodeOutcome::returns || outcome == NodeOutcome::returns_wiped) {
    switch_on(node);
  } else {
    std::erase(present_, &machine(node));
  }
  constexpr const char* kNames[] = {"returns with its data", "returns wiped", "stays off",
                                    "stays off and its disk is salvaged"};
  reach_.hit(cat(prefix, " ", kNames[static_cast<std::size_t>(outcome)]));
}

World::NodeOutcome World::draw_node_outcome() {
  constexpr NodeOutcome kOutcomes[] = {NodeOutcome::returns, NodeOutcome::returns,
                                       NodeOutcome::returns_wiped, NodeOutcome::stays_off,
                                       NodeOutcome::salvaged};
  return kOutcomes[operator_random_.below(std::size(kOutcomes))];
}

// Returns a partition and its owner. It is never the first node, which the final checks use.
std::optional<std::pair<TopicPartition, int>> World::draw_victim() {
  std::vector<std::pair<TopicPartition, int>> owned;
  look();
  for (int node = 1; node < knobs_.nodes; ++node) {
    for (TopicPartition& id : partitions_of(*ownership_.newest(), host_of(node))) {
      owned.emplace_back(std::move(id), node);
    }
  }
  if (owned.empty()) return std::nullopt;
  return owned[operator_random_.below(owned.size())];
}

const Assignment& World::assignment_of(const TopicPartition& id) {
  look();
  return *ownership_.newest()->assignment(id.topic, id.partition);
}

// ---- moves promote -----------------------------------------------------------------------------

// Starts a move that is too slow to catch up, and returns true once it has copied something.
bool World::start_slow_move(const TopicPartition& id, int source) {
  const auto others = static_cast<std::uint64_t>(knobs_.nodes - 1);
  const int target = (source + 1 + static_cast<int>(operator_random_.below(others))) % knobs_.nodes;
  const metastore::MoveRequest request{id, host_of(target), "", metastore::kMoveRateMin * 4};
  const auto copies = [&] {
    if (!machine(target).up() || !machine(target).component<App>().started()) return false;
    return std::ranges::any_of(machine(target).component<App>().node().move_reports(),
                               [&](const wire::MoveReport& report) {
                                 return report.move.partition == id && report.bytes_done > 0;
                               });
  };
  for (int attempt = 0; attempt < 5 && assignment_of(id).owner_node == host_of(source); ++attempt) {
    (void)call<metastore::StartAnswer>(
        [&](App& app) { return app.node().admin().start_move(request); });
    if (sim_.run_until(every(kRecoveryPollInterval, copies), 3s)) return true;
  }
  return false;
}

void World::promote_partial_copy(const TopicPartition& id, int source, bool keeps_running) {
  if (start_slow_move(id, source)) {
    wait_up_to(1500ms);
    lose(source, keeps_running);
    if (promote(id, source)) {
      wait_up_to(2s);
      return apply_node_outcome(source, draw_node_outcome(), "promote: the source");
    }
    switch_on(source);
  }
  // The slow move would never end by itself.
  const RaftIndex move = assignment_of(id).move_id;
  const auto runs = [&] { return move != RaftIndex(0) && assignment_of(id).move_id == move; };
  for (const Nanos until = sim_.now() + kStepMax; runs() && sim_.now() < until;) {
    (void)call<metastore::AbortAnswer>([&](App& app) {
      return app.node().admin().abort_move({id, {}}, cat(metastore::kAbortedBy, "an operator"));
    });
    sim_.run_for(kAttemptEvery);
  }
}

// Reads the report, and then accepts the loss that it names. Returns whether the source has lost
// the partition. In a quarter of the runs, the source returns while the command runs.
bool World::promote(const TopicPartition& id, int source) {
  const bool races = operator_random_.below(4) == 0;
  const auto ask = [&](const wire::PromoteRequest& request) {
    return call<wire::Promotion>(
        [&](App& app) { return app.node().admin().promote_move(request); });
  };
  const Nanos until = sim_.now() + kStepMax;
  std::string last;
  for (; sim_.now() < until; sim_.run_for(kAttemptEvery)) {
    if (assignment_of(id).owner_node != host_of(source)) return true;
    const auto plan = ask({.partition = id});
    last = plan ? plan.value().detail : plan.error().text();
    if (!plan) continue;
    const wire::Promotion& report = plan.value();
    if (report.rule == "no_move" || report.rule == "nothing_staged") return false;
    if (report.outcome != wire::PromoteOutcome::planned || report.wait_ms > 0) continue;
    accepted_copies_[report.move_id] = report.copy;
    crash_during_command();
    if (races) {
      const Nanos delay = std::chrono::milliseconds(operator_random_.below(40));
      later(delay, [this, source] { switch_on(source); });
    }
    const auto done = ask({id, true, "simulation", report.move_id, report.dead_mark, {}});
    if (races) {
      sim_.run_for(2s);
      reach_.hit("promote: the source returns during the command");
      return false;
    }
    if (!done) reach_.hit("promote: interrupted");
    if (!done || done.value().outcome != wire::PromoteOutcome::promoted) continue;
    if (done.value().copy.missing_records > 0) reach_.hit("promote: partial copy");
    if (assignment_of(id).owner_node == host_of(source)) {
      oracle_.violation(cat(to_string(id), " was reported as promoted, and has its old owner"));
    }
  }
  oracle_.violation(cat("cannot promote the copy of ", to_string(id), ": ", last));
  return false;
}

// ---- reset-partition ---------------------------------------------------------------------------

// Returns once the partition has been reset, or has left `owner` in another way.
void World::reset_partition(const TopicPartition& id, int owner) {
  const RaftIndex before = assignment_of(id).reset_id;
  const auto pending = [&] {
    const Assignment& a = assignment_of(id);
    return a.reset_id == before && a.owner_node == host_of(owner);
  };
  const Nanos until = sim_.now() + kStepMax;
  for (; pending() && sim_.now() < until; sim_.run_for(kAttemptEvery)) {
    if (died_at_.contains(host_of(owner)) || !cut_off_.contains(owner)) crash_during_command();
    const auto done = call<bool>([&](App& app) { return app.reset(id); });
    if (!done && done.error().code() == Errc::unknown_outcome) reach_.hit("reset: interrupted");
  }
  if (pending()) oracle_.violation(cat("cannot reset ", to_string(id)));
}

void World::reset_lost_owner(const TopicPartition& id, int owner, bool keeps_running) {
  const auto hwm = [&]() -> std::optional<Offset> {
    if (!machine(owner).up() || !machine(owner).component<App>().started()) return std::nullopt;
    const auto open = machine(owner).component<App>().node().partitions().find_open(id);
    return open ? std::optional(open->log->hwm()) : std::nullopt;
  };
  lose(owner, keeps_running);
  reset_partition(id, owner);
  const auto at_reset = hwm();
  wait_up_to(3s);
  if (at_reset && hwm() > at_reset) reach_.hit("reset: the old owner kept committing");
  apply_node_outcome(owner, draw_node_outcome(), "reset: the old owner");
}

void World::reset_missing_data(const TopicPartition& id, int owner) {
  switch_off({owner});
  if (assignment_of(id).owner_node != host_of(owner)) return switch_on(owner);
  const std::string directory =
      cat("/data/topics/", id.topic, "/", partition_directory_name(id.partition));
  const LogName log{id, assignment_of(id).incarnation};
  sim::SimFs& disk = idle_disk(owner);
  read_copy(*image_of(disk), directory,
            [&](Offset, std::string_view payload) { oracle_.lost_with_disk(log, payload); });
  NARAD_ASSERT(remove_tree(disk, directory) && disk.sync_dir(parent_path(directory)));
  note_data_lost();
  damaged_.insert(owner);
  switch_on(owner);
  reset_partition(id, owner);
}

// ---- recover quorum ----------------------------------------------------------------------------

// Runs the command on the first node. If the power fails during it, the operator repeats it.
bool World::run_recover_quorum() {
  for (int attempt = 0;; ++attempt) {
    sim::SimFs& disk = idle_disk(0);
    if (attempt < kCrashesMax && operator_random_.below(2) == 0) {
      disk.cut_power_at(disk.ops() + operator_random_.range(1, 90), {},
                        sim::SimFs::Cut::during_call);
    }
    quorum_recovery::QuorumRequest request;
    request.data_dir = knobs_.config.storage.data_dir;
    request.now = machine(0).clock().wall_millis();
    const auto recovered = quorum_recovery::recover_quorum(disk, operator_random_, request);
    disk.cancel_cut();
    if (!disk.frozen()) {
      if (!recovered) oracle_.violation(cat("recover quorum fails: ", recovered.error().text()));
      return recovered.has_value();
    }
    disk.power_cycle();
    reach_.hit("quorum: the power failed during the command");
  }
}

// A member of the old epoch starts as it is. It must stop, and keep every record.
void World::return_and_stop(int node) {
  sim::Machine& former = machine(node);
  const std::set<std::string> before = payloads_on(idle_disk(node));
  former_.insert(node);
  former.boot();
  wait_for("a former member to stop", [&] {
    if (former.up()) return false;
    former.kill(sim::Machine::Kill::process_exit);  // completes an exit that has just begun
    if (former.last_exit() && former.last_exit()->code == kExitRemoved) return true;
    former.boot();
    return false;
  });
  former.kill(sim::Machine::Kill::power_cut);
  former_.erase(node);
  if (defect_ == Defect::former_member_deletes) (void)remove_tree(idle_disk(node), "/data/topics");
  if (!std::ranges::includes(payloads_on(former.disk()), before)) {
    oracle_.violation(cat("the former member ", former.host(), " has deleted records"));
  }
  reach_.hit("quorum: a former member stopped");
}

// All nodes but the first are lost. In half of the runs, the survivor was cut off before that, so
// that it has missed the last entries.
void World::recover_quorum() {
  if (operator_random_.below(2) == 0) {
    lose(0, true);
    wait_up_to(knobs_.config.timing.dead_after * 7);
  }
  std::vector<int> lost;
  for (int node = 1; node < knobs_.nodes; ++node) lost.push_back(node);
  switch_off(lost);
  wait_up_to(3s);
  switch_off({0});
  if (!run_recover_quorum()) return;
  switch_on(0);
  if (!wait_for("the survivor",
                [&] { return machine(0).up() && machine(0).component<App>().ready(); })) {
    return;
  }
  for (const int node : lost) {
    wait_up_to(1s);
    if (operator_random_.below(2) == 0) return_and_stop(node);
    const std::vector<TopicPartition> owned = partitions_of(*ownership_.newest(), host_of(node));
    const bool resets = operator_random_.below(3) == 0 && !owned.empty();
    if (resets) reset_partition(owned.front(), node);
    const NodeOutcome outcome = draw_node_outcome();
    if (outcome == NodeOutcome::returns) {
      sim::SimFs& disk = idle_disk(node);
      NARAD_ASSERT(disk.rename("/data/metastore", "/data/metastore.old") && disk.sync_dir("/data"));
      if (resets) reach_.hit("quorum: a former owner returns after a reset");
    }
    apply_node_outcome(node, outcome, "quorum: a former member");
  }
}

// A new epoch continues from the survivor's replica, which may lack the last changes of owner.
// Where it differs, the records of the log's last owner may be left in a quarantined copy. So may
// those that a source has committed after a freeze whose end the survivor has missed.
void World::note_new_epoch(const metastore::State& before, const metastore::State& now) {
  each_log(&now, [&](const LogName& log, const Topic&, const Assignment& a) {
    const Assignment* old = before.assignment(log.partition.topic, log.partition.partition);
    if (a.freeze_armed && old->freeze_epoch > a.freeze_epoch) revived_freezes_.insert(a.move_id);
    if (old->owner_node == a.owner_node && old->owned_by_move == a.owned_by_move) return;
    oracle_.promoted(log, Offset(0));
    note_data_lost();
    reach_.hit("quorum: the survivor had missed a move");
  });
}

// For the defect `disk_rolled_back`: restores an earlier state of the disk, and tells no check.
void World::roll_back(int node) {
  const auto earlier = image_of(machine(node).disk());
  sim_.run_for(10s);
  switch_off({node});
  sim::SimFs& disk = idle_disk(node);
  disk.wipe();
  for (const std::string& path : earlier->all_paths()) {
    NARAD_ASSERT(path.back() == '/' ? make_directories(disk, path.substr(0, path.size() - 1))
                                    : replace_file(disk, path, *earlier->seen_bytes(path)));
  }
  switch_on(node);
  sim_.run_for(10s);
}

void World::run_recovery() {
  const auto in_use = [&] { return each_node(has_all_partitions_in_use); };
  if (!wait_for("the first messages", in_use)) return;
  start_faults();
  sim_.run_for(1s);
  wait_up_to(2s);
  const auto accident = static_cast<Accident>(plan_.option("accident", 0));
  const auto victim = draw_victim();
  if (defect_ == Defect::disk_rolled_back) return roll_back(1);
  if (accident == Accident::quorum_lost) {
    recover_quorum();
  } else if (!victim) {
    return;
  } else if (accident == Accident::source_dead || accident == Accident::source_cut_off) {
    promote_partial_copy(victim->first, victim->second, accident == Accident::source_cut_off);
  } else if (accident == Accident::data_missing) {
    reset_missing_data(victim->first, victim->second);
  } else {
    reset_lost_owner(victim->first, victim->second, accident == Accident::owner_cut_off);
  }
  wait_up_to(3s);
  // A replaced owner delivers from its old log until it has caught up. After the faults, the oracle
  // attributes every delivery to the current owner.
  look();
  const RaftIndex newest = newest_applied();
  wait_for("all nodes to catch up", [&] {
    return each_node([&](App& app) { return app.node().broker().view()->applied >= newest; });
  });
}

}  // namespace narad::simtest
