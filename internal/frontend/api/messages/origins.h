#pragma once
// The field `dead_letter` of a batch, with which a restored dead letter keeps its source.
#include <span>

#include "internal/cluster/metastore/state.h"
#include "internal/frontend/api/messages/batch.h"
#include "internal/security/rights.h"

namespace narad::api {

// Parses the object that a consume shows, or a list of those with the latest last. The results name
// no incarnation.
Result<std::vector<DeadLetterOrigin>> parse_origins(json::Value value);

// Binds each origin to the topic that has its name now, if the caller may manage that topic and
// produce to it. A message returns only to a source that is bound, and then bypasses its children
// and its delay.
void bind_origins(const metastore::State& state, const security::Caller& caller,
                  std::span<BatchRecord> records);

}  // namespace narad::api
