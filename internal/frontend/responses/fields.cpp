#include "internal/frontend/responses/fields.h"

#include <algorithm>
#include <cstdint>

namespace narad::responses {

void seconds_field(json::Table& t, std::string_view name, UnixMillis& time) {
  constexpr std::int64_t kEndOfYear9999 = 253'402'300'799;
  std::int64_t seconds = time.value() / 1000;
  if (when(t, time.value() > 0)) t(name, seconds);
  if (t.reading()) time = UnixMillis(std::clamp<std::int64_t>(seconds, 0, kEndOfYear9999) * 1000);
}

void describe(RuleDetail& m, json::Table& t) {
  t("rule", m.rule);
  t("detail", m.detail);
}

void describe(NodeError& m, json::Table& t) {
  t("node", m.node);
  t("error", m.error);
}

void describe(TopicPartition& m, json::Table& t) {
  t("topic", m.topic);
  t("partition", m.partition);
}

void describe(PartitionCopy& m, json::Table& t) {
  t("topic", m.topic);
  t("node", m.node);
  t("alive", m.alive);
}

}  // namespace narad::responses
