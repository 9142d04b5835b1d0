// SendMessage and SendMessageBatch. They succeed exactly when a native produce would respond 202.
#include "internal/frontend/api/messages/destination.h"
#include "internal/frontend/sqs/actions/actions.h"
#include "internal/frontend/sqs/message_format.h"
#include "internal/frontend/sqs/names.h"
#include "internal/frontend/sqs/queue_attributes.h"
#include "pkg/objstore/sigv4.h"

namespace narad::sqs {
namespace {

// SQS promises no order, but many clients expect that of a quiet queue.
constexpr std::uint32_t kKeylessRun = 100;

Result<api::Destination> destination_of(Call& call) {
  NARAD_TRY(api::Destination to, api::find_destination(call.context, call.topic().name));
  to.keyless_run = kKeylessRun;
  return to;
}

Result<SentMessage> read_message(const Call& call, const Parameters& given) {
  return read_sent_message(given, call.request.headers.get("X-Amzn-Trace-Id").value_or(""));
}

// A FIFO queue needs both ids.
Result<void> complete_ids(const Topic& topic, api::BatchRecord& record) {
  if (!topic.ordering.ordered) return ok();
  if (record.key.empty()) return missing_parameter("MessageGroupId");
  if (!record.deduplication_id.empty()) return ok();
  if (!stored_flag(topic, "ContentBasedDeduplication")) {
    return fault(Fault::invalid_parameter_value,
                 "The queue should either have ContentBasedDeduplication enabled or "
                 "MessageDeduplicationId provided explicitly");
  }
  record.deduplication_id = objstore::to_hex(objstore::sha256(as_bytes(record.value)));
  return ok();
}

// Applies the queue's attributes, and gives the message its id and its partition.
Result<void> prepare_message(Call& call, const api::Destination& to, SentMessage& message,
                             UnixMillis now) {
  const std::int64_t bytes_max = stored_number(call.topic(), "MaximumMessageSize");
  if (std::cmp_greater(message.bytes, bytes_max)) {
    return bad_input(
        cat("One or more parameters are invalid. Reason: Message must be shorter than ", bytes_max,
            " bytes."));
  }
  api::BatchRecord& record = message.record;
  if (!to.ordering().deduplicates() && !record.deduplication_id.empty()) {
    return invalid_parameter("MessageDeduplicationId", record.deduplication_id,
                             "It is only for FIFO queues");
  }
  if (to.ordering().ordered && record.is_delayed()) {
    return invalid_parameter("DelaySeconds", cat(record.delay->count() / 1000),
                             "A FIFO queue has only a delay for all its messages");
  }
  if (!record.delay || to.ordering().ordered)
    record.delay = std::chrono::seconds(stored_number(call.topic(), "DelaySeconds"));
  NARAD_TRY(api::check_delay(call.context, to, record));
  api::place(call.context, to, record, now);
  return ok();
}

bool needs_admission(const api::Destination& to, const api::BatchRecord& record) {
  return to.row->schema() != nullptr || record.is_delayed();
}

// Checks the topic's schema and its limit on waiting messages.
Task<Result<void>> admit_message(Call& call, const api::Destination& to,
                                 const api::BatchRecord& record) {
  if (to.row->schema() != nullptr) {
    // The validation may outlive this task, so it gets a copy.
    const auto copy = std::make_shared<const api::BatchRecord>(record);
    NARAD_CO_TRY(const auto invalid,
                 co_await api::check_schema(call.context, to, {copy.get(), 1}, copy));
    if (invalid) co_return invalid->error;
  }
  co_return co_await api::admit_delayed(call.context, to, {&record, 1});
}

// Lets later polls and counts on this node wait for messages that are still in its ingress WAL.
void note_send(Call& call, const api::Destination& to) {
  call.shared.counts.note_send(call.topic().incarnation);
  if (to.ordering().deduplicates()) return;
  call.shared.sends.expect(call.topic().incarnation, call.context.env.clock.mono());
}

// Writes the result for a message whose record has been accepted.
void write_accepted(json::Writer& w, const api::Destination& to, SentMessage& message) {
  if (to.ordering().ordered) {
    const PartitionId partition(static_cast<std::uint32_t>(message.record.partition.value_or(0)));
    message.sequence_number = sequence_number(partition, message.record.offset);
  }
  write_sent_message(w, message);
}

}  // namespace

Task<Reply> send_message(Call& call) {
  api::Context& context = call.context;
  NARAD_CO_TRY(SentMessage message, read_message(call, call.parameters));
  NARAD_CO_TRY(complete_ids(call.topic(), message.record));
  NARAD_CO_TRY(const api::Destination to, destination_of(call));
  const api::InFlightLimit::Permit permit(context.produces, call.request, 1);
  if (!permit.granted()) co_return too_many_in_flight(context.produces);
  const UnixMillis now = context.env.clock.wall_millis();
  NARAD_CO_TRY(prepare_message(call, to, message, now));
  if (needs_admission(to, message.record)) {
    NARAD_CO_TRY(co_await admit_message(call, to, message.record));
  }
  NARAD_CO_TRY(co_await api::accept(context, to, {&message.record, 1}, now));
  note_send(call, to);
  json::Writer w;
  write_accepted(w.begin_object(), to, message);
  co_return w.end_object().take();
}

Task<Reply> send_message_batch(Call& call) {
  api::Context& context = call.context;
  NARAD_CO_TRY(const auto entries, call.parameters.entries("SendMessageBatchRequestEntry"));
  std::vector<SentMessage> messages(entries.size());
  std::vector<Result<void>> results(entries.size(), ok());
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    auto read = read_message(call, entries[i].parameters);
    if (read) {
      messages[i] = std::move(read.value());
      bytes += messages[i].bytes;
      // As on AWS, this fails the whole request.
      if (const auto complete = complete_ids(call.topic(), messages[i].record); !complete) {
        co_return fault(Fault::invalid_parameter_value,
                        cat(complete.error().text(), " (entry ", entries[i].id, ')'));
      }
    } else {
      results[i] = read.error();
    }
  }
  if (std::cmp_greater(bytes, kMessageBytes.most)) {
    co_return fault(Fault::batch_request_too_long,
                    cat("Batch requests cannot be longer than ", kMessageBytes.most,
                        " bytes. You have sent ", bytes, " bytes."));
  }
  NARAD_CO_TRY(const api::Destination to, destination_of(call));
  const api::InFlightLimit::Permit permit(context.produces, call.request, entries.size());
  if (!permit.granted()) co_return too_many_in_flight(context.produces);

  const UnixMillis now = context.env.clock.wall_millis();
  std::vector<api::BatchRecord> records;  // of the entries without an error
  records.reserve(entries.size());
  for (std::size_t i = 0; i < entries.size(); ++i) {
    api::BatchRecord& record = messages[i].record;
    if (results[i]) results[i] = prepare_message(call, to, messages[i], now);
    if (results[i] && needs_admission(to, record))
      results[i] = co_await admit_message(call, to, record);
    if (results[i]) records.push_back(std::move(record));
  }
  if (!records.empty()) {
    NARAD_CO_TRY(co_await api::accept(context, to, records, now));
    note_send(call, to);
  }
  for (std::size_t i = 0, next = 0; i < entries.size(); ++i) {
    if (results[i]) messages[i].record = std::move(records[next++]);
  }
  co_return batch_reply(entries, results, [&](json::Writer& w, std::size_t i) {
    write_accepted(w, to, messages[i]);
  });
}

}  // namespace narad::sqs
