#include "internal/messages/queue_admin/queue_service.h"

#include "internal/core/model/feature_level.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/remote_owners.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/words.h"

namespace narad::queue_admin {
namespace {

constexpr Nanos kOwnerChangePause = std::chrono::milliseconds(50);
constexpr Nanos kExpiringTimeout = std::chrono::seconds(3);
constexpr std::chrono::milliseconds kRecentMessagesWait{500};

}  // namespace

Service::Service(Env& env, std::string node_id, Uses uses, std::uint64_t delayed_max)
    : env_(env),
      node_id_(std::move(node_id)),
      uses_(std::move(uses)),
      delay_limit_(env, uses_.broker, delayed_max) {}

Result<Assignment> Service::assignment(const Topic& topic, PartitionId partition) const {
  const metastore::ViewPtr view = uses_.metastore.view();
  const Assignment* row = view->assignment(topic.name, partition);
  if (row == nullptr || row->incarnation != topic.incarnation) {
    return no_such_topic();
  }
  return *row;
}

Result<void> Service::check_reachable(const std::string& node) const {
  if (node == node_id_) return ok();
  const metastore::ViewPtr view = uses_.metastore.view();
  const metastore::Member* member = view->members.find(node);
  if (uses_.remote != nullptr && member != nullptr &&
      member->status == metastore::MemberStatus::alive) {
    return ok();
  }
  return Error(Errc::owner_down, cat("node ", node, " is down"));
}

Task<bool> Service::may_retry(const Error& error, Deadline until) {
  if (error.code() != Errc::not_owner || until.passed(env_)) co_return false;
  (void)co_await uses_.metastore.changed().wait_for(kOwnerChangePause);
  co_return true;
}

Task<bool> Service::await_own_messages(metastore::TopicRowPtr topic,
                                       std::chrono::milliseconds timeout) {
  wire::WalWaitCall call{topic->topic.name, topic->topic.incarnation,
                         static_cast<std::uint32_t>(timeout.count())};
  const Result<std::uint64_t> left = co_await uses_.wal.wait(std::move(call));
  co_return left.has_value() && left.value() == 0;
}

Task<Result<std::uint64_t>> Service::wait_span_of(const Topic& topic, PartitionId partition) {
  NARAD_CO_TRY(const Assignment row, assignment(topic, partition));
  NARAD_CO_TRY(check_reachable(row.owner_node));
  wire::WaitSpanCall call{{topic.name, partition}, topic.incarnation};
  if (row.owner_node == node_id_) co_return co_await uses_.local.wait_span(std::move(call));
  co_return co_await uses_.remote->wait_span(row.owner_node, std::move(call));
}

Task<std::chrono::milliseconds> Service::retention_needed(metastore::TopicRowPtr topic) {
  (void)co_await empty_wals(topic->topic, kRecentMessagesWait);
  ConcurrentTasks calls(env_);
  std::vector<ConcurrentTasks::Slot<Result<std::uint64_t>>> spans;
  spans.reserve(topic->topic.partitions);
  for (std::uint32_t p = 0; p < topic->topic.partitions; ++p)
    spans.push_back(calls.add(wait_span_of(topic->topic, PartitionId(p))));
  co_await calls.run();
  std::uint64_t longest_ms = 0;
  for (const auto& span : spans) {
    if (span->value()) longest_ms = std::max(longest_ms, span->value().value());
  }
  co_return std::chrono::milliseconds(longest_ms);
}

Task<Result<ExpiringCount>> Service::expiring_at_owner(const Topic& topic,
                                                       wire::ExpiringCall call) {
  const PartitionId partition = call.partition.partition;
  NARAD_CO_TRY(const Assignment row, assignment(topic, partition));
  if (!row.used && !row.remote.active()) co_return ExpiringCount();
  NARAD_CO_TRY(check_reachable(row.owner_node));
  if (row.owner_node == node_id_) co_return co_await uses_.local.expiring(std::move(call));
  if (uses_.metastore.view()->members.find(row.owner_node)->feature_level >= kFreeingFeatureLevel)
    co_return co_await uses_.remote->expiring(row.owner_node, std::move(call));
  // An older owner reports only its backlog.
  NARAD_CO_TRY(const auto stats, co_await uses_.broker.partition_stats(topic.name, partition));
  std::string why = cat("node ", row.owner_node, " runs an older release");
  if (!stats.empty() && stats.front().consumers) {
    const std::uint64_t backlog = stats.front().consumers->backlog;
    if (backlog == 0) co_return ExpiringCount();
    why += cat(", and has ", counted(backlog, "unsettled message"), " there");
  }
  co_return Error(Errc::unavailable, std::move(why));
}

Task<Result<ExpiringCount>> Service::expiring_in(const Topic& topic, wire::ExpiringCall call) {
  for (const Deadline until = Deadline::after(env_, kExpiringTimeout);;) {
    auto asking = expiring_at_owner(topic, call);
    auto count = co_await with_timeout(env_, until.left(env_), std::move(asking));
    if (!count) co_return Error(Errc::unavailable, "its owner has not answered in time");
    if (*count || !co_await may_retry(count->error(), until)) co_return std::move(*count);
  }
}

Task<messages::ExpiringReport> Service::expiring(metastore::TopicRowPtr row,
                                                 std::int64_t retention_ms) {
  const Topic& topic = row->topic;
  ConcurrentTasks calls(env_);
  std::vector<ConcurrentTasks::Slot<Result<ExpiringCount>>> counts;
  for (PartitionId p(0); p.value() < topic.partitions; p = p.next())
    counts.push_back(
        calls.add(expiring_in(topic, {{topic.name, p}, topic.incarnation, retention_ms})));
  co_await calls.run();
  messages::ExpiringReport report;
  for (PartitionId p(0); p.value() < topic.partitions; p = p.next()) {
    if (const Result<ExpiringCount>& count = counts[p.value()]->value()) {
      report.count.overdue += count.value().overdue;
      report.count.delayed += count.value().delayed;
    } else {
      report.uncounted.emplace_back(p, count.error().text());
    }
  }
  co_return report;
}

}  // namespace narad::queue_admin
