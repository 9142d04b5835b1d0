// Scales a node's memory budgets to the memory that its process may use.
#include <algorithm>
#include <array>

#include "internal/node/node.h"

namespace narad::node {

void fit_to_memory(NodeOptions& options, std::uint64_t limit_bytes) {
  constexpr std::uint64_t kMiB = std::uint64_t{1} << 20U;
  struct Budget {
    std::uint64_t* bytes;
    std::uint64_t minimum;
    std::uint64_t copies = 1;  // the number of budgets that have this size
  };
  const std::array<Budget, 7> budgets = {{
      {&options.cache_bytes, 4 * kMiB},
      {&options.read_ahead_bytes, 8 * kMiB, 2},  // for consumers, and for fan-out
      {&options.ingress.memory_bytes_max, 16 * kMiB},
      {&options.dispatch.plan.loaded_bytes_max, 16 * kMiB},
      {&options.request_body_bytes, 64 * kMiB, 2},  // as sent, and decompressed
      {&options.response_bytes, 32 * kMiB},
      {&options.peer_body_bytes, 64 * kMiB},
  }};
  // The other half is for open partitions with their ids and keys, connections and the page cache.
  options.ordering_bytes_max = limit_bytes / 4;
  options.fair_bytes_max = limit_bytes / 8;
  std::uint64_t available = limit_bytes / 2;
  std::uint64_t flexible = 0;
  for (const Budget& budget : budgets) {
    const std::uint64_t fixed = std::min(budget.minimum, *budget.bytes);
    available -= std::min(available, budget.copies * fixed);
    flexible += budget.copies * (*budget.bytes - fixed);
  }
  if (flexible <= available) return;
  for (const Budget& budget : budgets) {
    const std::uint64_t fixed = std::min(budget.minimum, *budget.bytes);
    *budget.bytes = fixed + (*budget.bytes - fixed) * available / flexible;
  }
}

}  // namespace narad::node
