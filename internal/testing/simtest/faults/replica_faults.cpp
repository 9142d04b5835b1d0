// The faults of the scenario "replication": disks that are emptied, rolled back or damaged within
// the promise of min_in_sync, faults that are aimed at a commit, and proposals without a reply.
#include <algorithm>

#include "internal/storage/delivery/journal/lease_format.h"
#include "internal/storage/fanout_cursors/cursor_file.h"
#include "internal/testing/simtest/checks/replica_watch.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/faults/padding.h"
#include "internal/testing/simtest/faults/passing.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr Nanos kAimInterval = 2ms;
constexpr int kAimLooks = 300;
constexpr Nanos kHealPollInterval = 100ms;
constexpr std::string_view kRaftDirectory = "/data/metastore";

// The metastore as owners see it. While replies are lost, the outcome of a proposal is unknown, and
// the entry applies at once, later or never. It also plants the bugs in the in-sync set.
class UnreliableProposer final : public PassingProposer {
 public:
  UnreliableProposer(metastore::Proposer& inner, App& app, Rng random, Defect defect,
                     std::function<bool()> loses_replies)
      : PassingProposer(inner),
        app_(app),
        random_(random),
        defect_(defect),
        loses_replies_(std::move(loses_replies)) {}

  Task<Result<metastore::CommandResult>> propose(metastore::Command command) override {
    if (auto* entry = std::get_if<metastore::ChangeReplicas>(&command)) {
      for (metastore::ReplicaChange& change : entry->changes) plant_in(change);
    }
    if (!loses_replies_()) co_return co_await inner_.propose(std::move(command));
    if (const std::uint64_t dice = random_.below(4); dice != 0) {
      const auto delay_ms = static_cast<std::int64_t>(dice == 1 ? 0 : random_.below(1'500));
      app_.propose_after(std::chrono::milliseconds(delay_ms), std::move(command));
    }
    co_return Error(Errc::unknown_outcome, "the leader's reply was lost");
  }

 private:
  void plant_in(metastore::ReplicaChange& change) const {
    const Assignment* row = view()->assignment(change.name, change.partition);
    if (row == nullptr || change.in_sync.size() <= row->in_sync.size()) return;
    if (defect_ == Defect::admitted_unchecked) change.in_sync = change.replicas;
    if (defect_ == Defect::never_admitted) change.version = RaftIndex(0);
  }

  App& app_;
  Rng random_;
  const Defect defect_;
  const std::function<bool()> loses_replies_;
};

bool is_running(sim::Machine& machine) {
  return machine.up() && !machine.paused() && machine.component<App>().ready();
}

// Edits the disk of a machine, and cancels the failures that faults have armed.
void edit_disk(sim::SimFs& disk, const std::function<void()>& edit) {
  const sim::FsFaults faults = std::exchange(disk.faults, {});
  disk.cancel_cut();
  disk.clear_failures();
  edit();
  disk.faults = faults;
}

// Makes the disk durably hold the files of `earlier`. The directory `kept` stays as it is now.
void restore_disk(sim::SimFs& disk, const sim::SimFs& earlier, std::string_view kept = {}) {
  const auto now = image_of(disk);
  const auto copy = [&](const sim::SimFs& from, bool kept_paths) {
    for (const std::string& path : from.all_paths()) {
      if ((!kept.empty() && path.starts_with(kept)) != kept_paths) continue;
      NARAD_ASSERT(path.back() == '/' ? make_directories(disk, path.substr(0, path.size() - 1))
                                      : replace_file(disk, path, *from.seen_bytes(path)));
    }
  };
  disk.wipe();
  edit_disk(disk, [&] {
    copy(earlier, false);
    copy(*now, true);
  });
}

void remove_durably(sim::SimFs& disk, const std::string& directory) {
  edit_disk(disk, [&] {
    if (!disk.stat(directory)) return;
    NARAD_ASSERT(remove_tree(disk, directory));
    NARAD_ASSERT(disk.sync_dir(parent_path(directory)));
  });
}

// Cuts a lease journal after one of its entries, so that it looks intact. Returns false if it has
// fewer than two.
bool cut_between_entries(sim::SimFs& disk, const std::string& path, std::uint64_t dice) {
  const std::vector<std::size_t> ends = lease_entry_ends(disk.seen_bytes(path).value_or(Bytes()));
  if (ends.size() < 2) return false;
  bool cut = false;
  edit_disk(disk, [&] {
    const auto opened = disk.open(path, OpenMode::read_write);
    cut = opened && opened.value()->truncate(ends[dice % (ends.size() - 1)]) &&
          opened.value()->sync();
  });
  return cut;
}

}  // namespace

std::unique_ptr<metastore::Proposer> App::as_replicas_see(metastore::Proposer& inner) {
  return std::make_unique<UnreliableProposer>(
      inner, *this, stream("lost replies", 0), world_.defect_, [&world = world_] {
        const bool lost =
            world.phase_ == Phase::faults && world.sim_.now() < world.replies_lost_until_;
        if (lost) world.reach_.hit("replicas: reply lost");
        return lost;
      });
}

void App::propose_after(Nanos delay, metastore::Command command) {
  struct Late {
    static Task<void> run(App& app, Nanos delay, metastore::Command command) {
      co_await sleep_for(app.env_, delay);
      (void)co_await app.node_.metastore().propose(std::move(command));
    }
  };
  if (!stopping_) clients_.spawn("late proposal", Late::run(*this, delay, std::move(command)));
}

bool World::apply_to_replicas(const sim::Fault& fault) {
  const int node = fault.node % knobs_.nodes;
  const auto number = static_cast<std::uint64_t>(fault.number);
  const Nanos length = std::chrono::milliseconds(fault.number);
  const std::size_t underscore = fault.kind.find('_');
  const std::string target = fault.kind.substr(0, underscore);
  if (target == "owner" || target == "follower" || target == "ingress") {
    aim(target, {fault.at_ms, fault.kind.substr(underscore + 1), node, fault.number}, kAimLooks);
  } else if (fault.kind == "outage") {
    down_until_[static_cast<std::size_t>(node)] = sim_.now() + length;
    machine(node).kill(number % 2 == 0 ? sim::Machine::Kill::power_cut
                                       : sim::Machine::Kill::process_exit);
  } else if (fault.kind == "blackout") {
    for (const auto& machine : machines_) machine->kill(sim::Machine::Kill::power_cut);
  } else if (fault.kind == "lose_replies") {
    replies_lost_until_ = sim_.now() + length;
    // The owners then have a follower to drop and to admit.
    for (int other = 0; other < knobs_.nodes; ++other) net_.reset_connections(node, other);
  } else if (fault.kind == "disk_fails") {
    sim::SimFs& disk = machine(node).disk();
    disk.fail_call(number % 2 == 0 ? sim::FsCall::pwrite : sim::FsCall::sync, 1, true, 5,
                   "/topics/");
    later(length, [&disk] { disk.clear_failures(); });
  } else if (fault.kind == "empty_disk") {
    within_promise(node, true, [this, node] { empty_disk(node); });
  } else if (fault.kind == "remove_log") {
    within_promise(node, false, [this, node, number] { remove_log(node, number); });
  } else if (fault.kind == "rot_replica") {
    within_promise(node, false, [this, node, number] { rot_replica(node, number); });
  } else if (fault.kind == "rot_consumers") {
    within_promise(node, false, [this, node, number] { rot_consumers(node, number); });
  } else if (apply_partial(fault.kind, node, (node + 1) % knobs_.nodes)) {
    later(length, [this] { net_.lift_filters(); });
  } else if (fault.kind == "roll_back") {
    roll_back_later(node, length, number % 3 == 0);
  } else {
    return apply_lasting(fault);
  }
  return true;
}

// A message passes each stage within milliseconds. The fault waits for a node that has the role for
// a message in flight. If none comes, it hits the node that it names.
void World::aim(const std::string& role, sim::Fault fault, int looks) {
  std::optional<int> victim;
  for (int i = 0; i < knobs_.nodes && !victim; ++i) {
    sim::Machine& candidate = machine((fault.node + i) % knobs_.nodes);
    if (!is_running(candidate)) continue;
    node::Node& node = candidate.component<App>().node();
    const auto waits = [](const auto& open) { return open->log->view()->hwm > open->log->hwm(); };
    if (role == "ingress" ? node.undispatched().value_or(0) > 0
        : role == "owner" ? std::ranges::any_of(node.partitions().open_now(), waits)
                          : std::ranges::any_of(node.partitions().followed_now(), waits)) {
      victim = candidate.id();
    }
  }
  if (!victim && looks > 0) {
    return later(kAimInterval, [this, role, fault, looks] { aim(role, fault, looks - 1); });
  }
  if (victim) reach_.hit(cat("replicas: fault aimed at the ", role));
  fault.node = victim.value_or(fault.node);
  apply(fault);
}

// ---- lost disks --------------------------------------------------------------------------------

// Calls `lose` as soon as the node's disk may be lost. At most min_in_sync - 1 disks are lost until
// the cluster has healed. If the Raft log is lost too, a majority of the voters must remain.
void World::within_promise(int node, bool with_raft_log, std::function<void()> lose) {
  const auto others = [node](const std::set<int>& lost) { return lost.size() - lost.count(node); };
  const bool raft_allows =
      others(raft_logs_lost_) < static_cast<std::size_t>(knobs_.nodes - 1) / 2 && had_all_voters_;
  if (others(replicas_->excused()) + 1 < knobs_.min_in_sync && !off_.contains(node) &&
      (raft_allows || !with_raft_log)) {
    return lose();
  }
  later(kHealPollInterval, [this, node, with_raft_log, lose = std::move(lose)] {
    within_promise(node, with_raft_log, lose);
  });
}

void World::note_disk_lost(int node, const char* how) {
  look();
  reach_.hit(cat("replicas: ", how));
  if (!damaged_.empty() && replicas_->excused().empty()) reach_.hit("replicas: lost after healing");
  replicas_->excuse(node);
  if (replicas_->excused().size() > 1) reach_.hit("replicas: two disks lost at once");
  damaged_.insert(node);
  // The disk also had acks.
  each_log(ownership_.newest().get(), [&](const LogName& log, const Topic&, const Assignment&) {
    if (owner_of(log) == node) oracle_.moved(log, Nanos(0), -1);
  });
  if (fsck_) fsck_->replica_lost();
}

void World::watch_healing() {
  look();
  const auto is_voter = [](App& app) {
    return !app.machine().paused() && app.raft_status().standing == raft::Standing::voter;
  };
  const bool wounded = !replicas_->excused().empty();
  if ((wounded || !had_all_voters_) && each_node(is_voter)) {
    had_all_voters_ = true;
    if (replicas_->why_uncommitted().empty() && replicas_->why_out_of_sync().empty()) {
      replicas_->healed();
      raft_logs_lost_.clear();
    }
  }
  later(kHealPollInterval, [this] { watch_healing(); });
}

void World::empty_disk(int node) {
  machine(node).kill(sim::Machine::Kill::power_cut);
  note_disk_lost(node, "disk emptied");
  raft_logs_lost_.insert(node);
  const auto pending = pending_records(*image_of(machine(node).disk()));
  if (pending && !pending.value().empty()) reach_.hit("replicas: undispatched records lost");
  machine(node).disk().wipe();
  if (defect_ != Defect::mirrors_emptied) return;
  for (const auto& other : machines_) {
    other->kill(sim::Machine::Kill::power_cut);
    remove_durably(other->disk(), "/data/mirror");
  }
}

void World::remove_log(int node, std::uint64_t number) {
  const std::vector<ReplicaWatch::Range> frames = replicas_->committed_on(node);
  if (frames.empty()) return;
  machine(node).kill(sim::Machine::Kill::power_cut);
  note_disk_lost(node, "log removed");
  remove_durably(machine(node).disk(), parent_path(frames[number % frames.size()].path));
}

void World::rot_replica(int node, std::uint64_t number) {
  const std::vector<ReplicaWatch::Range> frames = replicas_->committed_on(node);
  if (frames.empty()) return;
  const ReplicaWatch::Range& frame = frames[number % frames.size()];
  const std::uint64_t at = frame.at + number / 8 % frame.bytes;
  if (!machine(node).disk().corrupt(frame.path, at, std::byte{1} << (number % 8))) return;
  sim_.note(sim::kWorld, cat("rot at byte ", at, " of ", host_of(node), ":", frame.path));
  note_disk_lost(node, "frame rotted");
  replicas_->rotted(node, frame.path, frame.at);
  if (fsck_) fsck_->replica_rotted(parent_path(frame.path));
}

// One bit flips in each file with acks, delivery counts, leases or a fan-out cursor. A lease
// journal may lose its last entries instead.
void World::rot_consumers(int node, std::uint64_t number) {
  sim::SimFs& disk = machine(node).disk();
  for (const std::string& path : disk.all_paths()) {
    const std::string_view name = std::string_view(path).substr(path.rfind('/') + 1);
    if (!name.starts_with("consumer.") && !fanout::is_cursor_file_name(name)) continue;
    const std::size_t size = disk.seen_bytes(path).value_or(Bytes()).size();
    const bool is_journal = name == delivery::kLeasesFileName;
    if (is_journal && number % 3 == 0 && cut_between_entries(disk, path, number / 3)) {
      reach_.hit("replicas: lease journal cut");
    } else if (size == 0 || !disk.corrupt(path, number / 8 % size, std::byte{1} << (number % 8))) {
      continue;
    }
    // Damage to the snapshot also makes the journal useless.
    if (fsck_) fsck_->stays_damaged(path.substr(0, path.rfind('.') + 1).substr(path.find('/', 1)));
  }
  consumers_rotted_.insert(node);
  note_disk_lost(node, "consumer state rotted");
}

// Takes a snapshot of the disk now, and restores it after `age`.
void World::roll_back_later(int node, Nanos age, bool with_raft_log) {
  if (!is_running(machine(node))) return;
  const std::shared_ptr<const sim::SimFs> earlier = image_of(machine(node).disk());
  const auto restore = [this, node, earlier, with_raft_log] {
    sim::SimFs& disk = machine(node).disk();
    if (disk.seen_bytes("/data/disk.id") != earlier->seen_bytes("/data/disk.id")) return;
    if (defect_ == Defect::all_rolled_back) return roll_back_all(*earlier);
    if (with_raft_log && !machine(node).up()) return;  // it is about to boot
    if (with_raft_log) off_.insert(node);
    machine(node).kill(sim::Machine::Kill::power_cut);
    note_disk_lost(node, with_raft_log ? "disk rolled back" : "all but the Raft log rolled back");
    restore_disk(disk, *earlier, with_raft_log ? "" : kRaftDirectory);
    if (!with_raft_log) return;
    raft_logs_lost_.insert(node);
    rejoin_when_safe(node, 0);
  };
  later(age,
        [this, node, with_raft_log, restore] { within_promise(node, with_raft_log, restore); });
}

// Raft tolerates no voter that forgets an entry or a vote on which a majority depends. So the node
// returns only when all others have followed one leader to the end of its log. If they do not, it
// returns with an empty disk.
void World::rejoin_when_safe(int node, int looks) {
  constexpr int kLooksMax = 60;
  sim_.after(3 * kHealPollInterval, sim::kWorld, "rejoin", [this, node, looks](bool) {
    std::optional<raftnode::Status> first;
    bool agreed = true;
    for (const auto& other : machines_) {
      if (other->id() == node || off_.contains(other->id())) continue;
      agreed = agreed && is_running(*other);
      if (!agreed) break;
      const raftnode::Status status = other->component<App>().raft_status();
      if (!first) first = status;
      agreed = status.term == first->term && status.commit == first->last &&
               !status.leader_node.empty() && !off_.contains(node_of(status.leader_node));
    }
    if (!agreed && looks < kLooksMax) return rejoin_when_safe(node, looks + 1);
    if (!agreed) machine(node).disk().wipe();
    switch_on(node);
    reset_metastore_if_stopped(node);
  });
}

// A leader that remembers more acknowledged entries than the node has makes it stop its metadata
// replica. The operator then does what the error says.
void World::reset_metastore_if_stopped(int node) {
  sim_.after(3 * kHealPollInterval, sim::kWorld, "operator", [this, node](bool) {
    sim::Machine& restored = machine(node);
    if (restored.up() && !restored.paused() && restored.component<App>().started()) {
      if (restored.component<App>().node().metastore().caught_up()) return;
      const std::optional<Error> fault = restored.component<App>().raft_status().fault;
      if (fault && fault->text().find("move metastore/ out") != std::string::npos) {
        reach_.hit("replicas: metastore of a restored node reset");
        restored.kill(sim::Machine::Kill::power_cut);
        return remove_durably(restored.disk(), std::string(kRaftDirectory));
      }
    }
    reset_metastore_if_stopped(node);
  });
}

// For a planted violation: every node gets the same earlier logs, which the promise does not cover.
void World::roll_back_all(const sim::SimFs& earlier) {
  for (const auto& machine : machines_) {
    machine->kill(sim::Machine::Kill::power_cut);
    note_disk_lost(machine->id(), "all disks rolled back");
    remove_durably(machine->disk(), "/data/topics");
    for (const std::string& path : earlier.all_paths()) {
      if (!path.starts_with("/data/topics/") || path.back() == '/') continue;
      edit_disk(machine->disk(), [&] {
        NARAD_ASSERT(make_directories(machine->disk(), parent_path(path)));
        NARAD_ASSERT(replace_file(machine->disk(), path, *earlier.seen_bytes(path)));
      });
    }
  }
}

}  // namespace narad::simtest
