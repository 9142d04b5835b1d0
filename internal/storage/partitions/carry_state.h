#pragma once
// What an owner knows about the delayed messages that it carries to new offsets, so that their old
// segments can be freed. Part of an OpenPartition. See docs/internals/freeing.md.
#include <cstdint>
#include <map>

#include "pkg/async/event.h"
#include "pkg/base/ids.h"

namespace narad::storage {

struct CarryState {
  explicit CarryState(Env& env) : lock(env) {}

  Mutex lock;                 // held by a carry, and by whoever relies on the offsets of messages
  std::uint64_t carries = 0;  // rises whenever originals are settled
  // The originals of copies that may be committed from `copies_from` on, by CarriedFrom::offset.
  std::multimap<Offset, Offset> in_doubt;
  Offset copies_from{0};

  // For late acks: the last copy of each first offset, among the unsettled records of this range.
  std::map<Offset, Offset> copies;
  Offset listed_from{0}, listed_below{0};
  // The first offsets of the last copies that were postponed and carried again. No record has this.
  std::map<Offset, Offset> carried_again;
};

}  // namespace narad::storage
