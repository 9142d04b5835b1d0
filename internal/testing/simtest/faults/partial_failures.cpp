// Links that fail in part, and the scenario "lasting": one fault that stays until the end of a run,
// while the oracle checks that the connected majority goes on delivering.
#include "internal/messages/backlog/stored_backlog.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/base/text.h"

namespace narad::simtest {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kDeliveredWithin = 5s;
// Messages that are accepted this soon after the fault may be in flight when it is worked around.
constexpr Nanos kTransition = 4s;
constexpr std::size_t kSmallChunkBytes = 1'000;
constexpr const char* kLastingFaults[] = {
    "link",       "one_way",       "link_no_calls", "no_calls_in", "no_calls_out",
    "link_small", "small_packets", "two_links",     "flapping",    "dead_pair",
    "bad_acks",   "restored",      "last_acks"};

}  // namespace

sim::Plan lasting_plan_of(std::uint64_t seed) {
  Rng random(sim::derive(seed, "lasting"));
  const std::string kind = kLastingFaults[seed % std::size(kLastingFaults)];
  const bool needs_five = kind == "two_links" || kind == "dead_pair";
  const auto nodes = static_cast<std::int64_t>(needs_five || random.below(4) == 0 ? 5 : 3);
  sim::Plan plan;
  plan.scenario = kReplicationScenario;
  plan.seed = seed;
  plan.options = {
      {"lasting", 1},   {"nodes", nodes},
      {"factor", 3},    {"min_in_sync", 2},
      {"seconds", 18},  {"founded", 1},
      {"last_stop", 0}, {"dead_marks", kind == "dead_pair" || kind == "restored" ? 1 : 0}};
  if (random.below(3) == 0) plan.options["zones"] = 3;
  const auto draw = [&](std::int64_t below) {
    return static_cast<std::int64_t>(random.below(static_cast<std::uint64_t>(below)));
  };
  // Forgotten acks show only as repeats of messages that were accepted before the transition. The
  // first messages are accepted after about 3 s.
  const std::int64_t at_ms = kind == "bad_acks" ? 10'000 : 5'000;
  plan.faults.push_back(
      {at_ms + draw(1'000), "lasting_" + kind, static_cast<int>(draw(nodes)), draw(1'000)});
  return plan;
}

std::vector<std::string> lasting_marks() {
  std::vector<std::string> marks{"links: relayed", "links: reversed", "links: node excluded"};
  for (const char* kind : kLastingFaults) marks.push_back(cat("fault: lasting_", kind));
  return marks;
}

bool World::apply_partial(std::string_view kind, int node, int other) {
  const auto no_calls = [this](int from, int to) {
    net_.block_connects(from, to);
    net_.reset_connections(from, to);
  };
  const auto small = [this](int a, int b) {
    net_.limit_chunks(a, b, kSmallChunkBytes);
    net_.limit_chunks(b, a, kSmallChunkBytes);
  };
  const auto with_each = [&](const auto& apply) {
    for (int peer = 0; peer < knobs_.nodes; ++peer) {
      if (peer != node) apply(peer);
    }
  };
  if (kind == "link_no_calls") {
    no_calls(node, other);
  } else if (kind == "no_calls_in") {
    with_each([&](int peer) { no_calls(peer, node); });
  } else if (kind == "no_calls_out") {
    with_each([&](int peer) { no_calls(node, peer); });
  } else if (kind == "link_small") {
    small(node, other);
  } else if (kind == "small_packets") {
    with_each([&](int peer) { small(node, peer); });
  } else {
    return false;
  }
  return true;
}

bool World::apply_lasting(const sim::Fault& fault) {
  constexpr std::string_view kPrefix = "lasting_";
  if (!fault.kind.starts_with(kPrefix)) return false;
  const std::string kind = fault.kind.substr(kPrefix.size());
  const int node = fault.node % knobs_.nodes;
  const auto number = static_cast<std::uint64_t>(fault.number);
  const auto nth_other = [&](std::int64_t n) {
    return (node + 1 + static_cast<int>(n % (knobs_.nodes - 1))) % knobs_.nodes;
  };
  const int other = nth_other(fault.number);
  if (kind == "dead_pair") {
    // What the two accept has to wait for their return, so only its safety is checked.
    net_.partition({node, other});
    remove_when_both_dead(node, other, sim_.now() + 10s);
    return true;
  }
  if (kind == "restored") {
    restore_beside_dead_owner(number);
    return true;
  }
  if (kind == "last_acks") {
    restart_after_last_acks(node, number);
    return true;
  }
  if (kind == "link" || kind == "two_links") {
    for (const int peer : {other, nth_other(fault.number + (kind == "link" ? 0 : 1))}) {
      net_.block(node, peer);
      net_.block(peer, node);
    }
  } else if (kind == "one_way") {
    net_.block(node, other);
  } else if (kind == "flapping") {
    flap(node, other, number);
  } else if (kind == "bad_acks") {
    for (const auto& machine : machines_) machine->kill(sim::Machine::Kill::process_exit);
    rot_consumers(node, number);
  } else {
    NARAD_ASSERT(apply_partial(kind, node, other), kind);
  }
  watch_progress(sim_.now());
  return true;
}

void World::flap(int node, int other, std::uint64_t number) {
  for (const auto& [from, to] : {std::pair(node, other), std::pair(other, node)}) {
    net_.blocked(from, to) ? net_.unblock(from, to) : net_.block(from, to);
  }
  later(std::chrono::milliseconds(300 + number * 3),
        [this, node, other, number] { flap(node, other, (number * 7 + 331) % 1'000); });
}

// An operator asks to remove both, accepts no loss, and cancels that from `until` on.
void World::remove_when_both_dead(int node, int other, Nanos until) {
  look();
  const auto is_dead = [this](int member) {
    const metastore::Member* row = ownership_.newest()->members.find(host_of(member));
    return row == nullptr || row->status == metastore::MemberStatus::dead;
  };
  for (const auto& machine : machines_) {
    if (machine->id() == node || machine->id() == other || !is_dead(node) || !is_dead(other))
      continue;
    for (const int dead : {node, other})
      machine->component<App>().start_decommission(host_of(dead), sim_.now() >= until);
    break;
  }
  later(500ms, [this, node, other, until] { remove_when_both_dead(node, other, until); });
}

// One follower misses some commits. The other is then restored to before them, as the owner dies.
void World::restore_beside_dead_owner(std::uint64_t number) {
  look();
  const Assignment* row = ownership_.newest()->assignment("orders", PartitionId(0));
  if (row == nullptr) return;
  std::vector<int> followers;
  for (const PartitionReplica& replica : row->replicas) {
    if (replica.node != row->owner_node) followers.push_back(node_of(replica.node));
  }
  if (number % 2 == 0) std::ranges::reverse(followers);
  apply({0, "outage", followers.front(), 4'000});
  later(2'500ms, [this, second = followers.back()] { roll_back_later(second, 1'400ms, false); });
  later(3'900ms, [this, owner = node_of(row->owner_node)] { apply({0, "outage", owner, 8'000}); });
}

// The producers stop, and a node restarts before it has stored the last acks that it has received.
void World::restart_after_last_acks(int node, std::uint64_t number) {
  producers_stopped_ = true;
  later(std::chrono::milliseconds(400 + number / 2),
        [this, node] { machine(node).kill(sim::Machine::Kill::process_exit); });
  later(11s, [this] { check_stored_acks(); });
}

void World::check_stored_acks() {
  look();
  const metastore::TopicRowPtr topic = ownership_.newest()->topics.get("orders");
  for (std::uint32_t p = 0; topic && p < topic->assignments.size(); ++p) {
    const Assignment& row = topic->assignments[p];
    const datadir::Disk disk{"", "/data", ""};
    const std::string directory = datadir::partition_path(disk, {"orders", PartitionId(p)});
    std::set<Offset> positions;
    for (const PartitionReplica& replica : row.in_sync) {
      const auto stored =
          backlog::read_stored_backlog(*image_of(machine(node_of(replica.node)).disk()), directory,
                                       row, {}, backlog::Tail::scan);
      if (stored) positions.insert(stored.value().figures.first_unacked);
    }
    if (positions.size() <= 1) continue;
    oracle_.violation(cat("the replicas of the quiet partition orders/", p,
                          " have stored acks up to ", *positions.begin(), " and up to ",
                          *positions.rbegin()));
  }
}

void World::watch_progress(Nanos fault_at) {
  for (const auto& machine : machines_) {
    const auto* detour = machine->log().last("the link to a node is broken; calls take a detour");
    if (detour != nullptr)
      reach_.hit(detour->text.find("it opens") != std::string::npos ? "links: reversed"
                                                                    : "links: relayed");
    reach_.hit("links: node excluded",
               machine->log().count("excluding a node: it runs, but full packets do not pass"));
  }
  const std::string why = oracle_.why_no_progress(
      {"orders", sim_.now() - kDeliveredWithin, fault_at - kTransition, fault_at + kTransition});
  if (!why.empty()) return oracle_.violation(cat("during the fault, ", why));
  later(250ms, [this, fault_at] { watch_progress(fault_at); });
}

}  // namespace narad::simtest
