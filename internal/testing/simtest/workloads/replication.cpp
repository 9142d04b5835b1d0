// The scenario "replication": its plans, an operator who creates replicated topics, and the checks
// after the faults.
#include <algorithm>

#include "internal/core/model/operations/quarantine_reason.h"
#include "internal/storage/datadir/quarantine_note.h"
#include "internal/testing/simtest/checks/replica_watch.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/async/timeout.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr Nanos kHealingMax = 120s;  // after all faults

// A node that is being decommissioned keeps its Raft log and its ingress WAL.
std::vector<sim::FaultKind> replication_faults(bool loses_disks, bool rolls_back, bool shrinks) {
  std::vector<sim::FaultKind> kinds = {
      {"power_cut", 1, 0},       {"outage", 3, 5'000},        {"owner_outage", 3, 3'000},
      {"owner_power_cut", 2, 0}, {"follower_outage", 1, 900}, {"ingress_outage", 1, 5'000},
      {"cut_at_call", 3, 120},   {"blackout", 1, 0},          {"clean_restart", 1, 0},
      {"eio_write", 1, 20},      {"eio_sync", 2, 20},         {"eio_read", 1, 20},
      {"disk_fails", 2, 3'000},  {"disk_full", 1, 20'000},    {"slow_disk", 1, 2'000},
      {"isolate", 1, 4'000},     {"owner_isolate", 2, 4'000}, {"split", 1, 4'000},
      {"one_way", 2, 4'000},     {"owner_one_way", 2, 4'000}, {"owner_deaf", 1, 4'000},
      {"resets", 2, 3},          {"slow_link", 1, 4'000},     {"owner_pause", 2, 4'000},
      {"pause", 1, 4'000},       {"suspend", 1, 4'000},       {"lose_replies", 3, 3'000},
      {"no_calls_in", 1, 6'000}, {"no_calls_out", 1, 6'000},  {"small_packets", 2, 6'000},
      {"link_small", 1, 6'000}};
  if (loses_disks && !shrinks)
    kinds.insert(kinds.end(), {{"ingress_empty_disk", 4, 0}, {"owner_empty_disk", 2, 0}});
  if (loses_disks)
    kinds.insert(
        kinds.end(),
        {{"remove_log", 2, 999}, {"rot_replica", 4, 999'999}, {"rot_consumers", 2, 999'999}});
  if (shrinks) kinds.insert(kinds.end(), {{"decommission", 20, 0}, {"cancel_decommission", 3, 0}});
  if (rolls_back) kinds.push_back({"roll_back", 10, 3'000});
  return kinds;
}

sim::Plan draw_replication_plan(std::uint64_t seed, bool moves) {
  constexpr std::int64_t kSeconds = 12;
  Rng random(sim::derive(seed, "replication"));
  const std::uint64_t nodes = random.below(2) == 0 ? 3 : random.range(4, 5);
  const std::uint64_t factor =
      random.below(2) == 0 ? 3 : random.range(2, std::min<std::uint64_t>(nodes, 4));
  std::uint64_t min_in_sync = random.below(2) == 0 ? 2 : random.range(1, factor);
  Rng changes(sim::derive(seed, "replica moves"));
  if (moves && changes.below(3) == 0) min_in_sync = 1;  // so that the factor can fall to 1
  const bool shrinks = moves && nodes > std::max<std::uint64_t>(factor, 3) && changes.below(2) == 0;
  const bool rolls_back = min_in_sync > 1 && random.below(2) == 0 && !shrinks;
  sim::PlanShape shape;
  shape.scenario = kReplicationScenario;
  for (std::uint64_t i = 0; i < nodes; ++i) shape.nodes.push_back(static_cast<int>(i));
  shape.duration_ms = (kSeconds - 1) * 1000;
  shape.faults_max = 10;
  shape.kinds = replication_faults(min_in_sync > 1, rolls_back, shrinks);
  sim::Plan plan = sim::draw_plan(shape, seed);
  plan.options["nodes"] = static_cast<std::int64_t>(nodes);
  plan.options["factor"] = static_cast<std::int64_t>(factor);
  plan.options["min_in_sync"] = static_cast<std::int64_t>(min_in_sync);
  plan.options["dead_marks"] = rolls_back && changes.below(3) == 0 ? 0 : 1;
  plan.options["seconds"] = kSeconds;
  plan.options["founded"] = 1;
  if (random.below(4) == 0) plan.options["snapshot_entries"] = 20;
  if (random.below(4) != 0) plan.options["last_stop"] = 0;
  if (!moves) return plan;
  plan.options["replica_moves"] = 1;
  plan.options["factor_max"] =
      static_cast<std::int64_t>(std::min<std::uint64_t>(nodes - (shrinks ? 1 : 0), 4));
  if (changes.below(2) == 0)
    plan.options["plan_slots"] = static_cast<std::int64_t>(changes.range(1, 3));
  if (changes.below(2) == 0) plan.options["volume"] = 1;
  if (changes.below(3) == 0) plan.options["zones"] = static_cast<std::int64_t>(changes.range(2, 3));
  if (min_in_sync == 1 && changes.below(2) == 0) plan.options["one_copy_first"] = 1;
  return plan;
}

}  // namespace

sim::Plan replication_plan_of(std::uint64_t seed) {
  return draw_replication_plan(seed, sim::derive(seed, "with moves") % 2 == 0);
}

sim::Plan replica_moves_plan_of(std::uint64_t seed) { return draw_replication_plan(seed, true); }

// ---- the operator ------------------------------------------------------------------------------

// Creates the topics. It keeps growing and deleting "clicks", whose partitions therefore have their
// first use under faults.
Task<void> App::replication_operator() {
  Rng random = stream("replication operator", 0);
  api::Broker& broker = node_.broker();
  while (world_.phase_ == Phase::faults) {
    bool complete = true;
    for (const std::string name : kReplicationTopics) {
      if (broker.view()->topics.find(name) != nullptr) continue;
      complete = false;
      metastore::TopicSpec spec;
      spec.name = name;
      spec.partitions = name == "orders" ? 2 : 1;
      if (name == "short") spec.retention_ms = world_.short_retention() / 1ms;
      spec.visibility_timeout_ms = 1'500;
      spec.max_in_flight_per_partition = 200;
      spec.max_acked_ahead_per_partition = 200;
      spec.replication_factor =
          world_.plan_.option("one_copy_first", 0) != 0 ? 1 : world_.knobs_.replication_factor;
      spec.min_in_sync = world_.knobs_.min_in_sync;
      spec.fair = world_.plan_.option("fair", 0) != 0;
      spec.max_in_flight_per_key = world_.plan_.option("key_leases", 0);
      if (name != "feed") {
        (void)co_await broker.create_topic(std::move(spec));
        continue;
      }
      metastore::ChildSpec child{std::move(spec), {"orders"}};
      child.link.from = metastore::CopyFrom::earliest;
      (void)co_await broker.create_child(std::move(child));
    }
    co_await sleep_for(env_, complete ? pause(random, 6s) : Nanos(100ms));
    const auto clicks = broker.view()->topics.get("clicks");
    if (!complete || clicks == nullptr || world_.phase_ != Phase::faults) continue;
    if (random.below(3) == 0) {
      world_.oracle_.topic_deleted("clicks", clicks->topic.incarnation);
      const auto deleted = co_await broker.delete_topic("clicks");
      if (deleted) world_.reach_.hit("topic deleted");
    } else if (clicks->topic.partitions < 3) {
      metastore::TopicPatch patch;
      patch.partitions = clicks->topic.partitions + 1;
      (void)co_await broker.alter_topic("clicks", std::move(patch));
    }
  }
}

// ---- the checks --------------------------------------------------------------------------------

void World::watch_replicas() {
  std::vector<sim::Machine*> all;
  for (const auto& machine : machines_) all.push_back(machine.get());
  replicas_ = std::make_shared<ReplicaWatch>(oracle_, reach_, std::move(all));
  sim_.set_step_observer([this](sim::NodeId node) {
    if (node >= knobs_.nodes) return;  // the object store
    sim::Machine& stepped = machine(node);
    if (!stepped.up() || !stepped.component<App>().may_commit()) return;
    node::Node& running = stepped.component<App>().node();
    if (stepped.component<App>().started() &&
        running.broker().view() != shown_[static_cast<std::size_t>(node)])
      look();
    // The in-sync sets still change while all nodes stop.
    if (stepped.component<App>().stopping()) replicas_->shown(running.broker().view());
    const auto is_stopping = [](const auto& m) {
      return m->up() && m->template component<App>().stopping();
    };
    replicas_->stepped(stepped, running.partitions(), std::ranges::none_of(machines_, is_stopping));
  });
  later(100ms, [this] { watch_healing(); });
}

// No run of this scenario loses a record, so only a disk that was damaged may need an operator.
void World::check_quarantines() {
  for (sim::Machine* machine : present_) {
    if (damaged_.contains(machine->id())) continue;
    for (const std::string& path : machine->disk().all_paths()) {
      if (!path.ends_with(cat('/', datadir::kQuarantineNoteName))) continue;
      const Bytes note = machine->disk().seen_bytes(path).value_or(Bytes());
      // A staged copy is kept if its source, the only other copy, is dead when the move ends.
      if (path.find("/.moves/") != path.npos) continue;
      const std::optional<QuarantineReason> reason = reason_in_note(as_chars(note));
      // A move of one copy leaves behind the bytes of a commit that a power cut has torn.
      if (plan_.option("one_copy_first", 0) != 0 && reason == QuarantineReason::cut_by_recovery)
        continue;
      if (!damaged_.empty() && reason == QuarantineReason::damaged_at_owner) continue;
      oracle_.violation(cat(machine->host(), " keeps ", parent_path(path),
                            ", although nothing was lost: ", as_chars(note)));
    }
  }
}

// Without an operator, every accepted message must be committed and copied, and every replica must
// be whole again.
bool World::await_replicas() {
  if (replicas_ == nullptr) return true;
  if (!settle("start", [&] { return each_node([](App&) { return true; }); })) return false;
  if (!end_plans()) return false;
  std::string why;
  const auto healed = [&] {
    look();
    why = replicas_->why_uncommitted();
    if (why.empty()) why = replicas_->why_uncopied();
    if (why.empty()) why = replicas_->why_out_of_sync();
    if (why.empty()) why = replicas_->why_not_swept();
    if (why.empty() && knobs_.config.replication.return_after != Nanos(0))
      why = replicas_->why_not_returned();
    return why.empty();
  };
  // After an operator's abort, the leader leaves a partition alone for a while.
  if (sim_.run_until(every(250ms, healed), kHealingMax + 10 * knobs_.config.timing.dead_after)) {
    replicas_->healed();
    check_quarantines();
    if (!fsck_) return true;
    fsck_->recovered();
    for (const auto& [path, at] : replicas_->lasting_rot()) fsck_->stays_damaged(path);
    return true;
  }
  replicas_->check_all();
  oracle_.violation(cat("after the faults, ", why, describe_nodes()));
  return false;
}

}  // namespace narad::simtest
