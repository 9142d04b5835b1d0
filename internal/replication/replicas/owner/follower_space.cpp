#include "internal/replication/replicas/owner/follower_space.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include "internal/core/model/disks/disk_fault.h"
#include "internal/core/model/topics/replica_moves.h"
#include "internal/replication/replicas/replica_calls.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::replication {
namespace {

DiskRoom room_in(const SpaceReport& report) { return {report.space.total, report.space.available}; }

}  // namespace

void FollowerSpace::note(const PartitionReplica& follower, const ReplicaState& state) {
  if (!state.space) return;
  space_reports_[follower] =
      context_.space_reports[follower] = {*state.space, context_.env.clock.mono()};
}

// Another partition's report may be newer. But a topic may have a volume of its own, which its size
// shows.
const SpaceReport* FollowerSpace::space_of(const PartitionReplica& follower) const {
  const auto newest = context_.space_reports.find(follower);
  if (newest == context_.space_reports.end()) return nullptr;
  const auto own = space_reports_.find(follower);
  const bool differs =
      own != space_reports_.end() && own->second.space.total != newest->second.space.total;
  return differs ? &own->second : &newest->second;
}

bool FollowerSpace::is_failing(const PartitionReplica& member) const {
  for (std::size_t i = 0; i < core_.followers(); ++i) {
    if (core_.follower(i).replica == member) return core_.follower(i).failing;
  }
  return false;
}

bool FollowerSpace::is_roomy(const PartitionReplica& follower) const {
  const SpaceReport* report = space_of(follower);
  return report != nullptr && has_ample_room(room_in(*report));
}

std::uint64_t FollowerSpace::kept_free_by(const PartitionReplica& follower,
                                          const seglog::Chunk& chunk) const {
  const SpaceReport* own = space_of(follower);
  const bool has_records = chunk.end > chunk.from.offset;
  if (own == nullptr || !has_records || room_in(*own).admits(chunk.bytes.size())) return 0;
  const Row row = owned_.current();
  // A move waits for the replicas that stay.
  if (!row || entry_on(row->goal, follower.node) != nullptr) return 0;
  // An idle owner makes no call that would show a failure.
  const auto works = [&](const PartitionReplica& replica) {
    const metastore::Member* member = row.view->members.find(replica.node);
    return member != nullptr && member->status == metastore::MemberStatus::alive &&
           !disk_fault::refuses(member->fault_of(replica.disk)) && !is_failing(replica);
  };
  std::vector<std::uint64_t> kept;  // by the follower that would take its place
  for (const PartitionReplica& member : row->in_sync) {
    const SpaceReport* other = space_of(member);
    if (member != follower && member != row->owner() && other != nullptr && works(member))
      kept.push_back(kept_by_spare_follower(room_in(*own), room_in(*other), chunk.bytes.size()));
  }
  // The last follower is never given up for this, even if min_in_sync is 1.
  const std::size_t needed = std::max<std::size_t>(row.min_in_sync, 2) - 1;
  std::ranges::sort(kept, std::greater());
  return kept.size() < needed ? 0 : kept[needed - 1];
}

template <class Test>
const PartitionReplica* FollowerSpace::needed_follower_that_fails(const Row& row, Test test) const {
  if (!row) return nullptr;
  const PartitionReplica* failed = nullptr;
  std::size_t passed = 1;  // the owner
  for (const PartitionReplica& member : row->in_sync) {
    if (passed >= row.min_in_sync) break;
    if (member.node == context_.node_id || is_failing(member)) continue;
    const SpaceReport* report = space_of(member);
    if (report == nullptr || test(*report)) {
      ++passed;
    } else {
      failed = &member;
    }
  }
  return passed < row.min_in_sync ? failed : nullptr;
}

bool FollowerSpace::is_known_to_fit(const RoomDemand& demand) const {
  const auto proves_room = [&, now = context_.env.clock.mono()](const SpaceReport& report) {
    return demand.fits(room_in(report)) &&
           (now < report.at + kSpaceReportLasts || demand.is_negligible(room_in(report)));
  };
  return needed_follower_that_fails(owned_.current(), proves_room) == nullptr;
}

Task<bool> FollowerSpace::ask_for_space(ReplicaRef ref, PartitionReplica follower) {
  auto asking = context_.call(follower.node, rpc::kState, encode(ref), context_.options.silence);
  const auto state =
      co_await with_timeout(context_.env, context_.options.silence / 4, std::move(asking));
  if (!state || !*state) co_return false;
  note(follower, state->value());
  co_return true;
}

Task<void> FollowerSpace::ask_for_room() {
  const Row row = owned_.current();
  if (!row || row->in_sync.size() == 1) co_return;
  ConcurrentTasks calls(context_.env);
  for (const PartitionReplica& member : row->in_sync) {
    if (member != row->owner())
      calls.add(ask_for_space({owned_.id(), owned_.incarnation(), member.disk, row->owner_epoch},
                              member));
  }
  co_await calls.run();
}

std::optional<std::string> FollowerSpace::shortage(const RoomDemand& demand) const {
  const Row row = owned_.current();
  const PartitionReplica* follower = needed_follower_that_fails(
      row, [&](const SpaceReport& report) { return demand.fits(room_in(report)); });
  if (follower == nullptr) return std::nullopt;
  const SpaceReport* report = space_of(*follower);
  NARAD_ASSERT(report != nullptr, "only a report can fail the test");
  return demand.shortage(cat("the replica on node ", follower->node), room_in(*report));
}

}  // namespace narad::replication
