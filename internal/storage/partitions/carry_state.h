#pragma once
// What an owner knows about the delayed messages that it carries to new offsets, so that their old
// segments can be freed. Part of an OpenPartition. See docs/internals/freeing.md.
#include <absl/container/btree_map.h>

#include <cstdint>
#include <map>
#include <utility>

#include "internal/core/model/messages/message_id.h"
#include "pkg/async/event.h"
#include "pkg/base/ids.h"

namespace narad::storage {

struct CarryState {
  explicit CarryState(Env& env) : lock(env) {}

  Mutex lock;                 // held by a carry, and by whoever relies on the offsets of messages
  std::uint64_t carries = 0;  // rises whenever originals are settled

  struct Original {
    Offset offset{0};
    Nanos replaceable_until{0};  // its due time
  };
  // The originals of a failed carry, by CarriedFrom::offset. Their copies may yet be committed
  // between the two offsets.
  std::multimap<Offset, Original> in_doubt;
  Offset doubt_begin{0}, doubt_end{0};
  bool is_doubt_watched = false;

  // The ids of the carried copies, by their first and their own offsets. It has the unsettled ones
  // that this opening has made, and those below `listed_below`. It may have settled ones too.
  absl::btree_map<std::pair<Offset, Offset>, MessageId> copies;
  Offset listed_below{0};
  std::size_t copies_after_pruning = 0;
  // The first offsets of the last copies that were postponed and carried again. No record has this.
  std::map<Offset, Offset> carried_again;
};

}  // namespace narad::storage
