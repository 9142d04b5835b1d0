#include "internal/node/fanout_parts.h"

#include <algorithm>
#include <utility>

#include "internal/core/wire/broker_messages.h"
#include "internal/node/cluster_plane.h"

namespace narad::node {
namespace {

// A batch may go to one partition, so it has to fit into one commit between nodes.
constexpr std::uint64_t kBatchBytesMax = 16u << 20;
constexpr std::uint64_t kMemoryBytesMin = 8u << 20;

fanout::Options engine_options(const Config& config, fanout::Hooks hooks,
                               std::uint64_t memory_bytes, messages::Backlogs& backlogs) {
  fanout::Options options;
  options.backlogs = &backlogs;
  options.batch.records = std::min<std::uint64_t>(config.fanout.max_batch_records, wire::kItemsMax);
  options.batch.bytes = std::min(config.fanout.max_batch_bytes, kBatchBytesMax);
  if (config.fanout.linger_ms > 0) {
    options.linger = std::chrono::milliseconds(config.fanout.linger_ms);
  }
  options.memory_bytes = std::max(memory_bytes, kMemoryBytesMin);
  options.hooks = std::move(hooks);
  return options;
}

}  // namespace

FanoutParts::FanoutParts(Env& env, const Config& config, Uses uses, fanout::Hooks hooks,
                         std::uint64_t memory_bytes)
    : hooks_(std::move(hooks)),
      wrapped_metastore_(hooks_.metastore ? hooks_.metastore(uses.metastore) : nullptr),
      engine_(env, uses.partitions.data().identity().node_id,
              engine_options(config, hooks_, memory_bytes, uses.backlogs),
              wrapped_metastore_ ? *wrapped_metastore_ : uses.metastore, uses.partitions,
              uses.registry),
      queries_(env, uses.partitions.data().identity().node_id, uses.metastore, uses.partitions,
               engine_, uses.plane != nullptr ? &uses.plane->caller() : nullptr) {
  if (uses.plane != nullptr) queries_.add_routes(uses.plane->server());
}

void FanoutParts::start(dispatch::CommitTarget& target) {
  if (hooks_.target) wrapped_target_ = hooks_.target(target);
  engine_.start(wrapped_target_ ? *wrapped_target_ : target);
}

Task<void> FanoutParts::stop() {
  co_await queries_.stop();
  co_await engine_.stop();
}

metastore::RangeReader FanoutParts::range_reader() {
  return [this](metastore::TopicRowPtr topic) { return queries_.ranges(std::move(topic)); };
}

}  // namespace narad::node
