#pragma once
// The rules of protected topics: no single request may discard their backlog. Each check returns
// conflict, with the reasons topic_protected and nothing_changed. Pure.
#include <cstdint>
#include <optional>
#include <string_view>

#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

bool shortens_retention(const Topic& topic, std::optional<std::int64_t> retention_ms);

// `action` completes the sentence "you cannot ...".
Result<void> check_unprotected(const Topic& topic, std::string_view action);

// These also guard the messages that wait in a parent for a child.
Result<void> check_protection_of_detaching(const State& state, const Topic& child);
Result<void> check_protection_of_deletion(const State& state, const TopicRow& row);
// The protection before the change counts, so one change cannot both lift it and shorten the
// retention.
Result<void> check_protection_of_change(const State& state, const TopicRow& row,
                                        const Topic& changed);

}  // namespace narad::metastore
