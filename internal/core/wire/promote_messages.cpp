#include "internal/core/wire/promote_messages.h"

#include <algorithm>
#include <array>

#include "internal/core/wire/json_fields.h"
#include "internal/core/wire/move_messages.h"
#include "pkg/json/writer.h"

namespace narad::wire {
namespace {

constexpr std::size_t kBodyBytesMax = 256u << 10;
constexpr std::size_t kDetailBytesMax = 16u << 10;
// Indexed by PromoteOutcome.
constexpr std::array<std::string_view, 4> kOutcomes{"refused", "planned", "promoting", "promoted"};

void read(Fields& f, CopyContents& copy) {
  f.field("first", copy.first)
      .field("end", copy.end)
      .field("records", copy.records)
      .field("source_hwm", copy.source_hwm)
      .field("acked_below", copy.acked_below)
      .field("missing_records", copy.missing_records);
  f.objects("missing", kMissingRangesMax, [&](Fields& item) {
    OffsetRange& range = copy.missing.emplace_back();
    item.field("from", range.from).field("to", range.to);
    if (item.ok() && range.from >= range.to) item.fail("to", "is not above \"from\"");
  });
}

}  // namespace

std::string_view to_string(PromoteOutcome outcome) {
  return kOutcomes.at(static_cast<std::size_t>(outcome));
}

std::string encode(const PromoteRequest& m) {
  json::Writer w;
  w.begin_object()
      .member("topic", m.partition.topic)
      .member("partition", m.partition.partition)
      .member("accept_loss", m.accept_loss)
      .member("by", m.by);
  if (m.move_id) w.member("move_id", *m.move_id);
  if (m.dead_mark) w.member("dead_mark", *m.dead_mark);
  if (m.records) w.member("records", *m.records);
  w.end_object();
  return w.take();
}

std::string encode(const Promotion& m) {
  json::Writer w;
  w.begin_object()
      .member("outcome", to_string(m.outcome))
      .member("rule", m.rule)
      .member("detail", m.detail)
      .member("source", m.source)
      .member("target", m.target)
      .member("move_id", m.move_id)
      .member("dead_mark", m.dead_mark)
      .member("wait_ms", m.wait_ms)
      .member("first", m.copy.first)
      .member("end", m.copy.end)
      .member("records", m.copy.records)
      .member("source_hwm", m.copy.source_hwm)
      .member("acked_below", m.copy.acked_below)
      .member("missing_records", m.copy.missing_records);
  w.key("missing").begin_array();
  for (const OffsetRange& range : m.copy.missing) {
    w.begin_object().member("from", range.from).member("to", range.to).end_object();
  }
  w.end_array().end_object();
  return w.take();
}

Result<PromoteRequest> decode_promote_request(std::string_view body) {
  const auto fields = [](Fields& f, PromoteRequest& m) {
    std::uint64_t partition = 0;
    f.field("topic", m.partition.topic, kNameBytesMax)
        .field("partition", partition, UINT32_MAX)
        .field("accept_loss", m.accept_loss)
        .field("by", m.by, kNameBytesMax);
    m.partition.partition = PartitionId(static_cast<std::uint32_t>(partition));
    if (f.has("move_id")) f.field("move_id", m.move_id.emplace(0));
    if (f.has("dead_mark")) f.field("dead_mark", m.dead_mark.emplace(0));
    if (f.has("records")) f.field("records", m.records.emplace(0));
  };
  return decode_object<PromoteRequest>({"the promote request", kBodyBytesMax}, body, fields);
}

Result<Promotion> decode_promotion(std::string_view body) {
  const auto fields = [](Fields& f, Promotion& m) {
    std::string outcome;
    f.field("outcome", outcome, kNameBytesMax);
    const auto known = std::ranges::find(kOutcomes, outcome);
    if (known == kOutcomes.end()) {
      f.fail("outcome", "is unknown");
      return;
    }
    m.outcome = static_cast<PromoteOutcome>(known - kOutcomes.begin());
    f.field("rule", m.rule, kNameBytesMax)
        .field("detail", m.detail, kDetailBytesMax)
        .field("source", m.source, kNameBytesMax)
        .field("target", m.target, kNameBytesMax)
        .field("move_id", m.move_id)
        .field("dead_mark", m.dead_mark)
        .field("wait_ms", m.wait_ms, kSpanMsMax);
    read(f, m.copy);
  };
  return decode_object<Promotion>({"the outcome of the promotion", kBodyBytesMax}, body, fields);
}

}  // namespace narad::wire
