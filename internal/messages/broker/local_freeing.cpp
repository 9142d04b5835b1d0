// The part of LocalBroker that prepares a partition for freeing: it settles what the children have,
// and stores the consumer position. See docs/internals/freeing.md.
#include "internal/core/model/messages/attributes.h"
#include "internal/messages/broker/local_broker.h"
#include "pkg/base/assert.h"

namespace narad::broker {
namespace {

constexpr std::uint32_t kSettleCopiedReadRecords = 1000;
constexpr std::size_t kSettleCopiedReadBytes = 1U << 20U;
constexpr Nanos kSettleCopiedTimeMax = std::chrono::seconds(1);

// Returns the range without the records that no child has got. Fan-out skips a redriven message,
// and a carried copy (carried_copies.h), whose original may be from before the first child.
std::vector<delivery::OffsetRun> runs_copied(delivery::OffsetRun range, const ReadBatch& batch,
                                             Offset attached) {
  std::vector<delivery::OffsetRun> runs;
  for (const StoredRecord& record : batch.records) {
    if (record.offset >= range.end || !is_returned(record.attributes)) continue;
    const MessageAttributes attributes = decode_attributes(record.attributes);
    if (!attributes.returned && attributes.carried && attributes.carried->offset >= attached)
      continue;
    if (range.begin < record.offset) runs.push_back({range.begin, record.offset});
    range.begin = record.offset.next();
  }
  if (range.begin < range.end) runs.push_back(range);
  return runs;
}

}  // namespace

Task<Result<delivery::ConsumerPositions>> LocalBroker::store_position(TopicPartition id,
                                                                      Incarnation incarnation) {
  NARAD_CO_TRY(const Queue queue, co_await open_queue(id, incarnation, Watermark::may_lag));
  const auto& [topic, pin] = queue;
  if (!pin) co_return delivery::ConsumerPositions();
  NARAD_CO_TRY(check(storage::Purpose::change, *topic, *pin));
  delivery::ConsumerPositions settled = (*pin)->delivery->settled();
  NARAD_CO_TRY(co_await store_acks(std::move(id), incarnation));
  co_return settled;
}

Task<Result<Offset>> LocalBroker::settle_copied(TopicPartition id, Incarnation incarnation,
                                                Copied copied) {
  NARAD_ASSERT(copied.from < copied.end);
  NARAD_CO_TRY(const Queue queue, co_await open_queue(id, incarnation, Watermark::may_lag));
  const auto& [topic, pin] = queue;
  if (!pin) co_return copied.from;
  delivery::Delivery& delivery = *(*pin)->delivery;
  Offset at =
      std::max({copied.from, copied.attached, delivery.stats().frontier, (*pin)->log->oldest()});
  for (const Deadline until = Deadline::after(env_, kSettleCopiedTimeMax);
       at < copied.end && !until.passed(env_); co_await yield(env_)) {
    const auto count = std::min<std::uint64_t>(copied.end.minus(at), kSettleCopiedReadRecords);
    NARAD_CO_TRY(
        const ReadBatch batch,
        co_await (*pin)->log->read(at, static_cast<std::uint32_t>(count), kSettleCopiedReadBytes));
    NARAD_CO_TRY(check(storage::Purpose::change, *topic, *pin));
    const Offset next = std::min(batch.next, copied.end);
    const std::vector<delivery::OffsetRun> runs = runs_copied({at, next}, batch, copied.attached);
    // Unlike the others, these count in the metrics, which show that the topic makes progress.
    if (!runs.empty() && runs.front().begin <= delivery.stats().frontier) {
      NARAD_CO_TRY(delivery.purge(runs.front().end));
    }
    (void)delivery.adopt({Offset(0), runs}, {});
    at = next;
  }
  co_return std::min(at, copied.end);
}

}  // namespace narad::broker
