// The part of Service that discards the messages that meet some conditions. It has the steps of a
// purge, but each owner searches its partition page by page.
#include "internal/cluster/metastore/rules/protection_rules.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/owner_calls.h"
#include "internal/messages/broker/remote_owners.h"
#include "internal/messages/queue_admin/queue_service.h"
#include "pkg/async/concurrent_tasks.h"

namespace narad::queue_admin {
namespace {

constexpr std::chrono::milliseconds kDiscardWalWait = std::chrono::seconds(2);
constexpr Nanos kDiscardRetryTimeout = std::chrono::seconds(10);
constexpr Nanos kDiscardFailoverWait = std::chrono::seconds(2);

}  // namespace

Task<bool> Service::discard_in(const Topic& topic, wire::DiscardCall call,
                               messages::PurgeReport& report) {
  const PartitionId partition = call.partition.partition;
  std::uint64_t records = 0;
  const auto ask = [&](const Assignment& row, bool is_local) {
    // After a reset or a promotion, the same offsets may belong to another log.
    if (std::exchange(call.ownership, row.owned_by_move) != row.owned_by_move) {
      call.from = Offset(0);
      call.end.reset();
      if (call.dry_run) records = 0;
    }
    return is_local ? uses_.local.discard(call)
                    : uses_.remote->ask(row.owner_node, broker::rpc::kDiscard, call);
  };
  bool is_complete = false;
  while (!is_complete) {
    const AskPolicy policy{kDiscardRetryTimeout, AskPolicy::Skip::without_records,
                           Deadline::after(env_, kDiscardFailoverWait)};
    const auto page = co_await owners_.ask<wire::DiscardProgress>(topic, partition, policy, ask);
    if (!page) {
      report.obstacles.push_back(cat("partition ", partition, ": ", page.error().text()));
      break;
    }
    records += page.value().records;
    call.from = page.value().next;
    call.end = page.value().end;
    is_complete = call.from >= page.value().end;
  }
  report.messages += records;
  co_return is_complete;
}

Task<Result<messages::PurgeReport>> Service::discard(metastore::TopicRowPtr row,
                                                     messages::DiscardRequest request) {
  const Topic& topic = row->topic;
  // This node must know every member, and afterwards every partition that has got a message.
  NARAD_CO_TRY(co_await uses_.broker.catch_up());
  if (!request.dry_run) {
    NARAD_CO_TRY(check_protection(topic, metastore::check_protection_of_discarding));
  }
  messages::PurgeReport report = co_await empty_wals(topic, kDiscardWalWait, Absent::mirrors_vouch);
  report.messages = 0;
  NARAD_CO_TRY(co_await uses_.broker.catch_up());
  const metastore::TopicRowPtr now = uses_.metastore.view()->topics.get(topic.name);
  if (!now || now->topic.incarnation != topic.incarnation) co_return no_such_topic();
  ConcurrentTasks calls(env_);
  for (PartitionId p(0); p.value() < now->topic.partitions; p = p.next()) {
    if (p != request.partition.value_or(p)) continue;
    wire::DiscardCall call{.partition = {topic.name, p},
                           .incarnation = topic.incarnation,
                           .filter = request.filter,
                           .state = request.state,
                           .dry_run = request.dry_run};
    calls.add(discard_in(topic, std::move(call), report));
  }
  co_await calls.run();
  co_return report;
}

}  // namespace narad::queue_admin
