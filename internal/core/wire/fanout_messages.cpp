#include "internal/core/wire/fanout_messages.h"

#include "internal/core/model/topic.h"
#include "internal/core/wire/json_fields.h"
#include "pkg/json/writer.h"

namespace narad::wire {
namespace {

constexpr std::size_t kFanoutQueryBytesMax = 4096;
constexpr std::size_t kFanoutReportBytesMax = 4u << 20;

PartitionId read_partition_id(Fields& f) {
  std::uint64_t partition = 0;
  f.field("partition", partition, UINT32_MAX);
  return PartitionId(static_cast<std::uint32_t>(partition));
}

}  // namespace

std::string encode(const FanoutQuery& m) {
  json::Writer w;
  w.begin_object()
      .member("topic", m.topic)
      .member("incarnation", to_hex16(m.incarnation.value()))
      .member("applied", m.applied)
      .end_object();
  return w.take();
}

Result<FanoutQuery> decode_fanout_query(std::string_view body) {
  const auto fields = [](Fields& f, FanoutQuery& m) {
    f.field("topic", m.topic, kNameBytesMax)
        .id("incarnation", m.incarnation)
        .field("applied", m.applied);
    if (f.ok() && !validate_topic_name(m.topic)) f.fail("topic", "is not a topic name");
  };
  return decode_object<FanoutQuery>({"the fan-out query", kFanoutQueryBytesMax}, body, fields);
}

std::string encode(const FanoutReport& m) {
  json::Writer w;
  w.begin_object().key("ranges").begin_array();
  for (const PartitionRange& r : m.ranges) {
    w.begin_object()
        .member("partition", r.partition)
        .member("move", r.owned_by_move)
        .member("oldest", r.oldest)
        .member("hwm", r.hwm)
        .end_object();
  }
  w.end_array().key("cursors").begin_array();
  for (const CursorLag& c : m.cursors) {
    w.begin_object()
        .member("partition", c.partition)
        .member("epoch", to_hex16(c.epoch))
        .member("lag", c.lag)
        .end_object();
  }
  w.end_array().end_object();
  return w.take();
}

Result<FanoutReport> decode_fanout_report(std::string_view body) {
  const auto fields = [](Fields& f, FanoutReport& m) {
    f.objects("ranges", kPartitionsMax, [&](Fields& item) {
      PartitionRange& r = m.ranges.emplace_back();
      r.partition = read_partition_id(item);
      item.field("move", r.owned_by_move).field("oldest", r.oldest).field("hwm", r.hwm);
      if (item.ok() && r.oldest > r.hwm) item.fail("oldest", "is above the high watermark");
    });
    f.objects("cursors", kPartitionsMax * kChildrenMax, [&](Fields& item) {
      CursorLag& c = m.cursors.emplace_back();
      c.partition = read_partition_id(item);
      item.id("epoch", c.epoch).field("lag", c.lag);
    });
  };
  return decode_object<FanoutReport>({"the fan-out report", kFanoutReportBytesMax}, body, fields);
}

}  // namespace narad::wire
