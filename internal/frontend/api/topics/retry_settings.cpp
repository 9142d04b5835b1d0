#include "internal/frontend/api/topics/retry_settings.h"

#include <cmath>

#include "internal/frontend/api/routes.h"
#include "pkg/base/text.h"

namespace narad::api {

namespace {

// Returns the multiplier as a percentage, or 0 if it is 1.
Result<std::uint32_t> parse_multiplier(const std::string& text) {
  const auto document = json::Document::parse(text, 1);
  const bool number = document && document.value().root().is(json::Kind::number);
  const double percent = number ? 100 * document.value().root().as_double().value_or(0) : 0;
  if (percent < 100 || percent > kBackoffPercentMax ||
      std::abs(percent - std::round(percent)) > 1e-6) {
    return bad_input(
        "redelivery_backoff_multiplier must be a number from 1 (off) to 100, with at most two "
        "decimals");
  }
  const auto rounded = static_cast<std::uint32_t>(std::lround(percent));
  return rounded == 100 ? 0 : rounded;
}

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

void write_backoff_fields(json::Writer& w, const Topic& topic) {
  w.member("redelivery_backoff_ms", topic.redelivery_backoff_ms);
  if (topic.redelivery_backoff_percent != 0) {
    w.key("redelivery_backoff_multiplier").raw(format_percent(topic.redelivery_backoff_percent));
  }
  if (topic.redelivery_backoff_max_ms != 0) {
    w.member("redelivery_backoff_max_ms", topic.redelivery_backoff_max_ms);
  }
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

std::string format_percent(std::uint32_t percent) {
  std::string text = cat(percent / 100, '.', percent / 10 % 10, percent % 10);
  while (text.back() == '0') text.pop_back();
  if (text.back() == '.') text.pop_back();
  return text;
}

void read_retry_fields(json::Decoder& decoder, RetryFields& out) {
  decoder.raw("redelivery_backoff_multiplier", out.multiplier)
      .field("redelivery_backoff_max_ms", out.backoff_max_ms);
  if (out.multiplier == "null") out.multiplier.reset();
  decoder.field("redelivery_backoff_ms", out.redelivery_backoff_ms)
      .field("max_deliveries", out.max_deliveries)
      .field("dead_letter_topic", out.dead_letter_topic);
}

Result<metastore::RetryPatch> resolve_retry_change(RetryFields fields) {
  const std::int64_t backoff_ms = fields.redelivery_backoff_ms.value_or(0);
  if (backoff_ms < 0 || backoff_ms > kRedeliveryBackoffMillisMax) {
    return Error(Errc::invalid_argument, cat("redelivery_backoff_ms must be between 0 (off) and ",
                                             kRedeliveryBackoffMillisMax, " (12 hours)"));
  }
  const std::int64_t deliveries = fields.max_deliveries.value_or(0);
  if (deliveries < 0 || deliveries > kMaxDeliveriesMax) {
    return Error(Errc::invalid_argument,
                 cat("max_deliveries must be between 0 (no limit) and ", kMaxDeliveriesMax));
  }
  if (fields.dead_letter_topic && !fields.dead_letter_topic->empty()) {
    const auto valid = validate_topic_name(*fields.dead_letter_topic);
    if (!valid) return valid.error().with_context("dead_letter_topic");
  }
  metastore::RetryPatch patch;
  patch.redelivery_backoff_ms = fields.redelivery_backoff_ms;
  if (fields.max_deliveries) patch.max_deliveries = static_cast<std::uint32_t>(deliveries);
  patch.dead_letter_topic = std::move(fields.dead_letter_topic);
  if (fields.multiplier) {
    NARAD_TRY(patch.redelivery_backoff_percent, parse_multiplier(*fields.multiplier));
  }
  patch.redelivery_backoff_max_ms = fields.backoff_max_ms;
  return patch;
}

Result<metastore::RetryPatch> resolve_new_retries(RetryFields fields) {
  if (fields.redelivery_backoff_ms == 0) fields.redelivery_backoff_ms.reset();
  if (fields.max_deliveries == 0) fields.max_deliveries.reset();
  if (fields.dead_letter_topic == "") fields.dead_letter_topic.reset();
  return resolve_retry_change(std::move(fields));
}

Task<std::optional<http::Response>> refuse_retries(Context& context, const Call& call,
                                                   std::string topic,
                                                   metastore::RetryPatch& patch) {
  if (patch.empty()) co_return std::nullopt;
  const std::string target = patch.dead_letter_topic.value_or("");
  if (!target.empty() && !security::may(call.caller, GrantAction::produce, target)) {
    co_return forbidden(cat("user ", security::name_of(call.caller), " has no produce grant on ",
                            target, ", which is needed to make it a dead-letter topic"));
  }
  if (!target.empty()) {
    const Result<void> safe =
        security::check_link_reveals_nothing(*context.broker.view(), call.caller, topic, target);
    if (!safe) co_return forbidden(safe.error().text());
    patch.dead_letter_user = security::link_maker(call.caller, *context.broker.view());
  }
  co_return co_await refuse_below_level(
      context, patch.shapes_backoff() ? kQueueFeatureLevel : kClientsFeatureLevel);
}

void write_retry_fields(json::Writer& w, const Topic& topic, std::string_view warning) {
  if (topic.redelivery_backoff_ms != 0) write_backoff_fields(w, topic);
  std::string own = backoff_warning(topic);
  if (topic.ordering.ordered && topic.max_deliveries == 0 && topic.redelivery_backoff_ms == 0) {
    own =
        "a message that always fails is delivered again at once and holds back its key until "
        "retention ends: set max_deliveries with a dead_letter_topic, or redelivery_backoff_ms";
  }
  if (!own.empty() || !warning.empty()) {
    w.key("warnings").begin_array();
    if (!own.empty()) w.value(own);
    if (!warning.empty()) w.value(warning);
    w.end_array();
  }
  if (topic.max_deliveries == 0) return;
  w.member("max_deliveries", topic.max_deliveries)
      .member("dead_letter_topic", topic.dead_letter_topic);
  if (!topic.dead_letter_user.empty()) w.member("dead_letter_user", topic.dead_letter_user);
  if (topic.dead_letter_topic_deleted()) w.member("dead_letter_topic_deleted", true);
}

}  // namespace narad::api
