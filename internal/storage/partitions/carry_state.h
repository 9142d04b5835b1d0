#pragma once
// What an owner has found out about the carried copies in its log. Clusters at feature level 13
// wrote them, so that the segments of their originals could be freed. Part of an OpenPartition.
// See docs/internals/freeing.md.
#include <absl/container/btree_map.h>

#include <utility>

#include "internal/core/model/messages/message_id.h"
#include "pkg/base/ids.h"

namespace narad::storage {

struct CarryState {
  // The ids of the carried copies, by their first and their own offsets. It has the unsettled ones
  // below `listed_below`, and may have others too.
  absl::btree_map<std::pair<Offset, Offset>, MessageId> copies;
  Offset listed_below{0};
};

}  // namespace narad::storage
