#pragma once
// The rules for a topic's retry settings and its dead-letter topic. Pure. apply() enforces them, so
// that concurrent requests cannot break them together.
//
// The broker forwards messages along two kinds of link: from a topic to its dead-letter topic, and
// from a parent to its children. These links never form a cycle, because a message that always
// fails would circulate in it for ever. A dead-letter topic is never a delay child, because a delay
// child takes messages only from its parent.
#include "internal/cluster/metastore/command.h"
#include "pkg/base/result.h"

namespace narad::metastore {

// Changes the retry settings of `topic`, which need not be in the state yet. Turning off either
// max_deliveries or dead_letter_topic turns off both. After an error, `topic` must be discarded.
// Errors: invalid_argument for a value out of range, one of those two settings without the other,
// or a target that is the topic itself or does not exist; conflict for a cycle or a delay child.
Result<void> set_retries(const State& state, const RetryPatch& patch, Topic& topic);

// Returns conflict if making `child`, which need not be in the state yet, a child of `parent` would
// close a cycle or turn a dead-letter topic into a delay child.
Result<void> check_link_keeps_dead_letters(const State& state, const Topic& parent,
                                           const Topic& child, std::int64_t delay_ms);

// Returns the topics whose dead-letter topic is `target`, sorted by name.
std::vector<TopicRowPtr> dead_letter_sources(const State& state, const Topic& target);

// Aborts if the topic's retry settings break one of these rules.
void check_retry_invariants(const State& state, const Topic& topic);

}  // namespace narad::metastore
