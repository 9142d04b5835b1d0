#pragma once
// Reports what a shorter retention deletes from a topic's own backlog. Runs on the node's
// event loop.
#include <cstdint>
#include <optional>

#include "internal/cluster/metastore/rules/protection_rules.h"
#include "internal/frontend/api/context.h"
#include "internal/frontend/api/topics/topic_json.h"

namespace narad::api {

// `retention_ms` is that of a TopicPatch.
using metastore::shortens_retention;

// Returns an empty report unless the retention is shorter than the topic's. It never fails: the
// warnings name the partitions that were not counted. Call it before the change is applied.
Task<ChangeReport> report_retention(Context& context, metastore::TopicRowPtr topic,
                                    std::optional<std::int64_t> retention_ms, bool dry_run);

}  // namespace narad::api
