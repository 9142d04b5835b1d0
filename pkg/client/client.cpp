#include "pkg/client/client.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "pkg/base/mend.h"
#include "pkg/base/text.h"
#include "pkg/client/server_url.h"
#include "pkg/http/query.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"
#include "pkg/reasons/from_text.h"
#include "pkg/reasons/reasons.h"

namespace narad {

using client::Answer;
using client::kAccepted;
using client::kCreated;
using client::kNoContent;
using client::kOk;
using http::encode_component;
using http::Method;

namespace {

constexpr std::uint32_t kPageMax = 1000;
constexpr std::size_t kLocationShownMax = 200;
constexpr client::Success kMessageOrNone{200, 204};
constexpr const char* kClientHeader = "X-Narad-Client";
constexpr const char* kDefaultClientName = "narad-cpp";
constexpr std::string_view kBinaryBatch = "application/vnd.narad.batch";

bool is_binary_batch(const http::Headers& headers) {
  const std::string_view type = headers.get("Content-Type").value_or("");
  return type.substr(0, type.find(';')) == kBinaryBatch;
}

// Returns an error if a response with a status below 400 is not the broker's success response.
std::optional<Error> not_a_success(const http::ClientResponse& r, std::string_view what,
                                   std::optional<client::Success> success, bool binary_allowed) {
  if (r.status >= 300) {
    const auto location = r.headers.get("Location");
    return Error(Errc::invalid_argument,
                 cat("http ", r.status, ": ", what, " was redirected",
                     location ? cat(" to ", location->substr(0, kLocationShownMax)) : "",
                     " and not carried out; check the names, and give the broker's own address"));
  }
  if (!success) return std::nullopt;
  const bool expected = r.status == success->status || r.status == success->or_status;
  const std::size_t first = r.body.find_first_not_of(" \t\r\n");
  const bool json = first != r.body.npos && (r.body[first] == '{' || r.body[first] == '[');
  if (expected && (json || r.status > 201)) return std::nullopt;
  if (expected && binary_allowed && is_binary_batch(r.headers)) return std::nullopt;
  return Error(Errc::data_loss,
               cat("http ", r.status, ": this is not a broker's response to ", what, " (",
                   expected ? "it is not JSON" : cat("expected ", success->status),
                   "); check the server address and any proxy in front of it"));
}

http::ClientRequest request_of(Method method, std::string target, std::string body,
                               const std::string& content_type) {
  http::ClientRequest request(method, std::move(target));
  if (!content_type.empty()) {
    request.headers.add("Content-Type", content_type);
  } else if (method == Method::post || method == Method::put || method == Method::patch) {
    request.headers.add("Content-Type", "application/json");
  }
  request.repeatable = method == Method::get && body.empty();
  request.body = std::move(body);
  return request;
}

std::string topic_target(std::string_view topic, std::string_view rest = {}) {
  return cat("/v1/topics/", encode_component(topic), rest);
}

Result<void> check_delay_range(Nanos delay) {
  if (delay >= Nanos(0) && delay <= client::kDelayMax) return ok();
  return Error(Errc::invalid_argument, "the delay must be from 0 to 365 days");
}

// Checks what the batch formats cannot express.
Result<void> check_attributes_of(const client::BatchRecord& record) {
  NARAD_TRY(check_delay_range(record.delay));
  if (record.deliver_at && record.delay != Nanos(0)) {
    return Error(Errc::invalid_argument, "give either a delay or deliver_at");
  }
  return client::check_message_headers(record.headers, record.value.size());
}

// The server also names the line of a refused record of NDJSON, but the caller has written none.
Error without_line_number(const Error& error) {
  const std::optional<std::size_t> record = client::refused_record(error);
  if (!record) return error;
  const std::string line = cat("line ", *record, ": ");
  std::string text = error.text();
  text.erase(std::min(text.find(line), text.size()), line.size());
  return error.with_text(std::move(text));
}

std::string message_target(std::string_view topic, const client::MessageId& id,
                           const client::MessageLocation& location, std::string_view action = {}) {
  std::string target = topic_target(topic, cat("/messages/", id.text(), action));
  if (location.partition) target += cat("?partition=", *location.partition);
  if (location.offset) target += cat(location.partition ? '&' : '?', "offset=", *location.offset);
  return target;
}

// The 404 from a wrong address must not read as "the message is gone".
Error explain_missing_route(const Error& error) {
  return error.has(reasons::kNoSuchRoute) ? error.with_code(Errc::conflict) : error;
}

bool has_control_character(std::string_view text) {
  return std::ranges::any_of(text, [](unsigned char c) { return c < 0x20 || c == 0x7f; });
}

http::ClientRequest consume_request(Method method, std::string_view topic,
                                    const client::ConsumeOptions& options) {
  // The encoding applies if the response is JSON.
  std::string target = topic_target(topic, "/consume?encoding=base64");
  if (options.max > 1) target += cat("&max=", options.max);
  if (options.wait > Nanos(0)) target += cat("&wait=", options.wait.count(), "ns");
  if (options.partition) target += cat("&partition=", *options.partition);
  if (options.visibility != Nanos(0))
    target += cat("&visibility=", options.visibility.count(), "ns");
  http::ClientRequest request(method, std::move(target));
  if (options.max > 1) {
    request.headers.add("Accept", "application/vnd.narad.batch; version=2, application/json;q=0.5");
  }
  return request;
}

Result<std::vector<client::Received>> messages_of(Result<Answer> response,
                                                  const http::Headers& headers,
                                                  std::string_view topic,
                                                  const client::ConsumeOptions& options) {
  NARAD_TRY(Answer answer, std::move(response));
  std::vector<client::Received> messages;
  if (answer.status == 204) {
    if (options.unavailable_partitions != nullptr) {
      *options.unavailable_partitions = answer.unavailable_partitions;
    }
    if (options.limits_reached != nullptr) {
      *options.limits_reached = headers.get("X-Narad-Limit-Reached").value_or("");
    }
    return messages;
  }
  if (is_binary_batch(headers)) return client::decode_received_batch(answer.body, topic);
  if (options.max > 1) return client::decode_received_list(std::move(answer.body));
  NARAD_TRY(auto message, client::decode_received(std::move(answer.body)));
  messages.push_back(std::move(message));
  return messages;
}

std::string ack_list_body(const std::vector<client::AckResult>& acks) {
  json::Writer w;
  w.begin_object().key("ack").begin_array();
  for (const client::AckResult& ack : acks) w.value(ack.handle);
  w.end_array().end_object();
  return w.take();
}

Error too_many_handles() {
  return {Errc::invalid_argument,
          cat("a call may have at most ", client::kAckHandlesMax, " receipt handles")};
}

std::string_view query_of(client::OnLoss on_loss) {
  return on_loss == client::OnLoss::accept ? "?accept_loss=true" : "";
}

}  // namespace

Client::Client(Env& env, std::string server, std::string user, std::string password,
               client::ClientOptions options)
    : env_(env), options_(options), http_(env, options.pool) {
  if (!user.empty()) authorization_ = http::basic_authorization(user, password);
  if (options_.name.empty()) options_.name = kDefaultClientName;
  if (has_control_character(options_.name)) {
    bad_server_ = Error(Errc::invalid_argument, "the client's name has a control character");
    return;
  }
  auto url = client::parse_server_url(server);
  if (!url) {
    bad_server_ = url.error();
    return;
  }
  if (url.value().tls != options_.tls) {
    bad_server_ = Error(Errc::invalid_argument,
                        cat("server ", server, ": this client is configured ",
                            options_.tls ? "for TLS; use an https:// address" : "without TLS"));
    return;
  }
  endpoint_ = url.value().endpoint;
  base_ = url.value().base;
}

Task<Result<Answer>> Client::exchange(http::ClientRequest request, Nanos timeout,
                                      std::optional<client::Success> success,
                                      http::ClientResponse* head) {
  if (bad_server_) co_return *bad_server_;
  std::string what =
      cat(http::to_string(request.method), ' ', request.target.substr(0, request.target.find('?')));
  if (what.find("//") != what.npos || what.ends_with('/')) {
    co_return Error(Errc::invalid_argument, cat("a name is empty in ", what));
  }
  const bool binary_allowed = request.headers.get("Accept").value_or("").starts_with(kBinaryBatch);
  const bool changes_state = request.method != Method::get;
  request.target = base_ + request.target;
  request.headers.add(kClientHeader, options_.name);
  if (!authorization_.empty()) request.headers.add("Authorization", authorization_);
  Deadline deadline = Deadline::after(env_, timeout);
  auto response = co_await http_.request(endpoint_, std::move(request), deadline);
  if (!response)
    co_return response.error().with_context("transport").with_reason(client::kNoResponse);
  http::ClientResponse& r = response.value();
  std::optional<Error> error;
  if (r.status >= 400) {
    const Error said =
        client::error_of_response(r.status, r.headers.get(reasons::kHeader).value_or(""), r.body);
    std::string text = said.text();
    if (said.has(reasons::kNoSuchRoute)) text += cat("; this server does not offer ", what);
    if (r.status == 504 && changes_state) text += "; the request may have been carried out";
    error = said.with_text(std::move(text));
    if (const auto wait = parse_number<std::uint16_t>(r.headers.get("Retry-After").value_or(""))) {
      retry_at_ = std::max(retry_at_, env_.clock.mono() + Nanos(std::chrono::seconds(*wait)));
    }
  } else {
    error = not_a_success(r, what, success, binary_allowed);
  }
  const auto unavailable = r.headers.get("X-Narad-Unavailable-Partitions").value_or("0");
  Answer answer{r.status, std::exchange(r.body, {}),
                parse_number<std::uint32_t>(unavailable).value_or(0),
                std::string(r.headers.get("X-Narad-Unconfirmed-Nodes").value_or(""))};
  if (head != nullptr) *head = std::move(r);
  if (error) co_return std::move(*error);
  co_return answer;
}

Nanos Client::retry_after() const { return std::max(retry_at_ - env_.clock.mono(), Nanos(0)); }

Task<Result<Answer>> Client::call(Method method, std::string target, std::string body,
                                  std::string content_type) {
  return exchange(request_of(method, std::move(target), std::move(body), content_type),
                  options_.timeout, std::nullopt);
}

Task<Result<Answer>> Client::call(client::Success success, Method method, std::string target,
                                  std::string body, std::string content_type) {
  return exchange(request_of(method, std::move(target), std::move(body), content_type),
                  options_.timeout, success);
}

Task<Result<client::TopicInfo>> Client::create_topic(client::NewTopic topic) {
  std::string body = client::encode_new_topic(topic);
  NARAD_CO_TRY(auto answer, co_await call(kCreated, Method::post, "/v1/topics", std::move(body),
                                          "application/json"));
  co_return client::decode_topic(std::move(answer.body));
}

Task<Result<client::TopicPage>> Client::list_topics(std::uint32_t limit, std::string page_token) {
  std::string target = cat("/v1/topics?limit=", limit);
  if (!page_token.empty()) target += cat("&page_token=", encode_component(page_token));
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::get, std::move(target)));
  co_return client::decode_topic_page(std::move(answer.body));
}

Task<Result<std::vector<client::TopicInfo>>> Client::all_topics() {
  std::vector<client::TopicInfo> all;
  std::string token;
  do {
    NARAD_CO_TRY(auto page, co_await list_topics(kPageMax, token));
    for (client::TopicInfo& t : page.topics) all.push_back(std::move(t));
    if (!page.next_page_token.empty() && page.next_page_token <= token) {
      co_return Error(Errc::data_loss,
                      "cannot list topics: the server's page token does not advance");
    }
    token = std::move(page.next_page_token);
  } while (!token.empty());
  co_return all;
}

Task<Result<client::TopicInfo>> Client::topic(std::string name) {
  NARAD_CO_TRY(auto body, co_await topic_json(std::move(name)));
  co_return client::decode_topic(std::move(body));
}

Task<Result<client::TopicInfo>> Client::topic_settings(std::string name) {
  auto found = co_await topic(name);
  if (found || found.error().has(client::kNoResponse)) co_return found;
  const Errc code = found.error().code();
  if (code != Errc::unavailable && code != Errc::not_owner && code != Errc::internal)
    co_return found;
  NARAD_CO_TRY(const auto all, co_await all_topics());
  const auto listed = std::ranges::find(all, name, &client::TopicInfo::name);
  if (listed == all.end()) co_return found;
  co_return *listed;
}

Task<Result<std::string>> Client::topic_json(std::string name) {
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::get, topic_target(name)));
  co_return std::move(answer.body);
}

Task<Result<std::vector<client::SchemaVersion>>> Client::schema_history(std::string name) {
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::get, topic_target(name, "/schema")));
  co_return client::decode_schema_history(std::move(answer.body));
}

Task<Result<client::TopicInfo>> Client::change_topic(std::string name, client::TopicChange change,
                                                     client::OnLoss on_loss) {
  std::string body = client::encode_topic_change(change);
  std::string target = topic_target(name, query_of(on_loss));
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::patch, std::move(target), std::move(body),
                                          "application/json"));
  co_return client::decode_topic(std::move(answer.body));
}

Task<Result<client::TopicInfo>> Client::pause_topic(std::string name) {
  return change_topic(std::move(name), {.paused = true});
}

Task<Result<client::TopicInfo>> Client::resume_topic(std::string name) {
  return change_topic(std::move(name), {.paused = false});
}

Task<Result<void>> Client::delete_topic(std::string name, client::OnLoss on_loss) {
  NARAD_CO_TRY(co_await call(kNoContent, Method::delete_, topic_target(name, query_of(on_loss))));
  co_return ok();
}

Task<Result<client::TopicInfo>> Client::attach_child(std::string parent, std::string child,
                                                     client::AttachOptions options) {
  std::string target = cat(topic_target(parent), "/children");
  std::string body = client::encode_attach(child, options);
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::post, std::move(target), std::move(body),
                                          "application/json"));
  co_return client::decode_topic(std::move(answer.body));
}

Task<Result<void>> Client::detach_child(std::string parent, std::string child,
                                        client::OnLoss on_loss) {
  std::string target =
      cat(topic_target(parent), "/children/", encode_component(child), query_of(on_loss));
  NARAD_CO_TRY(co_await call(kNoContent, Method::delete_, std::move(target)));
  co_return ok();
}

Task<Result<std::vector<client::ChildInfo>>> Client::children(std::string parent) {
  std::string target = cat(topic_target(parent), "/children");
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::get, std::move(target)));
  co_return client::decode_children(std::move(answer.body));
}

Task<Result<void>> Client::produce(std::string topic, std::string payload,
                                   client::ProduceOptions options) {
  if (!options.headers.empty() || options.delay != Nanos(0) || !options.id.empty() ||
      options.deliver_at || !options.deduplication_id.empty()) {
    co_return co_await produce_as_batch(std::move(topic), std::move(payload), std::move(options));
  }
  std::string target = topic_target(topic, "/produce");
  char separator = '?';
  if (!options.key.empty()) {
    target += cat(separator, "key=", encode_component(options.key));
    separator = '&';
  }
  if (options.partition) target += cat(separator, "partition=", *options.partition);
  http::ClientRequest request =
      request_of(Method::post, std::move(target), std::move(payload), "application/octet-stream");
  http::ClientResponse head;
  NARAD_CO_TRY(co_await exchange(std::move(request), options_.timeout, kAccepted, &head));
  if (options.accepted_id != nullptr) {
    const std::string_view id = head.headers.get("X-Narad-Message-Id").value_or("");
    *options.accepted_id = client::MessageId::parse(id).value_or(client::MessageId());
  }
  co_return ok();
}

Task<Result<void>> Client::produce_as_batch(std::string topic, std::string payload,
                                            client::ProduceOptions options) {
  std::vector<client::BatchRecord> records;
  records.push_back({std::move(options.key), std::move(payload), std::move(options.headers),
                     options.delay, options.id, options.deliver_at,
                     std::move(options.deduplication_id)});
  NARAD_CO_TRY(check_attributes_of(records.front()));
  std::vector<client::MessageId> ids;
  const auto sent =
      co_await produce_batch(std::move(topic), std::move(records), options.partition, &ids);
  if (!sent) co_return client::about_single_record(sent.error());
  if (options.accepted_id != nullptr) *options.accepted_id = ids.empty() ? options.id : ids.front();
  co_return ok();
}

Task<Result<std::uint64_t>> Client::produce_batch(std::string topic,
                                                  std::vector<client::BatchRecord> records,
                                                  std::optional<PartitionId> partition,
                                                  std::vector<client::MessageId>* ids) {
  NARAD_CO_TRY(std::string body, co_await post_batch(std::move(topic), records, partition));
  co_return client::decode_accepted(std::move(body), ids);
}

Task<Result<client::Accepted>> Client::produce_salvaged(std::string topic,
                                                        std::vector<client::BatchRecord> records,
                                                        client::SalvageOptions options) {
  NARAD_CO_TRY(std::string body,
               co_await post_batch(std::move(topic), records, options.partition, options.restore));
  client::Sent sent;
  NARAD_CO_TRY(const std::uint64_t count,
               client::decode_accepted(std::move(body), &sent.ids, &sent.duplicates));
  co_return client::Accepted{count, sent.duplicates.size()};
}

Task<Result<std::string>> Client::post_batch(std::string topic,
                                             const std::vector<client::BatchRecord>& records,
                                             std::optional<PartitionId> partition, bool restore) {
  if (records.empty() || records.size() > client::kBatchRecordsMax) {
    co_return Error(Errc::invalid_argument,
                    cat("a batch must have 1 to ", client::kBatchRecordsMax, " records"));
  }
  for (std::size_t i = 0; i < records.size(); ++i) {
    if (!records[i].has_attributes()) continue;
    const Result<void> valid = check_attributes_of(records[i]);
    if (!valid) co_return valid.error().with_context(cat("record ", i + 1));
  }
  std::string target = topic_target(topic, "/produce:batch");
  if (partition) target += cat("?partition=", *partition);
  if (restore) target += partition ? "&restore=true" : "?restore=true";
  if (!std::ranges::all_of(records, client::fits_binary_batch)) {
    std::string lines = client::encode_text_batch(records);
    auto sent =
        co_await call(kAccepted, Method::post, target, std::move(lines), "application/x-ndjson");
    if (!sent) co_return without_line_number(sent.error());
    co_return std::move(sent.value().body);
  }
  std::string body = client::encode_batch(records);
  NARAD_CO_TRY(auto answer, co_await call(kAccepted, Method::post, std::move(target),
                                          std::move(body), std::string(kBinaryBatch)));
  co_return std::move(answer.body);
}

Task<Result<std::vector<client::Received>>> Client::consume(std::string topic,
                                                            client::ConsumeOptions options) {
  http::ClientRequest request = consume_request(Method::get, topic, options);
  http::ClientResponse head;
  auto answer =
      co_await exchange(std::move(request), options_.timeout + options.wait, kMessageOrNone, &head);
  co_return messages_of(std::move(answer), head.headers, topic, options);
}

Task<client::Consumed> Client::ack_and_consume(std::string topic, std::vector<std::string> handles,
                                               client::ConsumeOptions options) {
  client::Consumed out;
  out.acks.reserve(handles.size());
  for (std::string& handle : handles) out.acks.push_back({std::move(handle)});
  if (out.acks.size() > client::kAckHandlesMax) {
    out.messages = too_many_handles();
    co_return out;
  }
  if (out.acks.empty()) {
    out.messages = co_await consume(std::move(topic), options);
    co_return out;
  }
  http::ClientRequest request = consume_request(Method::post, topic, options);
  request.headers.add("Content-Type", "application/json");
  request.body = ack_list_body(out.acks);
  http::ClientResponse head;
  auto answer =
      co_await exchange(std::move(request), options_.timeout + options.wait, kMessageOrNone, &head);
  client::decode_ack_headers(head.headers.get("X-Narad-Acked").value_or(""),
                             head.headers.get("X-Narad-Ack-Results").value_or(""), out.acks);
  out.messages = messages_of(std::move(answer), head.headers, topic, options);
  co_return out;
}

Task<Result<std::optional<client::Received>>> Client::replay(std::string topic,
                                                             PartitionId partition, Offset offset) {
  std::string target = topic_target(
      topic, cat("/consume?encoding=base64&partition=", partition, "&offset=", offset));
  NARAD_CO_TRY(auto answer, co_await call(kMessageOrNone, Method::get, std::move(target)));
  if (answer.status == 204) co_return std::optional<client::Received>();
  NARAD_CO_TRY(auto message, client::decode_received(std::move(answer.body)));
  co_return std::optional<client::Received>(std::move(message));
}

Task<Result<void>> Client::settle_one(std::string topic, std::string handle,
                                      std::string mode_query) {
  std::string target =
      topic_target(topic, cat("/ack?receipt_handle=", encode_component(handle), mode_query));
  NARAD_CO_TRY(co_await call(kNoContent, Method::post, std::move(target)));
  co_return ok();
}

Task<Result<void>> Client::ack(std::string topic, std::string handle) {
  return settle_one(std::move(topic), std::move(handle), "");
}
Task<Result<void>> Client::extend(std::string topic, std::string handle) {
  return settle_one(std::move(topic), std::move(handle), "&extend=true");
}
Task<Result<void>> Client::nack(std::string topic, std::string handle) {
  return settle_one(std::move(topic), std::move(handle), "&extend=0");
}
Task<Result<void>> Client::nack(std::string topic, std::string handle, Nanos delay) {
  return settle_one(std::move(topic), std::move(handle),
                    cat("&extend=0&delay=", delay.count(), "ns"));
}

Task<Result<void>> Client::nack_with(std::string topic, std::string handle,
                                     client::SettleOptions options) {
  std::string query = "&extend=0";
  if (options.delay) query += cat("&delay=", options.delay->count(), "ns");
  if (!options.reason.empty())
    query += cat("&reason=", encode_component(mended(options.reason, client::kReasonBytesMax)));
  return settle_one(std::move(topic), std::move(handle), std::move(query));
}

Task<Result<void>> Client::ack(std::string topic, std::string handle,
                               client::SettleOptions options) {
  return settle_as_batch(std::move(topic), client::AckMode::ack, std::move(handle),
                         std::move(options));
}
Task<Result<void>> Client::extend(std::string topic, std::string handle,
                                  client::SettleOptions options) {
  return settle_as_batch(std::move(topic), client::AckMode::extend, std::move(handle),
                         std::move(options));
}
Task<Result<void>> Client::release(std::string topic, std::string handle) {
  return settle_as_batch(std::move(topic), client::AckMode::release, std::move(handle), {});
}
Task<Result<void>> Client::snooze(std::string topic, std::string handle, Nanos delay) {
  return settle_as_batch(std::move(topic), client::AckMode::release, std::move(handle),
                         {.delay = delay});
}
Task<Result<void>> Client::reject(std::string topic, std::string handle, std::string reason) {
  return settle_as_batch(std::move(topic), client::AckMode::reject, std::move(handle),
                         {.reason = std::move(reason)});
}

Task<Result<void>> Client::settle_as_batch(std::string topic, client::AckMode mode,
                                           std::string handle, client::SettleOptions options) {
  std::vector<std::string> handles{std::move(handle)};
  NARAD_CO_TRY(const auto results,
               co_await settle(std::move(topic), mode, std::move(handles), std::move(options)));
  if (results.size() != 1) {
    co_return Error(Errc::data_loss, "the server's response has no result for the receipt handle");
  }
  const client::AckResult& result = results.front();
  if (result.status == 204) co_return ok();
  co_return client::error_of_result(result, mode);
}

Task<Result<std::vector<client::AckResult>>> Client::settle(std::string topic, client::AckMode mode,
                                                            std::vector<std::string> handles,
                                                            client::SettleOptions options) {
  if (handles.size() > client::kAckHandlesMax) co_return too_many_handles();
  json::Writer w;
  w.begin_object().member("mode", client::to_string(mode)).key("handles").begin_array();
  for (const std::string& handle : handles) w.value(handle);
  w.end_array();
  if (options.visibility != Nanos(0)) w.member("visibility", cat(options.visibility.count(), "ns"));
  if (options.late) w.member("late", true);
  if (options.delay) w.member("delay", cat(options.delay->count(), "ns"));
  if (!options.reason.empty()) w.member("reason", mended(options.reason, client::kReasonBytesMax));
  http::ClientRequest request =
      request_of(Method::post, topic_target(topic, "/ack:batch"), w.end_object().take(), {});
  http::ClientResponse head;
  NARAD_CO_TRY(auto answer, co_await exchange(std::move(request), options_.timeout, kOk, &head));
  if (options.lease_expires_at_ms != nullptr) {
    const std::string_view end = head.headers.get("X-Narad-Lease-Expires-At-Ms").value_or("");
    *options.lease_expires_at_ms = parse_number<std::int64_t>(end).value_or(0);
  }
  co_return client::decode_ack_results(std::move(answer.body));
}

Task<Result<std::vector<client::Backlog>>> Client::backlogs() {
  std::vector<client::Backlog> all;
  std::string token;
  do {
    std::string target = cat("/v1/backlog?limit=", kPageMax);
    if (!token.empty()) target += cat("&page_token=", encode_component(token));
    NARAD_CO_TRY(auto answer, co_await call(kOk, Method::get, std::move(target)));
    NARAD_CO_TRY(auto page, client::decode_backlog_page(std::move(answer.body)));
    for (client::Backlog& backlog : page.topics) all.push_back(std::move(backlog));
    if (!page.next_page_token.empty() && page.next_page_token <= token) {
      co_return Error(Errc::data_loss,
                      "cannot list the backlog: the server's page token does not advance");
    }
    token = std::move(page.next_page_token);
  } while (!token.empty());
  co_return all;
}

Task<Result<client::PeekPage>> Client::peek(std::string topic, client::PeekOptions options) {
  std::string target = topic_target(topic, cat("/messages?encoding=base64&limit=", options.limit));
  if (options.partition) target += cat("&partition=", *options.partition);
  if (!options.state.empty()) target += cat("&state=", encode_component(options.state));
  if (!options.page_token.empty()) {
    target += cat("&page_token=", encode_component(options.page_token));
  }
  target += client::filter_query(options.filter);
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::get, std::move(target)));
  NARAD_CO_TRY(auto page, client::decode_peek_page(std::move(answer.body)));
  if (!page.next_page_token.empty() && page.next_page_token == options.page_token) {
    co_return Error(Errc::data_loss, "cannot peek: the server's page token does not advance");
  }
  co_return page;
}

Task<Result<client::CauseSummary>> Client::causes(std::string topic, client::MessageFilter filter) {
  client::CauseSummary summary;
  std::string token;
  do {
    std::string target = topic_target(
        topic, cat("/causes?page_token=", encode_component(token), client::filter_query(filter)));
    auto answer = co_await call(kOk, Method::get, std::move(target));
    if (!answer) co_return explain_missing_route(answer.error());
    NARAD_CO_TRY(const std::string next,
                 client::add_causes(summary, std::move(answer.value().body)));
    if (!next.empty() && next == token)
      co_return Error(Errc::data_loss, "cannot count: the server's page token does not advance");
    token = next;
  } while (!token.empty());
  co_return summary;
}

Task<Result<client::Peeked>> Client::message(std::string topic, client::MessageId id,
                                             client::MessageLocation location) {
  std::string target = message_target(topic, id, location);
  target += location.partition || location.offset ? "&encoding=base64" : "?encoding=base64";
  auto answer = co_await call(kOk, Method::get, std::move(target));
  if (!answer) co_return explain_missing_route(answer.error());
  co_return client::decode_peeked(std::move(answer.value().body));
}

Task<Result<void>> Client::change_message(Method method, std::string target, std::string body) {
  const auto answer = co_await call(kNoContent, method, std::move(target), std::move(body));
  if (!answer) co_return explain_missing_route(answer.error());
  co_return ok();
}

Task<Result<void>> Client::delete_message(std::string topic, client::MessageId id,
                                          client::MessageLocation location) {
  return change_message(Method::delete_, message_target(topic, id, location), {});
}

Task<Result<void>> Client::reschedule(std::string topic, client::MessageId id, Nanos delay,
                                      client::MessageLocation location, bool force) {
  NARAD_CO_TRY(check_delay_range(delay));
  std::string target = message_target(topic, id, location, "/reschedule");
  std::string body = client::encode_reschedule(delay, force);
  co_return co_await change_message(Method::post, std::move(target), std::move(body));
}

Task<Result<void>> Client::reschedule(std::string topic, client::MessageId id,
                                      UnixMillis deliver_at, client::MessageLocation location,
                                      bool force) {
  return change_message(Method::post, message_target(topic, id, location, "/reschedule"),
                        client::encode_reschedule(deliver_at, force));
}

Task<Result<client::ConsumerList>> Client::consumers(std::string topic) {
  std::string target = topic_target(topic, "/consumers");
  auto answer = co_await call(kOk, Method::get, std::move(target));
  if (!answer) co_return explain_missing_route(answer.error());
  co_return client::decode_consumers(std::move(answer.value().body));
}

Task<Result<client::KeyList>> Client::keys(std::string topic, client::KeysOptions options) {
  std::string target = topic_target(
      topic, cat("/keys?limit=", options.limit, options.by_in_flight ? "&sort=in_flight" : ""));
  auto answer = co_await call(kOk, Method::get, std::move(target));
  if (!answer) co_return explain_missing_route(answer.error());
  co_return client::decode_keys(std::move(answer.value().body));
}

Task<Result<client::Purged>> Client::purge(std::string topic, client::PurgeOptions options) {
  std::string target = topic_target(topic, "/purge");
  if (options.dry_run) target += "?dry_run=true";
  if (options.partial) target += options.dry_run ? "&partial=true" : "?partial=true";
  if (options.forget_ids)
    target += cat(options.dry_run || options.partial ? '&' : '?', "forget_ids=true");
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::post, std::move(target)));
  co_return client::decode_purged(std::move(answer.body));
}

Task<Result<client::Purged>> Client::discard(std::string topic, client::DiscardOptions options) {
  std::string target = topic_target(topic, cat("/discard?dry_run=", options.dry_run ? '1' : '0',
                                               client::filter_query(options.filter)));
  if (!options.state.empty()) target += cat("&state=", encode_component(options.state));
  if (options.partition) target += cat("&partition=", *options.partition);
  http::ClientRequest request = request_of(Method::post, std::move(target), {}, {});
  const Nanos timeout = options_.timeout + std::chrono::hours(1);
  auto answer = co_await exchange(std::move(request), timeout, kOk);
  if (!answer) co_return explain_missing_route(answer.error());
  co_return client::decode_purged(std::move(answer.value().body));
}

Task<Result<client::Redrive>> Client::start_redrive(std::string topic,
                                                    client::RedriveOptions options) {
  std::string target = topic_target(topic, "/redrives");
  std::string body = client::encode_redrive(options);
  NARAD_CO_TRY(auto answer,
               co_await call(kAccepted, Method::post, std::move(target), std::move(body)));
  co_return client::decode_redrive(std::move(answer.body));
}

Task<Result<client::RedrivePreview>> Client::preview_redrive(std::string topic,
                                                             client::RedriveOptions options) {
  std::string target = topic_target(topic, "/redrives?dry_run=1");
  std::string body = client::encode_redrive(options);
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::post, std::move(target), std::move(body)));
  co_return client::decode_redrive_preview(std::move(answer.body));
}

Task<Result<client::Redrive>> Client::redrive(std::string topic, std::uint64_t id) {
  std::string target = topic_target(topic, cat("/redrives/", id));
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::get, std::move(target)));
  co_return client::decode_redrive(std::move(answer.body));
}

Task<Result<std::vector<client::Redrive>>> Client::redrives(std::string topic) {
  std::string target = topic_target(topic, "/redrives");
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::get, std::move(target)));
  co_return client::decode_redrives(std::move(answer.body));
}

Task<Result<client::Redrive>> Client::cancel_redrive(std::string topic, std::uint64_t id) {
  std::string target = topic_target(topic, cat("/redrives/", id));
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::delete_, std::move(target)));
  co_return client::decode_redrive(std::move(answer.body));
}

Task<Result<std::vector<client::MemberInfo>>> Client::members() {
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::get, "/v1/cluster/members"));
  co_return client::decode_members(std::move(answer.body));
}

Task<Result<bool>> Client::forget_member(std::string id) {
  std::string target = cat("/v1/cluster/members/", encode_component(id), "/forget");
  NARAD_CO_TRY(auto answer, co_await call(kOk, Method::post, std::move(target)));
  auto document = json::Document::parse(std::move(answer.body), json::kBodyDepthMax);
  if (document && document.value().root().is(json::Kind::object)) {
    auto voter = document.value().root().find("voter");
    if (voter && voter->is(json::Kind::boolean)) co_return voter->as_bool();
  }
  co_return Error(Errc::data_loss, "the server's response does not describe the removed server");
}

}  // namespace narad
