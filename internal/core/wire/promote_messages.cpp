#include "internal/core/wire/promote_messages.h"

#include <array>

#include "internal/core/model/operations/move_fields.h"
#include "internal/core/wire/shared_fields.h"

namespace narad::wire {
namespace {

constexpr std::size_t kPromoteBytesMax = 256u << 10;
constexpr std::size_t kDetailBytesMax = 16u << 10;
constexpr std::array kPromoteOutcomes{PromoteOutcome::refused, PromoteOutcome::planned,
                                      PromoteOutcome::promoting, PromoteOutcome::promoted};

void describe(PromoteRequest& m, json::Table& t) {
  describe_partition(m.partition, t);
  t("accept_loss", m.accept_loss);
  t("by", m.by);
  t("move_id", m.move_id);
  t("dead_mark", m.dead_mark);
  t("records", m.records);
}

void describe(OffsetRange& m, json::Table& t) {
  t("from", m.from);
  t("to", m.to);
  t.check(m.from < m.to, "to", "is not above \"from\"");
}

void describe(Promotion& m, json::Table& t) {
  t.choice("outcome", m.outcome, kPromoteOutcomes);
  t("rule", m.rule);
  t("detail", m.detail, kDetailBytesMax);
  t("source", m.source);
  t("target", m.target);
  t("move_id", m.move_id);
  t("dead_mark", m.dead_mark);
  t("wait_ms", m.wait_ms, kSpanMsMax);
  t("first", m.copy.first);
  t("end", m.copy.end);
  t("records", m.copy.records);
  t("source_hwm", m.copy.source_hwm);
  t("acked_below", m.copy.acked_below);
  t("missing_records", m.copy.missing_records);
  t.objects("missing", m.copy.missing, describe, kMissingRangesMax);
  if (t.has("older_lost_below", m.copy.older_lost_below != Offset(0)))
    t("older_lost_below", m.copy.older_lost_below);
}

}  // namespace

std::string_view to_string(PromoteOutcome outcome) {
  constexpr std::array<std::string_view, 4> kNames{"refused", "planned", "promoting", "promoted"};
  return kNames.at(static_cast<std::size_t>(outcome));
}

std::string encode(const PromoteRequest& m) { return json::encode(m, describe); }
std::string encode(const Promotion& m) { return json::encode(m, describe); }

Result<PromoteRequest> decode_promote_request(std::string_view body) {
  return json::decode<PromoteRequest>(body_format("the promote request", kPromoteBytesMax), body,
                                      describe);
}

Result<Promotion> decode_promotion(std::string_view body) {
  return json::decode<Promotion>(body_format("the outcome of the promotion", kPromoteBytesMax),
                                 body, describe);
}

}  // namespace narad::wire
