#include "cmd/narad/work/post_runner.h"

#include <algorithm>
#include <boost/system/system_error.hpp>
#include <ctime>

#include "cmd/narad/work/job_description.h"
#include "pkg/async/stream_io.h"
#include "pkg/base/text.h"
#include "pkg/base/url.h"
#include "pkg/client/server_url.h"
#include "pkg/http/client.h"

namespace narad::cli::work {
namespace {

constexpr Nanos kProbeTimeout = std::chrono::seconds(2);
// A port forwarder accepts a connection, and closes it at once if its application is down.
constexpr Nanos kProbeHold = std::chrono::milliseconds(100);

bool is_visible_ascii(char c) { return c > ' ' && c < 0x7f; }

// Retry-After is a number of seconds, or a date.
std::optional<Nanos> delay_of_retry_after(const std::string& text, UnixMillis now) {
  if (const auto number = parse_number<std::uint32_t>(text)) return std::chrono::seconds(*number);
  std::tm date{};
  if (::strptime(text.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &date) == nullptr) return std::nullopt;
  return std::chrono::seconds(
      std::clamp<std::int64_t>(::timegm(&date) - now.value() / 1000, 0, INT32_MAX));
}

class PostRunner final : public JobRunner {
 public:
  PostRunner(Env& env, const ErrorOutput& output, Endpoint endpoint, std::string target,
             std::string content_type)
      : env_(env),
        output_(output),
        endpoint_(std::move(endpoint)),
        target_(std::move(target)),
        content_type_(std::move(content_type)),
        http_(env, {.idle_max = 0}) {}

  Task<Result<void>> check_ready() override {
    if (!is_listening_) {
      auto probe = can_connect();
      is_listening_ =
          (co_await with_timeout(env_, kProbeTimeout, std::move(probe))).value_or(false);
    }
    if (is_listening_) co_return output_.check_flowing();
    co_return Error(Errc::unavailable, cat(to_string(endpoint_), " accepts no connections"));
  }

  Task<Verdict> run(std::shared_ptr<Job> job) override {
    Result<http::Headers> fields = job_fields(job->message);
    if (!fields) co_return verdict_with_reason(Ending::nack, fields.error().text());
    http::ClientRequest request(http::Method::post, target_);
    request.headers = std::move(fields.value());
    request.headers.add("Content-Type", content_type_);
    request.shared_body = std::shared_ptr<const std::string>(job, &job->message.payload);
    auto posting =
        http_.request(endpoint_, std::move(request), Deadline::after(env_, Nanos::max() / 2));
    auto signalled = until_signalled(job);
    const auto response = co_await result_before(std::move(posting), std::move(signalled));
    if (!response) co_return Verdict();
    if (*response) {
      const http::ClientResponse& answer = response->value();
      const std::string retry_after(answer.headers.get("Retry-After").value_or(""));
      co_return verdict_of_response(answer.status, answer.body,
                                    delay_of_retry_after(retry_after, env_.clock.wall_millis()));
    }
    const bool was_sent = response->error().code() != Errc::unavailable;
    is_listening_ = false;
    co_return verdict_with_reason(was_sent ? Ending::nack : Ending::unstarted,
                                  response->error().text());
  }

 private:
  static Task<void> until_signalled(std::shared_ptr<Job> job) {
    while (job->signal == JobSignal::none) co_await job->changed.wait();
  }

  Task<bool> can_connect() {
    try {
      const std::unique_ptr<Stream> stream = co_await connect(env_, endpoint_);
      char first = 0;
      auto reading = read_some(*stream, asio::buffer(&first, 1));
      const auto read = co_await with_timeout(env_, kProbeHold, std::move(reading));
      co_return !read || std::get<error_code>(*read) == asio::error::operation_aborted;
    } catch (const boost::system::system_error& error) {
      if (error.code() == asio::error::operation_aborted) throw;
    }
    co_return false;
  }

  Env& env_;
  const ErrorOutput& output_;
  const Endpoint endpoint_;
  const std::string target_, content_type_;
  http::Client http_;
  bool is_listening_ = false;
};

}  // namespace

Result<std::unique_ptr<JobRunner>> make_post_runner(Env& env, const ErrorOutput& output,
                                                    std::string_view url,
                                                    std::string content_type) {
  const Url parts = split_url(url);
  const std::string_view target = parts.rest;
  const auto server = client::parse_server_url(url.substr(0, url.size() - target.size()));
  if (parts.scheme != "http" || !parts.authority || !server || parts.fragment ||
      !std::ranges::all_of(url, is_visible_ascii)) {
    return bad_input(
        "--post needs a URL such as http://127.0.0.1:8000/jobs, without TLS, a login or spaces; "
        "run the worker beside its application");
  }
  const auto fits = [](char c) { return c == ' ' || is_visible_ascii(c); };
  if (content_type.find('/') == content_type.npos || !std::ranges::all_of(content_type, fits))
    return bad_input("--content-type must be a media type such as application/json");
  return std::unique_ptr<JobRunner>(std::make_unique<PostRunner>(
      env, output, server.value().endpoint, cat(target.starts_with('/') ? "" : "/", target),
      std::move(content_type)));
}

}  // namespace narad::cli::work
