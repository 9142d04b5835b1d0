// The part of Service that lists the busiest keys of a fair topic.
#include <algorithm>
#include <tuple>

#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/remote_owners.h"
#include "internal/messages/queue_admin/queue_service.h"
#include "pkg/async/concurrent_tasks.h"

namespace narad::queue_admin {
namespace {
constexpr Nanos kKeysTimeout = std::chrono::seconds(3);
}  // namespace

Task<Result<KeyList>> Service::keys_at_owner(const Topic& topic, wire::KeysCall call) {
  NARAD_CO_TRY(const Assignment row, assignment(topic, call.partition.partition));
  if (!row.used && !row.remote.active()) co_return KeyList();
  NARAD_CO_TRY(check_reachable(row.owner_node));
  if (row.owner_node == node_id_) co_return co_await uses_.local.keys(std::move(call));
  co_return co_await uses_.remote->keys(row.owner_node, std::move(call));
}

Task<Result<KeyList>> Service::keys_in(const Topic& topic, wire::KeysCall call) {
  for (const Deadline until = Deadline::after(env_, kKeysTimeout);;) {
    auto asking = keys_at_owner(topic, call);
    auto list = co_await with_timeout(env_, until.left(env_), std::move(asking));
    if (!list) co_return Error(Errc::unavailable, "its owner has not answered in time");
    if (*list || !co_await may_retry(list->error(), until)) co_return std::move(*list);
  }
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
