// The scenario "disks": every node has two disks. An operator moves partitions between them, drains
// them, and swaps a drained one for an empty disk, while faults hit those moves.
#include <algorithm>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/operations/interface/disks.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/base/assert.h"
#include "pkg/seglog/names.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr const char* kVolume = "/volume";
constexpr std::int64_t kLoneSeconds = 15;
// Long enough for a scan that began while the disk was slow.
constexpr Nanos kReportDeadline = 2min;
// A call fails if it takes an idle connection to a node that has since lost its power. That closes
// the connection, so a later attempt takes another one.
constexpr int kReportAttempts = 10;
constexpr int kEio = 5, kEnospc = 28;

Task<Result<wire::DiskReports>> report_of(App& app, std::string node) {
  std::vector<std::string> nodes{node};
  operations::DisksByNode reports =
      co_await app.node().disks().reports(std::move(nodes), kReportDeadline);
  co_return std::move(reports.at(node));
}

// Returns a move of one of the member's partitions to another of its disks.
std::optional<metastore::SetTarget> draw_disk_move(Rng& random, const metastore::State& state,
                                                   const metastore::Member& member) {
  std::vector<metastore::SetTarget> moves;
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      // Most running moves are left to finish.
      if (a.owner_node != member.id || (!a.target_node.empty() && random.below(8) != 0)) continue;
      for (const std::string& disk : member.disks) {
        if (disk == a.owner_disk || !member.receives_on(disk)) continue;
        metastore::SetTarget& set = moves.emplace_back();
        set.name = row->topic.name;
        set.incarnation = row->topic.incarnation;
        set.partition = PartitionId(p);
        set.owner_node = set.target_node = member.id;
        set.move_id = a.move_id;
        set.target_disk = disk;
        set.reason = "operator";
      }
    }
  });
  if (moves.empty()) return std::nullopt;
  return moves[random.below(moves.size())];
}

}  // namespace

// Half of the seeds run a node without peers, which makes many more moves for the same cost.
sim::Plan disks_plan_of(std::uint64_t seed) {
  const bool alone = seed % 2 == 0;
  sim::Plan plan = alone ? plan_of(seed) : cluster_plan_of(seed);
  if (alone) {
    for (sim::Fault& fault : plan.faults) fault.at_ms = fault.at_ms * kLoneSeconds / kFaultSeconds;
    plan.options["seconds"] = kLoneSeconds;
    plan.options["alone"] = 1;
  }
  plan.scenario = kDisksScenario;
  plan.options["moves"] = plan.options["volume"] = 1;
  sim::Rng random(sim::derive(seed, "disk faults"));
  const auto span_ms = static_cast<std::uint64_t>(plan.option("seconds", kFaultSeconds)) * 900;
  for (std::uint64_t left = 1 + random.below(5); left > 0; --left) {
    const auto at_ms = static_cast<std::int64_t>(random.below(span_ms));
    const auto number = static_cast<std::int64_t>(random.below(100'000));
    plan.faults.insert(std::ranges::upper_bound(plan.faults, at_ms, {}, &sim::Fault::at_ms),
                       {at_ms, "hit_disk_move", 0, number});
  }
  return plan;
}

// ---- the operator ------------------------------------------------------------------------------

// Each node's operator works on that node's disks, so that no one else cancels its drains.
Task<void> App::disk_operator() {
  Rng random = stream("disk operator", 0);
  while (world_.phase_ == Phase::faults) {
    co_await sleep_for(env_, pause(random, world_.in_time(world_.share(1s))));
    const metastore::ViewPtr view = node_.broker().view();
    const metastore::Member* self = view->members.find(node_.node_id());
    if (self == nullptr || !ready() || world_.phase_ != Phase::faults) continue;
    const bool draining = !self->draining_disks.empty();
    std::optional<metastore::Command> command;
    const char* mark = "disks: moved or retargeted";
    if (random.below(8) == 0) {
      const auto& disks = draining ? self->draining_disks : self->disks;
      command = metastore::SetDiskDraining{self->id, disks[random.below(disks.size())], !draining};
      mark = draining ? "disks: drain cancelled" : "disks: drain started";
    } else if (draining) {
      const auto report = co_await report_of(*this, self->id);
      if (report && world_.swap_drained_disk(index_, report.value())) co_return;
    } else if (auto move = draw_disk_move(random, *view, *self)) {
      move->now = env_.clock.wall_millis();
      command = std::move(*move);
    }
    if (!command) continue;
    const auto result = co_await node_.metastore().propose(std::move(*command));
    if (result && result.value().done()) world_.reach_.hit(mark);
  }
}

// Replaces the node's second disk with an empty one if the report calls it drained, and returns
// true in that case. The oracle is told of no loss, so it still requires every record.
bool World::swap_drained_disk(int node, const wire::DiskReports& report) {
  const auto disk = std::ranges::find(report.disks, kVolume, &wire::DiskReport::path);
  if (disk == report.disks.end() || !disk->drained || unmounted_) return false;
  // An unwritable disk keeps the copies that their new owners have confirmed.
  const bool must_be_empty = !disk_fault::is_unwritable(disk->fault);
  later(Nanos(0), [this, node, must_be_empty] {
    sim::SimFs& fs = machine(node).disk();
    if (machine(node).up()) machine(node).kill(sim::Machine::Kill::power_cut);
    for (const std::string& path : fs.all_paths()) {
      const bool kept = path.starts_with(kVolume) && path.find("/.deleted/") == path.npos;
      if (must_be_empty && kept && path.ends_with(seglog::kSegmentSuffix)) {
        return oracle_.violation(cat(host_of(node), " calls a disk drained that holds ", path));
      }
    }
    fs.cancel_cut();
    fs.clear_failures();
    // A segment that is removed in its place would count as expired.
    (void)fs.rename(cat(kVolume, "/topics"), cat(kVolume, "/swapped"));
    NARAD_ASSERT(remove_tree(fs, kVolume) && fs.sync_dir("/"));
    reach_.hit("disks: drained disk swapped");
  });
  return true;
}

// ---- faults ------------------------------------------------------------------------------------

// Waits for a move between two disks. Then the power fails at one of the machine's next disk calls,
// or one of the two disks fails or is full for a while.
void World::hit_disk_move(std::uint64_t number, int looks) {
  for (sim::Machine* host : present_) {
    if (!host->up() || !host->component<App>().started()) continue;
    node::Node& node = host->component<App>().node();
    const std::vector<wire::MoveReport> reports = node.move_reports();
    if (std::ranges::count(reports, node.node_id(), &wire::MoveReport::source) == 0) continue;
    const std::uint64_t call = number / 8 % 120;
    if (number % 8 < 4) {
      return apply(
          {0, "cut_at_call", host->id(), static_cast<std::int64_t>(2 * call + number % 2)});
    }
    const bool full = number % 2 == 0;
    const char* where = number % 8 < 6 ? "/volume/" : "/data/topics/";
    host->disk().fail_call(sim::FsCall::pwrite, 1 + call / 8, true, full ? kEnospc : kEio, where);
    reach_.hit(full ? "disks: full during a move" : "disks: failing during a move");
    return later(in_time(3s), [host] { host->disk().clear_failures(); });
  }
  if (looks > 0) later(5ms, [this, number, looks] { hit_disk_move(number, looks - 1); });
}

// ---- the end -----------------------------------------------------------------------------------

// Every drain that is still running must empty its disk, except for quarantined copies.
bool World::end_disk_drains() {
  if (plan_.scenario != kDisksScenario) return true;
  const auto unassigned = [&] {
    if (!moves_ended()) return false;
    metastore::DiskLoads loads = metastore::disk_loads(*ownership_.newest());
    bool empty = true;
    ownership_.newest()->members.for_each([&](const auto& member) {
      for (const std::string& disk : member->draining_disks) {
        empty = empty && loads[member->id][disk] == metastore::DiskLoad{};
      }
    });
    return empty;
  };
  if (!settle("the drains of disks", every(1s, unassigned)) || !end_moves()) return false;
  const metastore::ViewPtr state = ownership_.newest();
  state->members.for_each([&](const auto& member) {
    if (member->draining_disks.empty()) return;
    const auto ask = [&] {
      return call<wire::DiskReports>([&](App& app) { return report_of(app, member->id); });
    };
    auto report = ask();
    for (int attempt = 1; !report && attempt < kReportAttempts; ++attempt) report = ask();
    if (!report) return oracle_.violation(cat("no report on disks: ", report.error().text()));
    for (const wire::DiskReport& disk : report.value().disks) {
      if (!member->is_draining(disk.id) || disk.quarantined > 0) continue;
      if (disk.drained) {
        reach_.hit("disks: drained in the calm");
      } else {
        oracle_.violation(cat(disk.path, " of ", member->id, " is not drained: ", disk.staged,
                              " staged and ", disk.stale, " stale copies; ", disk.problem));
      }
    }
  });
  return true;
}

}  // namespace narad::simtest
