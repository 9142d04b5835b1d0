#include "internal/storage/partitions/access.h"

#include "internal/core/model/disks/store_errors.h"

namespace narad::storage {
namespace {

Result<bool> unless_moved(MoveState move) {
  switch (move) {
    case MoveState::open:
      return true;
    case MoveState::frozen:
      return Error(Errc::unavailable,
                   "the partition is frozen for the last step of its move; try again");
    case MoveState::unconfirmed:
      return not_confirmed();
    case MoveState::gone:
      break;
  }
  return new_owner();
}

}  // namespace

Error not_confirmed() {
  return Error(Errc::unavailable,
               "this node has not yet confirmed with the leader, since it started, that it still "
               "owns the partition");
}

Error new_owner() {
  return Error(Errc::not_owner, "the partition has a new owner; send the request to that node");
}

Error changing_owner() { return Error(Errc::not_owner, "the partition is changing its owner"); }

Result<bool> may_serve(Purpose purpose, const Standing& standing) {
  const MoveState move = standing.move;
  if (purpose == Purpose::commit) return unless_moved(move);
  if (purpose == Purpose::settle || purpose == Purpose::settle_stored) {
    if (move != MoveState::open && move != MoveState::frozen) return unless_moved(move);
    if (standing.awaited) return *standing.awaited;
    if (standing.collecting || standing.sealed ||
        (move == MoveState::frozen && purpose == Purpose::settle_stored))
      return changing_owner();
    return true;
  }
  // A partition that is being rebuilt must not look empty.
  if (standing.rebuilding) return store_failure(kRebuildingText).with_reason(kRebuilding);
  if (purpose == Purpose::read) return true;
  if (standing.awaited && purpose != Purpose::dead_letter) return *standing.awaited;
  // A node that learns of its successor while it opens the partition may lack the last commits.
  if (move == MoveState::gone) return new_owner();
  // An owner that is still collecting would show running and acked jobs as ready.
  if (purpose == Purpose::inspect)
    return standing.collecting ? changing_owner() : Result<bool>(true);

  // Otherwise the next owner might not learn of the lease or the change.
  const bool stays = move == MoveState::open && !standing.replaced && !standing.handing_over &&
                     !standing.hung && !standing.collecting;
  if (purpose == Purpose::change) return stays ? Result<bool>(true) : changing_owner();
  // Unlike a freeze, the wait for a first leader may take long.
  if (move == MoveState::unconfirmed && !standing.has_leader) return not_confirmed();
  if (!stays || standing.sealed) return false;
  if (purpose == Purpose::dead_letter) return true;
  if (standing.paused) return false;
  return standing.blocked ? Result<bool>(*standing.blocked) : true;
}

bool awaits_consumers(Purpose purpose, const Standing& standing) {
  return standing.collecting && purpose != Purpose::commit && purpose != Purpose::read;
}

bool is_being_rebuilt(const Assignment& row, Offset end) {
  return row.remote.active() && end == Offset(0) &&
         (row.remote.version < row.reset_id || row.remote.end > end);
}

}  // namespace narad::storage
