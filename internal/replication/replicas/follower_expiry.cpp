#include "internal/replication/replicas/follower_expiry.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "internal/storage/delivery/stored_state.h"

namespace narad::replication {
namespace {

struct ExpiryTerms {
  bool tiered = false;  // the metastore and the object store then decide what is needed
  // A tenth less than the topic's, because the replicas' file times and clocks differ a little.
  std::int64_t retention_ms = 0;
};

ExpiryTerms expiry_terms(const Context& context, const Partition& log) {
  const Row row = context.row(log.name(), log.incarnation());
  if (!row) return {};
  const std::int64_t kept_ms = row.view->topics.find(log.name().topic)->topic.kept_ms();
  return {row->remote.active(), kept_ms - kept_ms / 10};
}

}  // namespace

Task<void> follow_expiry(Context& context, std::shared_ptr<Partition> log, Offset oldest) {
  const ExpiryTerms terms = expiry_terms(context, *log);
  const std::optional<UnixMillis> now = context.options.clock->expiry_time(terms.retention_ms);
  const seglog::RetentionRule rule{.now = now.value_or(UnixMillis(0)),
                                   .retention_ms = terms.retention_ms,
                                   .trusted = now.has_value(),
                                   .records_start = true,
                                   .obsolete_below = terms.tiered ? oldest : Offset(0),
                                   .keep_from = oldest};
  (void)co_await log->apply_retention(rule);  // a later call tries again
}

bool lags_in_freeing(const Partition& log, const AppendCall& call) {
  const Offset end = std::min(call.settled_below, log.hwm());
  const seglog::LogViewPtr view = log.view();
  return end > view->settled_below ||
         (end == view->settled_below && call.stand_ins_end != view->stand_ins_end) ||
         (!view->sealed->empty() && view->sealed->front().end <= end);
}

// Proof: the owner frees only committed records that its children have, and that are settled or
// have a stand-in on every in-sync replica. If this log lacks one, its mark says so first.
Task<void> follow_freeing(std::shared_ptr<Partition> log, const AppendCall& call) {
  const seglog::RetentionRule rule{.keep_cuts_from = Offset(0),
                                   .settled_below = std::min(call.settled_below, log->hwm()),
                                   .stand_ins_end = call.stand_ins_end};
  (void)co_await log->apply_retention(rule);  // a later call tries again
}

// A follower that has just started may not trust its clock yet, and must not wait for that to catch
// up. So this uses the last commit time, which does not depend on the owner's file times.
Task<bool> has_expired_here(Context& context, std::shared_ptr<Partition> log, Offset shared_end) {
  const ExpiryTerms terms = expiry_terms(context, *log);
  const Offset end = std::min(shared_end, log->view()->hwm);
  if (terms.tiered || end <= log->view()->oldest()) co_return true;
  const UnixMillis now = context.env.clock.wall_millis();
  StoredRecord newest;
  newest.offset = Offset(log->view()->hwm.value() - 1);
  newest.commit_time = log->stats().log.last_commit;
  if (end < log->view()->hwm) {
    log->commit_up_to(end);  // reads stop there, and the owner has deleted only committed records
    const Result<ReadBatch> read = co_await log->read(Offset(end.value() - 1), 1, 0);
    if (read && !read.value().records.empty()) newest = read.value().records.front();
  }
  const UnixMillis last = log->committed_at(newest);
  // A carried record is older than those before it.
  if (terms.retention_ms > 0 && now.value() - last.value() > terms.retention_ms &&
      !carried_from(newest.attributes))
    co_return true;
  auto job = [&fs = context.env.fs, directory = log->directory(),
              query =
                  delivery::StoredStateQuery{log->incarnation().value(), log->settled_below()}] {
    return delivery::read_stored_state(fs, directory, query);
  };
  const auto stored = co_await blocking(context.env, "follower consumer state", std::move(job));
  co_return stored.has_value() && stored.value().positions.frontier >= end;
}

}  // namespace narad::replication
