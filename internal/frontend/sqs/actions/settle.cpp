// DeleteMessage and ChangeMessageVisibility, singly and in batches. As on AWS, a handle of a
// standard queue still works after its visibility timeout, so both are late settlements there.
#include <map>

#include "internal/frontend/sqs/actions/actions.h"
#include "internal/frontend/sqs/names.h"

namespace narad::sqs {
namespace {

enum class Change : std::uint8_t { remove, visibility };

// The new visibility timeout in seconds, or nullopt for a deletion.
using Timeout = std::optional<std::int64_t>;

Settlement settlement_for(const Topic& topic, Timeout timeout_s) {
  if (timeout_s == 0) return {SettleMode::nack, std::chrono::milliseconds(0)};
  Settlement how(timeout_s ? SettleMode::extend : SettleMode::ack);
  how.late = !topic.ordering.ordered;
  if (timeout_s) how.visibility = std::chrono::seconds(*timeout_s);
  return how;
}

Result<void> outcome_for(const Topic& topic, Timeout timeout_s, Result<void> settled) {
  if (settled || settled.error().code() != Errc::gone) return settled;
  if (topic.ordering.ordered && !is_already_acked(settled.error())) {
    return bad_input(
        "Value for parameter ReceiptHandle is invalid. Reason: The receipt handle has expired.");
  }
  if (!timeout_s) return ok();  // deleting is idempotent
  if (is_already_acked(settled.error())) {
    return bad_input(
        "Value for parameter ReceiptHandle is invalid. Reason: Message does not exist or is not "
        "available for visibility timeout change.");
  }
  if (timeout_s == 0) return ok();  // this consumer no longer hides the message
  return fault(Fault::message_not_inflight,
               "The message is not in flight with this receipt handle: another consumer has "
               "received it, or it has left the queue.");
}

Result<std::pair<ReceiptHandle, Timeout>> read_change(const Topic& topic, const Parameters& given,
                                                      Change change) {
  NARAD_TRY(const auto text, given.find("ReceiptHandle", json::Kind::string));
  if (!text) return missing_parameter("ReceiptHandle");
  Timeout timeout_s;
  if (change == Change::visibility) {
    NARAD_TRY(timeout_s, given.number("VisibilityTimeout", kVisibilitySeconds));
    if (!timeout_s) return missing_parameter("VisibilityTimeout");
  }
  NARAD_TRY(const ReceiptHandle handle, parse_receipt(topic.incarnation, text->as_string()));
  return std::pair(handle, timeout_s);
}

Task<Reply> change_one(Call& call, Change change) {
  const Topic& topic = call.topic();
  NARAD_CO_TRY(const auto read, read_change(topic, call.parameters, change));
  Result<void> settled = co_await call.context.broker.settle(
      topic.name, topic.incarnation, read.first, settlement_for(topic, read.second));
  NARAD_CO_TRY(outcome_for(topic, read.second, std::move(settled)));
  co_return empty_reply();
}

Task<Reply> change_each(Call& call, Change change, std::string_view entry_type) {
  struct Group {
    std::vector<ReceiptHandle> handles;
    std::vector<std::size_t> entries;
  };
  const Topic& topic = call.topic();
  NARAD_CO_TRY(const auto entries, call.parameters.entries(entry_type));
  std::vector<Result<void>> results(entries.size(), ok());
  std::map<Timeout, Group> groups;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    const auto read = read_change(topic, entries[i].parameters, change);
    if (!read) {
      results[i] = read.error();
      continue;
    }
    Group& group = groups[read.value().second];
    group.handles.push_back(read.value().first);
    group.entries.push_back(i);
  }
  for (const auto& [timeout_s, group] : groups) {
    auto settled = co_await call.context.broker.settle_batch(
        topic.name, topic.incarnation, group.handles, settlement_for(topic, timeout_s));
    for (std::size_t k = 0; k < group.entries.size(); ++k) {
      results[group.entries[k]] = outcome_for(topic, timeout_s, std::move(settled[k]));
    }
  }
  co_return batch_reply(entries, results);
}

}  // namespace

Task<Reply> delete_message(Call& call) { return change_one(call, Change::remove); }

Task<Reply> delete_message_batch(Call& call) {
  return change_each(call, Change::remove, "DeleteMessageBatchRequestEntry");
}

Task<Reply> change_message_visibility(Call& call) { return change_one(call, Change::visibility); }

Task<Reply> change_message_visibility_batch(Call& call) {
  return change_each(call, Change::visibility, "ChangeMessageVisibilityBatchRequestEntry");
}

}  // namespace narad::sqs
