#include "internal/messages/dispatch/direct_commit.h"

#include <utility>

#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::dispatch {

Task<Result<void>> commit_directly(Env& env, CommitTarget& target, TopicPartition to,
                                   CommitBatch batch) {
  const Incarnation incarnation = batch.incarnation;
  const auto failed = [&to](const Error& error) {
    return error.with_context(cat("committing to ", to_string(to)));
  };
  batch.assignment_index = target.route(to, incarnation).assignment_index;
  auto sending = target.commit(to, std::move(batch));
  const auto outcome = co_await with_timeout(env, kDirectCommitTimeout, std::move(sending));
  if (!outcome) {
    co_return failed(
        Error(Errc::unavailable, cat("no answer within ", format_duration(kDirectCommitTimeout))));
  }
  if (!*outcome) co_return failed(outcome->error());
  if (!target.route(to, incarnation).topic_known) {
    co_return failed(Error(Errc::gone, "the topic was deleted during the commit"));
  }
  co_return ok();
}

}  // namespace narad::dispatch
