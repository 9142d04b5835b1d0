// ReceiveMessage.
#include "internal/frontend/api/queues/consumers.h"
#include "internal/frontend/sqs/actions/actions.h"
#include "internal/frontend/sqs/limits.h"
#include "internal/frontend/sqs/message_format.h"
#include "internal/frontend/sqs/query/query_json.h"
#include "internal/frontend/sqs/queue_attributes.h"
#include "pkg/base/checksum.h"

namespace narad::sqs {
namespace {

using LeasedMessages = std::vector<broker::LeasedMessage>;

// With a VisibilityTimeout of 0, messages are leased for this long and given back at once.
constexpr std::chrono::seconds kBriefLease{5};
// On AWS, the receive that finds a dead letter moves it. Here that takes a moment, for which a
// short poll of the dead-letter queue waits.
constexpr std::chrono::milliseconds kDeadLetterWait{300};

struct Receive {
  broker::ConsumeRequest consume;
  bool stays_visible = false;
};

Result<Receive> read_receive(const Call& call) {
  const Topic& topic = call.topic();
  const Parameters& given = call.parameters;
  NARAD_TRY(const auto most, given.number("MaxNumberOfMessages", {1, kBatchEntriesMax}));
  NARAD_TRY(const auto wait_s, given.number("WaitTimeSeconds", kWaitSeconds));
  NARAD_TRY(const auto visibility_s, given.number("VisibilityTimeout", kVisibilitySeconds));
  Receive out{{topic.name, topic.incarnation, std::nullopt}};
  out.consume.max = static_cast<std::uint32_t>(most.value_or(1));
  out.consume.wait =
      std::chrono::seconds(wait_s.value_or(stored_number(topic, "ReceiveMessageWaitTimeSeconds")));
  // Some workers exit at the first 503.
  out.consume.outlasts_outage = out.consume.wait > Nanos(0);
  if (visibility_s) out.consume.visibility = std::chrono::seconds(*visibility_s);
  out.stays_visible =
      broker::lease_length(topic, out.consume.visibility).count() <= kNoVisibilityMillis;
  if (out.stays_visible) out.consume.visibility = kBriefLease;
  if (!topic.ordering.ordered) return out;
  out.consume.takes_exhausted = true;  // SQS has no way to show a message that stops its group
  NARAD_TRY(const std::string_view attempt, read_id(given, "ReceiveRequestAttemptId"));
  const std::uint64_t user = xxh3(as_bytes(security::name_of(call.caller())), 0);
  if (!attempt.empty()) out.consume.attempt.id = xxh3(as_bytes(attempt), user);
  return out;
}

Task<Result<LeasedMessages>> lease_messages(Call& call, broker::ConsumeRequest request) {
  const Clock& clock = call.context.env.clock;
  const Topic& topic = call.topic();
  ExpectedArrivals& dead_letters = call.shared.dead_letters;
  if (request.wait == Nanos(0) && dead_letters.should_wait(topic.incarnation, clock.mono())) {
    request.wait = kDeadLetterWait;
  }
  auto leased = co_await call.context.broker.consume(std::move(request));
  if (topic.max_deliveries > 0) dead_letters.expect(topic.dead_letter_incarnation, clock.mono());
  co_return leased;
}

// As on AWS, the messages of a group follow each other.
void sort_by_group(LeasedMessages& messages) {
  for (std::size_t i = 1; i < messages.size(); ++i) {
    const auto place = messages.begin() + static_cast<std::ptrdiff_t>(i);
    const auto next = std::find_if(place, messages.end(), [&](const broker::LeasedMessage& later) {
      return later.record.key == messages[i - 1].record.key;
    });
    if (next != messages.end()) std::rotate(place, next, next + 1);
  }
}

// If the time is forgotten, the earliest possible one stands for it.
UnixMillis first_receive_of(Call& call, const broker::LeasedMessage& leased) {
  const StoredRecord& record = leased.record;
  const MessageId id = record.id_at(call.topic().incarnation, leased.handle.partition);
  if (const auto known = call.shared.first_receives.find(id)) return *known;
  if (leased.delivery_count + leased.uncounted_receives > 1) {
    return due_time(record.attributes, record.commit_time).value_or(record.commit_time);
  }
  const UnixMillis now = call.context.env.clock.wall_millis();
  call.shared.first_receives.note(id, now);
  return now;
}

// SQS reports its limit only to a short poll of a standard queue. A topic's own lower limit just
// delays messages.
Reply reply_without_messages(const Topic& topic, Nanos wait, DeliveryLimits limits) {
  const bool full = (limits & static_cast<DeliveryLimits>(DeliveryLimit::in_flight)) != 0 &&
                    topic.max_in_flight_per_partition >= in_flight_share(topic.partitions);
  if (!full || wait > Nanos(0) || topic.ordering.ordered) return empty_reply();
  return fault(Fault::over_limit,
               "The queue has too many messages in flight. Delete those that are done.");
}

}  // namespace

Task<Reply> receive_message(Call& call) {
  api::Context& context = call.context;
  NARAD_CO_TRY(Receive receive, read_receive(call));
  NARAD_CO_TRY(const WantedAttributes wanted, read_wanted_attributes(call.parameters));
  // It counts as one, because idle workers usually ask for ten messages.
  const api::InFlightLimit::Permit permit(context.consumes, call.request, 1);
  if (!permit.granted()) co_return too_many_in_flight(context.consumes);
  co_await await_recent_sends(call);
  DeliveryLimits limits = 0;
  receive.consume.limits = &limits;
  messages::Poller who = api::poller_of(call.request, security::name_of(call.caller()));
  who.uses_sqs = true;
  messages::Consumers::Poll poll(context.options.consumers, call.topic().incarnation, who);
  receive.consume.holder = poll.holder();
  NARAD_CO_TRY(LeasedMessages messages, co_await lease_messages(call, receive.consume));
  if (messages.empty())
    co_return reply_without_messages(call.topic(), receive.consume.wait, limits);
  if (call.topic().ordering.ordered) sort_by_group(messages);

  json::Writer w;
  w.begin_object().key("Messages").begin_array();
  for (const broker::LeasedMessage& message : messages) {
    const UnixMillis first = first_receive_of(call, message);
    write_received_message(w, {call.topic(), message, first, call.region, gets_xml(call.request)},
                           wanted);
  }
  http::Response response;
  response.body = w.end_array().end_object().take();
  if (!context.responses.charge(response)) {
    co_await context.broker.revoke(call.topic().name, call.topic().incarnation,
                                   broker::handles_of(messages));
    co_return too_many_responses();
  }
  call.charge = std::move(response.charge);
  poll.delivered(messages.size());
  if (receive.stays_visible) {
    const Settlement at_once(SettleMode::nack, std::chrono::milliseconds(0));
    // A lease that cannot be ended runs out.
    (void)co_await context.broker.settle_batch(call.topic().name, call.topic().incarnation,
                                               broker::handles_of(messages), at_once);
  }
  co_return std::move(response.body);
}

}  // namespace narad::sqs
