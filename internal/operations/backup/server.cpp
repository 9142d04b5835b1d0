#include "internal/operations/backup/server.h"

#include <utility>

#include "internal/messages/formats/backup_json.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/text.h"
#include "pkg/json/document.h"

namespace narad::backup {
namespace {

constexpr Nanos kNoticeInterval = std::chrono::seconds(10);

struct Steps {
  std::size_t count = 0, next = 0;
  Result<void> outcome = ok();
};

Task<bool> take_steps(Context& context, Steps& steps, const Step& step) {
  while (steps.next < steps.count && steps.outcome) {
    Result<void> done = check_interruption(context);
    if (done) done = co_await step(steps.next++);
    if (steps.outcome) steps.outcome = std::move(done);
  }
  co_return true;
}

}  // namespace

bool is_temporary(const Error& error) {
  const Errc code = error.code();
  return code == Errc::busy || code == Errc::not_owner || code == Errc::unavailable ||
         code == Errc::unknown_outcome || code == Errc::internal;
}

Result<void> check_interruption(const Context& context) {
  return context.is_interrupted() ? Result<void>(Error(Errc::cancelled, "interrupted")) : ok();
}

Task<bool> Retries::allow_another(Error error, Nanos longer) {
  if (!is_temporary(error) || context_.has_given_up || context_.is_interrupted()) co_return false;
  const Nanos now = context_.env.clock.mono(), limit = context_.retry_for + longer;
  if (!failing_since_) failing_since_ = now;
  context_.has_given_up = now - *failing_since_ >= limit;
  if (context_.has_given_up) co_return false;
  if (!context_.notified_at || now - *context_.notified_at >= kNoticeInterval) {
    context_.notified_at = now;
    const auto left = std::chrono::ceil<std::chrono::seconds>(limit - (now - *failing_since_));
    context_.notify(cat(error.text(), "; retrying for up to ", format_duration(left)));
  }
  co_await sleep_for(context_.env, pause_.next());
  co_return true;
}

Task<Result<std::string>> insist(Context& context, Request request) {
  for (Retries retries(context);;) {
    Result<std::string> body = co_await context.send(request);
    if (body) co_return body;
    if (co_await retries.allow_another(body.error())) continue;
    NARAD_CO_TRY(check_interruption(context));
    co_return body;
  }
}

Task<Result<bool>> is_root(Context& context) {
  Request request{http::Method::get, "/v1/whoami"};
  NARAD_CO_TRY(std::string body, co_await insist(context, std::move(request)));
  const Result<json::Document> caller = json::Document::parse(std::move(body), kNestingMax);
  if (!caller || !caller.value().root().is(json::Kind::object))
    co_return Error(Errc::data_loss, "the server's response does not describe a user");
  // Every other admin is one by a grant.
  const json::Value root = caller.value().root();
  const auto admin = root.find("admin");
  co_return admin && admin->raw() == "true" && !root.find("grants");
}

Task<Result<Definitions>> export_definitions(Context& context, bool with_secrets) {
  Request request{http::Method::post,
                  with_secrets ? "/v1/cluster/export?secrets=true" : "/v1/cluster/export"};
  NARAD_CO_TRY(const std::string body, co_await insist(context, std::move(request)));
  co_return parse_export(body);
}

std::vector<std::string> obstacles_of(const std::string& topic, const TopicBackupState& state) {
  std::vector<std::string> all;
  all.reserve(state.obstacles.size());
  for (const std::string& obstacle : state.obstacles)
    all.push_back(cat("topic ", topic, ": ", obstacle));
  for (std::size_t p = 0; p < state.partitions.size(); ++p) {
    if (const std::string& obstacle = state.partitions[p].obstacle; !obstacle.empty())
      all.push_back(cat("partition ", topic, '/', p, ": ", obstacle));
  }
  return all;
}

Task<Result<TopicBackupState>> read_state(Context& context, std::string topic,
                                          std::string_view route, bool waits) {
  const Request request{http::Method::get, cat("/v1/cluster/backup/", topic, '/', route)};
  for (Retries retries(context);;) {
    NARAD_CO_TRY(const std::string body, co_await insist(context, request));
    NARAD_CO_TRY(TopicBackupState state,
                 json::decode<TopicBackupState>({.what = "the response", .code = Errc::data_loss},
                                                body, formats::describe_backup_state));
    const std::vector<std::string> obstacles = obstacles_of(topic, state);
    if (obstacles.empty() || !waits) co_return state;
    if (co_await retries.allow_another(Error(Errc::unavailable, obstacles.front()))) continue;
    NARAD_CO_TRY(check_interruption(context));
    co_return state;
  }
}

Task<Result<void>> for_each_index(Context& context, std::size_t count, int at_once, Step step) {
  Steps steps{count};
  ConcurrentTasks workers(context.env);
  for (int n = 0; n < at_once; ++n) workers.add(take_steps(context, steps, step));
  co_await workers.run();
  co_return steps.outcome;
}

}  // namespace narad::backup
