#include "internal/messages/broker/partition_sizes.h"

#include <optional>
#include <utility>
#include <vector>

#include "pkg/async/timeout.h"

namespace narad::broker {
namespace {

constexpr Nanos kSizeDeadline = std::chrono::milliseconds(500);

Task<std::optional<std::uint64_t>> local_size(LocalBroker* local, TopicPartition partition,
                                              Incarnation incarnation) {
  std::vector<PartitionId> which{partition.partition};
  const auto stats = co_await local->stats(partition.topic, incarnation, std::move(which));
  if (!stats || stats.value().empty()) co_return std::nullopt;
  co_return stats.value().front().size_bytes;
}

Task<std::optional<std::uint64_t>> size_in_time(Env& env,
                                                Task<Result<std::vector<PartitionStat>>> asking) {
  auto answer = co_await with_timeout(env, kSizeDeadline, std::move(asking));
  if (!answer || !*answer || answer->value().empty()) co_return std::nullopt;
  co_return answer->value().front().size_bytes;
}

}  // namespace

placement::AskSize local_sizes(LocalBroker& local) {
  return [&local](const std::string&, TopicPartition partition, Incarnation incarnation) {
    return local_size(&local, std::move(partition), incarnation);
  };
}

placement::AskSize sizes_at_owners(Env& env, std::string self, LocalBroker& local,
                                   RemoteOwners& remote) {
  return [&env, self = std::move(self), &local, &remote](
             std::string owner, TopicPartition partition, Incarnation incarnation) {
    const std::vector<PartitionId> which{partition.partition};
    return size_in_time(
        env, owner == self ? local.stats(partition.topic, incarnation, which)
                           : remote.stats(std::move(owner), {partition.topic, incarnation, which}));
  };
}

}  // namespace narad::broker
