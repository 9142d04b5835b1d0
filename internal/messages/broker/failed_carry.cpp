#include "internal/messages/broker/failed_carry.h"

#include <algorithm>
#include <utility>

#include "internal/messages/broker/carried_copies.h"
#include "internal/storage/partitions/carry_state.h"

namespace narad::broker {
namespace {

constexpr Nanos kReadCopiesRetry = std::chrono::seconds(1);

// Returns whether the record was unsettled.
Result<bool> settle_duplicate(const storage::Pin& pin, Offset offset) {
  NARAD_TRY(const std::uint64_t settled,
            pin->delivery->change({.id = {}, .offsets = {offset}, .carried = true}));
  return settled > 0;
}

// It does not wait for the lock, because a consumer could meanwhile lease a deleted message's copy.
Result<void> settle_duplicates(Env& env, const storage::Pin& pin,
                               const std::vector<CarriedCopy>& copies) {
  storage::CarryState& state = *pin->carry;
  remember_copies(pin, copies);
  ++state.carries;
  auto originals = std::exchange(state.in_doubt, {});
  for (const CarriedCopy& copy : copies) {
    const auto original = originals.extract(copy.first);
    if (!original) continue;
    bool replaced = false;
    // Whoever holds the lock relies on the original's offset.
    if (!state.lock.locked() && env.clock.mono() < original.mapped().replaceable_until) {
      // Proof: it has a committed copy with the same due time, and no consumer has had it since.
      NARAD_TRY(replaced, settle_duplicate(pin, original.mapped().offset));
    }
    if (!replaced) {
      // Proof: no carry has settled the original. So it is unsettled, or the message is finished.
      NARAD_TRY(settle_duplicate(pin, copy.offset));
    } else if (copy.due) {
      pin->delivery->note_due_time(copy.offset, *copy.due);
    }
  }
  return ok();
}

}  // namespace

Task<void> watch_failed_carry(Env& env, storage::Pin pin) {
  if (!pin->carry || pin->carry->in_doubt.empty()) co_return;
  storage::CarryState& state = *pin->carry;
  if (std::exchange(state.is_doubt_watched, true)) co_return;
  Partition& log = *pin->log;
  while (!log.closed()) {
    if (log.hwm() < state.doubt_end) {
      co_await log.committed().wait();
      continue;
    }
    const delivery::OffsetRun range{state.doubt_begin, state.doubt_end};
    if (const auto copies = co_await read_copies(pin, range)) {
      (void)settle_duplicates(env, pin, copies.value());  // it fails only if the partition closes
      break;
    }
    co_await sleep_for(env, kReadCopiesRetry);
  }
  state.is_doubt_watched = false;
}

Task<Result<void>> withdraw_copies(storage::Partitions& partitions, const storage::Pin& pin,
                                   delivery::OffsetRun originals) {
  const auto is_named = [originals](const auto& item) {
    return item.second.offset >= originals.begin && item.second.offset < originals.end;
  };
  if (!pin->carry || std::ranges::none_of(pin->carry->in_doubt, is_named)) co_return ok();
  co_await partitions.close_vanished(pin.shared());
  co_return Error(Errc::not_owner, "the partition is reopening; try again");
}

}  // namespace narad::broker
