#include "internal/frontend/sqs/actions/actions.h"

#include <algorithm>

#include "internal/frontend/api/gate.h"
#include "internal/frontend/api/status.h"
#include "internal/frontend/api/topics/settings.h"
#include "internal/frontend/sqs/names.h"

namespace narad::sqs {

std::span<const Action> all_actions() {
  static constexpr Action kActions[] = {
      {"CreateQueue", create_queue, Access::own, "create_topic"},
      {"DeleteQueue", delete_queue, Access::manage, "delete_topic", true},
      {"GetQueueUrl", get_queue_url, Access::own},
      {"ListQueues", list_queues, Access::own},
      {"ListDeadLetterSourceQueues", list_dead_letter_source_queues, Access::read},
      {"GetQueueAttributes", get_queue_attributes, Access::read},
      {"SetQueueAttributes", set_queue_attributes, Access::manage, "change_topic"},
      {"PurgeQueue", purge_queue, Access::manage, "purge_topic"},
      {"TagQueue", tag_queue, Access::manage, "change_topic"},
      {"UntagQueue", untag_queue, Access::manage, "change_topic"},
      {"ListQueueTags", list_queue_tags, Access::read},
      {"AddPermission", add_permission, Access::manage, "change_topic"},
      {"RemovePermission", remove_permission, Access::manage, "change_topic"},
      {"SendMessage", send_message, Access::produce},
      {"SendMessageBatch", send_message_batch, Access::produce},
      {"ReceiveMessage", receive_message, Access::consume},
      {"DeleteMessage", delete_message, Access::consume},
      {"DeleteMessageBatch", delete_message_batch, Access::consume},
      {"ChangeMessageVisibility", change_message_visibility, Access::consume},
      {"ChangeMessageVisibilityBatch", change_message_visibility_batch, Access::consume},
      {"StartMessageMoveTask", start_message_move_task, Access::own, "start_redrive"},
      {"ListMessageMoveTasks", list_message_move_tasks, Access::own},
      {"CancelMessageMoveTask", cancel_message_move_task, Access::own, "cancel_redrive"},
      {kCallerIdentity, get_caller_identity, Access::own},
  };
  return kActions;
}

Task<Reply> get_caller_identity(Call& call) {
  const std::string_view user = security::name_of(call.caller());
  json::Writer w;
  w.begin_object().member("UserId", user.empty() ? kAccount : user).member("Account", kAccount);
  w.member("Arn", cat("arn:aws:iam::", kAccount, user.empty() ? ":root" : ":user/", user));
  co_return w.end_object().take();
}

Result<void> require_grant(const Call& call, GrantAction action, std::string_view queue) {
  if (security::may(call.caller(), action, queue)) return ok();
  return Error(Errc::forbidden, cat("User ", security::name_of(call.caller()), " has no ",
                                    to_string(action), " grant that matches ", queue, '.'));
}

Result<metastore::TopicRowPtr> known_queue(const Call& call, std::string_view name, Access access) {
  if (access == Access::produce || access == Access::consume) {
    NARAD_TRY(require_grant(
        call, access == Access::produce ? GrantAction::produce : GrantAction::consume, name));
  }
  metastore::TopicRowPtr row = call.context.broker.view()->topics.get(name);
  if (row == nullptr) return no_such_queue();
  const security::Caller& caller = call.caller();
  if (access == Access::read && !api::may_read(caller, row->topic)) {
    return Error(Errc::forbidden,
                 cat("User ", security::name_of(caller), " has no grant on ", name, '.'));
  }
  if (access == Access::manage && !security::may_manage(caller, &row->topic)) {
    return Error(Errc::forbidden, cat("User ", security::name_of(caller), ' ',
                                      security::why_not_manager(caller, row->topic), '.'));
  }
  return row;
}

Task<Result<metastore::TopicRowPtr>> current_queue(const Call& call, std::string_view name,
                                                   Access access) {
  const Result<void> current = co_await call.context.broker.catch_up();
  auto row = known_queue(call, name, access);
  if (row || current || row.error().code() == Errc::forbidden) co_return row;
  co_return current.error().with_context("this node does not know the queue");
}

Task<Reply> change_queue(Call& call, metastore::TopicPatch patch) {
  api::call_of(call.request).details = api::describe_patch(call.topic(), patch);
  NARAD_CO_TRY(co_await call.context.broker.alter_topic(call.topic().name, std::move(patch)));
  co_return empty_reply();
}

Task<void> await_recent_sends(Call& call) {
  ExpectedArrivals& sends = call.shared.sends;
  Clock& clock = call.context.env.clock;
  if (!sends.should_wait(call.topic().incarnation, clock.mono())) co_return;
  messages::Queues& queues = *call.context.options.queues;
  if (co_await queues.await_own_messages(call.queue, ExpectedArrivals::kWaitMax)) co_return;
  sends.wait_timed_out(call.topic().incarnation, clock.mono());
}

Error too_many_in_flight(const api::InFlightLimit& limit) {
  return {Errc::busy, api::error_text(limit.refusal())};
}

Error too_many_responses() {
  return {Errc::unavailable, api::error_text(api::ResponseBudget::refusal())};
}

Reply text_map_reply(std::string_view member, const TextMap& map) {
  if (map.empty()) return empty_reply();
  json::Writer w;
  w.begin_object().key(member).begin_object();
  for (const auto& [name, value] : map) w.member(name, value);
  return w.end_object().end_object().take();
}

Reply batch_reply(const std::vector<BatchEntry>& entries, const std::vector<Result<void>>& results,
                  const std::function<void(json::Writer&, std::size_t)>& write_success) {
  const auto by_node = [](const Result<void>& r) { return !r && !fault_of(r.error()).by_sender(); };
  if (std::ranges::all_of(results, by_node)) return results.front().error();
  json::Writer w;
  w.begin_object();
  for (const bool succeeded : {true, false}) {
    // Some SDKs take an empty list of failures for a failure.
    if (std::ranges::count(results, succeeded, &Result<void>::has_value) == 0) continue;
    w.key(succeeded ? "Successful" : "Failed").begin_array();
    for (std::size_t i = 0; i < entries.size(); ++i) {
      if (results[i].has_value() != succeeded) continue;
      w.begin_object().member("Id", entries[i].id);
      if (!succeeded) {
        const FaultInfo info = fault_of(results[i].error());
        w.member("SenderFault", info.by_sender()).member("Code", info.code);
        w.member("Message", fault_text(results[i].error()));
      } else if (write_success) {
        write_success(w, i);
      }
      w.end_object();
    }
    w.end_array();
  }
  return w.end_object().take();
}

}  // namespace narad::sqs
