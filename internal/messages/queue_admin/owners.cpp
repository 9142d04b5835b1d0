#include "internal/messages/queue_admin/owners.h"

#include "internal/storage/partitions/access.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::queue_admin {
namespace {

constexpr Nanos kOwnerChangePause = std::chrono::milliseconds(50);

bool is_skipped(AskPolicy::Skip skip, const Assignment& row, bool is_reachable) {
  using enum AskPolicy::Skip;
  return !row.used &&
         (skip == unused || (skip == without_records && !storage::may_have_records(row)) ||
          (skip == unused_if_down && !is_reachable));
}

// Returns the time until which a call that has failed with `error` is repeated, if it is.
std::optional<Deadline> retry_limit(const AskPolicy& policy, const Error& error, Deadline until) {
  if (error.code() == Errc::not_owner || policy.retries_any_error) return until;
  return error.code() == Errc::unreachable ? policy.outlast_silence : std::nullopt;
}

}  // namespace

Result<Assignment> Owners::assignment(const Topic& topic, PartitionId partition) const {
  const metastore::ViewPtr view = metastore_.view();
  const Assignment* row = view->assignment(topic.name, partition);
  if (row == nullptr || row->incarnation != topic.incarnation) return no_such_topic();
  return *row;
}

Result<void> Owners::check_reachable(const std::string& node) const {
  if (node == node_id_) return ok();
  const metastore::ViewPtr view = metastore_.view();
  const metastore::Member* member = view->members.find(node);
  if (has_peers_ && member != nullptr && member->status == metastore::MemberStatus::alive)
    return ok();
  return Error(Errc::owner_down, cat("node ", node, " is down"));
}

Task<bool> Owners::pause_before_retry(Deadline until) {
  if (until.passed(env_)) co_return false;
  (void)co_await metastore_.changed().wait_for(kOwnerChangePause);
  co_return true;
}

Task<Result<void>> Owners::repeat(const Topic& topic, PartitionId partition, AskPolicy policy,
                                  Call<void> attempt) {
  for (const Deadline until = Deadline::after(env_, policy.retry_for);;) {
    NARAD_CO_TRY(const Assignment row, assignment(topic, partition));
    const Result<void> reachable = check_reachable(row.owner_node);
    if (is_skipped(policy.skip, row, reachable.has_value())) co_return ok();
    NARAD_CO_TRY(reachable);
    // Only a partition with records and no other copy is sure to stay on a node that has failed.
    if (row.owner_node == node_id_ && (row.replicated() || !row.used)) {
      if (const std::string why = why_replaced_(); !why.empty())
        co_return Error(Errc::unavailable, why + ": ask another node");
    }
    Task<Result<void>> asking = attempt(row, row.owner_node == node_id_);
    std::optional<Result<void>> done;
    if (policy.cancels) {
      done = co_await with_timeout(env_, until.left(env_), std::move(asking));
    } else {
      done = co_await std::move(asking);
    }
    if (!done) co_return Error(Errc::unavailable, "its owner has not answered in time");
    const auto limit = *done ? std::nullopt : retry_limit(policy, done->error(), until);
    if (!limit || !co_await pause_before_retry(*limit)) co_return *done;
  }
}

}  // namespace narad::queue_admin
