// The part of Operator that injects the faults of disks.
#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "internal/testing/simtest/faults/operator.h"
#include "internal/testing/simtest/faults/padding.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;
using Kill = sim::Machine::Kill;

constexpr const char* kBallastPath = "/ballast";
// The pause after a full disk, in which a node can refill its reserve.
constexpr Time kRefillTime = 5s;

// The calls that hang return after some seconds, or never, so that the machine must be reset.
Task<void> Operator::stall_disk() {
  begin(kStalledDisk, {node_});
  sim::Machine& machine = cluster_.machine(node_);
  const Time began = cluster_.sim.now();
  if (!is_over_ && random_.below(2) == 0) {
    const Time end = began + 1s * random_.range(2, 15);
    // The latencies of a job's calls add up, so only the first call of each instant gets one.
    machine.disk().set_watch([&, last = Time(0)](sim::FsCall call, const std::string&) mutable {
      if (call != sim::FsCall::sync && call != sim::FsCall::sync_dir) return;
      const Time now = cluster_.sim.now();
      machine.disk().faults.sync_latency = std::exchange(last, now) != now ? end - now : Time(0);
    });
    co_await client_.wait(end - began);
    machine.disk().set_watch({});
    machine.disk().faults.sync_latency = Time(0);
    co_return co_await client_.wait(2s);
  }
  machine.disk().faults.sync_latency = kLong;
  co_await let_last();
  machine.disk().faults.sync_latency = Time(0);
  // This names the partitions that have not failed over.
  const std::size_t stall = cluster_.begin_incident(kReset, {node_});
  cluster_.end_incident(stall);
  cluster_.judge.incidents[stall].span.from = began;
  const std::size_t reset = cluster_.begin_incident(kPowerCut, {node_});
  machine.kill_soon(Kill::power_cut);
  cluster_.start(node_, 1s);
  co_await client_.wait(1s);
  const std::vector<int> nodes{node_};
  co_await await_ready(nodes);
  cluster_.end_incident(reset);
}

// The node, or all of them, restart while the disks are full. One may stay down until they are not.
Task<void> Operator::restart_while_full(const std::vector<int>& nodes) {
  co_await client_.wait(1ms * random_.below(6'000));
  const std::vector<int> restarted = random_.below(2) == 0 ? nodes : std::vector{node_};
  const bool crashes = random_.below(2) == 0;
  if (!crashes) co_await stop(restarted);
  const std::size_t down = cluster_.begin_incident(crashes ? kCrash : kOrderlyStop,
                                                   {restarted.begin(), restarted.end()});
  for (const int node : crashes ? restarted : std::vector<int>())
    cluster_.machine(node).kill_soon(Kill::process_exit);
  const bool stays_down =
      cluster_.all_disks_stay_full && restarted.size() == 1 && random_.below(2) == 0;
  cluster_.a_full_node_is_down = stays_down;
  if (!stays_down) {
    for (const int node : restarted) cluster_.start(node, 1s);
  }
  co_await client_.wait(2s);
  cluster_.end_incident(down);
  if (cluster_.all_disks_stay_full && !stays_down) {
    for (const int node : restarted) cluster_.member(node).in_rotation = true;
  }
}

// Another program takes all the space, or leaves 1.5 or 3 %, on one node after the other.
// If it leaves 1.5 %, the last node may keep all of its room.
Task<void> Operator::fill(std::vector<int> nodes) {
  begin(kFullDisk, {nodes.begin(), nodes.end()});
  const std::uint64_t per_mille_left = std::array{0U, 0U, 15U, 30U}[random_.below(4)];
  if (is_over_ && nodes.size() > 1) cluster_.all_disks_stay_full = true;
  if (is_over_) resume_clients_();
  if (is_over_) co_await client_.wait(1ms * random_.below(4'000));
  std::ranges::rotate(nodes, std::ranges::find(nodes, node_));
  const bool spares_last = nodes.size() > 1 && per_mille_left == 15 && random_.below(3) != 0;
  for (const int node : nodes) {
    sim::SimFs& disk = cluster_.machine(node).disk();
    const auto ballast = disk.open(kBallastPath, OpenMode::create);
    const std::uint64_t available = disk.space("/").value().available;
    const std::uint64_t left =
        std::min(available, disk.faults.capacity_bytes / 1000 * per_mille_left);
    if (!spares_last || node != nodes.back())
      NARAD_ASSERT(ballast.value()->allocate(available - left));
    if (random_.below(3) != 0) co_await client_.wait(1ms * random_.below(3'000));
  }
  if (random_.below(3) != 0) co_await restart_while_full(nodes);
  co_await let_last();
  cluster_.all_disks_stay_full = cluster_.a_full_node_is_down = false;
  for (const int node : nodes) {
    NARAD_ASSERT(cluster_.machine(node).disk().remove(kBallastPath));
    NARAD_ASSERT(cluster_.machine(node).disk().sync_dir("/"));
  }
  cluster_.observe();
  cluster_.start(node_);
  co_await await_ready(nodes);
  co_await client_.wait(kRefillTime);
}

Task<void> Operator::fill_disk() { return fill({node_}); }

Task<void> Operator::fill_all_disks() { return fill(cluster_.joined()); }

Task<void> Operator::return_damaged() {
  co_await let_last();
  cluster_.start(node_);
  const std::vector<int> nodes{node_};
  co_await await_ready(nodes);
  co_await client_.wait(5s);
  co_await await_in_sync();
}

// The node returns with empty disks. The promise covers one such node at a time.
Task<void> Operator::lose_disk() {
  if (!cluster_.rotted.empty()) co_return;
  co_await await_in_sync();
  begin(kPowerCut, {node_});
  sim::Machine& machine = cluster_.machine(node_);
  machine.kill_soon(Kill::power_cut);
  co_await client_.wait(1ms);
  machine.disk().wipe();
  cluster_.prepare_disks(node_);
  co_await return_damaged();
}

// One bit flips in each file with acks, delivery counts or leases, or those files become
// unreadable. An idle replica may stay damaged, so no other node loses anything afterwards.
Task<void> Operator::rot_consumer_state() {
  if (!cluster_.rotted.empty()) co_return;
  co_await await_in_sync();
  begin(kPowerCut, {node_});
  sim::SimFs& disk = cluster_.machine(node_).disk();
  cluster_.machine(node_).kill_soon(Kill::power_cut);
  co_await client_.wait(1ms);
  const bool fails_reads = sim::Rng(random_).below(2) == 0;
  for (const std::string& path : disk.all_paths()) {
    const std::uint64_t size = disk.seen_size(path);
    if (path.find("/consumer.") == std::string::npos || size == 0) continue;
    if (fails_reads ? disk.make_unreadable(path)
                    : disk.corrupt(path, random_.below(size), std::byte{1} << random_.below(8)))
      cluster_.rotted.insert(parent_path(path));
  }
  co_await return_damaged();
}

Task<void> Operator::tear_leases() {
  begin(kPowerCut, {node_});
  sim::Machine& machine = cluster_.machine(node_);
  const sim::FsFaults usual = machine.disk().faults;
  tear_joined_lease_write(machine, 1ms * random_.range(30, 150));
  for (int left = 50; left > 0 && machine.up(); --left) co_await client_.wait(100ms);
  machine.kill_soon(Kill::power_cut);
  co_await client_.wait(1ms);
  machine.disk().set_write_filter({});
  machine.disk().faults = usual;
  cluster_.start(node_, 1ms * random_.below(2'000));
  const std::vector<int> nodes{node_};
  co_await await_ready(nodes);
}

// One call fails, or all calls of a kind do. A node exits after some failed syncs.
Task<void> Operator::disk_errors() {
  constexpr sim::FsCall kCalls[] = {sim::FsCall::pwrite, sim::FsCall::sync, sim::FsCall::pread};
  constexpr const char* kPaths[] = {"", "/topics/", "/p00000/"};
  begin(kDiskErrors, {node_});
  sim::SimFs& disk = cluster_.machine(node_).disk();
  const sim::FsCall call = kCalls[random_.below(std::size(kCalls))];
  const char* path = kPaths[random_.below(std::size(kPaths))];
  const bool persists = random_.below(2) == 0;
  disk.fail_call(call, random_.range(1, 10), persists, EIO, path);
  co_await let_last();
  disk.clear_failures();
  co_await client_.wait(1s);
  cluster_.start(node_);
  const std::vector<int> nodes{node_};
  co_await await_ready(nodes);
}

}  // namespace narad::simtest::swarm
