#include "internal/core/wire/backlog_messages.h"

#include <algorithm>

#include "internal/core/model/operations/move_fields.h"
#include "internal/core/model/topics/topic.h"
#include "internal/core/wire/shared_fields.h"

namespace narad::wire {
namespace {

constexpr std::size_t kGrowthFiguresMax = 16;  // a later release may have more scales
constexpr std::size_t kBacklogQueryBytesMax = 4096;
constexpr std::size_t kBacklogReportBytesMax = 16u << 20;
constexpr std::uint64_t kIdleMillisMax = UINT32_MAX;
constexpr std::uint64_t kUnusedHeldBy = 4;  // no HeldSpace::By has this value

void describe(BacklogQuery& m, json::Table& t) {
  topic_field(t, "first", m.first);
  topic_field(t, "last", m.last);
}

void describe(PartitionBacklog& m, json::Table& t) {
  t("partition", m.partition, kPartitionsMax - 1);
  t("messages", m.messages);
  t("in_flight", m.in_flight);
  t("bytes", m.size_bytes);
  t("age_ms", m.oldest_age_ms);
  t.optional("delayed", m.delayed);
  t.optional("exhausted", m.exhausted);
  t.optional("stored_ms", m.stored_for_ms);
  t.optional("at_ack_limit", m.at_ack_limit);
  t.optional("produced_per_ks", m.produced_per_ks);
  t.optional("settled_per_ks", m.settled_per_ks);
  t.optional("ready_age_ms", m.ready_age_ms);
  t.optional("behind_key", m.behind_key);
  t.optional("finished_bytes", m.finished_bytes);
  t.optional("freeable_bytes", m.freeable_bytes);
  t.optional("failed_per_ks", m.failed_per_ks);
  t.optional("dead_lettered_per_ks", m.dead_lettered_per_ks);
  if (t.has("growth", m.growth != Growth{})) {
    std::vector<std::uint64_t> growth(m.growth.begin(), m.growth.end());
    if (t.reading()) growth.clear();
    t.list("growth", growth, kGrowthFiguresMax);
    if (t.reading())
      std::copy_n(growth.begin(), std::min(growth.size(), m.growth.size()), m.growth.begin());
  }
  if (!t.has("held_by", m.held.by != HeldSpace::By::nothing)) return;
  auto by = static_cast<std::uint64_t>(m.held.by);
  t("held_by", by);
  // A later release may know more obstacles.
  if (by > static_cast<std::uint64_t>(HeldSpace::By::failure) || by == 0 || by == kUnusedHeldBy)
    return;
  m.held.by = static_cast<HeldSpace::By>(by);
  t("held_offset", m.held.offset);
  t.optional("held_child", m.held.child);
  t("held_bytes", m.held.bytes);
  t.optional("held_detail", m.held.detail);
}

void describe(Uncopied& m, json::Table& t) {
  t("partition", m.partition, kPartitionsMax - 1);
  t("messages", m.messages);
}

void describe(TopicBacklog& m, json::Table& t) {
  topic_field(t, "topic", m.topic);
  t.hex("incarnation", m.incarnation);
  t.objects("partitions", m.partitions, describe, kPartitionsMax);
  t.optional("consumers", m.consumers);
  t.optional_objects("in_parent", m.in_parent, describe);
  t.optional_objects("uncounted", m.uncounted, describe);
}

void describe(SeenConsumer& m, json::Table& t) {
  t("user", m.user);
  t("client", m.client, kClientNameBytesMax);
  t("address", m.address);
  t("idle_ms", m.idle_ms, kIdleMillisMax);
  t("waiting_polls", m.waiting_polls);
  t("deliveries", m.deliveries);
  t.optional("sqs", m.uses_sqs);
  t.optional("in_flight", m.load.in_flight);
  t.optional("acks_per_ks", m.load.acks_per_ks);
  t.optional("nacks_per_ks", m.load.nacks_per_ks);
  t.optional("expiries_per_ks", m.load.expiries_per_ks);
}

void describe(ConsumerReport& m, json::Table& t) {
  t.objects("consumers", m.consumers, describe, kConsumersListedMax);
  t("truncated", m.truncated);
  t.optional("counted", m.counted);
}

void describe(BacklogReport& m, json::Table& t) {
  t.objects("topics", m.topics, describe, kBacklogTopicsMax);
}

}  // namespace

std::string encode(const ConsumerReport& m) { return json::encode(m, describe); }

Result<ConsumerReport> decode_consumer_report(std::string_view body) {
  return json::decode<ConsumerReport>(body_format("the consumer report", kBacklogReportBytesMax),
                                      body, describe);
}

std::string encode(const BacklogQuery& m) { return json::encode(m, describe); }
std::string encode(const BacklogReport& m) { return json::encode(m, describe); }

Result<BacklogQuery> decode_backlog_query(std::string_view body) {
  return json::decode<BacklogQuery>(body_format("the backlog query", kBacklogQueryBytesMax), body,
                                    describe);
}

Result<BacklogReport> decode_backlog_report(std::string_view body) {
  return json::decode<BacklogReport>(body_format("the backlog report", kBacklogReportBytesMax),
                                     body, describe);
}

}  // namespace narad::wire
