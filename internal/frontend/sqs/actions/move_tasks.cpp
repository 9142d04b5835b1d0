// The actions on message move tasks. A task is a redrive.
#include <algorithm>

#include "internal/cluster/metastore/rules/retry_rules.h"
#include "internal/frontend/sqs/actions/actions.h"
#include "internal/frontend/sqs/names.h"

namespace narad::sqs {
namespace {

constexpr Range kMovesPerSecond{1, 500};

Error no_such_task() {
  return fault(Fault::resource_not_found, "Task does not exist. It may have ended.");
}

// Returns the queue that the parameter names by its ARN.
Task<Result<metastore::TopicRowPtr>> queue_by_arn(Call& call, std::string_view parameter,
                                                  Access access) {
  NARAD_CO_TRY(const std::string_view arn, call.parameters.required_text(parameter));
  const std::optional<std::string_view> name = name_in_arn(arn);
  if (!name) co_return invalid_parameter(parameter, arn, "It is not the ARN of a queue");
  auto row = co_await current_queue(call, *name, access);
  if (row || row.error().code() != Errc::not_found) co_return row;
  co_return fault(Fault::resource_not_found, cat("The resource that you specified for the ",
                                                 parameter, " parameter doesn't exist."));
}

// Returns why a redrive that has ended counts as failed, or an empty text.
std::string failure_of(const Redrive& redrive) {
  if (redrive.state == RedriveState::failed) return redrive.problem;
  if (redrive.state != RedriveState::done) return "";
  if (!redrive.tally.refusals.empty()) {
    return cat(redrive.tally.refused, " messages stay; the first is at ",
               redrive.tally.refusals[0]);
  }
  if (redrive.tally.skipped > 0)
    return cat(redrive.tally.skipped,
               " of the messages stayed, because they or earlier ones of their FIFO group were in "
               "flight or delayed");
  return redrive.order.unavailable.empty() ? "" : "the owners of some partitions were down";
}

void write_move_task(json::Writer& w, const Call& call, const std::string& source,
                     const Redrive& redrive) {
  const std::string failure = failure_of(redrive);
  const bool cancelled = redrive.state == RedriveState::cancelled;
  const std::string_view ended = cancelled ? "CANCELLED" : failure.empty() ? "COMPLETED" : "FAILED";
  w.begin_object().member("Status", redrive.running() ? "RUNNING" : ended);
  if (redrive.running()) w.member("TaskHandle", task_handle({source, redrive.id}));
  const RedriveOrder& order = redrive.order;
  w.member("SourceArn", queue_arn(call.region, source));
  if (!order.to.empty()) w.member("DestinationArn", queue_arn(call.region, order.to));
  if (order.rate != 0) w.member("MaxNumberOfMessagesPerSecond", order.rate);
  w.member("ApproximateNumberOfMessagesMoved", redrive.tally.moved);
  w.member("ApproximateNumberOfMessagesToMove", order.total);
  if (!failure.empty()) w.member("FailureReason", failure);
  w.member("StartedTimestamp", order.started_at).end_object();
}

}  // namespace

Task<Reply> start_message_move_task(Call& call) {
  NARAD_CO_TRY(call.parameters.refuse_others(
      {"SourceArn", "DestinationArn", "MaxNumberOfMessagesPerSecond"}));
  NARAD_CO_TRY(call.queue, co_await queue_by_arn(call, "SourceArn", Access::consume));
  const Topic& source = call.topic();
  call.audit_as(source.name);
  NARAD_CO_TRY(const auto rate,
               call.parameters.number("MaxNumberOfMessagesPerSecond", kMovesPerSecond));
  messages::RedriveRequest request{"", 0, static_cast<std::uint64_t>(rate.value_or(0)),
                                   std::string(security::name_of(call.caller()))};
  NARAD_CO_TRY(const std::string_view destination, call.parameters.text("DestinationArn"));
  if (metastore::dead_letter_sources(*call.context.broker.view(), source).empty()) {
    co_return bad_input("Source queue must be configured as a Dead Letter Queue.");
  }
  if (!destination.empty()) {
    NARAD_CO_TRY(const auto to, co_await queue_by_arn(call, "DestinationArn", Access::produce));
    if (to->topic.ordering.ordered != source.ordering.ordered) {
      co_return invalid_parameter("DestinationArn", destination,
                                  "The destination must be the same type of queue as the source");
    }
    request.to = to->topic.name;
    call.audit_as(cat(source.name, " to ", request.to));
  }
  co_await await_recent_sends(call);
  NARAD_CO_TRY(const Redrive started,
               co_await call.context.options.queues->start_redrive(call.queue, std::move(request)));
  json::Writer w;
  co_return w.begin_object()
      .member("TaskHandle", task_handle({source.name, started.id}))
      .end_object()
      .take();
}

Task<Reply> list_message_move_tasks(Call& call) {
  NARAD_CO_TRY(call.queue, co_await queue_by_arn(call, "SourceArn", Access::consume));
  NARAD_CO_TRY(const auto most, call.parameters.number("MaxResults", {1, kRedrivesKeptMax}));
  const std::vector<Redrive>& all = call.topic().redrives;
  json::Writer w;
  w.begin_object().key("Results").begin_array();
  for (auto it = all.rbegin(); it != all.rend() && it - all.rbegin() < most.value_or(1); ++it) {
    write_move_task(w, call, call.topic().name, *it);
  }
  co_return w.end_array().end_object().take();
}

Task<Reply> cancel_message_move_task(Call& call) {
  NARAD_CO_TRY(const std::string_view handle, call.parameters.required_text("TaskHandle"));
  NARAD_CO_TRY(const MoveTask task, parse_task_handle(handle));
  call.audit_as(task.queue);
  const auto row = co_await current_queue(call, task.queue, Access::consume);
  if (!row) co_return row.error().code() == Errc::not_found ? no_such_task() : row.error();
  const std::vector<Redrive>& all = row.value()->topic.redrives;
  if (all.empty() || all.back().id != task.redrive || !all.back().running())
    co_return no_such_task();
  NARAD_CO_TRY(const Redrive ended,
               co_await call.context.options.queues->cancel_redrive(row.value(), task.redrive));
  json::Writer w;
  co_return w.begin_object()
      .member("ApproximateNumberOfMessagesMoved", ended.tally.moved)
      .end_object()
      .take();
}

}  // namespace narad::sqs
