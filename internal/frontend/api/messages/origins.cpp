#include "internal/frontend/api/messages/origins.h"

#include <utility>

#include "internal/core/model/queues/receipt.h"
#include "pkg/base/text.h"
#include "pkg/json/decode.h"

namespace narad::api {
namespace {

// Only between parse_origins() and bind_origins().
constexpr Incarnation kStaysUnbound{UINT64_MAX};

Result<DeadLetterOrigin> parse_origin(json::Value value) {
  DeadLetterOrigin origin;
  std::string reason;
  std::int64_t produced_at_ms = 0;
  bool is_unbound = false;
  json::Decoder d(value, "dead_letter");
  d.field("topic", origin.topic)
      .field("partition", origin.partition)
      .field("offset", origin.offset);
  d.field("reason", reason).field("detail", origin.detail).field("deliveries", origin.deliveries);
  d.field("produced_at_ms", produced_at_ms).field("unbound", is_unbound);
  NARAD_TRY(d.finish());
  if (is_unbound) origin.incarnation = kStaysUnbound;
  if (const auto valid = validate_topic_name(origin.topic); !valid)
    return valid.error().with_context("dead_letter.topic");
  origin.rejected = reason == "rejected";
  if (reason != origin.reason())
    return bad_input("dead_letter.reason must be max_deliveries or rejected");
  if (origin.detail.size() > kRejectReasonBytesMax)
    return bad_input(cat("dead_letter.detail must have at most ", kRejectReasonBytesMax, " bytes"));
  if (produced_at_ms < 0) return bad_input("dead_letter.produced_at_ms must not be negative");
  origin.produced_at = UnixMillis(produced_at_ms);
  return origin;
}

}  // namespace

Result<std::vector<DeadLetterOrigin>> parse_origins(json::Value value) {
  const bool is_list = value.is(json::Kind::array);
  if (is_list && value.size() > kOriginsOfMessageMax)
    return bad_input(cat("dead_letter must list at most ", kOriginsOfMessageMax, " topics"));
  std::vector<DeadLetterOrigin> origins(is_list ? value.size() : 1);
  for (std::size_t i = 0; i < origins.size(); ++i) {
    NARAD_TRY(origins[i], parse_origin(is_list ? value.element(i) : value));
  }
  return origins;
}

void bind_origins(const metastore::State& state, const security::Caller& caller,
                  std::span<BatchRecord> records) {
  for (BatchRecord& record : records) {
    for (DeadLetterOrigin& origin : record.origins) {
      if (std::exchange(origin.incarnation, Incarnation(0)) == kStaysUnbound) continue;
      const metastore::TopicRow* source = state.topics.find(origin.topic);
      if (source != nullptr && security::may_manage(caller, &source->topic) &&
          security::may(caller, GrantAction::produce, origin.topic))
        origin.incarnation = source->topic.incarnation;
    }
  }
}

}  // namespace narad::api
