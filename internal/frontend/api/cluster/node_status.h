#pragma once
// The JSON objects that describe what a node is doing: the `node_status` of a member, and the
// `worker` of a move. Pure functions.
#include <string>

#include "internal/cluster/metastore/state.h"
#include "internal/operations/interface/admin.h"
#include "pkg/base/text.h"

namespace narad::json {
class Writer;
}

namespace narad::api {

// A node's status lists at most this many of its quarantined copies, and counts all of them.
inline constexpr std::size_t kQuarantinedInStatus = 100;

// Returns the node's answer, or the reason why there is none.
template <class T>
Result<const T*> answer_of(const std::map<std::string, Result<T>>& answers,
                           const metastore::Member& member) {
  const auto at = answers.find(member.id);
  if (at != answers.end() && at->second) return &at->second.value();
  if (at != answers.end()) return at->second.error();
  const bool dead = member.status == metastore::MemberStatus::dead;
  return Error(Errc::unavailable, cat("node ", member.id, dead ? " is dead" : " was not queried"));
}

// Writes the object for the worker that carries out a move on node `target`.
void write_worker(json::Writer& w, const metastore::State& state, const std::string& target,
                  const wire::MoveReport& report);

// Adds `node_status` to the open object of a member, or `status_error` if the member's reports are
// missing or incomplete.
void write_node_status(json::Writer& w, const metastore::State& state,
                       const metastore::Member& member, const operations::ReportsByNode& reports,
                       const operations::QuarantineByNode& quarantined);

}  // namespace narad::api
