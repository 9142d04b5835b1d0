#include "internal/messages/freeing/places.h"

#include <algorithm>

#include "internal/storage/delivery/offset_set.h"

namespace narad::freeing {

using delivery::ConsumerPositions;
using delivery::OffsetRun;

ConsumerPositions by_place(const ConsumerPositions& settled, const StandInIndex& stand_ins) {
  if (stand_ins.end() == Offset(0)) return settled;
  delivery::OffsetSet places;
  if (settled.frontier > Offset(0)) places.insert({Offset(0), settled.frontier});
  for (const OffsetRun& run : settled.acked_ahead) places.insert(run);
  for (const seglog::LostRange& own : stand_ins.own_offsets(Offset(0)))
    places.insert({own.from, own.to});
  for (const auto& [first, own] : stand_ins.newest()) {
    const bool was_unsettled = places.insert(first) > 0;
    if (was_unsettled) places.erase(own);
  }
  const Offset frontier = places.run_end(Offset(0));
  if (frontier > Offset(0)) places.erase({Offset(0), frontier});
  return {frontier, places.runs()};
}

std::vector<Offset> messages_below(Offset end, const ConsumerPositions& places,
                                   const StandInIndex& stand_ins, std::size_t most) {
  std::vector<Offset> messages;
  auto settled = places.acked_ahead.begin();
  for (Offset at = places.frontier; at < end && messages.size() < most;) {
    if (settled != places.acked_ahead.end() && settled->begin <= at) {
      at = (settled++)->end;
      continue;
    }
    const StandInIndex::Entry* stand_in = stand_ins.with_own_offset(at);
    messages.push_back(stand_in != nullptr ? stand_in->first : at);
    at = at.next();
  }
  std::ranges::sort(messages);
  return messages;
}

}  // namespace narad::freeing
