#include "internal/api/topics/retry_settings.h"

#include "internal/api/routes.h"
#include "pkg/base/text.h"

namespace narad::api {

void read_retry_fields(json::Decoder& decoder, RetryFields& out) {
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
  return patch;
}

Result<metastore::RetryPatch> resolve_new_retries(RetryFields fields) {
  if (fields.redelivery_backoff_ms == 0) fields.redelivery_backoff_ms.reset();
  if (fields.max_deliveries == 0) fields.max_deliveries.reset();
  if (fields.dead_letter_topic == "") fields.dead_letter_topic.reset();
  return resolve_retry_change(std::move(fields));
}

Task<std::optional<http::Response>> refuse_retries(Context& context, const Call& call,
                                                   metastore::RetryPatch patch) {
  if (patch.empty()) co_return std::nullopt;
  const std::string target = patch.dead_letter_topic.value_or("");
  if (!target.empty() && !security::may(call.caller, GrantAction::produce, target)) {
    co_return forbidden(cat("user ", security::name_of(call.caller), " has no produce grant on ",
                            target, ", which is needed to make it a dead-letter topic"));
  }
  co_return co_await refuse_below_level(context, kClientsFeatureLevel);
}

void write_retry_fields(json::Writer& w, const Topic& topic) {
  if (topic.redelivery_backoff_ms != 0) {
    w.member("redelivery_backoff_ms", topic.redelivery_backoff_ms);
  }
  if (topic.max_deliveries == 0) return;
  w.member("max_deliveries", topic.max_deliveries)
      .member("dead_letter_topic", topic.dead_letter_topic);
  if (topic.dead_letter_topic_deleted()) w.member("dead_letter_topic_deleted", true);
}

}  // namespace narad::api
