#include "internal/replication/replicas/rejoin.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "internal/replication/replicas/replica_calls.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/async/timeout.h"

namespace narad::replication {
namespace {

constexpr Nanos kRejoinPause = std::chrono::seconds(2);
constexpr Nanos kRejoinCallWait = std::chrono::seconds(1);
constexpr Nanos kRejoinLook = std::chrono::milliseconds(10);

struct Followed {
  TopicPartition id;
  Incarnation incarnation{0};
};

// Returns an empty row unless the partition still needs that call.
Row unseen_row(const Context& context, const Followed& one) {
  Row row = context.row(one.id, one.incarnation);
  const PartitionReplica* own = row ? row->replica_on(context.node_id) : nullptr;
  const bool is_needed =
      own != nullptr && row->used && row->owner_node != context.node_id && row->is_in_sync(*own);
  return is_needed && !context.has_seen_complete(one.id) ? row : Row{};
}

// An owner opens one partition at a time for this node.
Task<bool> ask_for_calls(Context& context, std::string owner, std::vector<Followed> partitions) {
  for (const Followed& one : partitions) {
    Row row = unseen_row(context, one);
    if (!row || row->owner_node != owner) continue;
    const ReplicaRef ref{one.id, one.incarnation, row->owner_disk};
    row = {};
    const auto state =
        co_await context.call(owner, rpc::kState, encode(ref), context.options.silence);
    if (!state && state.error().code() == Errc::unreachable) break;
    const Deadline end = Deadline::after(context.env, kRejoinCallWait);
    while (state && !context.has_seen_complete(one.id) && !end.passed(context.env))
      co_await sleep_for(context.env, kRejoinLook);
  }
  co_return true;
}

}  // namespace

Task<void> rejoin_idle_partitions(Context& context) {
  while (!context.started()) co_await context.changed.wait();
  std::vector<Followed> left;
  context.metastore.view()->topics.for_each([&](const metastore::TopicRowPtr& topic) {
    for (std::uint32_t p = 0; topic->topic.replicated() && p < topic->assignments.size(); ++p) {
      Followed one{{topic->topic.name, PartitionId(p)}, topic->topic.incarnation};
      if (unseen_row(context, one)) left.push_back(std::move(one));
    }
  });
  while (!left.empty()) {
    // Most owners call by themselves, to admit another follower or to commit.
    co_await sleep_for(context.env, kRejoinPause);
    std::erase_if(left, [&](const Followed& one) { return !unseen_row(context, one); });
    std::map<std::string, std::vector<Followed>> by_owner;
    for (const Followed& one : left) by_owner[unseen_row(context, one)->owner_node].push_back(one);
    ConcurrentTasks owners(context.env);
    for (auto& [owner, partitions] : by_owner)
      owners.add(ask_for_calls(context, owner, std::move(partitions)));
    if (!by_owner.empty()) co_await owners.run();
  }
  context.is_rejoining = false;
}

}  // namespace narad::replication
