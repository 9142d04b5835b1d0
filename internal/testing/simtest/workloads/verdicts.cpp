// The scenario "verdicts": a node is away with a copy of a partition, while the owner goes on and
// frees the copy's offsets. Each fault of the plan is one such episode. The functions of an episode
// advance the simulation themselves, so each reads as a sequence of steps.
#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include "internal/operations/interface/replicas.h"
#include "internal/testing/simtest/checks/verdict_check.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/world/light_world.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/stand_in.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr const char* kJudgedTopic = "jobs";
constexpr const char* kOwnedDirectory = "/data/topics/jobs/p00000";
constexpr Nanos kVerdictStep = 200ms, kVerdictPatience = 3min;
constexpr std::uint64_t kSlowMoveRate = 6 << 10;
constexpr auto kStragglerDelay = 60s;

// The bits of a fault's number.
struct Episode {
  explicit Episode(std::int64_t bits)
      : isolates((bits & 1) != 0),
        restores((bits & 2) != 0),
        restarts((bits & 4) != 0),
        keeps_copies((bits & 24) == 24),
        loses((bits & 96) == 96),
        cannot_mark(restarts) {}
  bool isolates;      // the node that is away keeps running
  bool restores;      // meanwhile, the other copies go back to an earlier state
  bool restarts;      // or else the owner only restarts
  bool keeps_copies;  // the operator leaves the quarantine as it is until a later episode
  bool loses;         // an owner with one copy loses its oldest segment, if it is not restored
  bool cannot_mark;   // and can create no mark of freeing until the episode ends
};

class VerdictWorld final : public LightWorld {
 public:
  using LightWorld::LightWorld;
  RunResult run();

 private:
  void configure(node::NodeOptions& options, sim::Machine& machine) override;
  void change_settings(Config& config) override;
  Task<void> serve(LightNode& at, sim::Machine& machine) override;
  Task<void> send(LightNode& at, std::vector<std::string> payloads);
  Task<void> work(LightNode& at);
  void step();
  bool wait_for(const char* what, const std::function<bool()>& done);
  void wait_between(Nanos least, Nanos most);
  // Repeats the command, through a random node each time, until it succeeds.
  template <class T>
  std::optional<T> command(const char* what, const std::function<Task<Result<T>>(node::Node&)>& f);
  LightNode* any_node();
  const Assignment& row();
  sim::Machine& machine_of(const std::string& host);
  sim::Machine& owner() { return machine_of(row().owner_node); }
  sim::Machine& spare_node();

  void run_episode(const sim::Fault& fault);
  void move_to(const std::string& to, std::uint64_t rate);
  bool stage_a_copy(sim::Machine& target);
  void abort_move();
  void promote_staged();
  void promote_replica(sim::Machine& follower);
  void replace_replica(const sim::Machine& leaver);
  bool goes_on_without(const sim::Machine& leaver);
  void take_away(sim::Machine& machine, bool isolates);
  void restore(const std::vector<std::unique_ptr<sim::SimFs>>& images);
  void lose_oldest_segment();
  void note_destroyed(const std::set<std::size_t>& before);
  void free_past_the_copies();
  void bring_all_back();
  void run_damage_episode(const sim::Fault& fault);
  void damage_stand_ins(sim::SimFs& disk);

  std::vector<CopyImage> all_copies() const;
  std::set<std::size_t> messages_on_disks(bool known_committed = false);
  std::vector<CopyImage> quarantined() const;
  bool has_leftovers();
  void drain();
  void check_images();
  void salvage_copy(const CopyImage& copy, bool provable);

  const TopicPartition id_{kJudgedTopic, PartitionId(0)};
  sim::Rng random_ = sim_.stream("verdicts");
  VerdictOracle oracle_;
  metastore::ViewPtr newest_;
  bool sends_ = false, works_ = true;
  std::optional<std::size_t> straggler_;  // the message that workers postpone
  std::set<sim::NodeId> away_;
  std::vector<CopyImage> images_;
};

void VerdictWorld::configure(node::NodeOptions& options, sim::Machine& machine) {
  options.log.segment_bytes = 4 << 10;
  options.on_freeing = [this, &machine](const TopicPartition&, Offset below) {
    if (&machine != &owner()) return;  // it has been replaced
    const auto image = image_of(machine.disk());
    VerdictOracle::Records stand_ins;
    for (const salvage::Record& record : records_in(*image, kOwnedDirectory)) {
      if (record.stand_in && !record.detached)
        stand_ins[record.stand_in->own] = message_number(record.payload);
    }
    oracle_.freeing(log_in(*image, kOwnedDirectory), below, stand_ins);
  };
}

void VerdictWorld::change_settings(Config& config) {
  config.timing.heartbeat = 1s;
  config.timing.dead_after = 6s;
}

Task<void> VerdictWorld::serve(LightNode& at, sim::Machine&) {
  const Result<void> started = co_await at.node.start();
  if (!started) oracle_.fail(started.error().text());
  at.started = started.has_value();
}

// ---- clients and time --------------------------------------------------------------------------

Task<void> VerdictWorld::send(LightNode& at, std::vector<std::string> payloads) {
  std::vector<MessagePtr> messages;
  messages.reserve(payloads.size());
  for (const std::string& payload : payloads) {
    messages.push_back(std::make_shared<const Message>(Message{
        row().incarnation, id_.topic, id_.partition, "", at.node.clock().wall_millis(), payload}));
  }
  if (!co_await at.node.broker().produce_batch(std::move(messages))) co_return;
  for (const std::string& payload : payloads) oracle_.accepted(message_number(payload));
}

Task<void> VerdictWorld::work(LightNode& at) {
  const Incarnation incarnation = row().incarnation;
  api::ConsumeRequest request{id_.topic, incarnation, {}, 100};
  const auto got = co_await at.node.broker().consume(std::move(request));
  if (!got || got.value().empty()) co_return;
  std::vector<ReceiptHandle> handles;
  for (const api::LeasedMessage& job : got.value()) {
    const std::size_t number = message_number(job.record.payload);
    if (number == straggler_) {
      const Settlement postponed(SettleMode::nack, kStragglerDelay);
      (void)co_await at.node.broker().settle(id_.topic, incarnation, job.handle, postponed);
      continue;
    }
    oracle_.settling(number);
    handles.push_back(job.handle);
  }
  if (handles.empty()) co_return;
  // A job whose ack fails comes again.
  (void)co_await at.node.broker().settle_batch(id_.topic, incarnation, handles, SettleMode::ack);
}

// Producers also reach a node that is isolated.
void VerdictWorld::step() {
  LightNode* at = serving(*machines_[random_.below(machines_.size())]);
  if (sends_ && at != nullptr) {
    std::vector<std::string> payloads(1 + random_.below(5));
    for (std::string& payload : payloads) payload = cat(oracle_.sending(), std::string(200, ' '));
    at->clients.spawn("send", send(*at, std::move(payloads)));
  }
  at = works_ && newest_ ? any_node() : nullptr;
  if (at != nullptr) at->clients.spawn("work", work(*at));
  sim_.run_for(kVerdictStep);
}

bool VerdictWorld::wait_for(const char* what, const std::function<bool()>& done) {
  for (const Nanos end = sim_.now() + kVerdictPatience; oracle_.violation().empty(); step()) {
    if (done()) return true;
    if (sim_.now() > end) oracle_.fail(cat("the operator waits in vain for ", what));
  }
  return false;
}

void VerdictWorld::wait_between(Nanos least, Nanos most) {
  const auto spread = static_cast<std::uint64_t>((most - least) / kVerdictStep);
  const Nanos end = sim_.now() + least + kVerdictStep * random_.below(spread + 1);
  wait_for("time", [&] { return sim_.now() >= end; });
}

template <class T>
std::optional<T> VerdictWorld::command(const char* what,
                                       const std::function<Task<Result<T>>(node::Node&)>& f) {
  const auto result = std::make_shared<std::optional<Result<T>>>();
  const auto store = [](Task<Result<T>> task, auto out) -> Task<void> {
    out->emplace(co_await std::move(task));
  };
  const bool succeeded = wait_for(what, [&] {
    result->reset();
    LightNode* at = any_node();
    if (at == nullptr) return false;
    at->clients.spawn("command", store(f(at->node), result));
    sim_.run_until([&] { return result->has_value(); }, 1min);
    return result->has_value() && (*result)->has_value();
  });
  if (!succeeded) return std::nullopt;
  return std::move(**result).value();
}

LightNode* VerdictWorld::any_node() {
  sim::Machine& machine = *machines_[random_.below(machines_.size())];
  return away_.contains(machine.id()) ? nullptr : serving(machine);
}

// Returns the assignment in the newest state that any node has applied.
const Assignment& VerdictWorld::row() {
  for (const auto& machine : machines_) {
    if (!machine->up() || !machine->component<LightNode>().started) continue;
    metastore::ViewPtr view = machine->component<LightNode>().node.broker().view();
    if (!newest_ || view->applied > newest_->applied) newest_ = std::move(view);
  }
  return *newest_->assignment(id_.topic, id_.partition);
}

sim::Machine& VerdictWorld::machine_of(const std::string& host) {
  return **std::ranges::find(machines_, host, [](const auto& machine) { return machine->host(); });
}

sim::Machine& VerdictWorld::spare_node() {
  for (;;) {
    sim::Machine& machine = *machines_[random_.below(machines_.size())];
    if (row().disk_on(machine.host()) == nullptr) return machine;
  }
}

// ---- episodes ----------------------------------------------------------------------------------

void VerdictWorld::move_to(const std::string& to, std::uint64_t rate) {
  const metastore::MoveRequest request{id_, to, {}, rate};
  wait_for("a move to begin", [&] {
    const auto answer = command<metastore::StartAnswer>(
        "a response to a move", [&](node::Node& node) { return node.admin().start_move(request); });
    return !answer || answer->outcome != metastore::StartOutcome::refused;
  });
}

// Returns false if the move has ended too soon.
bool VerdictWorld::stage_a_copy(sim::Machine& target) {
  move_to(target.host(), kSlowMoveRate);
  wait_between(1s, 4s);
  return row().moving();
}

void VerdictWorld::abort_move() {
  command<metastore::AbortAnswer>("an abort", [&](node::Node& node) {
    return node.admin().abort_move({id_, {}}, cat(metastore::kAbortedBy, "an operator"));
  });
}

void VerdictWorld::promote_staged() {
  oracle_.offsets_reused();
  const std::string source = row().owner_node;
  wait_for("a promotion", [&] {
    const auto answer = command<wire::Promotion>("a response to a promotion", [&](node::Node& at) {
      return at.admin().promote_move({id_, true, "simulation"});
    });
    return row().owner_node != source || (answer && answer->rule == "nothing_staged");
  });
}

// The follower falls behind, and then takes over from all the others.
void VerdictWorld::promote_replica(sim::Machine& follower) {
  take_away(follower, false);
  wait_between(4s, 8s);
  for (const PartitionReplica& replica : std::vector(row().replicas)) {
    if (replica.node != follower.host()) take_away(machine_of(replica.node), false);
  }
  away_.erase(follower.id());
  follower.boot();
  wait_between(15s, 15s);
  wait_for("a promotion", [&] {
    if (LightNode* at = any_node()) {
      const auto promote = [](node::Node& node, metastore::PromoteReplica entry) -> Task<void> {
        (void)co_await node.replicas().promote(std::move(entry));  // the row shows the outcome
      };
      at->clients.spawn("promote", promote(at->node, {id_.topic, row().incarnation, id_.partition,
                                                      row().changed_at, follower.host()}));
    }
    return row().owner_node == follower.host();
  });
}

void VerdictWorld::replace_replica(const sim::Machine& leaver) {
  wait_for("a failover", [&] { return !away_.contains(owner().id()); });
  metastore::MoveRequest request{id_, {}, {}, 0, {row().owner_node}};
  for (const auto& machine : machines_) {
    if (request.replicas.size() < 3 && !away_.contains(machine->id()) && machine.get() != &owner())
      request.replicas.push_back(machine->host());
  }
  wait_for("a new replica", [&] {
    if (!row().moving() && row().replica_on(leaver.host()) != nullptr) {
      command<metastore::StartAnswer>("a response to a move", [&](node::Node& node) {
        return node.admin().start_move(request);
      });
    }
    return !row().moving() && row().replica_on(leaver.host()) == nullptr;
  });
}

// If a restarted follower has taken over, it must wait for the replica that is away.
bool VerdictWorld::goes_on_without(const sim::Machine& leaver) {
  const auto is_awaited = [&] {
    return std::ranges::count(row().in_sync, leaver.host(), &PartitionReplica::node) > 0;
  };
  const Nanos given_up = sim_.now() + 20s;
  wait_for("time", [&] { return !is_awaited() || sim_.now() > given_up; });
  return !is_awaited();
}

void VerdictWorld::take_away(sim::Machine& machine, bool isolates) {
  away_.insert(machine.id());
  if (isolates) net_.partition({machine.id()});
  if (!isolates) machine.kill(sim::Machine::Kill::power_cut);
  for (CopyImage& copy : all_copies()) images_.push_back(std::move(copy));
}

// Every node that has the partition and is not away gets the files of its image.
void VerdictWorld::restore(const std::vector<std::unique_ptr<sim::SimFs>>& images) {
  oracle_.offsets_reused();
  const std::set<std::size_t> before = messages_on_disks();
  for (const auto& machine : machines_) {
    sim::SimFs& image = *images[static_cast<std::size_t>(machine->id())];
    if (away_.contains(machine->id()) || row().disk_on(machine->host()) == nullptr) continue;
    machine->kill(sim::Machine::Kill::power_cut);
    machine->boot_after(1s);
    NARAD_ASSERT(remove_tree(machine->disk(), kOwnedDirectory));
    NARAD_ASSERT(make_directories(machine->disk(), kOwnedDirectory));
    for (const std::string& path : image.all_paths()) {
      if (path.ends_with('/') || parent_path(path) != kOwnedDirectory) continue;
      NARAD_ASSERT(replace_file(machine->disk(), path, image.seen_bytes(path).value()));
    }
  }
  note_destroyed(before);
}

void VerdictWorld::lose_oldest_segment() {
  sim::Machine& machine = owner();
  machine.kill(sim::Machine::Kill::power_cut);
  machine.boot_after(1s);
  const std::set<std::size_t> before = messages_on_disks();
  const salvage::Copy log = salvage::describe_copy(machine.disk(), kOwnedDirectory).value();
  if (log.segments.size() < 2) return;
  NARAD_ASSERT(machine.disk().remove(join_path(kOwnedDirectory, seglog::segment_name(log.first))));
  NARAD_ASSERT(machine.disk().sync_dir(kOwnedDirectory));
  oracle_.lost(log.first, log.segments[1].base);
  reach_.hit("episode: the owner loses a segment");
  note_destroyed(before);
}

void VerdictWorld::note_destroyed(const std::set<std::size_t>& before) {
  const std::set<std::size_t> after = messages_on_disks(true);
  for (const std::size_t number : before) {
    if (!after.contains(number)) oracle_.destroyed(number);
  }
}

// In one episode of four, the owner frees only a part of the copies' offsets, if any.
void VerdictWorld::free_past_the_copies() {
  Offset end{0};
  for (const auto& machine : machines_) {
    const auto image = image_of(machine->disk());
    for (const CopyImage& copy : copies_on(*image, machine->host())) {
      if (const auto described = salvage::describe_copy(*image, copy.path))
        end = std::max(end, described.value().end);
    }
  }
  works_ = true;
  if (random_.below(4) == 0) return wait_between(0s, 4s);
  wait_for("the owner to free", [&] {
    LightNode* at = serving(owner());
    const auto open = at != nullptr ? at->node.partitions().find_open(id_) : nullptr;
    return away_.contains(owner().id()) || (open && open->log->settled_below() >= end);
  });
}

void VerdictWorld::bring_all_back() {
  net_.heal();
  for (const auto& machine : machines_) machine->disk().clear_failures();
  oracle_.set_can_mark(true);
  for (const sim::NodeId id : std::exchange(away_, {})) {
    sim::Machine& machine = *machines_[static_cast<std::size_t>(id)];
    if (!machine.up()) machine.boot();
  }
  works_ = true;
  wait_between(2s, 6s);
}

void VerdictWorld::run_episode(const sim::Fault& fault) {
  const Episode episode(fault.number);
  const std::size_t copies_before = quarantined().size();
  sends_ = true;
  wait_between(2s, 5s);
  // The jobs that wait from now on are those that a wrong verdict would lose.
  works_ = false;
  wait_between(3s, 4s);
  std::vector<std::unique_ptr<sim::SimFs>> earlier;
  earlier.reserve(machines_.size());
  for (const auto& machine : machines_) earlier.push_back(image_of(machine->disk()));
  wait_between(1s, 4s);

  const bool aborts = fault.kind == "abort", promotes = fault.kind.starts_with("promote");
  const bool restores = episode.restores && !promotes && fault.kind != "handoff";
  sim::Machine* leaver = &owner();
  if (row().replicated()) {
    oracle_.offsets_reused();  // those of an uncommitted tail
    sim::Machine& chosen = machine_of(row().replicas.at(random_.below(3)).node);
    if (promotes && &chosen != leaver) {
      promote_replica(chosen);
    } else {
      take_away(*(leaver = &chosen), episode.isolates);
    }
  } else if (fault.kind == "handoff") {
    move_to(spare_node().host(), 0);
    sim_.run_until([&] { return &owner() != leaver; }, 1min);
    take_away(*leaver, episode.isolates);
  } else if (sim::Machine& target = spare_node(); stage_a_copy(target)) {
    take_away(promotes ? *leaver : target, episode.isolates);
    if (promotes) promote_staged();
  }
  if (away_.empty()) return;
  const bool loses = episode.loses && !row().replicated() && !away_.contains(owner().id());
  if (restores) {
    restore(earlier);
  } else if (loses) {
    lose_oldest_segment();
    if (episode.cannot_mark) {
      oracle_.set_can_mark(false);
      owner().disk().fail_call(sim::FsCall::open, 1, true, ENOSPC,
                               std::string(seglog::kSettledSuffix));
    }
  } else if (episode.restarts && !away_.contains(owner().id())) {
    inject("kill9", owner(), 1s);
  }
  if (aborts) abort_move();
  if (!restores || goes_on_without(*leaver)) {
    if (row().replicated() && fault.kind != "return") replace_replica(*leaver);
    free_past_the_copies();
  }
  reach_.hit(cat("episode: ", fault.kind, restores ? " with a restore" : ""));
  check_images();
  bring_all_back();
  if (restores && !row().target_node.empty()) abort_move();  // it may be blocked for good
  drain();
  check_images();

  // Only the source of a staged copy cannot tell a restart from a restore.
  const bool provable =
      !restores && !loses && !(episode.restarts && (aborts || fault.kind == "resume"));
  const std::vector<CopyImage> copies = quarantined();
  // After a promotion, even a replica's uncommitted tail may hold records that were committed.
  const bool was_promoted = promotes || row().promoted_epoch != RaftIndex(0);
  if (provable && !was_promoted && copies.size() > copies_before)
    oracle_.fail(cat("the episode ", fault.kind, " has led to a needless quarantine"));
  for (std::size_t i = 0; i < copies.size() && !episode.keeps_copies; ++i)
    salvage_copy(copies[i], provable && copies_before == 0 && i == 0);
}

// A node is away with the original of a straggler, whose stand-in is then damaged on all other
// nodes. The damage holds the log, so no episode can follow this one.
void VerdictWorld::run_damage_episode(const sim::Fault& fault) {
  const Episode episode(fault.number);
  straggler_ = oracle_.sending() + 1;
  sends_ = true;
  wait_between(8s, 9s);
  sim::Machine* leaver = &owner();
  if (row().replicated()) {
    oracle_.offsets_reused();  // those of an uncommitted tail
    leaver = &machine_of(row().replicas.at(random_.below(3)).node);
  } else {
    move_to(spare_node().host(), 0);
    sim_.run_until([&] { return &owner() != leaver; }, 1min);
  }
  take_away(*leaver, episode.isolates);
  if (row().replicated() && episode.loses) replace_replica(*leaver);
  wait_between(15s, 30s);
  sends_ = false;
  wait_between(2s, 3s);

  const std::set<std::size_t> before = messages_on_disks();
  for (const auto& machine : machines_) {
    if (away_.contains(machine->id())) continue;
    if (episode.restarts) inject("kill9", *machine, 1s);
    damage_stand_ins(machine->disk());
  }
  note_destroyed(before);
  straggler_.reset();
  sends_ = true;
  wait_between(0s, 4s);
  bring_all_back();
  drain();
}

// Flips a bit in the header, the table or the record of each stand-in.
void VerdictWorld::damage_stand_ins(sim::SimFs& disk) {
  const auto image = image_of(disk);
  const auto log = salvage::describe_copy(*image, kOwnedDirectory);
  if (!log) return;
  for (const salvage::Segment& segment : log.value().segments) {
    const Bytes bytes = image->seen_bytes(segment.path).value();
    seglog::MemorySource source(bytes);
    const seglog::ScanOptions options{
        .log = log.value().log, .expected = segment.base, .bytes = segment.bytes, .name = {}};
    const seglog::StandInScan scan = seglog::scan_stand_ins(source, options).value();
    for (const seglog::StandInFrame& frame : scan.frames) {
      NARAD_ASSERT(disk.corrupt(segment.path, frame.at.byte + random_.below(300), std::byte{1}));
      reach_.hit("episode: a stand-in is damaged");
    }
  }
}

// ---- checks ------------------------------------------------------------------------------------

std::vector<CopyImage> VerdictWorld::all_copies() const {
  std::vector<CopyImage> copies;
  for (const auto& machine : machines_) {
    for (CopyImage& copy : copies_on(machine->disk(), machine->host()))
      copies.push_back(std::move(copy));
  }
  return copies;
}

// Once all other replicas have gone back, nothing tells the records above a replica's stored high
// watermark from an uncommitted tail. `known_committed` leaves those out.
std::set<std::size_t> VerdictWorld::messages_on_disks(bool known_committed) {
  std::set<std::size_t> numbers;
  for (const auto& machine : machines_) {
    const auto image = image_of(machine->disk());
    for (const CopyImage& copy : copies_on(*image, machine->host())) {
      Offset end(UINT64_MAX);
      if (const auto log = salvage::describe_copy(*image, copy.path);
          log && known_committed && row().replicated())
        end = log.value().stored_hwm.value_or(Offset(0));
      for (const salvage::Record& record : records_in(*image, copy.path)) {
        if (Offset(record.number) < end) numbers.insert(message_number(record.payload));
      }
    }
  }
  return numbers;
}

std::vector<CopyImage> VerdictWorld::quarantined() const {
  std::vector<CopyImage> copies = all_copies();
  std::erase_if(copies, [](const CopyImage& copy) {
    return copy.path.find("quarantine") == std::string::npos;
  });
  return copies;
}

// Whether a stale or staged copy has yet to be deleted or quarantined.
bool VerdictWorld::has_leftovers() {
  const std::size_t replicas = std::max<std::size_t>(row().replicas.size(), 1);
  return all_copies().size() > quarantined().size() + replicas;
}

// Waits until the cluster is at rest. Then every job that is not done must be in a quarantine.
void VerdictWorld::drain() {
  sends_ = false;
  const auto is_idle = [&](const auto& machine) {
    LightNode* at = serving(*machine);
    return at != nullptr && at->node.undispatched() == 0U;
  };
  Nanos busy_at = sim_.now();
  wait_for("the cluster to come to rest", [&] {
    LightNode* at = serving(owner());
    const auto open = at != nullptr ? at->node.partitions().find_open(id_) : nullptr;
    if (row().moving() || row().in_sync.size() < row().replicas.size() || !open ||
        open->delivery->positions().frontier < open->log->hwm() ||
        !std::ranges::all_of(machines_, is_idle) || has_leftovers())
      busy_at = sim_.now();
    return sim_.now() >= busy_at + 2s;
  });
  const std::set<std::size_t> stored = messages_on_disks();
  for (const std::size_t number : oracle_.unsettled()) {
    if (!stored.contains(number)) oracle_.fail(cat("message ", number, " is on no disk"));
  }
}

void VerdictWorld::check_images() {
  VerdictCheck check(oracle_, reach_, owner().disk(), kOwnedDirectory);
  for (const CopyImage& copy : images_) check.check_offline(copy);
  for (const CopyImage& copy : quarantined()) check.check_offline(copy);
}

// The operator tries to remove the copy, and otherwise salvages it first.
void VerdictWorld::salvage_copy(const CopyImage& copy, bool provable) {
  const auto run = [&](wire::CopyAction action, bool accept_loss) {
    const wire::CopyRequest request{action, copy.path, false, accept_loss};
    std::optional<wire::CopyReport> report;
    wait_for("the work on a copy", [&] {
      report = command<wire::CopyReport>("a report on a copy", [&](node::Node& node) {
        return node.admin().work_on_quarantined(copy.host, request);
      });
      return !report || report->complete;
    });
    return report.value_or(wire::CopyReport());
  };
  works_ = false;
  const wire::CopyReport removal = run(wire::CopyAction::remove, false);
  if (removal.removed) {
    reach_.hit("verdict: copy removed without a salvage");
  } else if (const wire::CopyReport report = run(wire::CopyAction::salvage, false);
             report.complete) {
    VerdictCheck(oracle_, reach_, owner().disk(), kOwnedDirectory)
        .check_online(copy, report, provable);
    reach_.hit("verdict: records salvaged", report.parts.at(0).stranded);
    // After a partial salvage, the operator exports the rest offline.
    const auto image = image_of(machine_of(copy.host).disk());
    std::vector<std::string> payloads;
    for (salvage::Record& record : records_in(*image, copy.path))
      payloads.push_back(std::move(record.payload));
    if (LightNode* at = report.removable ? nullptr : serving(owner()))
      at->clients.spawn("export", send(*at, std::move(payloads)));
    if (!run(wire::CopyAction::remove, !report.removable).removed)
      oracle_.fail(cat(copy.path, " cannot be removed after its salvage"));
  }
  works_ = true;
  drain();
}

RunResult VerdictWorld::run() {
  for (const auto& machine : machines_) boot(*machine);
  metastore::TopicSpec spec;
  spec.name = id_.topic;
  spec.partitions = 1;
  spec.visibility_timeout_ms = 5'000;
  spec.replication_factor = static_cast<std::uint32_t>(plan_.option("factor", 1));
  spec.max_in_flight_per_partition = spec.max_acked_ahead_per_partition = 10'000;
  spec.keep_acked = kKeepAckedNone;
  const auto all_serve = [this](const std::function<bool(const metastore::State&)>& holds) {
    return std::ranges::all_of(machines_, [&](const auto& machine) {
      LightNode* at = serving(*machine);
      return at != nullptr && holds(*at->node.broker().view());
    });
  };
  const std::size_t nodes = machines_.size();
  wait_for("the cluster", [&] {
    return all_serve([nodes](const auto& view) { return view.members.size() == nodes; });
  });
  command<Topic>("the topic", [&](node::Node& node) { return node.broker().create_topic(spec); });
  wait_for("the topic",
           [&] { return all_serve([](const auto& view) { return view.topics.size() == 1; }); });
  for (const sim::Fault& fault : plan_.faults) {
    if (!oracle_.violation().empty()) break;
    fault.kind == "damage" ? run_damage_episode(fault) : run_episode(fault);
  }
  if (!newest_) return finish(oracle_.violation());
  works_ = true;
  drain();
  for (const CopyImage& copy : quarantined()) salvage_copy(copy, false);
  for (const std::size_t number : oracle_.unsettled())
    oracle_.fail(cat("message ", number, " was never delivered"));
  return finish(oracle_.violation());
}

}  // namespace

RunResult run_verdicts(const sim::Plan& plan, const sim::RunRequest& request, bool echo_log) {
  return VerdictWorld(plan, request, echo_log).run();
}

// Every third seed has three copies. Its five nodes keep a quorum while two are away.
sim::Plan verdicts_plan_of(std::uint64_t seed) {
  sim::Rng random(sim::derive(seed, "verdicts"));
  const bool replicated = seed % 3 == 0;
  sim::Plan plan{kVerdictsScenario, seed, {{"nodes", replicated ? 5 : 3}}, {}};
  plan.options["factor"] = replicated ? 3 : 1;
  const std::vector<const char*> kinds = replicated
                                             ? std::vector{"replace", "return", "promote_replica"}
                                             : std::vector{"handoff", "abort", "resume", "promote"};
  for (std::int64_t i = 0; i < 3; ++i) {
    plan.faults.push_back(
        {i, kinds[random.below(kinds.size())], 0, static_cast<std::int64_t>(random.below(128))});
  }
  if (random.below(2) == 0)
    plan.faults.push_back({3, "damage", 0, static_cast<std::int64_t>(random.below(128))});
  return plan;
}

std::vector<std::string> verdicts_marks() {
  return {"episode: handoff",
          "episode: abort",
          "episode: abort with a restore",
          "episode: resume with a restore",
          "episode: promote",
          "episode: replace",
          "episode: replace with a restore",
          "episode: return with a restore",
          "episode: promote_replica",
          "episode: the owner loses a segment",
          "episode: a stand-in is damaged",
          "verdict: held",
          "verdict: finished, freed",
          "verdict: stranded, freed, not the owner's",
          "verdict: unproven, freed, not the owner's",
          "verdict: fsck calls a copy redundant",
          "verdict: partial salvage",
          "verdict: records salvaged"};
}

}  // namespace narad::simtest
