// The part of Service that starts, previews and cancels redrives.
#include <functional>
#include <set>

#include "internal/messages/broker/local_broker.h"
#include "internal/messages/queue_admin/queue_service.h"

namespace narad::queue_admin {
namespace {

constexpr std::chrono::seconds kStartCountTime{2}, kPreviewCountTime{20};

Task<Result<Topic>> propose_for_redrive(metastore::Proposer& metastore,
                                        metastore::Command command) {
  NARAD_CO_TRY(metastore::CommandResult result,
               metastore::require_done(co_await metastore.propose(std::move(command))));
  co_return std::get<Topic>(std::move(result.row));
}

// Adds up the messages, and the ready ones that `has_target`.
Cause sum_of(const CauseCounts& counts, const std::function<bool(Incarnation)>& has_target) {
  Cause sum;
  const auto add = [&](Incarnation source, const Cause& cause) {
    sum.messages += cause.messages;
    if (has_target(source)) sum.ready += cause.ready;
  };
  for (const auto& [name, cause] : counts.causes) add(name.second, cause);
  for (const auto& [source, cause] : counts.others) add(source, cause);
  return sum;
}

}  // namespace

Task<Result<void>> Service::cover_backlog(const Topic& topic, RedriveOrder& order) {
  NARAD_CO_TRY(const auto stats,
               co_await uses_.broker.partial_partition_stats(topic.name, std::nullopt));
  for (const broker::PartitionStat& stat : stats) {
    NARAD_CO_TRY(const Assignment row, owners_.assignment(topic, stat.index));
    if (!stat.consumers && row.used) order.unavailable.push_back(stat.index.value());
    const std::uint64_t backlog = stat.consumers ? stat.consumers->backlog : 0;
    order.total += backlog;
    order.ends.push_back(backlog > 0 ? stat.high_watermark : Offset(0));
  }
  co_return ok();
}

Task<Result<RedriveOrder>> Service::order_of(const Topic& topic, messages::RedriveRequest request,
                                             CauseCounts& named) {
  RedriveOrder order;
  if (!request.to.empty()) {
    NARAD_CO_TRY(co_await uses_.broker.catch_up());
    const metastore::TopicRowPtr target = uses_.metastore.view()->topics.get(request.to);
    if (!target) co_return Error(Errc::not_found, cat("topic ", request.to, " not found"));
    order.to = request.to;
    order.to_incarnation = target->topic.incarnation;
  }
  order.count = request.count;
  order.rate = request.rate;
  order.user = std::move(request.user);
  order.filter = std::move(request.filter);
  order.started_at = env_.clock.wall_millis();
  auto covering = request.ids.empty() ? cover_backlog(topic, order)
                                      : cover_ids(topic, std::move(request.ids), order, named);
  NARAD_CO_TRY(co_await std::move(covering));
  co_return order;
}

Task<Result<Redrive>> Service::start_redrive(metastore::TopicRowPtr topic,
                                             messages::RedriveRequest request) {
  const Topic& from = topic->topic;
  CauseCounts named;
  NARAD_CO_TRY(RedriveOrder order, co_await order_of(from, std::move(request), named));
  if (!order.filter.empty()) {
    // If the count is incomplete, the backlog stands in for it.
    const messages::PeekRequest all{
        .from = {}, .filter = order.filter, .counts_for = kStartCountTime};
    NARAD_CO_TRY(const auto found, co_await peek(topic, all));
    if (!found.next && found.unavailable.empty())
      order.total = sum_of(found.counts, [](Incarnation) { return true; }).messages;
  }
  metastore::Command start = metastore::StartRedrive{from.name, from.incarnation, std::move(order)};
  NARAD_CO_TRY(const Topic changed,
               co_await propose_for_redrive(uses_.metastore, std::move(start)));
  co_return changed.redrives.back();
}

Task<Result<messages::RedrivePreview>> Service::preview_redrive(metastore::TopicRowPtr topic,
                                                                messages::RedriveRequest request) {
  if (request.to == topic->topic.name)
    co_return bad_input("a redrive cannot move messages to their own topic");
  messages::RedrivePreview preview;
  CauseCounts selected;
  NARAD_CO_TRY(preview.order, co_await order_of(topic->topic, std::move(request), selected));
  RedriveOrder& order = preview.order;
  if (order.ids.empty()) {
    const messages::PeekRequest all{
        .from = {}, .filter = order.filter, .counts_for = kPreviewCountTime};
    NARAD_CO_TRY(auto found, co_await peek(topic, all));
    selected = std::move(found.counts);
    order.unavailable.clear();
    for (const auto& [partition, why] : found.unavailable)
      order.unavailable.push_back(partition.value());
    preview.complete = !found.next;
  }
  std::set<Incarnation> topics;
  uses_.metastore.view()->topics.for_each(
      [&](const auto& row) { topics.insert(row->topic.incarnation); });
  const Cause sum = sum_of(
      selected, [&](Incarnation source) { return !order.to.empty() || topics.contains(source); });
  order.total = sum.messages;
  preview.movable = sum.ready;
  preview.complete = preview.complete && order.unavailable.empty();
  if (order.count != 0) preview.movable = std::min(preview.movable, order.count);
  co_return preview;
}

Task<Result<Redrive>> Service::cancel_redrive(metastore::TopicRowPtr topic, RaftIndex id) {
  metastore::Command cancel =
      metastore::CancelRedrive{topic->topic.name, topic->topic.incarnation, id};
  NARAD_CO_TRY(const Topic changed,
               co_await propose_for_redrive(uses_.metastore, std::move(cancel)));
  co_return *std::ranges::find(changed.redrives, id, &Redrive::id);
}

}  // namespace narad::queue_admin
