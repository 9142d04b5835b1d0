#include "internal/frontend/api/topics/retry_settings.h"

#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/topics/settings.h"
#include "pkg/base/text.h"

namespace narad::api {

namespace {

// Returns the sum of a message's backoffs. Without a limit on deliveries, retention always ends the
// retries, and only the longest backoff counts.
std::int64_t longest_backoff_wait(const Topic& topic) {
  const Backoff backoff = topic.backoff();
  if (topic.max_deliveries == 0) return backoff.after(UINT32_MAX);
  std::int64_t sum = 0;
  for (std::uint32_t delivery = 1; delivery < topic.max_deliveries; ++delivery) {
    sum += backoff.after(delivery);
  }
  return sum;
}

std::string backoff_warning(const Topic& topic) {
  const std::int64_t wait_ms = topic.redelivery_backoff_ms != 0 ? longest_backoff_wait(topic) : 0;
  if (topic.retention_ms == 0 || wait_ms < topic.retention_ms) return {};
  return cat("a failing message can wait ", format_duration(std::chrono::milliseconds(wait_ms)),
             " in backoffs, but retention deletes it after ",
             format_duration(std::chrono::milliseconds(topic.retention_ms)),
             ", without a retry or a dead letter: raise the retention, or shorten the backoff");
}

}  // namespace

std::optional<http::Response> refuse_retries(const Context& context, const Call& call,
                                             std::string_view topic, metastore::RetryPatch& patch) {
  const std::string target = patch.dead_letter_topic.value_or("");
  if (target.empty()) return std::nullopt;
  if (!security::may(call.caller, GrantAction::produce, target)) {
    return forbidden(cat("user ", security::name_of(call.caller), " has no produce grant on ",
                         target, ", which is needed to make it a dead-letter topic"));
  }
  const Result<void> safe =
      security::check_link_reveals_nothing(*context.broker.view(), call.caller, topic, target);
  if (!safe) return forbidden(safe.error().text());
  patch.dead_letter_user = security::name_of(call.caller);
  return std::nullopt;
}

std::vector<std::string> surprises_of(const Topic* before, const Topic& after,
                                      bool names_keep_acked) {
  std::vector<std::string> warnings;
  const Backoff backoff = after.backoff();
  if (backoff.percent == 0 && backoff.max_ms > backoff.first_ms &&
      (before == nullptr || before->backoff() != backoff)) {
    warnings.push_back(cat("the backoff stays at ",
                           format_duration(std::chrono::milliseconds(backoff.first_ms)),
                           " and never reaches its maximum, because it has no multiplier: set "
                           "redelivery_backoff_multiplier"));
  }
  if (after.retention_ms == 0 && after.keep_acked == 0 && !names_keep_acked && !after.tiered() &&
      (before == nullptr || before->retention_ms != 0 || before->keep_acked != 0)) {
    warnings.emplace_back(
        "acked messages are kept forever too, so the topic only grows: for a job queue, set "
        "keep_acked_ms to a time");
  }
  return warnings;
}

void write_retry_fields(json::Writer& w, const Topic& topic,
                        std::span<const std::string> warnings) {
  if (topic.redelivery_backoff_ms != 0)
    w.member("redelivery_backoff_ms", topic.redelivery_backoff_ms);
  write_settings_in_use(
      w, topic, topic_settings("redelivery_backoff_multiplier", "redelivery_backoff_max_ms"));
  std::string own = backoff_warning(topic);
  if (topic.ordering.ordered && topic.max_deliveries == 0 && topic.redelivery_backoff_ms == 0) {
    own =
        "a message that always fails is delivered again at once and holds back its key: set "
        "max_deliveries with a dead_letter_topic, or redelivery_backoff_ms";
  }
  const bool frees_nothing = topic.keep_acked == kKeepAckedAsRetention && !topic.freed_after_ms();
  if (!own.empty() || frees_nothing || !warnings.empty()) {
    w.key("warnings").begin_array();
    if (!own.empty()) w.value(own);
    if (frees_nothing) {
      w.value(
          "acked messages are not freed, even if space is short, because a topic that is "
          "tiered or keeps messages forever cannot free them by its retention: set "
          "keep_acked_ms to a time, or turn it off");
    }
    for (const std::string& warning : warnings) w.value(warning);
    w.end_array();
  }
  if (topic.max_deliveries == 0) return;
  w.member("max_deliveries", topic.max_deliveries)
      .member("dead_letter_topic", topic.dead_letter_topic);
  if (!topic.dead_letter_user.empty()) w.member("dead_letter_user", topic.dead_letter_user);
  if (topic.dead_letter_topic_deleted()) w.member("dead_letter_topic_deleted", true);
}

}  // namespace narad::api
