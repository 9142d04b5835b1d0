#include "pkg/objstore/s3_store.h"

#include <algorithm>
#include <variant>

#include "pkg/base/text.h"
#include "pkg/env/blocking.h"
#include "pkg/objstore/credentials_source.h"
#include "pkg/objstore/s3_request.h"
#include "pkg/objstore/s3_responses.h"
#include "pkg/objstore/xml.h"

namespace narad::objstore {
namespace {

constexpr int kAttemptsMax = 4;
constexpr Nanos kFirstBackoff = std::chrono::milliseconds(100);
constexpr std::size_t kDigestOnLoopBytesMax = 64 << 10;
constexpr int kEmptyPagesMax = 1000;
constexpr std::size_t kIdleConnectionsMax = 32;

// What a successful call has returned.
struct Answer {
  std::string bytes = {};          // of a GET; a range ends early if the object does
  std::uint64_t object_bytes = 0;  // of a ranged GET or a HEAD
  Listing listing = {};
  std::vector<Expiry> announced = {};  // of a HEAD
};
using Outcome = std::variant<Answer, Failure>;

Failure invalid_response(std::string_view why) {
  return {Failure::Kind::transient,
          cat("the store sent an invalid response (", why,
              "); if this persists, check the endpoint and any proxy before it")};
}

std::string_view query_value(const S3Call& call, std::string_view name) {
  for (const auto& pair : call.query) {
    if (pair.first == name) return pair.second;
  }
  return {};
}

Outcome read_range_response(ByteRange wanted, http::ClientResponse& response) {
  // Some stores send the range with status 200.
  if (response.status != 206 && !response.headers.get("Content-Range"))
    return invalid_response("it ignores the range");
  const auto range = parse_content_range(response.headers.get("Content-Range").value_or(""));
  if (!range || range->first != wanted.at ||
      range->last != std::min(wanted.at + wanted.bytes, range->total) - 1) {
    return invalid_response("it has another range than was requested");
  }
  if (response.body.size() != range->last - range->first + 1)
    return invalid_response("its length differs from its range");
  return Answer{std::move(response.body), range->total};
}

std::vector<Expiry> announced_in(const http::ClientResponse& response) {
  std::vector<Expiry> announced;
  const std::string_view storage_class = response.headers.get("x-amz-storage-class").value_or("");
  if (!is_readable_class(storage_class)) {
    announced.push_back(archived_as(storage_class));
    if (!is_archive_class(storage_class)) announced.back().kind = Expiry::Kind::transitioned;
  }
  if (const auto tier = response.headers.get("x-amz-archive-status"))
    announced.push_back(archived_as(*tier));
  const std::string_view expiration = response.headers.get("x-amz-expiration").value_or("");
  if (expiration.find("expiry-date") != std::string_view::npos)
    announced.push_back(parse_expiration(expiration));
  return announced;
}

// Reads a response whose status is 2xx.
Outcome read_success(const S3Call& call, http::ClientResponse& response) {
  if (call.range) return read_range_response(*call.range, response);
  if (call.method == http::Method::head) {
    const auto bytes =
        parse_number<std::uint64_t>(response.headers.get("Content-Length").value_or(""));
    if (!bytes) return invalid_response("it has no Content-Length");
    return Answer{{}, *bytes, {}, announced_in(response)};
  }
  if (call.method == http::Method::get && query_value(call, "list-type").empty()) {
    const auto document = parse_xml(response.body);
    if (!document || document.value().name == "Error")
      return invalid_response("it is not the requested document");
    return Answer{std::move(response.body)};
  }
  if (call.method == http::Method::get) {
    auto listing =
        parse_listing(response.body, query_value(call, "prefix"), query_value(call, "start-after"));
    if (!listing) return invalid_response(listing.error().text());
    return Answer{{}, 0, std::move(listing.value())};
  }
  if (!response.body.empty()) return invalid_response("it has an unexpected body");
  return Answer{};
}

std::string_view action_of(const S3Call& call) {
  if (call.method == http::Method::put) return "s3:PutObject";
  if (call.method == http::Method::delete_) return "s3:DeleteObject";
  return call.key.empty() ? "s3:ListBucket" : "s3:GetObject";
}

Outcome read_outcome(const S3Call& call, http::ClientResponse& response, const Credentials& used) {
  std::optional<Outcome> invalid;
  if (response.status / 100 == 2) {
    Outcome outcome = read_success(call, response);
    // The body of a 206 is content, even if it looks like an error. A 200 may carry a real one.
    if (std::holds_alternative<Answer>(outcome) || response.status == 206) return outcome;
    invalid = std::move(outcome);
  }
  S3Error error = parse_s3_error(response.status, response.body);
  if (invalid && error.code.empty()) return std::move(*invalid);
  if (error.region.empty()) error.region = response.headers.get("x-amz-bucket-region").value_or("");
  return explain(error, used, action_of(call));
}

// Explains an error of http::Client that came before the deadline.
Failure explain_transport(const Error& error, bool tls) {
  if (error.code() == Errc::too_large || error.code() == Errc::data_loss)
    return invalid_response(error.text());
  if (error.has(http::kCannotConnect)) {
    return {Failure::Kind::transient, cat("the store is unreachable (", error.text(),
                                          "); check the endpoint and the network")};
  }
  // The handshake is part of the first write, so its failure means that nothing was sent.
  if (tls && error.code() == Errc::unavailable) {
    return {Failure::Kind::transient,
            cat("the TLS handshake failed (", error.text(),
                "); check the CA, the endpoint's host name, and that its port uses TLS"),
            error.has(kCertificateRejected)};
  }
  return {Failure::Kind::lost_connection,
          cat("the connection was lost (", error.text(),
              "); check the store's health, the network and the endpoint's scheme")};
}

bool is_worth_retrying(const Failure& failure) {
  return failure.kind == Failure::Kind::transient || failure.kind == Failure::Kind::lost_connection;
}

// The network's buffers take the last megabytes of an upload at once, and then show no progress.
Nanos stall_limit(const S3Call& call) {
  const std::size_t sent = call.content ? call.content->bytes->size() : 0;
  return std::chrono::seconds(10 + std::min<std::size_t>(sent >> 16, 50));
}

S3Call first_byte_of(std::string key) { return {.key = std::move(key), .range = ByteRange{0, 1}}; }

http::ClientOptions pool_options() {
  http::ClientOptions options;
  options.idle_max = kIdleConnectionsMax;
  options.idle_timeout = std::chrono::seconds(15);
  options.body_bytes_max = kXmlBytesMax;
  return options;
}

class S3Store final : public Store {
 public:
  S3Store(Env& env, Env& plain, S3Target target, const Settings& settings)
      : env_(env),
        target_(std::move(target)),
        credentials_(plain, settings),
        client_(env, pool_options()) {}

  Task<Result<void>> put(std::string key, Content content) override;
  Task<Result<std::string>> get(std::string key, ByteRange range) override;
  Task<Result<Head>> head(std::string key) override;
  Task<Result<void>> remove(std::string key) override;
  Task<Result<Page>> list(std::string prefix, std::string after) override {
    return list_first(std::move(prefix), std::move(after), kPageObjectsMax);
  }
  Task<Result<Page>> list_first(std::string prefix, std::string after, std::size_t count) override;
  Task<Result<std::vector<LifecycleRule>>> lifecycle_rules() override;
  std::string name() const override { return url_of(""); }

 private:
  Task<Outcome> attempt(const S3Call& call, const Credentials& credentials);
  Task<Outcome> perform(const S3Call& call);
  Task<bool> holds(std::string key, Content content);

  std::string url_of(std::string_view key) const {
    return cat("s3://", target_.bucket, '/', target_.prefix, key);
  }
  Error failed(std::string_view verb, std::string_view key, std::string_view why) const {
    return {Errc::unavailable,
            cat("cannot ", verb, ' ', url_of(key), " at ", target_.authority, ": ", why)};
  }
  Error failed(std::string_view verb, std::string_view key, const Failure& failure) const {
    const Error error = failed(verb, key, failure.text);
    return failure.certificate_rejected ? error.with_reason(kCertificateRejected) : error;
  }
  Error read_failed(std::string_view key, const Failure& failure) const {
    const Error error = failed("read", key, failure);
    return failure.kind == Failure::Kind::missing_object ? error.with_code(Errc::not_found) : error;
  }

  Env& env_;
  const S3Target target_;
  CredentialsSource credentials_;
  http::Client client_;
};

Task<Outcome> S3Store::attempt(const S3Call& call, const Credentials& credentials) {
  http::ClientRequest request =
      signed_request(call, target_, credentials, env_.clock.wall_millis());
  if (call.range)
    request.response_bytes_max = std::max<std::uint64_t>(call.range->bytes, kXmlBytesMax);
  const Nanos limit = stall_limit(call);
  request.stall_limit = limit;
  // Only a transfer may take longer, down to a rate of 1 KiB/s.
  const std::uint64_t bytes =
      call.content ? call.content->bytes->size() : call.range.value_or(ByteRange{0, 0}).bytes;
  const Deadline deadline = Deadline::after(env_, limit + std::chrono::seconds(bytes >> 10));
  Endpoint to{target_.host, target_.port};
  auto response = co_await client_.request(std::move(to), std::move(request), deadline);
  if (response) co_return read_outcome(call, response.value(), credentials);
  if (!response.error().has(http::kTimedOut))
    co_return explain_transport(response.error(), target_.tls);
  co_return Failure{Failure::Kind::transient,
                    cat("timeout: the store did not respond within ", format_duration(limit),
                        "; check its health, the endpoint and the network")};
}

Task<Outcome> S3Store::perform(const S3Call& call) {
  // No attempt starts after this, so a store that never responds gets two attempts.
  const Deadline last_start = Deadline::after(env_, stall_limit(call) * 3 / 2);
  for (int attempts = 1;; ++attempts) {
    const auto credentials = co_await credentials_.current();
    if (!credentials) co_return Failure{Failure::Kind::permanent, credentials.error().text()};
    Outcome outcome = co_await attempt(call, credentials.value());
    auto* failure = std::get_if<Failure>(&outcome);
    if (failure == nullptr) co_return outcome;
    bool again = is_worth_retrying(*failure);
    if (failure->kind == Failure::Kind::credentials) {
      credentials_.invalidate();
      const auto renewed = co_await credentials_.current();
      again = renewed && renewed.value() != credentials.value();
      if (credentials_.problem()) failure->text += cat("; ", credentials_.problem()->text());
    }
    if (!again || attempts == kAttemptsMax || last_start.passed(env_)) co_return outcome;
    const Nanos backoff = kFirstBackoff * (1 << (attempts - 1));
    const std::uint64_t jitter = env_.random.next() % static_cast<std::uint64_t>(backoff.count());
    co_await sleep_for(env_, backoff / 2 + Nanos(jitter));
  }
}

Task<bool> S3Store::holds(std::string key, Content content) {
  const std::uint64_t bytes = content.bytes->size();
  const S3Call call{.key = std::move(key), .range = ByteRange{0, bytes + 1}};
  const Outcome outcome = co_await perform(call);
  if (const auto* answer = std::get_if<Answer>(&outcome)) co_return answer->bytes == *content.bytes;
  co_return bytes == 0 && std::get<Failure>(outcome).kind == Failure::Kind::past_the_end;
}

Task<Result<void>> S3Store::put(std::string key, Content content) {
  NARAD_CO_TRY(check_key(key));
  // A bucket with Object Lock demands a checksum. This is the one that every S3 server knows.
  auto digest = [bytes = content.bytes] { return content_md5(as_bytes(*bytes)); };
  S3Call call{.method = http::Method::put, .key = key, .content = content};
  if (content.bytes->size() <= kDigestOnLoopBytesMax) {
    call.content_md5 = digest();
  } else {
    call.content_md5 = co_await blocking(env_, "digest an object", std::move(digest));
  }
  const Outcome outcome = co_await perform(call);
  const auto* failure = std::get_if<Failure>(&outcome);
  if (failure == nullptr) co_return ok();
  if (failure->kind == Failure::Kind::permanent) {
    // A locked bucket refuses to repeat a put whose response was lost.
    if (co_await holds(key, content)) co_return ok();
  }
  if (failure->kind == Failure::Kind::lost_connection) {
    // A store that refuses a large body may reset the connection, which destroys its response. A
    // small request can reveal the reason.
    const S3Call read = first_byte_of(key);
    const Outcome other = co_await perform(read);
    const auto* refusal = std::get_if<Failure>(&other);
    if (refusal != nullptr && (refusal->kind == Failure::Kind::credentials ||
                               refusal->kind == Failure::Kind::permanent)) {
      co_return failed("write", key,
                       cat("the connection was lost, and a read fails because ", refusal->text));
    }
  }
  co_return failed("write", key, *failure);
}

Task<Result<std::string>> S3Store::get(std::string key, ByteRange range) {
  NARAD_CO_TRY(check_key(key));
  NARAD_CO_TRY(check_range(range));
  const S3Call call{.key = key, .range = range};
  Outcome outcome = co_await perform(call);
  if (const auto* failure = std::get_if<Failure>(&outcome)) co_return read_failed(key, *failure);
  Answer& answer = std::get<Answer>(outcome);
  if (answer.bytes.size() != range.bytes) {
    co_return failed("read", key,
                     cat("the object ends before the requested range does, after ",
                         answer.object_bytes, " bytes"));
  }
  co_return std::move(answer.bytes);
}

Task<Result<Head>> S3Store::head(std::string key) {
  NARAD_CO_TRY(check_key(key));
  S3Call call{.method = http::Method::head, .key = key};
  Outcome outcome = co_await perform(call);
  if (const auto* refusal = std::get_if<Failure>(&outcome);
      refusal && !is_worth_retrying(*refusal)) {
    // The response to a HEAD has no body, so a missing bucket looks like a missing object.
    call = first_byte_of(key);
    outcome = co_await perform(call);
  }
  const auto* failure = std::get_if<Failure>(&outcome);
  if (failure == nullptr)
    co_return Head{std::get<Answer>(outcome).object_bytes, std::get<Answer>(outcome).announced};
  if (failure->kind == Failure::Kind::past_the_end) co_return Head{0};
  co_return read_failed(key, *failure);
}

Task<Result<void>> S3Store::remove(std::string key) {
  NARAD_CO_TRY(check_key(key));
  // Proof: the caller of remove() has it.
  const S3Call call{.method = http::Method::delete_, .key = key};
  const Outcome outcome = co_await perform(call);
  const auto* failure = std::get_if<Failure>(&outcome);
  if (failure == nullptr || failure->kind == Failure::Kind::missing_object) co_return ok();
  co_return failed("remove", key, *failure);
}

Task<Result<Page>> S3Store::list_first(std::string prefix, std::string after, std::size_t count) {
  NARAD_CO_TRY(check_prefix(prefix));
  // Some stores refuse a start outside the prefix.
  if (after > prefix && !after.starts_with(prefix)) co_return Page{{}, false};
  sigv4::Pairs query = {{"list-type", "2"},
                        {"encoding-type", "url"},
                        {"max-keys", cat(std::min(count, kPageObjectsMax))},
                        {"prefix", target_.prefix + prefix}};
  if (after > prefix) query.emplace_back("start-after", target_.prefix + after);
  S3Call call{.query = query};
  for (int pages = 0; pages < kEmptyPagesMax; ++pages) {
    const Outcome outcome = co_await perform(call);
    if (const auto* failure = std::get_if<Failure>(&outcome))
      co_return failed("list", prefix, *failure);
    const Listing& listing = std::get<Answer>(outcome).listing;
    Page page{{}, !listing.next_token.empty()};
    for (const Object& object : listing.objects) {
      std::string key = object.key.substr(target_.prefix.size());
      if (is_key(key)) page.objects.push_back({std::move(key), object.bytes});
    }
    if (!page.more || !page.objects.empty()) co_return page;
    call.query = query;
    call.query.emplace_back("continuation-token", listing.next_token);
  }
  co_return failed(
      "list", prefix,
      cat("the store sent ", kEmptyPagesMax,
          " empty pages in a row; if the bucket has versioning, remove its delete markers"));
}

Task<Result<std::vector<LifecycleRule>>> S3Store::lifecycle_rules() {
  const S3Call call{.query = {{"lifecycle", ""}}};
  const Outcome outcome = co_await perform(call);
  if (const auto* answer = std::get_if<Answer>(&outcome)) {
    // A store that does not know the call may send a listing.
    if (auto rules = parse_lifecycle(answer->bytes, target_.prefix)) co_return rules;
  } else if (const auto& failure = std::get<Failure>(outcome);
             is_worth_retrying(failure) || failure.kind == Failure::Kind::credentials) {
    co_return failed("read the lifecycle rules of", "", failure);
  }
  co_return std::vector<LifecycleRule>();
}

}  // namespace

std::unique_ptr<Store> make_s3_store(Env& env, Env& plain, S3Target target,
                                     const Settings& settings) {
  return std::make_unique<S3Store>(env, plain, std::move(target), settings);
}

}  // namespace narad::objstore
