// The part of Service that lists, searches and counts the messages of a topic.
#include <map>

#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/owner_calls.h"
#include "internal/messages/broker/remote_owners.h"
#include "internal/messages/queue_admin/queue_service.h"

namespace narad::queue_admin {
namespace {

constexpr Nanos kPeekRetryTimeout = std::chrono::seconds(2);
// A page begins no further partition after this time, unless it lists nothing and is no search.
constexpr Nanos kPageTime = std::chrono::seconds(5), kSearchPageTime = std::chrono::seconds(1);

void add_page(messages::PeekedMessages& out, PartitionId partition, PeekPage page,
              PeekRange& range) {
  out.examined += page.examined;
  out.counts.add(page.counts);
  for (PeekedRecord& peeked : page.records) {
    range.records_max -= std::min(range.records_max, 1u);
    range.bytes_max -= std::min<std::uint64_t>(range.bytes_max, peeked.record.bytes());
    out.messages.emplace_back(partition, std::move(peeked));
  }
}

}  // namespace

Task<Result<PeekPage>> Service::peek_partition(const Topic& topic, PartitionId partition,
                                               PeekRange range) {
  const auto ask = [&](const Assignment& row, bool is_local) {
    wire::PeekCall call{{topic.name, partition}, topic.incarnation, range};
    if (is_local) return uses_.local.peek(call.partition, call.incarnation, range);
    return uses_.remote->ask(row.owner_node, broker::rpc::kPeek, std::move(call));
  };
  const AskPolicy policy{.retry_for = kPeekRetryTimeout, .skip = AskPolicy::Skip::unused_if_down};
  co_return co_await owners_.ask<PeekPage>(topic, partition, policy, ask);
}

Task<Result<messages::PeekedMessages>> Service::peek(metastore::TopicRowPtr topic,
                                                     messages::PeekRequest request) {
  messages::PeekedMessages out;
  PeekRange range{.from = request.from.offset,
                  .records_max = request.limit,
                  .state = request.state,
                  .filter = std::move(request.filter),
                  .counts = request.counts_for.has_value()};
  const std::uint32_t first = request.from.partition.value();
  const std::uint32_t end = request.one_partition ? first + 1 : topic->topic.partitions;
  std::map<std::string, std::string> silent;  // owners that did not respond, with the error
  const Deadline short_page = Deadline::after(env_, request.counts_for  ? *request.counts_for
                                                    : range.is_search() ? kSearchPageTime
                                                                        : kPageTime);
  for (std::uint32_t p = first; p < end && !out.next; ++p, range.from = Offset(0)) {
    const PartitionId partition(p);
    const bool is_late = p > first && short_page.passed(env_) &&
                         (!out.messages.empty() || !out.unavailable.empty() || range.is_search());
    if (range.records_max == 0 || range.bytes_max == 0 || is_late) {
      out.next = {partition, Offset(0)};
      break;
    }
    NARAD_CO_TRY(const Assignment row, owners_.assignment(topic->topic, partition));
    if (const auto owner = silent.find(row.owner_node); owner != silent.end()) {
      out.unavailable.emplace_back(partition, owner->second);
      continue;
    }
    for (;;) {
      Result<PeekPage> page = co_await peek_partition(topic->topic, partition, range);
      if (!page) {
        out.unavailable.emplace_back(partition, page.error().text());
        if (page.error().code() == Errc::unreachable) silent[row.owner_node] = page.error().text();
        break;
      }
      const std::optional<Offset> next = page.value().next;
      add_page(out, partition, std::move(page).value(), range);
      if (!next) break;
      if (!range.counts || short_page.passed(env_)) {
        out.next = {partition, *next};
        break;
      }
      range.from = *next;
    }
  }
  co_return out;
}

}  // namespace narad::queue_admin
