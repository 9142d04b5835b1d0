// The part of Service that purges a topic. It relies on no clock. Every WAL first dispatches what
// it had accepted, and then each owner settles its partition up to a high watermark read after
// that.
#include <algorithm>

#include "internal/cluster/metastore/rules/protection_rules.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/owner_calls.h"
#include "internal/messages/broker/remote_owners.h"
#include "internal/messages/queue_admin/queue_service.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/assert.h"
#include "pkg/base/words.h"
#include "pkg/reasons/reasons.h"

namespace narad::queue_admin {
namespace {

constexpr std::chrono::milliseconds kWalWait = std::chrono::seconds(10);
// A dry run waits only for the messages that are on their way.
constexpr std::chrono::milliseconds kDryRunWalWait = std::chrono::seconds(1);
constexpr Nanos kPurgeRetryTimeout = std::chrono::seconds(10);
constexpr Nanos kCursorWait = std::chrono::seconds(5);
constexpr std::size_t kObstaclesShownMax = 5;

void add_report(messages::PurgeReport& report, messages::PurgeReport more) {
  report.messages += more.messages;
  for (std::string& obstacle : more.obstacles) {
    if (std::ranges::count(report.obstacles, obstacle) == 0)
      report.obstacles.push_back(std::move(obstacle));
  }
}

Error incomplete_purge(const std::vector<std::string>& obstacles, std::string_view outcome) {
  std::string text;
  for (std::size_t i = 0; i < std::min(obstacles.size(), kObstaclesShownMax); ++i) {
    text += cat(obstacles[i], "; ");
  }
  if (obstacles.size() > kObstaclesShownMax) text += "and more; ";
  return Error(Errc::unavailable,
               cat(text, outcome, ": try again later, or ask for a partial purge of the rest"))
      .with_reason(reasons::kPurgeIncomplete);
}

Error refused_purge(const std::vector<std::string>& obstacles) {
  return incomplete_purge(obstacles, "nothing was purged").with_reason(reasons::kNothingChanged);
}

}  // namespace

Task<messages::PurgeReport> Service::undispatched(metastore::TopicRowPtr topic) {
  co_return co_await empty_wals(topic->topic, kDryRunWalWait, Absent::mirrors_vouch);
}

Task<messages::PurgeReport> Service::count_backlog(const Topic& topic) {
  messages::PurgeReport report;
  const auto stats = co_await uses_.broker.partial_partition_stats(topic.name, std::nullopt);
  if (!stats) co_return messages::PurgeReport{0, {stats.error().text()}};
  for (const broker::PartitionStat& stat : stats.value()) {
    const Result<Assignment> row = owners_.assignment(topic, stat.index);
    if (stat.consumers) {
      report.messages += stat.consumers->backlog;
    } else if (row && row.value().used) {
      report.obstacles.push_back(cat("partition ", stat.index, ": its owner ", stat.owner_node,
                                     " is ", stat.owner_liveness));
    }
  }
  co_return report;
}

// Waits until the cursors of the child's present link run. Those of earlier links have ended then.
Task<Result<std::uint64_t>> Service::count_delayed(const Topic& child) {
  for (const Deadline until = Deadline::after(env_, kCursorWait);;) {
    const std::vector<ChildLag> lags = co_await uses_.lags(uses_.metastore.view(), child.parent);
    const auto lag = std::ranges::find(lags, child.name, &ChildLag::child);
    if (lag == lags.end()) co_return std::uint64_t{0};  // it was detached
    if (lag->complete()) co_return lag->messages();
    if (!co_await owners_.pause_before_retry(until))
      co_return Error(Errc::not_owner, "not all of its owners report");
  }
}

Task<messages::PurgeReport> Service::purge_delayed(const Topic& child,
                                                   messages::PurgeRequest request) {
  const metastore::TopicRowPtr parent = uses_.metastore.view()->topics.get(child.parent);
  if (child.fanout_delay_ms == 0 || !parent) co_return messages::PurgeReport();
  messages::PurgeReport report = co_await empty_wals(
      parent->topic, request.dry_run ? kDryRunWalWait : kWalWait, Absent::mirrors_vouch);
  const auto stopped_by = [&](const Error& why) {
    report.obstacles.push_back(
        cat("messages may wait in the parent ", child.parent, " (", why.text(), ")"));
    return std::move(report);
  };
  if (!request.dry_run) report.messages = 0;
  if (auto current = co_await uses_.broker.catch_up(); !current)
    co_return stopped_by(current.error());
  const Result<std::uint64_t> waiting = co_await count_delayed(child);
  if (!waiting) co_return stopped_by(waiting.error());
  const bool refused = !request.partial && !report.obstacles.empty();
  if (request.dry_run) report.messages += waiting.value();
  if (request.dry_run || refused || waiting.value() == 0) co_return report;
  const auto skipped =
      co_await metastore::skip_uncopied(env_, uses_.metastore, uses_.read_ranges, child);
  if (!skipped) co_return stopped_by(skipped.error());
  report.messages = waiting.value();
  const Result<std::uint64_t> restarted = co_await count_delayed(child);
  co_return restarted ? std::move(report) : stopped_by(restarted.error());
}

Task<Result<std::uint64_t>> Service::purge_at_owner(const Assignment& row, wire::PurgeCall call,
                                                    bool forgets_ids) {
  NARAD_ASSERT(!call.end, "only the owner may name the end of a purge");
  const auto ask = [&] {
    return row.owner_node == node_id_
               ? uses_.local.purge(call)
               : uses_.remote->ask(row.owner_node, broker::rpc::kPurge, call);
  };
  NARAD_CO_TRY(const std::uint64_t end, co_await ask());
  call.end = Offset(end);
  call.forgets_ids = forgets_ids;
  co_return co_await ask();
}

Task<Result<std::uint64_t>> Service::purge_partition(const Topic& topic, PartitionId partition,
                                                     bool forgets_ids) {
  const auto ask = [this, &topic, partition, forgets_ids](const Assignment& row, bool) {
    return purge_at_owner(row, {{topic.name, partition}, topic.incarnation, row.owned_by_move},
                          forgets_ids && topic.ordering.deduplicates());
  };
  return owners_.ask<std::uint64_t>(topic, partition,
                                    {kPurgeRetryTimeout, AskPolicy::Skip::without_records}, ask);
}

Result<void> Service::check_protection(const Topic& topic, ProtectionRule rule) const {
  const metastore::ViewPtr view = uses_.metastore.view();
  const metastore::TopicRow* now = view->topics.find(topic.name);
  if (now == nullptr || now->topic.incarnation != topic.incarnation) return no_such_topic();
  return rule(*view, now->topic);
}

Task<Result<messages::PurgeReport>> Service::purge(metastore::TopicRowPtr row,
                                                   messages::PurgeRequest request) {
  const Topic& topic = row->topic;
  // This node must know every member, and afterwards every partition that has got a message.
  if (const Result<void> current = co_await uses_.broker.catch_up(); !current) {
    co_return current.error()
        .with_text(cat(current.error().text(), "; nothing was purged: try again later"))
        .with_reason(reasons::kNothingChanged);
  }
  if (!request.dry_run) {
    NARAD_CO_TRY(check_protection(topic, metastore::check_protection_of_purge));
  }
  messages::PurgeReport report = co_await count_backlog(topic);
  const bool refuses = !request.dry_run && !request.partial;
  if (refuses && !report.obstacles.empty()) co_return refused_purge(report.obstacles);
  report = co_await empty_wals(topic, request.dry_run ? kDryRunWalWait : kWalWait,
                               Absent::mirrors_vouch);
  if (refuses && !report.obstacles.empty()) co_return refused_purge(report.obstacles);
  if (!request.dry_run) report.messages = 0;
  const metastore::TopicRowPtr linked = uses_.metastore.view()->topics.get(topic.name);
  if (linked && linked->topic.incarnation == topic.incarnation)
    add_report(report, co_await purge_delayed(linked->topic, request));
  if (refuses && !report.obstacles.empty())
    co_return incomplete_purge(report.obstacles, "the child's own partitions were not purged");
  NARAD_CO_TRY(co_await uses_.broker.catch_up());
  const metastore::TopicRowPtr now = uses_.metastore.view()->topics.get(topic.name);
  if (!now || now->topic.incarnation != topic.incarnation) {
    co_return no_such_topic();
  }
  if (request.dry_run) {
    add_report(report, co_await count_backlog(topic));
    co_return report;
  }

  NARAD_ASSERT(request.partial || report.obstacles.empty(),
               "only a partial purge passes an obstacle");
  ConcurrentTasks calls(env_);
  std::vector<ConcurrentTasks::Slot<Result<std::uint64_t>>> answers;
  answers.reserve(now->topic.partitions);
  for (std::uint32_t p = 0; p < now->topic.partitions; ++p) {
    answers.push_back(calls.add(purge_partition(topic, PartitionId(p), request.forgets_ids)));
  }
  co_await calls.run();
  for (std::size_t p = 0; p < answers.size(); ++p) {
    const Result<std::uint64_t>& purged = answers[p]->value();
    if (purged) {
      report.messages += purged.value();
    } else {
      report.obstacles.push_back(cat("partition ", p, ": ", purged.error().text()));
    }
  }
  if (request.partial || report.obstacles.empty()) co_return report;
  co_return incomplete_purge(
      report.obstacles,
      cat("at least ", counted(report.messages, "message was", "messages were"), " purged"));
}

}  // namespace narad::queue_admin
