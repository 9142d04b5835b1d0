// The part of Service that lists the busiest keys of a fair topic.
#include <algorithm>
#include <tuple>

#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/owner_calls.h"
#include "internal/messages/broker/remote_owners.h"
#include "internal/messages/queue_admin/queue_service.h"
#include "pkg/async/concurrent_tasks.h"

namespace narad::queue_admin {
namespace {
constexpr Nanos kKeysTimeout = std::chrono::seconds(3);
}  // namespace

Task<Result<KeyList>> Service::keys_in(const Topic& topic, wire::KeysCall call) {
  const AskPolicy policy{
      .retry_for = kKeysTimeout, .skip = AskPolicy::Skip::without_records, .cancels = true};
  const auto ask = [this, call](const Assignment& row, bool is_local) {
    return is_local ? uses_.local.keys(call)
                    : uses_.remote->ask(row.owner_node, broker::rpc::kKeys, call);
  };
  return owners_.ask<KeyList>(topic, call.partition.partition, policy, ask);
}

Task<messages::TopicKeys> Service::keys(metastore::TopicRowPtr row, std::uint32_t most,
                                        KeyOrder order) {
  const Topic& topic = row->topic;
  ConcurrentTasks calls(env_);
  std::vector<ConcurrentTasks::Slot<Result<KeyList>>> lists;
  for (PartitionId p(0); p.value() < topic.partitions; p = p.next())
    lists.push_back(calls.add(keys_in(topic, {{topic.name, p}, topic.incarnation, most, order})));
  co_await calls.run();
  messages::TopicKeys all;
  for (PartitionId p(0); p.value() < topic.partitions; p = p.next()) {
    Result<KeyList>& list = lists[p.value()]->value();
    if (!list) {
      all.unavailable.emplace_back(p, list.error().text());
      continue;
    }
    all.total += list.value().total;
    all.unread += list.value().unread;
    for (KeyLoad& load : list.value().keys) all.keys.emplace_back(p, std::move(load));
  }
  std::ranges::sort(all.keys, [order](const auto& a, const auto& b) {
    if (is_busier(a.second, b.second, order)) return true;
    return !is_busier(b.second, a.second, order) &&
           std::tie(a.first, a.second.key) < std::tie(b.first, b.second.key);
  });
  all.keys.resize(std::min<std::size_t>(all.keys.size(), most));
  co_return all;
}

}  // namespace narad::queue_admin
