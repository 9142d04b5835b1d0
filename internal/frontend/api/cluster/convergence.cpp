#include "internal/frontend/api/cluster/convergence.h"

#include "internal/cluster/metastore/rules/move_budget.h"

namespace narad::api {
namespace {

constexpr Nanos kRateDeadline = std::chrono::seconds(1);

}  // namespace

Task<std::optional<TooSlow>> too_slow(Context& context, TopicPartition partition, Assignment move) {
  const metastore::ViewPtr view = context.broker.view();
  metastore::Receivers receivers = metastore::receivers_of(*view);
  receivers.see(move);
  TooSlow slow;
  slow.budget = metastore::budget_of(*view, receivers, move);
  if (slow.budget == 0) co_return std::nullopt;
  const auto written = co_await context.admin.write_rate(std::move(partition), kRateDeadline);
  if (!written || *written < slow.budget) co_return std::nullopt;
  slow.written = *written;
  co_return slow;
}

}  // namespace narad::api
