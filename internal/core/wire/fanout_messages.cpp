#include "internal/core/wire/fanout_messages.h"

#include "internal/core/model/operations/move_fields.h"
#include "internal/core/model/topics/topic.h"
#include "internal/core/wire/shared_fields.h"

namespace narad::wire {
namespace {

constexpr std::size_t kFanoutQueryBytesMax = 4096;
constexpr std::size_t kFanoutReportBytesMax = 4u << 20;

void describe(FanoutQuery& m, json::Table& t) {
  topic_field(t, "topic", m.topic);
  t.hex("incarnation", m.incarnation);
  t("applied", m.applied);
}

void describe(PartitionRange& m, json::Table& t) {
  t("partition", m.partition);
  t("move", m.owned_by_move);
  t("oldest", m.oldest);
  t("hwm", m.hwm);
  t.check(m.oldest <= m.hwm, "oldest", "is above the high watermark");
}

void describe(CursorLag& m, json::Table& t) {
  t("partition", m.partition);
  t.hex("epoch", m.epoch);
  t("lag", m.lag);
}

void describe(FanoutReport& m, json::Table& t) {
  t.objects("ranges", m.ranges, describe, kPartitionsMax);
  t.objects("cursors", m.cursors, describe, std::size_t{kPartitionsMax} * kChildrenMax);
}

}  // namespace

std::string encode(const FanoutQuery& m) { return json::encode(m, describe); }
std::string encode(const FanoutReport& m) { return json::encode(m, describe); }

Result<FanoutQuery> decode_fanout_query(std::string_view body) {
  return json::decode<FanoutQuery>(body_format("the fan-out query", kFanoutQueryBytesMax), body,
                                   describe);
}

Result<FanoutReport> decode_fanout_report(std::string_view body) {
  return json::decode<FanoutReport>(body_format("the fan-out report", kFanoutReportBytesMax), body,
                                    describe);
}

}  // namespace narad::wire
