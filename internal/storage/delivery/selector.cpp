#include "internal/storage/delivery/selector.h"

#include <optional>

#include "internal/storage/delivery/delivery_state.h"

namespace narad::delivery {

std::uint64_t OffsetSelector::ready() {
  return state_.table.ready(state_.now(), state_.source->bounds(), state_.caps);
}

bool OffsetSelector::needs_preparing() const {
  return state_.table.frontier() < state_.source->bounds().local;
}

Task<Result<void>> OffsetSelector::prepare(std::size_t) {
  const LogBounds bounds = state_.source->bounds();
  const std::optional<Offset> next = state_.table.next_to_lease(state_.now(), bounds, state_.caps);
  state_.log_dropped();
  if (auto fetched = next ? state_.try_prefetch(*next) : ok(); !fetched)
    co_return state_.read_error(fetched.error());
  co_return ok();
}

ReserveOutcome OffsetSelector::select(std::size_t records_max, Nanos visibility, Selection& out) {
  return state_.table.reserve(state_.now(), state_.source->bounds(), state_.caps, visibility,
                              records_max, out.leases);
}

}  // namespace narad::delivery
