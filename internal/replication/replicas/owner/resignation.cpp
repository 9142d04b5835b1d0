#include "internal/replication/replicas/owner/resignation.h"

#include <algorithm>
#include <utility>

#include "internal/replication/replicas/owner/follower_space.h"
#include "internal/replication/replicas/owner/succession.h"
#include "pkg/base/assert.h"

namespace narad::replication {
namespace {

constexpr Nanos kResignationPause = std::chrono::seconds(2);

}  // namespace

void Resignation::on_hung_write() {
  if (!std::exchange(resigning_, true)) tasks_.spawn("replica owner: resign", resign_while_hung());
}

// The stalled disk may keep this node from learning that it was replaced. So the owner confirms no
// settlement from its proposal on, until a current view shows that the proposal has failed.
Task<void> Resignation::resign_while_hung() {
  NARAD_ASSERT(resigning_);
  bool has_proposed = false;
  const auto seal = [this, &has_proposed] {
    if (!std::exchange(has_proposed, true)) succession_.note_proposal();
    stored_leases_.seal();
  };
  for (Row row = owned_.current(); row; row = owned_.current()) {
    const bool hangs = log_.writing_since() || leases_.writing_since();
    if (hangs &&
        co_await context_.resign(owned_.id(), row, "a write to its log does not return", seal))
      break;
    co_await sleep_for(context_.env, kResignationPause);
    if (!has_proposed) break;
    if (!co_await context_.metastore.barrier(kResignationPause)) continue;
    succession_.note_outcome_known();
    break;
  }
  resigning_ = false;
}

bool Resignation::begin_seeking_space() {
  const Row row = owned_.current();
  return row && row->in_sync.size() > row.min_in_sync && !std::exchange(seeking_space_, true);
}

void Resignation::on_full_disk(const Error& why) {
  if (begin_seeking_space())
    tasks_.spawn("replica owner: resign", resign_while_full(std::string(why.text())));
}

void Resignation::seek_room(const Error& why) {
  if (begin_seeking_space())
    tasks_.spawn("replica owner: seek room", resign_if_others_have_room(std::string(why.text())));
}

// Unless the others can commit without this node, a hand-over would only interrupt the freeing.
Task<void> Resignation::resign_if_others_have_room(std::string why) {
  NARAD_ASSERT(seeking_space_);
  co_await space_.ask_for_room();
  const auto has_room = [this](const PartitionReplica& member) { return space_.is_roomy(member); };
  if (const Row row = owned_.current();
      row &&
      std::cmp_greater_equal(std::ranges::count_if(row->in_sync, has_room), row.min_in_sync)) {
    context_.note_write_failure(owned_.id());
    co_return co_await resign_while_full(std::move(why));
  }
  co_await sleep_for(context_.env, kResignationPause);
  seeking_space_ = false;
}

// Only a planned hand-over passes on the youngest leases and acks, but it may fail for lack of
// space.
Task<void> Resignation::resign_while_full(std::string why) {
  NARAD_ASSERT(seeking_space_);
  Result<PartitionReplica> successor = Error(Errc::not_owner, "the ownership has ended");
  if (const Row row = owned_.current())
    successor = co_await context_.choose_successor(owned_.id(), row);
  if (successor) {
    context_.log_hand_over(owned_.id(), successor.value(), why);
    succession_.begin_hand_over({successor.value()}, true);
    co_await succession_.hand_over_ended();
    if (const Row row = owned_.current())
      (void)co_await context_.resign(owned_.id(), row, std::move(why));
  }
  co_await sleep_for(context_.env, kResignationPause);
  seeking_space_ = false;
}

}  // namespace narad::replication
