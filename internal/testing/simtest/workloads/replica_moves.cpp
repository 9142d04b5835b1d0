// The operator who moves replicas under the faults of the scenario "replication". The plan operator
// (reassignments.cpp) works beside this one.
#include "internal/core/model/topics/replica_moves.h"
#include "internal/cluster/metastore/move_requests.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/world/parts.h"

namespace narad::simtest {

using namespace std::chrono_literals;

Task<void> App::replica_mover() {
  Rng random = stream("replica mover", 0);
  for (;;) {
    co_await sleep_for(env_, pause(random, 2s));
    if (world_.phase_ != Phase::faults) co_return;
    const auto topic = node_.broker().view()->topics.get(
        kReplicationTopics[random.below(std::size(kReplicationTopics))]);
    if (topic == nullptr) continue;
    const TopicPartition id{
        topic->topic.name,
        PartitionId(static_cast<std::uint32_t>(random.below(topic->assignments.size())))};
    const bool moving = topic->assignments[id.partition.value()].moving();
    const std::uint64_t dice = random.below(8);
    if (moving && dice < 2) {
      const auto aborted = co_await node_.admin().abort_move({id, {}}, "stopped by the simulation");
      if (aborted && aborted.value().aborted) world_.reach_.hit("replicas: move aborted");
    } else if (moving && dice < 4) {
      const bool pauses = !topic->assignments[id.partition.value()].paused;
      if (co_await node_.admin().pause_moves({id, {}, pauses}))
        world_.reach_.hit("replicas: move paused or resumed");
    } else if (dice == 4 || dice == 5) {
      co_await change_factor(random, id.topic);
    } else if (dice == 6 && world_.knobs_.volume) {
      co_await toggle_disk_drain(random);
    } else {
      co_await move_replicas(random, id);
    }
  }
}

// The destination may be a follower, a new node, or another disk of either.
Task<void> App::move_replicas(Rng& random, TopicPartition id) {
  const auto node = static_cast<int>(random.below(static_cast<std::uint64_t>(world_.knobs_.nodes)));
  metastore::MoveRequest request{std::move(id), host_of(node), {}};
  if (world_.knobs_.volume && random.below(3) != 0)
    request.disk = random.below(2) == 0 ? "/data" : "/volume";
  const auto started = co_await node_.admin().start_move(std::move(request));
  if (!started || started.value().outcome != metastore::StartOutcome::started) co_return;
  world_.reach_.hit(started.value().before.moving() ? "replicas: move retargeted"
                                                    : "replicas: move started");
}

// The faults rely on the plan's min_in_sync, so no topic gets a lower one.
Task<void> App::change_factor(Rng& random, std::string topic) {
  metastore::TopicPatch patch;
  const auto most = static_cast<std::uint64_t>(world_.plan_.option("factor_max", 3));
  patch.replication_factor =
      static_cast<std::uint32_t>(random.range(world_.knobs_.min_in_sync, most));
  if (co_await node_.broker().alter_topic(std::move(topic), std::move(patch)))
    world_.reach_.hit("replicas: factor changed");
}

Task<void> App::toggle_disk_drain(Rng& random) {
  const auto member =
      node_.broker().view()->members.get(host_of(static_cast<int>(random.below(3))));
  if (member == nullptr) co_return;
  const bool drains = member->draining_disks.empty();
  const std::string disk =
      drains ? member->disks[random.below(member->disks.size())] : member->draining_disks.front();
  metastore::Command entry = metastore::SetDiskDraining{member->id, disk, drains};
  if (metastore::require_done(co_await node_.metastore().propose(std::move(entry))))
    world_.reach_.hit("replicas: disk drain changed");
}

bool World::release_replica_moves() {
  const auto resumed = [this] {
    look();
    bool none = true;
    App* app = anybody();
    each_log(ownership_.newest().get(),
             [&](const LogName& log, const Topic&, const Assignment& row) {
               if (!row.paused) return;
               none = false;
               if (app != nullptr)
                 app->propose(metastore::PauseMove{log.partition.topic, log.incarnation,
                                                   log.partition.partition, row.move_id, false});
             });
    return none;
  };
  // A request of the operator may still be on its way.
  sim_.run_for(plan_.option("replica_moves", 0) != 0 ? 2s : 0s);
  return settle("resuming the moves", every(250ms, resumed));
}

}  // namespace narad::simtest
