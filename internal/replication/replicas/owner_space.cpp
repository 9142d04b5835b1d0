// The owner's answers to full disks. Only acks can make room, so leases, purges and freeing must go
// on while records cannot be written.
#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "internal/core/model/disks/disk_fault.h"
#include "internal/core/model/topics/replica_moves.h"
#include "internal/replication/replicas/owner.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/seglog/full_disk.h"

namespace narad::replication {
namespace {

constexpr Nanos kResignWhileFullInterval = std::chrono::seconds(2);
constexpr Nanos kFlushBeforeWithdrawal = std::chrono::milliseconds(500);

DiskRoom room_in(const SpaceReport& report) { return {report.space.total, report.space.available}; }

}  // namespace

void Owner::note_space(const PartitionReplica& follower, const ReplicaState& state) {
  if (!state.space) return;
  space_reports_[follower] =
      context_.space_reports[follower] = {*state.space, context_.env.clock.mono()};
}

// Another partition's report may be newer. But a topic may have a volume of its own, which its size
// shows.
const SpaceReport* Owner::space_of(const PartitionReplica& follower) const {
  const auto newest = context_.space_reports.find(follower);
  if (newest == context_.space_reports.end()) return nullptr;
  const auto own = space_reports_.find(follower);
  const bool differs =
      own != space_reports_.end() && own->second.space.total != newest->second.space.total;
  return differs ? &own->second : &newest->second;
}

bool Owner::is_failing(const PartitionReplica& member) const {
  for (std::size_t i = 0; i < core_.followers(); ++i) {
    if (core_.follower(i).replica == member) return core_.follower(i).failing;
  }
  return false;
}

std::uint64_t Owner::kept_free_by(const PartitionReplica& follower,
                                  const seglog::Chunk& chunk) const {
  const SpaceReport* own = space_of(follower);
  const bool has_records = chunk.end > chunk.from.offset;
  if (own == nullptr || !has_records || room_in(*own).admits(chunk.bytes.size())) return 0;
  const Row row = current();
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
const PartitionReplica* Owner::needed_follower_that_fails(const Row& row, Test test) const {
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

bool Owner::is_known_to_fit(const RoomDemand& demand) const {
  const auto proves_room = [&, now = context_.env.clock.mono()](const SpaceReport& report) {
    return demand.fits(room_in(report)) &&
           (now < report.at + kSpaceReportLasts || demand.is_negligible(room_in(report)));
  };
  return needed_follower_that_fails(current(), proves_room) == nullptr;
}

Task<bool> Owner::ask_for_space(ReplicaRef ref, PartitionReplica follower) {
  auto asking = context_.call(follower.node, peer::Lane::replica, kStatePath, encode(ref),
                              context_.options.silence);
  const auto state =
      co_await with_timeout(context_.env, context_.options.silence / 4, std::move(asking));
  if (!state || !*state) co_return false;
  note_space(follower, state->value());
  co_return true;
}

Task<void> Owner::ask_for_room() {
  const Row row = current();
  if (!row || row->in_sync.size() == 1) co_return;
  ConcurrentTasks calls(context_.env);
  for (const PartitionReplica& member : row->in_sync) {
    if (member != row->owner())
      calls.add(ask_for_space({id_, incarnation_, member.disk, row->owner_epoch}, member));
  }
  co_await calls.run();
}

std::optional<std::string> Owner::shortage(const RoomDemand& demand) const {
  const Row row = current();
  const PartitionReplica* follower = needed_follower_that_fails(
      row, [&](const SpaceReport& report) { return demand.fits(room_in(report)); });
  if (follower == nullptr) return std::nullopt;
  return demand.shortage(cat("the replica on node ", follower->node),
                         room_in(*space_of(*follower)));
}

// The write was rolled back before any follower saw it, so its offsets may be used again.
void Owner::go_on_without_space(const Error& why) {
  news_.notify_all();  // it may have begun a segment
  wrote_nothing();
  context_.note_write_failure(id_);
  const Row row = current();
  if (row && row->in_sync.size() > row.min_in_sync && !std::exchange(seeking_space_, true))
    tasks_.spawn("replica owner: resign", resign_while_full(std::string(why.text())));
}

void Owner::seek_room(const Error& why) {
  const Row row = current();
  if (row && row->in_sync.size() > row.min_in_sync && !std::exchange(seeking_space_, true))
    tasks_.spawn("replica owner: seek room", resign_if_others_have_room(std::string(why.text())));
}

// Unless the others can commit without this node, a hand-over would only interrupt the freeing.
Task<void> Owner::resign_if_others_have_room(std::string why) {
  co_await ask_for_room();
  const auto has_room = [this](const PartitionReplica& member) {
    const SpaceReport* report = space_of(member);
    return report != nullptr && has_ample_room(room_in(*report));
  };
  if (const Row row = current();
      row &&
      std::cmp_greater_equal(std::ranges::count_if(row->in_sync, has_room), row.min_in_sync)) {
    context_.note_write_failure(id_);
    co_return co_await resign_while_full(std::move(why));
  }
  co_await sleep_for(context_.env, kResignWhileFullInterval);
  seeking_space_ = false;
}

// Only a planned hand-over passes on the youngest leases and acks, but it may fail for lack of
// space.
Task<void> Owner::resign_while_full(std::string why) {
  Result<PartitionReplica> successor = Error(Errc::not_owner, "the ownership has ended");
  if (const Row row = current()) successor = co_await context_.choose_successor(id_, row);
  if (successor) {
    context_.log_hand_over(id_, successor.value(), why);
    begin_hand_over({successor.value()}, true);
    co_await hand_over_ended();
    if (const Row row = current()) (void)co_await context_.resign(id_, row, std::move(why));
  }
  co_await sleep_for(context_.env, kResignWhileFullInterval);
  seeking_space_ = false;
}

// stop() does the rest.
Task<void> Owner::close_to_withdraw() {
  co_await yield(context_.env);  // the closing cancels this task, and the one that has spawned it
  co_await flush(Deadline::after(context_.env, kFlushBeforeWithdrawal));
  reopen_();
}

// Only this process knows that its tail is uncommitted. A later one would have to replicate it
// before its marker, even to followers that are full.
std::optional<seglog::Position> Owner::tail_to_withdraw() const {
  if (const auto stuck = core_.stuck_tail()) return stuck;
  const bool is_blocked =
      current() && !core_.refusal().empty() && !core_.failure() && log_->view()->hwm > log_->hwm();
  return is_blocked && committed_end_ && committed_end_->offset == log_->hwm() ? committed_end_
                                                                               : std::nullopt;
}

Task<void> Owner::withdraw(seglog::Position from) {
  ReplicaState shorter = own_state();
  shorter.end = from;
  for (const seglog::Marker& marker : *log_->view()->markers) {
    if (marker.at < from) shorter.last_epoch = marker.epoch;
  }
  // Proof: this owner has stopped without committing these records. Those from before its epoch are
  // missing in the complete log of an in-sync follower. So their senders still have them.
  Partition::LogJob job = [&fs = context_.env.fs, directory = log_->directory(),
                           from](seglog::SegmentedLog& log) {
    return seglog::withdraw_tail(fs, directory, log, from);
  };
  if (!co_await log_->with_log("replica withdrawal", std::move(job))) co_return;
  context_.note_complete(id_, shorter);
  context_.withdrawn.insert(id_);
  NARAD_LOG_INFO(context_.env.log, "withdrew records that could not be committed",
                 {"partition", to_string(id_)}, {"offset", from.offset});
}

}  // namespace narad::replication
