// Divides the memory that a node's process may use among all its budgets.
#include <algorithm>
#include <span>
#include <vector>

#include "internal/node/node.h"

namespace narad::node {
namespace {

constexpr std::uint64_t kMiB = std::uint64_t{1} << 20U;

struct Budget {
  std::uint64_t* bytes;  // what it would like, and then what it gets
  std::uint64_t minimum;
  std::uint64_t copies = 1;  // the number of budgets that have this size

  std::uint64_t fixed() const { return std::min(minimum, *bytes); }
};

// Gives each budget the same share of what it wants above its minimum. Returns what is left.
std::uint64_t divide(std::span<const Budget> budgets, std::uint64_t available) {
  std::uint64_t wanted = 0;
  for (const Budget& budget : budgets) wanted += budget.copies * (*budget.bytes - budget.fixed());
  if (wanted <= available) return available - wanted;
  const double share = static_cast<double>(available) / static_cast<double>(wanted);
  for (const Budget& budget : budgets) {
    const auto flexible = static_cast<double>(*budget.bytes - budget.fixed());
    *budget.bytes = budget.fixed() + static_cast<std::uint64_t>(flexible * share);
  }
  return 0;
}

}  // namespace

std::size_t body_budget(const Config& config, const NodeOptions& options) {
  return options.request_body_bytes.value_or(std::max(256 * kMiB, 4 * config.http.max_batch_bytes));
}

void fit_to_memory(const Config& config, NodeOptions& options, std::uint64_t limit_bytes) {
  const bool tiers = !config.tiering.store.empty();
  const std::uint64_t segment = options.log.segment_bytes;
  std::uint64_t uploads = config.tiering.max_uploads * segment;
  options.request_body_bytes = body_budget(config, options);
  options.store_cache_bytes_max = config.tiering.cache_bytes;
  options.ordering_bytes_max = std::min(config.storage.ordering_memory_bytes, limit_bytes / 4);
  options.fair_bytes_max = std::min(config.storage.fair_memory_bytes, limit_bytes / 8);
  // Without its memory, a topic refuses messages or becomes less fair. The others only make a node
  // slower. A body may take half of its budget, so those minimums are twice the largest request.
  const std::vector<Budget> for_topics{{&options.ordering_bytes_max, 16 * kMiB},
                                       {&options.fair_bytes_max, 4 * kMiB}};
  const std::vector<Budget> for_speed{
      {&options.cache_bytes, 4 * kMiB},
      {&options.read_ahead_bytes, 8 * kMiB, 2},  // for consumers, and for fan-out
      {&options.ingress.memory_bytes_max, 16 * kMiB},
      {&options.dispatch.plan.loaded_bytes_max, 16 * kMiB},
      {&*options.request_body_bytes, 2 * config.http.max_batch_bytes + 4 * kMiB,
       2},  // as sent, and decompressed
      {&options.response_bytes, 32 * kMiB},
      {&options.peer_body_bytes, 64 * kMiB},
      {&options.mirror_queue_bytes, 8 * kMiB},
      {&options.schema_cache_bytes, 4 * kMiB},
      {&options.reason_bytes, 4 * kMiB},
      {&options.store_cache_bytes_max, 32 * kMiB, tiers ? 1U : 0U},
      {&uploads, segment, tiers ? 1U : 0U},
  };
  // The last quarter is for the program, the metadata, open partitions and connections.
  std::uint64_t available = limit_bytes / 4 * 3;
  for (const auto* group : {&for_topics, &for_speed}) {
    for (const Budget& budget : *group)
      available -= std::min(available, budget.copies * budget.fixed());
  }
  (void)divide(for_speed, divide(for_topics, available));
  options.uploads_max = static_cast<std::uint32_t>(uploads / segment);
}

}  // namespace narad::node
