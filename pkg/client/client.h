#pragma once
// narad::Client is a typed client for the broker's HTTP API. The command line is built on it.
//
//   Client client(env, "http://127.0.0.1:7942", "svc", password);
//   NARAD_CO_TRY(co_await client.produce("orders", payload));
//   NARAD_CO_TRY(auto messages, co_await client.consume("orders", {.max = 100, .wait = 10s}));
//   for (auto& m : messages) { work(m); co_await client.ack("orders", m.receipt_handle); }
//
// A Client is used on a single loop. Calls may run concurrently, each on its own pooled connection.
// Payloads are fetched in binary or as base64, so they arrive byte for byte as they were produced.
//
// Every request has the client's name in X-Narad-Client.
//
// Errors:
//  - A response with status 400 or above gives the text "http CODE: <the server's message>" and the
//  matching Errc. If the server does not know the route, the text ends with "this server does not
//  offer POST /v1/...".
//  - 502 and 504 give Errc::unknown_outcome, and 503 gives Errc::unavailable, whether the broker or
//  a proxy sent them. A write may have taken effect after each; see
//  client::may_have_taken_effect().
//  - If there is no response, the text is "transport: ...". The code is Errc::unavailable if
//  nothing was sent, so the call is safe to retry, or Errc::unknown_outcome if it may have taken
//  effect.
//
// Only send() repeats a request. Other calls are not retried, except when a pooled connection turns
// out to be dead and the call is a read or was not sent.
#include <chrono>
#include <memory>
#include <string>

#include "pkg/async/task.h"
#include "pkg/client/consumed.h"
#include "pkg/client/queues.h"
#include "pkg/client/types.h"
#include "pkg/http/client.h"

namespace narad {

namespace client {

struct ClientOptions {
  http::ClientOptions pool{};
  Nanos timeout = std::chrono::seconds(60);  // per call; a long poll's wait is added to it
  bool tls = false;  // set if the Env's Net uses TLS, as https:// servers require
  // How Client::consumers() shows this client; empty: "narad-cpp". Clients with the same user, name
  // and address are one entry. The server keeps 128 bytes. If the name has a control character,
  // every call returns invalid_argument.
  std::string name{};
};

struct ProduceOptions {
  std::string key{};                       // empty: the message has none
  std::optional<PartitionId> partition{};  // overrides the key
  // These three are as in a BatchRecord.
  std::vector<Header> headers{};
  Nanos delay{0};
  MessageId id{};
  // Receives the id of the accepted message. May be null.
  MessageId* accepted_id = nullptr;
  std::optional<UnixMillis> deliver_at{};  // instead of `delay`, as in a BatchRecord
  std::string deduplication_id{};          // as in a BatchRecord
};

struct SendOptions {
  std::optional<PartitionId> partition{};  // not for a topic with a deduplication window
  // No request is repeated later than this after the first. Keep it below the topic's window.
  Nanos patience = std::chrono::seconds(20);
};

struct Sent {
  // In the order of the records. A duplicate has its original's id.
  std::vector<MessageId> ids;
  // The indices of the records that an earlier call had stored.
  std::vector<std::size_t> duplicates;
};

struct SalvageOptions {
  std::optional<PartitionId> partition{};
  // Skips the topic's schema and its need for keys, if this user may manage the topic.
  bool restore = false;
};

struct Accepted {
  std::uint64_t records = 0;
  std::uint64_t duplicates = 0;  // those among them that the topic's window held already
};

struct ConsumeOptions {
  std::uint32_t max = 1;  // up to kConsumeMax; above 1 the response is a batch
  Nanos wait{0};          // long-poll time; the server clamps it (10 s by default)
  std::optional<PartitionId> partition{};
  // With an empty result, receives the number of partitions that could not be read. May be null.
  std::uint32_t* unavailable_partitions = nullptr;
  // The length of the leases, up to 12 hours; 0: the topic's visibility timeout.
  Nanos visibility{0};
  // With an empty result, receives the limits that hold back ready messages, separated by commas,
  // such as "max_in_flight_per_partition". It has "paused" if the topic is paused, even if no
  // message is ready. It becomes empty if there are none. May be null.
  std::string* limits_reached = nullptr;
};

struct SettleOptions {
  Nanos visibility{0};  // for an extend: the lease's new length; 0: the topic's visibility timeout
  // For an ack or an extend: succeed after the lease has ended, if the message is not settled. An
  // extend also needs that nobody else holds it.
  bool late = false;
  // For a reject or a nack: any text. The dead letter keeps its beginning and its end, up to
  // kReasonBytesMax.
  std::string reason{};
  // For an extend: receives the Unix time at which the leases end at the earliest, or 0 if the
  // server does not say. May be null.
  std::int64_t* lease_expires_at_ms = nullptr;
  // For a nack or a release: the time until the next delivery.
  std::optional<Nanos> delay{};
};

// The statuses with which the broker reports the success of one call.
struct Success {
  int status = 200;
  int or_status = 0;
};
inline constexpr Success kOk{200}, kCreated{201}, kAccepted{202}, kNoContent{204};

struct Answer {
  int status = 0;  // 200 to 299
  std::string body;
  std::uint32_t unavailable_partitions = 0;  // X-Narad-Unavailable-Partitions
  std::string unconfirmed_nodes{};           // X-Narad-Unconfirmed-Nodes
};

}  // namespace client

class Client {
 public:
  // `server` has the form that client::parse_server_url() accepts. If it is malformed, every call
  // returns that error. No credentials are sent if `user` is empty.
  Client(Env& env, std::string server, std::string user, std::string password,
         client::ClientOptions options = {});

  Task<Result<client::TopicInfo>> create_topic(client::NewTopic topic);
  Task<Result<client::TopicPage>> list_topics(std::uint32_t limit, std::string page_token);
  // Returns all topics, fetching every page.
  Task<Result<std::vector<client::TopicInfo>>> all_topics();
  // Returns the topic with its partitions. A partition whose owner is down is not available().
  Task<Result<client::TopicInfo>> topic(std::string name);
  // Like topic(), but it also succeeds while an owner cannot open one of the partitions. The result
  // then comes from the list of topics, which has no statistics and no schema.
  Task<Result<client::TopicInfo>> topic_settings(std::string name);
  // Like topic(), but returns the server's JSON text.
  Task<Result<std::string>> topic_json(std::string name);
  // Returns the versions of the topic's schema, oldest first.
  Task<Result<std::vector<client::SchemaVersion>>> schema_history(std::string name);
  Task<Result<client::TopicInfo>> change_topic(std::string name, client::TopicChange change,
                                               client::OnLoss on_loss = client::OnLoss::refuse);
  // A paused topic accepts messages and settlements, and grants no lease. Both calls are safe to
  // repeat.
  Task<Result<client::TopicInfo>> pause_topic(std::string name);
  Task<Result<client::TopicInfo>> resume_topic(std::string name);
  Task<Result<void>> delete_topic(std::string name,
                                  client::OnLoss on_loss = client::OnLoss::refuse);

  // Makes an existing topic a fan-out child, and returns the parent.
  Task<Result<client::TopicInfo>> attach_child(std::string parent, std::string child,
                                               client::AttachOptions options = {});
  Task<Result<void>> detach_child(std::string parent, std::string child,
                                  client::OnLoss on_loss = client::OnLoss::refuse);
  // Returns the topic's children with their lag, in the order of attachment.
  Task<Result<std::vector<client::ChildInfo>>> children(std::string parent);

  Task<Result<void>> produce(std::string topic, std::string payload,
                             client::ProduceOptions options = {});
  // Produces all of the records or none, and returns the number accepted. Returns invalid_argument
  // if there are none or more than kBatchRecordsMax. See also client::refused_record().
  //
  // A batch with a `deliver_at`, or with a delay above 49 days, is sent in base64, which makes it a
  // third larger.
  //
  // If `ids` is not null, it receives the ids of the messages in order. It must outlive the task.
  Task<Result<std::uint64_t>> produce_batch(std::string topic,
                                            std::vector<client::BatchRecord> records,
                                            std::optional<PartitionId> partition = {},
                                            std::vector<client::MessageId>* ids = nullptr);
  // Like produce_batch(), for records that a broker has stored before.
  Task<Result<client::Accepted>> produce_salvaged(std::string topic,
                                                  std::vector<client::BatchRecord> records,
                                                  client::SalvageOptions options);
  // Like produce_batch(), but gives an id to each record that has none. If the topic has a
  // deduplication window, it then repeats a request whose outcome is unknown, and each record is
  // stored once. In any other topic, the first failure is returned.
  //
  // A full topic fails any produce with busy and reasons::kTopicFull. That call has stored nothing;
  // repeat it after retry_after().
  //
  // To go on after an error, or in another process, set the ids or the deduplication ids yourself.
  Task<Result<client::Sent>> send(std::string topic, std::vector<client::BatchRecord> records,
                                  client::SendOptions options = {});
  // Leases up to `max` messages. Returns an empty list if none arrives within `wait`.
  Task<Result<std::vector<client::Received>>> consume(std::string topic,
                                                      client::ConsumeOptions options = {});
  // Acks up to kAckHandlesMax handles and then consumes, in one request. The server applies the
  // acks before it waits, and does not wait if one of them should be retried.
  Task<client::Consumed> ack_and_consume(std::string topic, std::vector<std::string> handles,
                                         client::ConsumeOptions options = {});
  // Reads one record without leasing it. Returns nullopt at or past the high watermark, and
  // Errc::gone if the offset is below the oldest record or the record cannot be read.
  Task<Result<std::optional<client::Received>>> replay(std::string topic, PartitionId partition,
                                                       Offset offset);

  // ack(), extend() and nack() return Errc::gone if the lease has ended; client::gone_code() says
  // why.
  Task<Result<void>> ack(std::string topic, std::string handle);
  // Restarts the lease's timeout. The handle stays valid.
  Task<Result<void>> extend(std::string topic, std::string handle);
  // Releases the lease, so that the message is redelivered after the topic's backoff, if any.
  Task<Result<void>> nack(std::string topic, std::string handle);
  // Like the call above, but `delay` replaces the topic's backoff.
  Task<Result<void>> nack(std::string topic, std::string handle, Nanos delay);
  // The same with a `reason` or a `delay`.
  Task<Result<void>> nack_with(std::string topic, std::string handle,
                               client::SettleOptions options);
  // Like ack() and extend() above, with options.
  Task<Result<void>> ack(std::string topic, std::string handle, client::SettleOptions options);
  Task<Result<void>> extend(std::string topic, std::string handle, client::SettleOptions options);
  // Gives the message back at once, without counting the delivery.
  Task<Result<void>> release(std::string topic, std::string handle);
  // The same, but it is delivered again only after `delay`.
  Task<Result<void>> snooze(std::string topic, std::string handle, Nanos delay);
  // Sends the message to the dead-letter topic at once. Returns conflict if the topic has none.
  Task<Result<void>> reject(std::string topic, std::string handle, std::string reason = {});
  // Applies `mode` to a batch. Returns one result per handle, in order, or invalid_argument if
  // there are more than kAckHandlesMax.
  Task<Result<std::vector<client::AckResult>>> settle(std::string topic, client::AckMode mode,
                                                      std::vector<std::string> handles,
                                                      client::SettleOptions options = {});

  // Returns the backlog of every topic that the user may read, fetching every page. For one topic,
  // see client::backlog_of().
  Task<Result<std::vector<client::Backlog>>> backlogs();
  // Lists unsettled messages by partition and offset, without leasing them.
  Task<Result<client::PeekPage>> peek(std::string topic, client::PeekOptions options = {});
  // Counts the messages that the filter selects by their causes, fetching every page.
  Task<Result<client::CauseSummary>> causes(std::string topic, client::MessageFilter filter = {});
  // The next four calls act on the unsettled message with the given id.
  // They return not_found if the message is unknown, settled or expired, or if the topic does not
  // exist (with reasons::kTopicNotFound). They return unavailable if the server cannot be certain,
  // and conflict if it has no such route. After an error for which client::may_have_taken_effect(),
  // a change is safe to repeat, but a repeated delete may return not_found.
  Task<Result<client::Peeked>> message(std::string topic, client::MessageId id,
                                       client::MessageLocation location = {});
  // Settles the message, whatever its state.
  Task<Result<void>> delete_message(std::string topic, client::MessageId id,
                                    client::MessageLocation location = {});
  // Makes the message due after `delay`; 0 means now. Returns conflict if it is leased or
  // exhausted, and invalid_argument if retention would delete it first.
  // With `force`, a lease ends instead, and is not counted.
  Task<Result<void>> reschedule(std::string topic, client::MessageId id, Nanos delay,
                                client::MessageLocation location = {}, bool force = false);
  // Like the call above, with a time by the server's clock. A time in the past means now.
  Task<Result<void>> reschedule(std::string topic, client::MessageId id, UnixMillis deliver_at,
                                client::MessageLocation location = {}, bool force = false);
  // Lists who has polled the topic in the last five minutes. Only its owner and admins may ask.
  Task<Result<client::ConsumerList>> consumers(std::string topic);
  // Lists the keys that have the most messages. Returns conflict if the topic is not fair.
  Task<Result<client::KeyList>> keys(std::string topic, client::KeysOptions options = {});
  // Settles every message that the topic has accepted. Returns unavailable if a node that may hold
  // some is down, unless the purge is partial or a dry run.
  Task<Result<client::Purged>> purge(std::string topic, client::PurgeOptions options = {});
  // Settles the messages that meet the conditions, which may take up to an hour. It is safe to
  // repeat. Check that the result is complete().
  Task<Result<client::Purged>> discard(std::string topic, client::DiscardOptions options);
  // Makes the cluster move the ready messages of a dead-letter topic, and returns at once. Returns
  // conflict while another redrive of the topic runs.
  Task<Result<client::Redrive>> start_redrive(std::string topic,
                                              client::RedriveOptions options = {});
  // Counts what that call would move.
  Task<Result<client::RedrivePreview>> preview_redrive(std::string topic,
                                                       client::RedriveOptions options = {});
  Task<Result<client::Redrive>> redrive(std::string topic, std::uint64_t id);
  // Returns the topic's latest redrives, newest first.
  Task<Result<std::vector<client::Redrive>>> redrives(std::string topic);
  // A redrive that has ended is returned unchanged.
  Task<Result<client::Redrive>> cancel_redrive(std::string topic, std::uint64_t id);

  // Returns how much is left of the longest wait that a refusal has asked for with Retry-After.
  Nanos retry_after() const;

  Task<Result<std::vector<client::MemberInfo>>> members();
  // Removes a Raft server that has no member record. Returns whether it was a voter.
  Task<Result<bool>> forget_member(std::string id);

  // Calls any route. `target` begins with "/v1/". If `content_type` is empty, a POST, PUT or PATCH
  // is sent as application/json. Every 2xx status is a success. A redirect is not followed and is
  // returned as an error.
  Task<Result<client::Answer>> call(http::Method method, std::string target, std::string body = {},
                                    std::string content_type = {});
  // Like the call above, but the status must be one in `success`, and a 200 or 201 must have a JSON
  // body. Any other 2xx response, such as a proxy's login page, is Errc::data_loss.
  Task<Result<client::Answer>> call(client::Success success, http::Method method,
                                    std::string target, std::string body = {},
                                    std::string content_type = {});

 private:
  // If `head` is not null, it receives the status and headers of any response, including an error.
  Task<Result<client::Answer>> exchange(http::ClientRequest request, Nanos timeout,
                                        std::optional<client::Success> success,
                                        http::ClientResponse* head = nullptr);
  // Deletes or reschedules one message.
  Task<Result<void>> change_message(http::Method method, std::string target, std::string body);
  Task<Result<void>> settle_one(std::string topic, std::string handle, std::string mode_query);
  // Settles one handle as a batch, whose body takes every mode and option.
  Task<Result<void>> settle_as_batch(std::string topic, client::AckMode mode, std::string handle,
                                     client::SettleOptions options);
  // Sends a batch once, and returns the body of the response.
  Task<Result<std::string>> post_batch(std::string topic,
                                       const std::vector<client::BatchRecord>& records,
                                       std::optional<PartitionId> partition, bool restore = false);
  // Produces one message as a batch. HTTP fields would change the case of header names and cannot
  // hold every text.
  Task<Result<void>> produce_as_batch(std::string topic, std::string payload,
                                      client::ProduceOptions options);

  Env& env_;
  client::ClientOptions options_;
  std::string authorization_;  // empty: none
  Endpoint endpoint_;
  std::string base_;
  std::optional<Error> bad_server_;
  http::Client http_;
  Nanos retry_at_{0};  // on the monotonic clock
};

}  // namespace narad
