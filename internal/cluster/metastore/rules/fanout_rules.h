#pragma once
// The rules for links between a parent topic and its fan-out children. Pure. apply() enforces them,
// and a proposer may check them in advance.
#include <cstdint>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"
#include "pkg/base/result.h"

namespace narad::metastore {

// The limit on the schema texts of all topics, including the copies that children hold.
inline constexpr std::uint64_t kClusterSchemaBytesMax = 256 << 20;
// The limits on the schema history of one topic.
inline constexpr std::uint64_t kTopicSchemaBytesMax = 4 << 20;
inline constexpr std::size_t kSchemaVersionsMax = 1000;

// In Topic::former_attach_offsets: an earlier release may have set the offset to 0 and forgotten
// it.
inline constexpr Offset kLostAttachOffset{INT64_MAX};  // the largest that can be stored

// Returns the commands that put `end` in place of the partition's lost attach offsets.
// REQUIRES: the partition exists, and its log ends at `end` under the ownership that `state` shows.
std::vector<AttachChild> replace_lost_offsets(const State& state, const TopicPartition& partition,
                                              Offset end);

// Returns the children of the topic, or only those that are replicas, in the order of attachment.
// The pointers are valid until the state changes.
std::vector<const TopicRow*> children_of(const State& state, const TopicRow& parent);
std::vector<const TopicRow*> replicas_of(const State& state, const TopicRow& parent);

// Returns invalid_argument unless the delay is between 0 and kFanoutDelayMillisMax.
Result<void> check_delay(std::int64_t delay_ms);

// Returns conflict if a parent with this retention could delete a record before a child with this
// delay has had an hour in which to copy it.
Result<void> check_retention_covers(const Topic& parent, std::int64_t delay_ms);

// Returns conflict if the cluster's schemas would exceed kClusterSchemaBytesMax with `bytes` more.
Result<void> check_schema_budget(const State& state, std::uint64_t bytes);

// Returns conflict if one more schema version of `bytes` would exceed one of the three limits
// above. A null `row` stands for a new topic. Existing histories may be over the limits.
Result<void> check_schema_room(const State& state, const TopicRow* row, std::uint64_t bytes);

// Checks whether `child` may become a child of `parent`. A null `child` stands for a new topic
// without a schema. Errors: invalid_argument (a topic under itself, a bad delay), conflict (the
// roles of the topics, the number of children, their schemas, the parent's retention).
Result<void> check_link(const State& state, const TopicRow& parent, const TopicRow* child,
                        std::int64_t delay_ms);

// Aborts unless the topic's role and links agree with the other topics.
void check_link_invariants(const State& state, const TopicRow& row);

}  // namespace narad::metastore
