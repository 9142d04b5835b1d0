// The part of LocalBroker that prepares a partition for freeing: it settles what the children have,
// stores the consumer position, and carries delayed messages out of old segments. See
// docs/internals/freeing.md.
#include "internal/core/model/attributes.h"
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
constexpr Nanos kFindCarriedTimeMax = std::chrono::seconds(3);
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

// Returns the carried records from `from` on, each with the offset of its first original.
Task<Result<std::vector<std::pair<Offset, Offset>>>> read_carried(std::shared_ptr<Partition> log,
                                                                  Offset from) {
  std::vector<std::pair<Offset, Offset>> found;
  for (const Offset end = log->hwm(); std::max(from, log->oldest()) < end;) {
    NARAD_CO_TRY(const ReadBatch batch, co_await log->read(std::max(from, log->oldest()),
                                                           kCarriedRecordsMax, kCarriedScanBytes));
    for (const StoredRecord& record : batch.records) {
      if (const auto carried = carried_from(record.attributes))
        found.emplace_back(record.offset, carried->offset);
    }
    from = batch.next;
  }
  co_return found;
}

// Proof: each of them has a committed copy.
Result<void> settle_originals(storage::OpenPartition& partition, std::vector<Offset> offsets) {
  partition.carry->in_doubt.clear();
  ++partition.carry->carries;
  NARAD_TRY(partition.delivery->change({.id = {}, .offsets = std::move(offsets), .carried = true}));
  return ok();
}

// Finds out which copies of a failed carry were committed all the same.
Task<Result<void>> resolve_carry(std::shared_ptr<storage::OpenPartition> partition,
                                 RaftIndex assignment_index) {
  // An empty batch returns once all that was written before it is committed.
  CommitBatch nothing{partition->incarnation, assignment_index, OriginId(0), false, {}};
  NARAD_CO_TRY(co_await partition->log->commit(std::move(nothing)));
  NARAD_CO_TRY(const auto copies,
               co_await read_carried(partition->log, partition->carry->copies_from));
  std::vector<Offset> originals;
  for (const auto& [offset, first] : copies) {
    if (auto original = partition->carry->in_doubt.extract(first))
      originals.push_back(original.mapped());
  }
  co_return settle_originals(*partition, std::move(originals));
}

}  // namespace

Task<Result<Offset>> LocalBroker::store_position(TopicPartition id, Incarnation incarnation) {
  NARAD_CO_TRY(const Queue queue, co_await open_queue(id, incarnation, Watermark::may_lag));
  const auto& [topic, pin] = queue;
  if (!pin) co_return Offset(0);
  NARAD_CO_TRY(check(storage::Purpose::change, *topic, *pin));
  const Offset frontier = (*pin)->delivery->stats().frontier;
  NARAD_CO_TRY(co_await store_acks(std::move(id), incarnation));
  co_return frontier;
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

Task<Result<Mutex::Guard>> LocalBroker::hold_offsets(const Topic& topic, const storage::Pin& pin) {
  if (!pin->carry && (!topic.freed_after_ms() || topic.ordering.deduplicates()))
    co_return Mutex::Guard();
  if (!pin->carry) pin->carry = std::make_shared<storage::CarryState>(env_);
  Mutex::Guard guard = co_await pin->carry->lock.lock();
  if (!pin->carry->in_doubt.empty()) {
    NARAD_CO_TRY(const auto now, row(pin->id, pin->incarnation));
    const RaftIndex version = now->assignments[pin->id.partition.value()].changed_at;
    NARAD_CO_TRY(co_await resolve_carry(pin.shared(), version));
  }
  co_return guard;
}

Task<Result<LocalBroker::Carried>> LocalBroker::carry(TopicPartition id, Incarnation incarnation,
                                                      Offset end) {
  NARAD_CO_TRY(const Queue queue, co_await open_queue(id, incarnation, Watermark::may_lag));
  const auto& [topic, pin] = queue;
  if (!pin) co_return Carried();
  NARAD_CO_TRY(const Mutex::Guard guard, co_await hold_offsets(topic->topic, *pin));
  if (!(*pin)->carry) co_return Carried();
  const UnixMillis now = env_.clock.wall_millis();
  NARAD_CO_TRY(PeekPage page, co_await (*pin)->delivery->peek({.records_max = kCarriedRecordsMax}));
  NARAD_CO_TRY(check(storage::Purpose::change, *topic, *pin));
  if (!(*pin)->log->clock_is_trusted() || ((*pin)->role && !(*pin)->log->accepts_commits()))
    co_return Error(Errc::unavailable,
                    "the clock is not trusted, or the partition takes no commits");

  Carried carried;
  CommitBatch batch{
      incarnation, topic->assignments[id.partition.value()].changed_at, OriginId(0), false, {}};
  std::vector<Offset> originals;
  storage::CarryState& state = *(*pin)->carry;
  for (PeekedRecord& found : page.records) {
    StoredRecord& record = found.record;
    if (record.offset >= end) break;
    if (!can_be_carried(found)) {
      carried.obstacle = record.offset;
      break;
    }
    const MessageAttributes attributes =
        carried_attributes(record, (*pin)->log->committed_at(record),
                           now.plus(static_cast<std::int64_t>(found.wait_ms)));
    originals.push_back(record.offset);
    state.in_doubt.emplace(attributes.carried->offset, record.offset);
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
  state.copies_from = (*pin)->log->hwm();
  NARAD_CO_TRY(co_await commit(id, std::move(batch)));
  NARAD_CO_TRY(settle_originals(*pin->shared(), std::move(originals)));
  co_return carried;
}

Task<Result<PeekPage>> LocalBroker::find_carried(const storage::Pin& pin, MessageId id,
                                                 std::vector<Offset> offsets) {
  const Deadline until = Deadline::after(env_, kFindCarriedTimeMax);
  // A copy names only its first original, so one that was carried twice may stand for any offset
  // in between.
  PeekPage certain, possible;
  for (std::optional<Offset> next = std::ranges::min(offsets); next;) {
    if (until.passed(env_))
      co_return Error(Errc::unavailable, "the search for the message has not ended yet; try again");
    IdSearch search{.ids = {id}, .from = *next, .with_content = true};
    NARAD_CO_TRY(PeekPage page, co_await pin->delivery->search(std::move(search), search_turns_));
    for (PeekedRecord& found : page.records) {
      const Offset first = first_offset(found.record.attributes, found.record.offset);
      const bool is_certain = std::ranges::count(offsets, first) > 0;
      if (is_certain) certain.records.push_back(found);
      if (is_certain || (first != found.record.offset && first < std::ranges::max(offsets)))
        possible.records.push_back(std::move(found));
    }
    next = page.next;
  }
  co_return certain.records.size() >= offsets.size() ? std::move(certain) : std::move(possible);
}

Task<Result<std::uint64_t>> LocalBroker::purge_carried(const storage::Pin& pin, Offset end) {
  NARAD_CO_TRY(const auto copies, co_await read_carried(pin->log, end));
  MessageChange change;
  for (const auto& [offset, first] : copies) {
    if (first < end) change.offsets.push_back(offset);
  }
  // Proof: a user has purged the records that these are copies of.
  co_return change.offsets.empty() ? Result<std::uint64_t>(0) : pin->delivery->change(change);
}

}  // namespace narad::broker
