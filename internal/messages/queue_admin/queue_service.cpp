#include "internal/messages/queue_admin/queue_service.h"

#include "internal/core/model/feature_level.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/remote_owners.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/words.h"

namespace narad::queue_admin {
namespace {

constexpr Nanos kOwnerChangePause = std::chrono::milliseconds(50);
constexpr Nanos kPeekRetryTimeout = std::chrono::seconds(2);
constexpr Nanos kExpiringTimeout = std::chrono::seconds(3);
constexpr std::chrono::milliseconds kRecentMessagesWait{500};

Task<Result<Topic>> propose_for_redrive(metastore::Proposer& metastore,
                                        metastore::Command command) {
  NARAD_CO_TRY(metastore::CommandResult result,
               metastore::require_done(co_await metastore.propose(std::move(command))));
  co_return std::get<Topic>(std::move(result.row));
}

}  // namespace

Service::Service(Env& env, std::string node_id, Uses uses, std::uint64_t delayed_max)
    : env_(env),
      node_id_(std::move(node_id)),
      uses_(std::move(uses)),
      delay_limit_(env, uses_.broker, delayed_max) {}

Result<Assignment> Service::assignment(const Topic& topic, PartitionId partition) const {
  const metastore::ViewPtr view = uses_.metastore.view();
  const Assignment* row = view->assignment(topic.name, partition);
  if (row == nullptr || row->incarnation != topic.incarnation) {
    return no_such_topic();
  }
  return *row;
}

Result<void> Service::check_reachable(const std::string& node) const {
  if (node == node_id_) return ok();
  const metastore::ViewPtr view = uses_.metastore.view();
  const metastore::Member* member = view->members.find(node);
  if (uses_.remote != nullptr && member != nullptr &&
      member->status == metastore::MemberStatus::alive) {
    return ok();
  }
  return Error(Errc::owner_down, cat("node ", node, " is down"));
}

Task<bool> Service::may_retry(const Error& error, Deadline until) {
  if (error.code() != Errc::not_owner || until.passed(env_)) co_return false;
  (void)co_await uses_.metastore.changed().wait_for(kOwnerChangePause);
  co_return true;
}

Task<Result<PeekPage>> Service::peek_partition(const Topic& topic, PartitionId partition,
                                               PeekRange range) {
  for (const Deadline until = Deadline::after(env_, kPeekRetryTimeout);;) {
    NARAD_CO_TRY(const Assignment row, assignment(topic, partition));
    const Result<void> reachable = check_reachable(row.owner_node);
    if (!reachable && !row.used) co_return PeekPage();
    NARAD_CO_TRY(reachable);
    const wire::PeekCall call{{topic.name, partition}, topic.incarnation, range};
    auto asking = row.owner_node == node_id_
                      ? uses_.local.peek(call.partition, call.incarnation, range)
                      : uses_.remote->peek(row.owner_node, call);
    Result<PeekPage> page = co_await std::move(asking);
    if (page || !co_await may_retry(page.error(), until)) co_return page;
  }
}

Task<Result<messages::PeekedMessages>> Service::peek(metastore::TopicRowPtr topic,
                                                     messages::PeekRequest request) {
  messages::PeekedMessages out;
  PeekRange range{
      .from = request.from.offset, .records_max = request.limit, .state = request.state};
  const std::uint32_t first = request.from.partition.value();
  const std::uint32_t end = request.one_partition ? first + 1 : topic->topic.partitions;
  std::map<std::string, std::string> silent;  // owners that did not respond, with the error
  const Deadline short_page = Deadline::after(env_, std::chrono::seconds(5));
  for (std::uint32_t p = first; p < end && !out.next; ++p, range.from = Offset(0)) {
    const PartitionId partition(p);
    const bool is_late = p > first && short_page.passed(env_) && !out.messages.empty();
    if (range.records_max == 0 || range.bytes_max == 0 || is_late) {
      out.next = {partition, Offset(0)};
      break;
    }
    NARAD_CO_TRY(const Assignment row, assignment(topic->topic, partition));
    if (const auto owner = silent.find(row.owner_node); owner != silent.end()) {
      out.unavailable.emplace_back(partition, owner->second);
      continue;
    }
    Result<PeekPage> page = co_await peek_partition(topic->topic, partition, range);
    if (!page) {
      out.unavailable.emplace_back(partition, page.error().text());
      if (page.error().code() == Errc::unreachable) silent[row.owner_node] = page.error().text();
      continue;
    }
    if (page.value().next) out.next = {partition, *page.value().next};
    for (PeekedRecord& peeked : page.value().records) {
      range.records_max -= std::min(range.records_max, 1u);
      range.bytes_max -= std::min<std::uint64_t>(range.bytes_max, peeked.record.bytes());
      out.messages.emplace_back(partition, std::move(peeked));
    }
  }
  co_return out;
}

Task<bool> Service::await_own_messages(metastore::TopicRowPtr topic,
                                       std::chrono::milliseconds timeout) {
  wire::WalWaitCall call{topic->topic.name, topic->topic.incarnation,
                         static_cast<std::uint32_t>(timeout.count())};
  const Result<std::uint64_t> left = co_await uses_.wal.wait(std::move(call));
  co_return left.has_value() && left.value() == 0;
}

Task<Result<std::uint64_t>> Service::wait_span_of(const Topic& topic, PartitionId partition) {
  NARAD_CO_TRY(const Assignment row, assignment(topic, partition));
  NARAD_CO_TRY(check_reachable(row.owner_node));
  wire::WaitSpanCall call{{topic.name, partition}, topic.incarnation};
  if (row.owner_node == node_id_) co_return co_await uses_.local.wait_span(std::move(call));
  co_return co_await uses_.remote->wait_span(row.owner_node, std::move(call));
}

Task<std::chrono::milliseconds> Service::retention_needed(metastore::TopicRowPtr topic) {
  (void)co_await empty_wals(topic->topic, kRecentMessagesWait);
  ConcurrentTasks calls(env_);
  std::vector<ConcurrentTasks::Slot<Result<std::uint64_t>>> spans;
  spans.reserve(topic->topic.partitions);
  for (std::uint32_t p = 0; p < topic->topic.partitions; ++p)
    spans.push_back(calls.add(wait_span_of(topic->topic, PartitionId(p))));
  co_await calls.run();
  std::uint64_t longest_ms = 0;
  for (const auto& span : spans) {
    if (span->value()) longest_ms = std::max(longest_ms, span->value().value());
  }
  co_return std::chrono::milliseconds(longest_ms);
}

Task<Result<ExpiringCount>> Service::expiring_at_owner(const Topic& topic,
                                                       wire::ExpiringCall call) {
  const PartitionId partition = call.partition.partition;
  NARAD_CO_TRY(const Assignment row, assignment(topic, partition));
  if (!row.used && !row.remote.active()) co_return ExpiringCount();
  NARAD_CO_TRY(check_reachable(row.owner_node));
  if (row.owner_node == node_id_) co_return co_await uses_.local.expiring(std::move(call));
  if (uses_.metastore.view()->members.find(row.owner_node)->feature_level >= kFreeingFeatureLevel)
    co_return co_await uses_.remote->expiring(row.owner_node, std::move(call));
  // An older owner reports only its backlog.
  NARAD_CO_TRY(const auto stats, co_await uses_.broker.partition_stats(topic.name, partition));
  std::string why = cat("node ", row.owner_node, " runs an older release");
  if (!stats.empty() && stats.front().consumers) {
    const std::uint64_t backlog = stats.front().consumers->backlog;
    if (backlog == 0) co_return ExpiringCount();
    why += cat(", and has ", counted(backlog, "unsettled message"), " there");
  }
  co_return Error(Errc::unavailable, std::move(why));
}

Task<Result<ExpiringCount>> Service::expiring_in(const Topic& topic, wire::ExpiringCall call) {
  for (const Deadline until = Deadline::after(env_, kExpiringTimeout);;) {
    auto asking = expiring_at_owner(topic, call);
    auto count = co_await with_timeout(env_, until.left(env_), std::move(asking));
    if (!count) co_return Error(Errc::unavailable, "its owner has not answered in time");
    if (*count || !co_await may_retry(count->error(), until)) co_return std::move(*count);
  }
}

Task<messages::ExpiringReport> Service::expiring(metastore::TopicRowPtr row,
                                                 std::int64_t retention_ms) {
  const Topic& topic = row->topic;
  ConcurrentTasks calls(env_);
  std::vector<ConcurrentTasks::Slot<Result<ExpiringCount>>> counts;
  for (PartitionId p(0); p.value() < topic.partitions; p = p.next())
    counts.push_back(
        calls.add(expiring_in(topic, {{topic.name, p}, topic.incarnation, retention_ms})));
  co_await calls.run();
  messages::ExpiringReport report;
  for (PartitionId p(0); p.value() < topic.partitions; p = p.next()) {
    if (const Result<ExpiringCount>& count = counts[p.value()]->value()) {
      report.count.overdue += count.value().overdue;
      report.count.delayed += count.value().delayed;
    } else {
      report.uncounted.emplace_back(p, count.error().text());
    }
  }
  co_return report;
}

Task<Result<void>> Service::cover_backlog(const Topic& topic, RedriveOrder& order) {
  NARAD_CO_TRY(const auto stats,
               co_await uses_.broker.partial_partition_stats(topic.name, std::nullopt));
  for (const broker::PartitionStat& stat : stats) {
    NARAD_CO_TRY(const Assignment row, assignment(topic, stat.index));
    if (!stat.consumers && row.used) order.unavailable.push_back(stat.index.value());
    const std::uint64_t backlog = stat.consumers ? stat.consumers->backlog : 0;
    order.total += backlog;
    order.ends.push_back(backlog > 0 ? stat.high_watermark : Offset(0));
  }
  co_return ok();
}

Task<Result<Redrive>> Service::start_redrive(metastore::TopicRowPtr topic,
                                             messages::RedriveRequest request) {
  const Topic& from = topic->topic;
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
  order.started_at = env_.clock.wall_millis();
  auto covering = request.ids.empty() ? cover_backlog(from, order)
                                      : cover_ids(from, std::move(request.ids), order);
  NARAD_CO_TRY(co_await std::move(covering));
  metastore::Command start = metastore::StartRedrive{from.name, from.incarnation, std::move(order)};
  NARAD_CO_TRY(const Topic changed,
               co_await propose_for_redrive(uses_.metastore, std::move(start)));
  co_return changed.redrives.back();
}

Task<Result<Redrive>> Service::cancel_redrive(metastore::TopicRowPtr topic, RaftIndex id) {
  metastore::Command cancel =
      metastore::CancelRedrive{topic->topic.name, topic->topic.incarnation, id};
  NARAD_CO_TRY(const Topic changed,
               co_await propose_for_redrive(uses_.metastore, std::move(cancel)));
  co_return *std::ranges::find(changed.redrives, id, &Redrive::id);
}

}  // namespace narad::queue_admin
