// The part of LocalBroker that prepares a partition for freeing: it settles what the children have,
// stores the consumer position, and carries delayed messages out of old segments. See
// docs/internals/freeing.md.
#include "internal/core/model/messages/attributes.h"
#include "internal/messages/broker/carried_copies.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/storage/partitions/carry_state.h"

namespace narad::broker {
namespace {

// A message that is due sooner could be leased while its copy is being committed.
constexpr std::uint64_t kCarriedWaitMsMin = 60'000;
constexpr std::uint32_t kCarriedRecordsMax = 1000;
constexpr std::size_t kCarriedAgainMax = 10'000;
// A due time that differs by more from the one in the record was rescheduled.
constexpr std::int64_t kSameDueTimeMs = 1'000;
constexpr std::size_t kCarriedScanBytes = 1U << 20U;
constexpr Nanos kSettleCopiedTimeMax = std::chrono::seconds(1);

// Returns the range without the records that no child has got. Fan-out skips a redriven message,
// and the copy that a carry has made, whose original may be from before the first child.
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

bool can_be_carried(const PeekedRecord& found) {
  return found.state == MessageState::delayed && found.deliveries == 0 &&
         found.wait_ms >= kCarriedWaitMsMin;
}

// Whether a copy would get the commit time and the due time that the record has, so that it depends
// on no reading of the clock. The arguments are those of carried_attributes().
bool keeps_its_times(const StoredRecord& record, UnixMillis committed, UnixMillis due) {
  const std::optional<UnixMillis> own = due_time(record.attributes, committed);
  return committed == record.commit_time && own &&
         std::abs(own->value() - due.value()) <= kSameDueTimeMs;
}

// `committed` is the record's corrected commit time, and `due` the time at which its wait ends.
MessageAttributes carried_attributes(const StoredRecord& record, UnixMillis committed,
                                     UnixMillis due) {
  MessageAttributes attributes = decode_attributes(record.attributes);
  if (const auto own = due_time(record.attributes, committed);
      own && std::abs(own->value() - due.value()) <= kSameDueTimeMs)
    due = *own;
  // A record is never due later than its delay after its commit.
  committed = std::clamp(committed, due.plus(-kMessageDelayMax.count()), due);
  attributes.delay = {due, std::chrono::milliseconds(due.minus(committed))};
  attributes.carried = {first_offset(record.attributes, record.offset), committed};
  return attributes;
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
  NARAD_CO_TRY(const Queue queue, co_await open_queue(id, incarnation, Watermark::may_lag));
  const auto& [topic, pin] = queue;
  if (!pin) co_return copied.from;
  delivery::Delivery& delivery = *(*pin)->delivery;
  Offset at =
      std::max({copied.from, copied.attached, delivery.stats().frontier, (*pin)->log->oldest()});
  for (const Deadline until = Deadline::after(env_, kSettleCopiedTimeMax);
       at < copied.end && !until.passed(env_); co_await yield(env_)) {
    const auto count = std::min<std::uint64_t>(copied.end.minus(at), kCarriedRecordsMax);
    NARAD_CO_TRY(
        const ReadBatch batch,
        co_await (*pin)->log->read(at, static_cast<std::uint32_t>(count), kCarriedScanBytes));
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

Task<Result<LocalBroker::Carried>> LocalBroker::carry(TopicPartition id, Incarnation incarnation,
                                                      Offset end) {
  NARAD_CO_TRY(const Queue queue, co_await open_queue(id, incarnation, Watermark::may_lag));
  const auto& [topic, pin] = queue;
  if (!pin) co_return Carried();
  if ((*pin)->carry && !(*pin)->carry->in_doubt.empty())
    co_return Error(Errc::unavailable, "the last carry may still be committed");
  const Mutex::Guard guard = co_await hold_offsets(env_, topic->topic, *pin);
  if (!(*pin)->carry) co_return Carried();
  const Nanos began = env_.clock.mono();
  const UnixMillis now = env_.clock.wall_millis();
  NARAD_CO_TRY(PeekPage page, co_await (*pin)->delivery->peek({.records_max = kCarriedRecordsMax}));
  NARAD_CO_TRY(check(storage::Purpose::change, *topic, *pin));
  if ((*pin)->role && !(*pin)->log->accepts_commits())
    co_return Error(Errc::unavailable, "the partition takes no commits");
  const bool is_trusted = (*pin)->log->clock_is_trusted();

  Carried carried;
  CommitBatch batch{
      incarnation, topic->assignments[id.partition.value()].changed_at, OriginId(0), false, {}};
  storage::CarryState& state = *(*pin)->carry;
  std::multimap<Offset, storage::CarryState::Original> originals;
  for (PeekedRecord& found : page.records) {
    StoredRecord& record = found.record;
    if (record.offset >= end) break;
    const UnixMillis committed = (*pin)->log->committed_at(record);
    const UnixMillis due = now.plus(static_cast<std::int64_t>(found.wait_ms));
    if (!can_be_carried(found) || !(is_trusted || keeps_its_times(record, committed, due))) {
      carried.obstacle = record.offset;
      break;
    }
    const MessageAttributes attributes = carried_attributes(record, committed, due);
    originals.insert({attributes.carried->offset,
                      {record.offset, began + std::chrono::milliseconds(found.wait_ms)}});
    // A copy that has kept its due time was never delivered, and so has no handle.
    if (carried_from(record.attributes) &&
        attributes.delay != decode_attributes(record.attributes).delay) {
      state.carried_again[record.offset] = attributes.carried->offset;
      if (state.carried_again.size() > kCarriedAgainMax)
        state.carried_again.erase(state.carried_again.begin());
    }
    carried.bytes += record.bytes();
    const MessageId message_id = record.id_at(incarnation, id.partition);
    batch.records.push_back(
        {Sequence(++carried.records),
         std::make_shared<const Message>(
             Message{incarnation, id.topic, id.partition, std::move(record.key), now,
                     std::move(record.payload), message_id, encode_attributes(attributes)})});
  }
  if (originals.empty()) co_return carried;
  state.in_doubt = std::move(originals);
  NARAD_CO_TRY(co_await commit_copies(*pin, std::move(batch)));
  co_return carried;
}

Task<Result<void>> LocalBroker::commit_copies(const storage::Pin& pin, CommitBatch batch) {
  storage::CarryState& state = *pin->carry;
  state.doubt_begin = pin->log->hwm();
  const Result<CommitOutcome> committed = co_await commit(pin->id, std::move(batch));
  state.doubt_end = pin->log->view()->hwm;
  NARAD_CO_TRY(const CommitOutcome outcome, committed);
  const delivery::OffsetRun range{outcome.first, outcome.first.plus(outcome.appended)};
  NARAD_CO_TRY(const auto copies, co_await read_copies(pin, range));
  remember_copies(pin, copies);
  MessageChange change{.id = {}, .offsets = {}, .carried = true};
  for (const auto& [first, original] : std::exchange(state.in_doubt, {}))
    change.offsets.push_back(original.offset);
  std::ranges::sort(change.offsets);
  ++state.carries;
  // Proof: each of them has a committed copy.
  NARAD_CO_TRY(pin->delivery->change(change));
  co_return ok();
}

Task<Result<std::uint64_t>> LocalBroker::purge_carried(const storage::Pin& pin, Offset end) {
  const delivery::OffsetRun later{end, pin->log->hwm()};
  NARAD_CO_TRY(const auto copies, co_await read_copies(pin, later));
  MessageChange change;
  for (const CarriedCopy& copy : copies) {
    if (copy.first < end) change.offsets.push_back(copy.offset);
  }
  // Proof: a user has purged the records that these are copies of.
  co_return change.offsets.empty() ? Result<std::uint64_t>(0) : pin->delivery->change(change);
}

}  // namespace narad::broker
