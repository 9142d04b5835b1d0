#pragma once
// Decides whether the mirrors can speak for an ingress WAL whose node does not respond. Pure.
#include <map>
#include <string>

#include "internal/cluster/metastore/state.h"
#include "internal/core/wire/mirror_messages.h"
#include "pkg/base/result.h"

namespace narad::queue_admin {

// Succeeds only if each message of the topic that `node` has confirmed, and that is not dispatched,
// has a copy on another member. Otherwise the error says why one may have none.
Result<void> check_mirrors_cover(const metastore::State& state, const Topic& topic,
                                 const std::string& node);

// Succeeds only if the reports of all other members show that those copies are dispatched. A mirror
// may have lost files while it was stopped, so it speaks only for records since its start.
Result<void> check_mirror_reports(const std::map<std::string, wire::MirrorReport>& reports);

}  // namespace narad::queue_admin
