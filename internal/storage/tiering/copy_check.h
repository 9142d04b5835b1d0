#pragma once
// Compares a segment of a stale copy with its object, for the sweep.
#include "internal/storage/tiering/context.h"

namespace narad::tiering {

// Returns why the store cannot replace the segment, or an empty string if it has every record that
// is intact in `directory`, or they have expired. Records from `segment.to` on do not count.
// Fails if the store cannot be asked.
Task<Result<std::string>> check_copy(Context& context, TopicPartition id, std::string directory,
                                     LogId log, OffsetSpan segment);

}  // namespace narad::tiering
