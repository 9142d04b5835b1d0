// The scenario "stalls": a disk that hangs for a long time, and the check of progress meanwhile.
#include <algorithm>

#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/base/text.h"

namespace narad::simtest {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kStallFailsWithin = 10s;
constexpr Nanos kStallDeliversWithin = 3s;  // from then on

}  // namespace

sim::Plan stalls_plan_of(std::uint64_t seed) {
  Rng random(sim::derive(seed, "stalls"));
  const auto draw = [&](std::uint64_t below) {
    return static_cast<std::int64_t>(random.below(below));
  };
  const std::string kind = seed % 2 == 0 ? "stall_jobs" : "stall_syncs";
  sim::Plan plan = replication_plan_of(seed);
  if (seed % 3 == 0) {  // among other faults, which may rightly stop all progress
    const sim::Fault stall{draw(3'000), kind, static_cast<int>(draw(5)), 6'000 + draw(2'900)};
    plan.faults.insert(std::ranges::upper_bound(plan.faults, stall.at_ms, {}, &sim::Fault::at_ms),
                       stall);
    return plan;
  }
  plan.options = {{"lasting", 1},  {"nodes", 3},   {"factor", 3},    {"min_in_sync", 2},
                  {"seconds", 32}, {"founded", 1}, {"last_stop", 0}, {"dead_marks", 0}};
  plan.options["quick_return"] = 1;  // waiting for the preferred owners would be most of the run
  plan.faults = {{4'000 + draw(3'000), kind, static_cast<int>(draw(3)), 18'000 + draw(4'000)}};
  return plan;
}

std::vector<std::string> stalls_marks() {
  return {"fault: stall_jobs", "fault: stall_syncs", "stall: progress checked",
          "log: a disk receives partitions again"};
}

void World::stall_disk(const sim::Fault& fault) {
  sim::Machine& victim = machine(fault.node % knobs_.nodes);
  const Nanos length = std::chrono::milliseconds(fault.number);
  if (fault.kind == "stall_jobs") {  // reads hang too, and the disk returns
    later(length, [&victim, usual = std::exchange(victim.blocking().latency_min, length)] {
      victim.blocking().latency_min = usual;
    });
  } else {  // only a reset of the machine helps
    victim.disk().faults.sync_latency = length;
    later(length, [&victim] {
      victim.disk().faults.sync_latency = Nanos(0);
      victim.kill(sim::Machine::Kill::power_cut);
    });
  }
  if (plan_.option("lasting", 0) == 0) return;
  // The node measures the stall with its own clock, which may run slowly.
  for (Nanos at = kStallFailsWithin; at < length; at += 250ms) {
    later(at, [this, &victim, began = sim_.now(), own_began = victim.clock().mono()] {
      const Nanos lasted = std::min(sim_.now() - began, victim.clock().mono() - own_began);
      if (lasted >= kStallFailsWithin) check_failed_over(victim.id());
      if (lasted >= kStallFailsWithin + kStallDeliversWithin) check_progress_in_stall(began);
    });
  }
}

void World::check_failed_over(int node) {
  look();
  const metastore::Member& member = *ownership_.newest()->members.find(host_of(node));
  if (!member.faulty()) oracle_.violation(cat("the stalled disk of ", member.id, " has no fault"));
  each_log(ownership_.newest().get(), [&](const LogName& log, const Topic&, const Assignment& row) {
    if (row.owner_node != member.id) return;
    oracle_.violation(cat(to_string(log.partition), " is served from a stalled disk"));
  });
}

// The stalled node and its mirror may both dispatch what it has accepted, and its last acks may be
// lost, so the messages around the start of the stall may be delivered again.
void World::check_progress_in_stall(Nanos began) {
  reach_.hit("stall: progress checked");
  const std::string why = oracle_.why_no_progress(
      {"orders", sim_.now() - kStallDeliversWithin, began - 4s, began + 4s});
  if (!why.empty()) oracle_.violation(cat("during the stall, ", why));
}

}  // namespace narad::simtest
