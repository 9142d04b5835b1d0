#include "internal/core/wire/backlog_messages.h"

#include "internal/core/model/topic.h"
#include "internal/core/wire/json_fields.h"
#include "pkg/json/writer.h"

namespace narad::wire {
namespace {

constexpr std::size_t kBacklogQueryBytesMax = 4096;
constexpr std::size_t kBacklogReportBytesMax = 16u << 20;

void read_partitions(Fields& f, TopicBacklog& topic) {
  f.objects("partitions", kPartitionsMax, [&](Fields& item) {
    PartitionBacklog& p = topic.partitions.emplace_back();
    std::uint64_t index = 0;
    item.field("partition", index, kPartitionsMax - 1)
        .field("messages", p.messages)
        .field("in_flight", p.in_flight)
        .field("bytes", p.size_bytes)
        .field("age_ms", p.oldest_age_ms);
    if (item.has("delayed")) item.field("delayed", p.delayed);
    if (item.has("exhausted")) item.field("exhausted", p.exhausted);
    p.partition = PartitionId(static_cast<std::uint32_t>(index));
  });
}

}  // namespace

std::string encode(const BacklogQuery& m) {
  json::Writer w;
  w.begin_object().member("first", m.first).member("last", m.last).end_object();
  return w.take();
}

Result<BacklogQuery> decode_backlog_query(std::string_view body) {
  const auto fields = [](Fields& f, BacklogQuery& m) {
    f.field("first", m.first, kNameBytesMax).field("last", m.last, kNameBytesMax);
    if (f.ok() && !validate_topic_name(m.first)) f.fail("first", "is not a topic name");
    if (f.ok() && !validate_topic_name(m.last)) f.fail("last", "is not a topic name");
  };
  return decode_object<BacklogQuery>({"the backlog query", kBacklogQueryBytesMax}, body, fields);
}

std::string encode(const BacklogReport& m) {
  json::Writer w;
  w.begin_object().key("topics").begin_array();
  for (const TopicBacklog& topic : m.topics) {
    w.begin_object().member("topic", topic.topic);
    w.member("incarnation", to_hex16(topic.incarnation.value())).key("partitions").begin_array();
    for (const PartitionBacklog& p : topic.partitions) {
      w.begin_object()
          .member("partition", p.partition)
          .member("messages", p.messages)
          .member("in_flight", p.in_flight)
          .member("bytes", p.size_bytes)
          .member("age_ms", p.oldest_age_ms);
      if (p.delayed != 0) w.member("delayed", p.delayed);
      if (p.exhausted != 0) w.member("exhausted", p.exhausted);
      w.end_object();
    }
    w.end_array().end_object();
  }
  w.end_array().end_object();
  return w.take();
}

Result<BacklogReport> decode_backlog_report(std::string_view body) {
  const auto fields = [](Fields& f, BacklogReport& m) {
    f.objects("topics", kBacklogTopicsMax, [&](Fields& item) {
      TopicBacklog& topic = m.topics.emplace_back();
      item.field("topic", topic.topic, kNameBytesMax).id("incarnation", topic.incarnation);
      if (item.ok() && !validate_topic_name(topic.topic)) item.fail("topic", "is not a topic name");
      read_partitions(item, topic);
    });
  };
  return decode_object<BacklogReport>({"the backlog report", kBacklogReportBytesMax}, body, fields);
}

}  // namespace narad::wire
