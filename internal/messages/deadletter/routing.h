#pragma once
// Decides where the exhausted messages of a topic go, and groups them into commits. Pure.
#include <cstdint>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/messages/message.h"
#include "pkg/base/result.h"

namespace narad::deadletter {

// One incarnation of a dead-letter topic.
struct Target {
  std::string topic;
  Incarnation incarnation{0};
  std::uint32_t partitions = 0;
  std::vector<PartitionId> away = {};  // those that take no commits, ascending
  bool deduplicates = false;           // its keys must then stay in their partitions
  CommitStep step = CommitStep::dead_letter;
};

// Returns the dead-letter topic of that incarnation of `source`. Errors: not_found if the source
// does not exist or has no dead-letter topic, gone if its dead-letter topic was deleted, and
// forbidden if the user who made the link may no longer produce to it.
Result<Target> target_of(const metastore::State& state, const std::string& source,
                         Incarnation incarnation);

// Turns the record into its dead letter, which keeps its id and headers and says where it is from.
// `origin` needs no offset and no time.
// `deduplicated` says that the dead-letter topic has a window.
void make_dead_letter(StoredRecord& record, DeadLetterOrigin origin, bool deduplicated = false);

// The records that go to one partition of the target, in their original order.
struct Part {
  TopicPartition to;
  std::vector<Offset> offsets;  // in the source partition
  CommitBatch commit;
};

// Groups records by the target's partition. A record with a key goes where a produce with that key
// would go, and one without a key goes round robin by its offset. Those of a partition that is away
// are spread over the others. The commits have origin 0, so the target does not deduplicate them:
// after a force-promote, an offset may name another record.
std::vector<Part> split(std::vector<StoredRecord> records, const Target& target, UnixMillis now);

}  // namespace narad::deadletter
