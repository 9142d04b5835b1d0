#include "internal/messages/queue_admin/queue_service.h"

#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/owner_calls.h"
#include "internal/messages/broker/remote_owners.h"
#include "pkg/async/concurrent_tasks.h"

namespace narad::queue_admin {
namespace {

constexpr Nanos kExpiringTimeout = std::chrono::seconds(3);
constexpr std::chrono::milliseconds kRecentMessagesWait{500};

}  // namespace

Service::Service(Env& env, std::string node_id, Uses uses, std::uint64_t delayed_max)
    : env_(env),
      node_id_(std::move(node_id)),
      uses_(std::move(uses)),
      owners_(env, node_id_, uses_.metastore, uses_.remote != nullptr, uses_.why_replaced),
      delay_limit_(env, uses_.broker, delayed_max) {}

Task<bool> Service::await_own_messages(metastore::TopicRowPtr topic,
                                       std::chrono::milliseconds timeout) {
  wire::WalWaitCall call{topic->topic.name, topic->topic.incarnation,
                         static_cast<std::uint32_t>(timeout.count())};
  const Result<std::uint64_t> left = co_await uses_.wal.wait(std::move(call));
  co_return left.has_value() && left.value() == 0;
}

Task<Result<std::uint64_t>> Service::wait_span_of(const Topic& topic, PartitionId partition) {
  const wire::WaitSpanCall call{{topic.name, partition}, topic.incarnation};
  return owners_.ask<std::uint64_t>(
      topic, partition, {}, [this, call](const Assignment& row, bool is_local) {
        return is_local ? uses_.local.wait_span(call)
                        : uses_.remote->ask(row.owner_node, broker::rpc::kWaitSpan, call);
      });
}

Task<std::chrono::milliseconds> Service::retention_needed(metastore::TopicRowPtr topic) {
  (void)co_await empty_wals(topic->topic, kRecentMessagesWait, Absent::is_obstacle);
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

Task<Result<ExpiringCount>> Service::expiring_in(const Topic& topic, wire::ExpiringCall call) {
  const PartitionId partition = call.partition.partition;
  const AskPolicy policy{
      .retry_for = kExpiringTimeout, .skip = AskPolicy::Skip::without_records, .cancels = true};
  const auto ask = [this, call](const Assignment& row, bool is_local) {
    return is_local ? uses_.local.expiring(call)
                    : uses_.remote->ask(row.owner_node, broker::rpc::kExpiring, call);
  };
  return owners_.ask<ExpiringCount>(topic, partition, policy, ask);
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
