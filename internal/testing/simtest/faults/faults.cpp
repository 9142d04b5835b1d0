// Applies a plan's faults to the machines and the network.
#include <algorithm>

#include "internal/testing/simtest/checks/fanout_watch.h"
#include "internal/testing/simtest/checks/replica_watch.h"
#include "internal/testing/simtest/checks/store_watch.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/faults/padding.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/base/assert.h"

namespace narad::simtest {

using namespace std::chrono_literals;

constexpr std::string_view kAtSource = "source_";  // before the name of any fault

void World::went_down(int node) {
  // Acks of its partitions that were not on disk yet may be forgotten.
  oracle_.crashed([&](const LogName& log) {
    const auto owner = owner_of(log);
    return !owner || *owner == node;
  });
  if (consumers_rotted_.erase(node) != 0) {
    // So may those that it has appended to a damaged file, if no follower has them.
    each_log(ownership_.newest().get(), [&](const LogName& log, const Topic&, const Assignment&) {
      if (owner_of(log) == node) oracle_.moved(log, Nanos(0), -1);
    });
  }
  const auto at = static_cast<std::size_t>(node);
  went_down_at_[at] = sim_.now();
  sim::Machine& machine = *machines_[at];
  if (fanout_) fanout_->went_down(machine);
  if (replicas_) replicas_->check_all();
  if (std::string why = check_padding(machine.disk(), reach_); !why.empty())
    oracle_.violation(cat(machine.host(), ": ", why));
  if (const auto& exit = machine.last_exit(); exit && exit->code == kExitSyncFailed) {
    reach_.hit("exit after a failed sync");
  }
  if (fsck_ && check_crashes_) fsck_->check({disk_of(node)}, "after a crash");
  if (off_.contains(node)) return;
  if (const auto& exit = machine.last_exit(); exit && exit->code == kExitRemoved) {
    return was_removed(node);
  }
  if (clean_stop_) return;
  if (walk_.on) walk_went_down(node);
  const Nanos outage = phase_ == Phase::faults ? down_until_[at] - sim_.now() : Nanos(0);
  machine.boot_after(std::max(Nanos(500ms), outage));
}

void World::apply(const sim::Fault& fault) {
  const auto number = static_cast<std::uint64_t>(fault.number);
  const auto node = static_cast<std::size_t>(fault.node) % machines_.size();
  sim::Machine& machine = *machines_[node];
  auto& faults = machine.disk().faults;
  reach_.hit("fault: " + fault.kind);
  if (store_ && store_->apply(fault)) return;
  if (fault.kind == "power_cut") {
    machine.kill(sim::Machine::Kill::power_cut);
  } else if (fault.kind == "kill9") {
    machine.kill(sim::Machine::Kill::process_exit);
  } else if (fault.kind == "cut_at_call") {
    // The script is the same up to every cut; what survives of unsynced writes differs each time.
    if (scripted_) machine.disk().reseed(number);
    // The number says which call, twice, and with its lowest bit whether it lands torn.
    machine.kill_at_disk_call(
        number / 2 + 1, sim::Machine::Kill::power_cut,
        (number & 1) != 0 ? sim::SimFs::Cut::during_call : sim::SimFs::Cut::before_call);
  } else if (fault.kind == "eio_write") {
    machine.disk().fail_call(sim::FsCall::pwrite, number + 1);
  } else if (fault.kind == "eio_sync") {
    syncs_failed_.insert(machine.id());
    machine.disk().fail_call(sim::FsCall::sync, number + 1);
  } else if (fault.kind == "eio_read") {
    machine.disk().fail_call(sim::FsCall::pread, number + 1);
  } else if (fault.kind == "partition_refuses") {
    // The disk calls of one partition fail for a while: its records wait, or are rerouted.
    machine.disk().fail_call(sim::FsCall::pwrite, 1, true, 5, cat("/p0000", number % 3, "/"));
    later(std::chrono::milliseconds(500 + number), [&machine] { machine.disk().clear_failures(); });
  } else if (fault.kind == "disk_full") {
    faults.capacity_bytes = machine.disk().used_bytes() + number;
    later(in_time(4s),
          [&machine] { machine.disk().faults.capacity_bytes = sim::FsFaults{}.capacity_bytes; });
  } else if (fault.kind.starts_with("stall_")) {
    stall_disk(fault);
  } else if (fault.kind == "short_io") {
    faults.short_read = faults.short_write = static_cast<sim::Ppm>(number);
  } else if (fault.kind == "slow_disk") {
    faults.slow = 200'000;
    faults.slow_max = std::chrono::milliseconds(number + 1);
    later(in_time(6s), [&machine] { machine.disk().faults.slow = 0; });
  } else if (fault.kind == "wall_step") {
    step_clock(node, std::chrono::seconds(number) - 1h);
  } else if (fault.kind == "clean_restart") {
    if (machine.up() && machine.component<App>().ready()) machine.component<App>().stop_cleanly();
    later(in_time(12s), [&machine, boots = machine.boots()] {
      if (machine.up() && machine.boots() == boots) machine.kill(sim::Machine::Kill::process_exit);
    });
  } else if (fault.kind == "empty_raft") {
    empty_raft(machine.id());
  } else if (fault.kind == "hit_disk_move") {
    hit_disk_move(number, 600);
  } else if (fault.kind == "unmount") {
    unmount(machine.id(), 1s + std::chrono::milliseconds(number));
  } else if (fault.kind.starts_with(kAtSource)) {
    aim_at_source({fault.at_ms, fault.kind.substr(kAtSource.size()), fault.node, fault.number},
                  400);
  } else if (!replicas_ || !apply_to_replicas(fault)) {
    apply_to_network(fault);
  }
}

// Faults between nodes; the number says with whom and for how long.
void World::apply_to_network(const sim::Fault& fault) {
  const auto number = static_cast<std::uint64_t>(fault.number);
  const auto count = static_cast<std::uint64_t>(machines_.size());
  const auto node = static_cast<sim::NodeId>(static_cast<std::uint64_t>(fault.node) % count);
  const auto other = static_cast<sim::NodeId>((node + 1 + number % (count - 1)) % count);
  const Nanos length = std::chrono::milliseconds(200 + number);
  if (fault.kind == "isolate") {
    net_.partition({node});
    later(length, [this] { heal_network(); });
  } else if (fault.kind == "split") {
    net_.partition({node, other});
    later(length, [this] { heal_network(); });
  } else if (fault.kind == "one_way") {
    net_.block(node, other);
    later(length, [this, node, other] { net_.unblock(node, other); });
  } else if (fault.kind == "deaf") {  // hears nobody, is heard by all
    for (sim::NodeId from = 0; from < static_cast<sim::NodeId>(count); ++from) {
      if (from != node) net_.block(from, node);
    }
    later(length, [this] { heal_network(); });
  } else if (fault.kind == "resets") {
    net_.reset_connections(node, other);
  } else if (fault.kind == "slow_link") {
    sim::Link link;
    link.latency_min = std::chrono::milliseconds(5 + number % 400);
    net_.set_link(node, other, link);
    later(length, [this] { net_.clear_links(); });
  } else if (fault.kind == "wipe") {
    wipe(static_cast<int>(node));
  } else if (fault.kind == "rot") {
    rot(node, number);
  } else if (fault.kind == "staging_rot") {
    rot_staging(number);
  } else if (fault.kind == "join") {
    join();
  } else if (fault.kind == "decommission") {
    decommission(fault.node);
  } else if (fault.kind == "cancel_decommission") {
    cancel_decommission();
  } else if (fault.kind == "evacuate_and_fail") {
    evacuate_and_fail(node, number);
  } else if (fault.kind == "fail_during_freeze") {
    fail_during_freeze(number);
  } else if (fault.kind == "move_fault") {
    move_faults_.push_back({draw_move_fault(number), static_cast<int>(node), sim_.now() + 10s});
  } else if (fault.kind == "pause") {
    pause(node, length, false);
  } else if (fault.kind == "suspend") {
    suspend(node, length);
  } else if (fault.kind == "away") {
    keep_away(node, true);
    if (knobs_.quick)
      later(knobs_.config.timing.dead_after * 2, [this, node] { refuse_calls(node); });
  } else {
    NARAD_ASSERT(false, fault.kind);
  }
}

// What is cut off for good stays so: not for an instant may what was held back get through.
void World::heal_network() {
  for (int from = 0; from < knobs_.nodes; ++from) {
    for (int to = 0; to < knobs_.nodes; ++to) {
      if (!cut_off_.contains(from) && !cut_off_.contains(to)) net_.unblock(from, to);
    }
  }
  for (const int node : cut_off_) net_.partition({node});
}

// A node whose partitions are on their way to others is gone in the middle of it, for so long that
// it is replaced: dead, or cut off and alive.
void World::evacuate_and_fail(int node, std::uint64_t number) {
  sim::Machine& machine = *machines_[static_cast<std::size_t>(node)];
  if (!knobs_.moves || !machine.up()) return;
  for (const auto& other : machines_) {
    if (other.get() == &machine || !other->up() || !other->component<App>().started()) continue;
    other->component<App>().start_moving_away(node);
    break;
  }
  later(std::chrono::milliseconds(number),
        [this, node, number] { keep_away(node, number % 3 == 0); });
}

void World::keep_away(int node, bool alive) {
  const auto at = static_cast<std::size_t>(node);
  const Nanos outage = knobs_.config.timing.dead_after * 7;
  down_until_[at] = sim_.now() + outage;
  if (!alive) return machines_[at]->kill(sim::Machine::Kill::power_cut);
  cut_off_.insert(node);
  heal_network();
  later(outage, [this, node, at] {
    cut_off_.erase(node);
    down_until_[at] = Nanos(0);
    heal_network();
  });
}

// The machine starts anew without its broker. Calls to a silent one hang for longer than a short
// run lasts, and nobody would get to replace it.
void World::refuse_calls(int node) {
  machines_[static_cast<std::size_t>(node)]->kill(sim::Machine::Kill::power_cut);
  net_.machine_up(node);
  for (int other = 0; other < knobs_.nodes; ++other) net_.reset_connections(node, other);
  bring_back(node);
}

// A move is over in a blink, so that chance hardly ever hits one. The fault waits for the next
// source whose target has all that was listed; if none comes, it hits the node that it names.
void World::aim_at_source(sim::Fault fault, int looks) {
  const auto source = source_of_whole_copy();
  if (!source && looks > 0) {
    return later(5ms, [this, fault, looks] { aim_at_source(fault, looks - 1); });
  }
  fault.node = source.value_or(fault.node);
  later(std::chrono::milliseconds(fault.number % 11), [this, fault] { apply(fault); });
}

std::optional<int> World::source_of_whole_copy() {
  for (const auto& machine : present_) {
    if (!machine->up() || !machine->component<App>().started()) continue;
    for (const wire::MoveReport& report : machine->component<App>().node().move_reports()) {
      if (report.bytes_total == 0 || report.bytes_done < report.bytes_total) continue;
      return owner_of({report.move.partition, report.move.incarnation});
    }
  }
  return std::nullopt;
}

// The next partition that is frozen loses one of those who are to end the freeze, for longer than
// the freeze lasts.
void World::fail_during_freeze(std::uint64_t number) {
  if (knobs_.moves) watch_for_freezes(number, 1000);
}

void World::watch_for_freezes(std::uint64_t number, int looks) {
  look();
  const Assignment* frozen = nullptr;
  if (ownership_.newest() != nullptr) {
    ownership_.newest()->topics.for_each([&](const auto& row) {
      for (const Assignment& a : row->assignments) frozen = a.freeze_armed ? &a : frozen;
    });
  }
  if (frozen != nullptr) {
    const Nanos delay = std::chrono::milliseconds(number / 12 % 100);
    return later(delay, [this, number, a = *frozen] { hit_frozen_move(a, number); });
  }
  if (looks > 0) later(10ms, [this, number, looks] { watch_for_freezes(number, looks - 1); });
}

void World::hit_frozen_move(const Assignment& frozen, std::uint64_t number) {
  const std::string& who = number % 3 == 0 ? frozen.owner_node : frozen.target_node;
  if (number % 3 != 2 && who.empty()) return;
  const int node = number % 3 == 2 ? leader() : node_of(who);
  if (node < 0) return;
  sim::Machine& machine = *machines_[static_cast<std::size_t>(node)];
  if (!machine.up() || machine.paused()) return;
  const Nanos length = knobs_.config.timing.freeze_ttl * 5 / 4 + 500ms;
  reach_.hit(cat("fail_during_freeze: ", number % 3 == 0   ? "source"
                                         : number % 3 == 1 ? "target"
                                                           : "leader"));
  switch (number / 3 % 4) {
    case 0:
      return pause(node, length, false);
    case 1:
      return suspend(node, length);
    case 2:
      net_.partition({node});
      return later(length, [this] { heal_network(); });
    default:
      return machine.kill(sim::Machine::Kill::power_cut);
  }
}

// An end of a fault, unless calm has come before.
void World::later(Nanos delay, std::function<void()> what) {
  sim_.after(delay, sim::kWorld, "fault ends", [this, what = std::move(what)](bool) {
    if (phase_ != Phase::faults) return;
    check_leases();
    what();
    check_leases();
  });
}

void World::heal() {
  check_leases();
  mount();
  cut_off_.clear();
  net_.heal();
  net_.clear_links();
  if (store_) store_->heal();
  for (const auto& machine : machines_) {
    auto& disk = machine->disk();
    disk.cancel_cut();
    disk.clear_failures();
    disk.set_write_filter({});
    disk.faults = sim::FsFaults{};
    if (machine->up() && machine->paused()) machine->resume();
  }
  for (const int node : store_ ? store_->correct_settings() : std::vector<int>())
    apply({0, "kill9", node, 0});
}
}  // namespace narad::simtest
