// A simulated operator who moves partitions, and the checks on owners, former owners, and the files
// that moves leave behind.
#include <algorithm>

#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/testing/simtest/checks/fanout_watch.h"
#include "internal/testing/simtest/checks/replica_watch.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/json/decode.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr Nanos kMovePollInterval = 250ms;
constexpr Nanos kMovesMax = 400s;  // after all faults, until every move has ended by itself

bool is_aside(std::string_view name) { return name.find(".quarantine") != std::string_view::npos; }

// Whether the path is on the disk of that id.
bool is_on(const sim::SimFs& fs, const std::string& path, const std::string& disk) {
  const auto id = fs.seen_bytes(path.substr(0, path.find('/', 1)) + "/disk.id");
  return id && as_chars(*id).starts_with(disk);
}

}  // namespace

// ---- the operator ------------------------------------------------------------------------------

Task<void> App::mover() {
  Rng random = stream("mover", 0);
  while (world_.phase_ == Phase::faults) {
    co_await sleep_for(env_, pause(random, world_.in_time(3s)));
    co_await move_somewhere(random);
  }
}

Task<void> App::move_somewhere(Rng& random) {
  const auto names = world_.topic_names();
  const auto row = node_.broker().view()->topics.get(names[random.below(names.size())]);
  if (!row) co_return;
  const PartitionId partition(static_cast<std::uint32_t>(random.below(row->topic.partitions)));
  auto command = draw_move(random, *row, partition);
  if (!command) co_return;
  const bool aborts = std::holds_alternative<metastore::ClearTarget>(*command);
  auto result = co_await node_.metastore().propose(std::move(*command));
  if (result && result.value().done())
    world_.reach_.hit(aborts ? "operator: aborted a move" : "operator: moved or retargeted");
}

// Where it goes, or that it stays after all.
std::optional<metastore::Command> App::draw_move(Rng& random, const metastore::TopicRow& row,
                                                 PartitionId partition) {
  const Assignment& a = row.assignments[partition.value()];
  const bool moving = !a.target_node.empty();
  if (moving) {
    // Or else hardly any move would last until its source is replaced.
    const auto source = static_cast<std::size_t>(world_.node_of(a.owner_node));
    if (world_.down_until_[source] > world_.sim_.now() && random.below(4) != 0) return std::nullopt;
  }
  const std::uint64_t dice = random.below(4);
  if (moving && dice == 0) {
    metastore::ClearTarget clear;
    clear.name = row.topic.name;
    clear.incarnation = row.topic.incarnation;
    clear.partition = partition;
    clear.target_node = a.target_node;
    clear.move_id = a.move_id;
    clear.reason = cat(metastore::kAbortedBy, "an operator");
    clear.now = env_.clock.wall_millis();
    return clear;
  }
  if (moving && dice != 1) return std::nullopt;  // most are left to themselves
  std::vector<const metastore::Member*> others;
  node_.broker().view()->members.for_each([&](const auto& m) {
    if (m->id != a.owner_node && m->status == metastore::MemberStatus::alive && !m->disks.empty())
      others.push_back(m.get());
  });
  if (others.empty() || a.owner_node.empty()) return std::nullopt;
  const metastore::Member& to = *others[random.below(others.size())];
  metastore::SetTarget set;
  set.name = row.topic.name;
  set.incarnation = row.topic.incarnation;
  set.partition = partition;
  set.owner_node = a.owner_node;
  set.move_id = a.move_id;
  set.target_node = to.id;
  set.target_disk = to.disks.back();
  set.reason = "operator";
  set.now = env_.clock.wall_millis();
  return set;
}

void App::start_moving_away(int node) { clients_.spawn("move away", move_away(node)); }

// Everything that the node owns goes elsewhere.
Task<void> App::move_away(int node) {
  Rng random = stream("move away", static_cast<std::uint64_t>(node));
  for (const auto& row : topics()) {
    for (std::uint32_t p = 0; p < row->topic.partitions; ++p) {
      const Assignment& a = row->assignments[p];
      if (a.owner_node != host_of(node) || !a.target_node.empty()) continue;
      auto command = draw_move(random, *row, PartitionId(p));
      if (command) propose(std::move(*command));
    }
  }
  co_return;
}

void App::propose(metastore::Command command) {
  clients_.spawn("propose", propose_one(this, std::move(command)));
}

Task<void> App::propose_one(App* app, metastore::Command command) {
  (void)co_await app->node_.metastore().propose(std::move(command));
}

// ---- who owns what -----------------------------------------------------------------------------

void World::look() {
  bool any = false;
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    if (!machines_[i]->up() || former_.contains(machines_[i]->id())) continue;
    App& app = machines_[i]->component<App>();
    if (!app.started()) continue;
    metastore::ViewPtr view = app.node().broker().view();
    if (view == shown_[i]) continue;
    any = true;
    shown_[i] = view;
    const metastore::ViewPtr& newest = ownership_.newest();
    const bool newer = newest == nullptr || view->applied > newest->applied;
    if (fsck_ && newest != nullptr && view->applied >= newest->applied)
      fsck_->caught_up(machines_[i]->id());
    if (newest != nullptr && newer) note_promotions(*newest, *view);
    const bool new_epoch = newest != nullptr && newer && !newest->cluster_id.empty() &&
                           newest->cluster_id != view->cluster_id;
    if (new_epoch) note_new_epoch(*newest, *view);
    for (const auto& change : ownership_.shown(view)) {
      if (!new_epoch) changed_hands(change);
    }
    // Only now: an owner that was replaced may be back within the same look.
    if (newer) note_deaths(*view);
    if (newer && fanout_) fanout_->shown(view);
    if (newer && replicas_) replicas_->shown(view);
    if (newer && store_) show_to_store(view);
  }
  ownership_.asked_all(sim_.now());
  if (any) check_former_owners();
}

void World::note_deaths(const metastore::State& state) {
  state.members.for_each([&](const auto& m) {
    if (m->status != metastore::MemberStatus::dead) {
      died_at_.erase(m->id);
    } else {
      died_at_.emplace(m->id, sim_.now());
    }
  });
}

void World::note_accepted_gaps(const LogName& log, RaftIndex move_id) {
  const auto accepted = accepted_copies_.find(move_id);
  if (accepted == accepted_copies_.end()) return;
  const CopyContents& copy = accepted->second;
  for (const OffsetRange& gap : copy.missing) {
    if (gap.from >= copy.end) continue;  // new records get those offsets
    reach_.hit("promote: a gap inside the copy");
    oracle_.gap_accepted(log, gap);
    if (fanout_) fanout_->oracle().gap_accepted(log, gap);
  }
}

// From the history: the partition may have moved on since the last look.
void World::note_promotions(const metastore::State& before, const metastore::State& now) {
  before.moves.diff(now.moves, [&](const auto*, const metastore::MoveRecord* move) {
    if (move == nullptr || move->ended_at <= before.applied) return;
    const LogName log{{move->topic, move->partition}, move->incarnation};
    Offset hwm(0);
    const bool is_stale_flip =
        move->outcome == metastore::MoveOutcome::moved && revived_freezes_.contains(move->move_id);
    if (move->outcome == metastore::MoveOutcome::promoted || is_stale_flip) {
      const auto receipt = json::parse_body(move->receipt);
      hwm = Offset(receipt.value().root().find("end").value().as_uint64().value());
    } else if (move->outcome != metastore::MoveOutcome::reset) {
      return;
    }
    if (move->outcome == metastore::MoveOutcome::promoted) note_accepted_gaps(log, move->move_id);
    oracle_.promoted(log, hwm);
    if (fanout_) fanout_->oracle().promoted(log, hwm);
  });
}

// An owner is replaced only after it has counted as dead for four times dead_after, by a clock that
// is less than half too fast. One that was alive just now may have committed what nobody copied.
void World::check_promotion_delay(const Ownership::Change& change) {
  const auto died = died_at_.find(change.from);
  const bool counts_as_dead = died != died_at_.end();
  const Nanos dead_for = counts_as_dead ? sim_.now() - died->second : Nanos(0);
  if (dead_for >= knobs_.config.timing.dead_after * 2) return;
  oracle_.violation(cat(change.to, " took the place of ", change.from, " at ",
                        to_string(change.log.partition), ", which had counted as dead for ",
                        format_duration(dead_for)));
}

void World::look_regularly() {
  look();
  check_former_owners();
  check_leases();
  if (phase_ != Phase::faults) resume_moves();
  sim_.after(kMovePollInterval, sim::kWorld, "look", [this](bool) { look_regularly(); });
}

void World::changed_hands(const Ownership::Change& change) {
  using metastore::MoveOutcome;
  if (change.from.empty()) return;
  // The last acks may not have reached the successor. The former owner may still commit what its
  // followers have confirmed.
  if (replicas_) return oracle_.moved(change.log, Nanos(0), -1);
  ++new_owners_[change.log];
  reach_.hit(cat("partition ",
                 change.how == MoveOutcome::running ? "assigned anew" : to_string(change.how)));
  // A reset does not wait for the old owner to stop. What that still commits is quarantined.
  if (change.reset) return;
  const int from = node_of(change.from);
  const auto at = static_cast<std::size_t>(from);
  sim::Machine& machine = *machines_[at];
  if (change.how == MoveOutcome::moved) {
    // After a recent crash, perhaps between the freeze and the flip, acks in memory may be lost.
    const bool same_boot = sim_.now() - went_down_at_[at] > 15s;
    oracle_.moved(change.log, same_boot ? change.armed_after : Nanos(0),
                  boot_id(at, machine.boots()));
    if (fanout_) fanout_->oracle().moved(change.log);
  } else if (change.how == MoveOutcome::promoted) {
    check_promotion_delay(change);
  }
  if (change.between_disks) reach_.hit("disks: flipped");
  if (change.from == change.to && !change.between_disks) return;  // it owns it again
  if (!machine.up() || !machine.component<App>().started()) return;
  // One that is not open may be opened by the same node when it owns the partition again.
  for (const auto& open : machine.component<App>().node().partitions().open_now()) {
    if (open->id != change.log.partition || open->incarnation != change.log.incarnation) continue;
    const TopicPartition& id = open->id;
    const RaftIndex flip = ownership_.newest()->assignment(id.topic, id.partition)->owned_by_move;
    if (change.between_disks && open->by_move >= flip) continue;  // open on the new disk
    former_owners_.push_back({change.log, from, machine.boots(), open->opening, open->log->hwm()});
  }
}

// From the moment that anybody shows another owner nothing is committed by the one before.
void World::check_former_owners() {
  std::erase_if(former_owners_, [&](const FormerOwner& f) {
    sim::Machine& machine = *machines_[static_cast<std::size_t>(f.node)];
    if (!machine.up() || machine.boots() != f.boots || !machine.component<App>().started())
      return true;
    for (const auto& open : machine.component<App>().node().partitions().open_now()) {
      if (open->opening != f.opening) continue;
      if (open->log->hwm() == f.hwm) return false;
      oracle_.violation(cat(host_of(f.node), " committed to ", to_string(f.log.partition),
                            " up to ", open->log->hwm(), " after another node had taken over at ",
                            f.hwm));
    }
    return true;
  });
}

// ---- the end -----------------------------------------------------------------------------------

bool World::moves_ended() {
  look();
  const metastore::ViewPtr& state = ownership_.newest();
  bool ended = true;
  state->topics.for_each([&](const auto& row) {
    for (const Assignment& a : row->assignments) {
      ended = ended && a.target_node.empty() && !a.freeze_armed;
    }
  });
  return ended;
}

void World::name_moves() {
  ownership_.newest()->topics.for_each([&](const auto& row) {
    for (std::size_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (a.target_node.empty() && !a.freeze_armed) continue;
      oracle_.violation(cat("move ", a.move_id, " of ", row->topic.name, "/", p, " from ",
                            a.owner_node, " (disk ", a.owner_disk, ") to ", a.target_node,
                            " (disk ", a.target_disk, ")", a.freeze_armed ? ", frozen," : "",
                            " is still under way"));
    }
  });
}

// What its target says of the move, and whether it is paused.
std::string World::standing_of(const Assignment& move) {
  std::string text = ownership_.newest()->paused(move) ? "; it is paused" : "";
  const auto& machine = machines_[static_cast<std::size_t>(node_of(move.target_node))];
  if (!machine->up() || !machine->component<App>().started()) return text + "; its target is down";
  for (const wire::MoveReport& report : machine->component<App>().node().move_reports()) {
    if (report.move.move_id != move.move_id) continue;
    return text + cat("; it is ", report.phase, ", ", report.bytes_done, " of ", report.bytes_total,
                      " bytes, attempt ", report.attempts, ", pass ", report.passes, ": ",
                      report.last_error);
  }
  return text + "; its target does not work on it";
}

// What an operator does about a move from or to a disk that is gone for good, or that came back
// with less.
void World::abort_moves() {
  App& app = machines_[0]->component<App>();
  for (const auto& row : app.topics()) {
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (a.target_node.empty()) continue;
      if (wiped_.empty() && !quiet()) {
        oracle_.violation(cat("the move of ", row->topic.name, "/", p, " from ", a.owner_node,
                              " to ", a.target_node, " does not end by itself", standing_of(a)));
      }
      metastore::ClearTarget clear;
      clear.name = row->topic.name;
      clear.incarnation = row->topic.incarnation;
      clear.partition = PartitionId(p);
      clear.target_node = a.target_node;
      clear.move_id = a.move_id;
      clear.reason = cat(metastore::kAbortedBy, "an operator: its disk is gone");
      clear.now = app.wall_millis();
      app.propose(std::move(clear));
    }
  }
}

// No target, no freeze, nothing staged, no copy where nobody owns it; and that for a while.
bool World::end_moves() {
  const auto over = [&] { return each_node([](App&) { return true; }) && moves_ended(); };
  // A move from a source that has less than before waits for an operator.
  const Nanos patience = quiet() ? Nanos(30s) : kMovesMax;
  if (!sim_.run_until(every(1s, over), patience)) abort_moves();
  if (!settle("the end of all moves", every(1s, over))) {
    name_moves();
    return false;
  }
  const auto clean = [&] { return over() && leftovers().empty(); };
  if (sim_.run_until(every(1s, clean), kMovesMax)) return true;
  for (const std::string& path : leftovers()) {
    oracle_.violation(cat("left behind by moves that have ended: ", path));
  }
  return false;
}

// Staging, and copies of partitions on nodes that do not own them.
std::vector<std::string> World::leftovers() const {
  std::vector<std::string> found;
  for (const auto& machine : machines_) {
    for (const std::string& path : machine->disk().all_paths()) {
      if (path.back() != '/' || is_aside(path)) continue;
      const std::size_t staging = path.find("/.moves/");
      if (staging != std::string::npos && path.size() > staging + 8) {
        found.push_back(cat(machine->host(), ":", path));
      }
      const std::size_t topics = path.find("/topics/");
      if (topics == std::string::npos) continue;
      const std::string rest = path.substr(topics + 8, path.size() - topics - 9);
      const std::size_t slash = rest.find('/');
      if (slash == std::string::npos || rest.find('/', slash + 1) != std::string::npos) continue;
      const auto* row = ownership_.newest()->topics.find(rest.substr(0, slash));
      const std::string name = rest.substr(slash + 1);
      if (row == nullptr) continue;
      for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
        if (name != partition_directory_name(PartitionId(p))) continue;
        const Assignment& a = row->assignments[p];
        if (a.owner_node != machine->host() || !is_on(machine->disk(), path, a.owner_disk))
          found.push_back(cat(machine->host(), ":", path));
      }
    }
  }
  return found;
}

}  // namespace narad::simtest
