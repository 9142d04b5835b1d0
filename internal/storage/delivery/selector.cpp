#include "internal/storage/delivery/selector.h"

#include <optional>

#include "internal/storage/delivery/delivery_state.h"

namespace narad::delivery {

std::uint64_t OffsetSelector::ready() {
  return state_.table.ready(state_.now(), state_.source->bounds(), state_.caps);
}

bool OffsetSelector::needs_preparing() {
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

ReserveOutcome OffsetSelector::select(const ConsumeOptions& options, Selection& out) {
  return state_.table.reserve(state_.now(), state_.source->bounds(), state_.caps,
                              options.visibility, options.records_max, out.leases);
}

}  // namespace narad::delivery
