#pragma once
// The rules of protected topics: no single request may discard their backlog. Each check returns
// conflict, with the reasons topic_protected and nothing_changed. Pure.
#include <cstdint>
#include <optional>

#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

bool shortens_retention(const Topic& topic, std::optional<std::int64_t> retention_ms);

Result<void> check_protection_of_discarding(const State& state, const Topic& topic);

// These also guard the messages that wait in a parent for a child.
Result<void> check_protection_of_detaching(const State& state, const Topic& child);
// Skipping replaces the child's link with one that begins at the parent's end.
Result<void> check_protection_of_skipping(const State& state, const Topic& child);
// The purge of a delay child includes such a skip.
Result<void> check_protection_of_purge(const State& state, const Topic& topic);
Result<void> check_protection_of_deletion(const State& state, const TopicRow& row);
// The protection before the change counts, so one change cannot both lift it and shorten the
// retention.
Result<void> check_protection_of_change(const State& state, const TopicRow& row,
                                        const Topic& changed);

}  // namespace narad::metastore
