#pragma once
// narad::Client is a typed client for the broker's HTTP API. The command line is built on it.
//
//   Client client(env, {.server = url, .user = "svc", .password = "..."});
//   NARAD_CO_TRY(co_await client.produce("orders", payload));
//   NARAD_CO_TRY(auto messages, co_await client.consume("orders", {.max = 100, .wait = 10s}));
//   for (auto& m : messages) { work(m); co_await client.ack("orders", m.receipt_handle); }
//
// A Client is used on a single loop. Calls may run concurrently, each on its own pooled connection.
// Payloads are fetched in binary or as base64, so they arrive byte for byte as they were produced.
//
// The client works with both values of the server's http.contract, and with older servers. It sends
// X-Narad-Client only to consume a batch and to read one topic.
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
// Calls are not retried, except when a pooled connection turns out to be dead and the call is a
// read or was not sent.
#include <chrono>
#include <memory>
#include <string>

#include "pkg/async/task.h"
#include "pkg/client/consumed.h"
#include "pkg/client/types.h"
#include "pkg/http/client.h"

namespace narad {

namespace client {

struct ClientOptions {
  http::ClientOptions pool;
  Nanos timeout = std::chrono::seconds(60);  // per call; a long poll's wait is added to it
  bool tls = false;  // set if the Env's Net uses TLS, as https:// servers require
};

struct ProduceOptions {
  std::string key{};                       // empty: the server generates one
  std::optional<PartitionId> partition{};  // overrides the key
};

struct ConsumeOptions {
  std::uint32_t max = 1;  // up to kConsumeMax; above 1 the response is a batch
  Nanos wait{0};          // long-poll time; the server clamps it (10 s by default)
  std::optional<PartitionId> partition{};
  // With an empty result, receives the number of partitions that could not be read. May be null.
  std::uint32_t* unavailable_partitions = nullptr;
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
  // Returns the topic with its partitions. A partition whose owner is down is not available(); an
  // older server fails the whole call instead.
  Task<Result<client::TopicInfo>> topic(std::string name);
  // Like topic(), but returns the server's JSON text.
  Task<Result<std::string>> topic_json(std::string name);
  // Returns the versions of the topic's schema, oldest first.
  Task<Result<std::vector<client::SchemaVersion>>> schema_history(std::string name);
  Task<Result<client::TopicInfo>> change_topic(std::string name, client::TopicChange change);
  Task<Result<void>> delete_topic(std::string name);

  // Makes an existing topic a fan-out child, and returns the parent.
  Task<Result<client::TopicInfo>> attach_child(std::string parent, std::string child,
                                               client::AttachOptions options = {});
  Task<Result<void>> detach_child(std::string parent, std::string child);
  // Returns the topic's children with their lag, in the order of attachment.
  Task<Result<std::vector<client::ChildInfo>>> children(std::string parent);

  Task<Result<void>> produce(std::string topic, std::string payload,
                             client::ProduceOptions options = {});
  // Produces all of the records or none, and returns the number accepted. Returns invalid_argument
  // if there are none or more than kBatchRecordsMax. See also client::refused_record().
  //
  // With Keys::exact, a batch with a binary or absent key is sent in base64, which makes it a third
  // larger. A server that cannot store such keys treats the batch as with Keys::generate_missing.
  Task<Result<std::uint64_t>> produce_batch(std::string topic,
                                            std::vector<client::BatchRecord> records,
                                            std::optional<PartitionId> partition = {},
                                            client::Keys keys = client::Keys::generate_missing);
  // Leases up to `max` messages. Returns an empty list if none arrives within `wait`.
  Task<Result<std::vector<client::Received>>> consume(std::string topic,
                                                      client::ConsumeOptions options = {});
  // Acks up to kAckHandlesMax handles and then consumes, in one request. The server applies the
  // acks before it waits, and does not wait if one of them should be retried. An older server gets
  // two requests with the same effect, and the client remembers that for its lifetime.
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
  // Like the call above, but `delay` replaces the topic's backoff. An older server ignores it.
  Task<Result<void>> nack(std::string topic, std::string handle, Nanos delay);
  // Acks, extends or nacks a batch. Returns one result per handle, in order, or invalid_argument if
  // there are more than kAckHandlesMax.
  Task<Result<std::vector<client::AckResult>>> settle(std::string topic, client::AckMode mode,
                                                      std::vector<std::string> handles);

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
  // Sets the results of `acks` with a request of their own. Returns an error if that request fails
  // as a whole. REQUIRES: `acks` outlives the task.
  Task<Result<void>> ack_separately(std::string topic, std::vector<client::AckResult>& acks);
  Task<Result<void>> settle_one(std::string topic, std::string handle, std::string mode_query);

  Env& env_;
  client::ClientOptions options_;
  std::string authorization_;  // empty: none
  Endpoint endpoint_;
  std::string base_;
  std::optional<Error> bad_server_;
  http::Client http_;
  bool consume_takes_acks_ = true;  // false once the server has refused the POST with 405
};

}  // namespace narad
