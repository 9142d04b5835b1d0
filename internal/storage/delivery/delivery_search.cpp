// The part of Delivery that searches and counts unsettled records by their content.
#include <set>

#include "internal/storage/delivery/delivery_state.h"

namespace narad::delivery {
namespace {

// One call ends at the first of these limits. Settled records between the others count too.
constexpr Nanos kFilterTimeMax = std::chrono::milliseconds(500);
constexpr std::uint64_t kFilterRecordsMax = 100'000;
constexpr std::uint64_t kFilterBytesMax = 64U << 20U;

class FilteredPage {
 public:
  FilteredPage(DeliveryState& me, const PeekRange& range) : me_(me), range_(range) {}

  // Adds the selected records of a read. Returns where to go on.
  Offset take(ReadBatch batch) {
    const Nanos now = me_.now();
    me_.table.expire(now);
    for (StoredRecord& record : batch.records) {
      if (is_full()) return record.offset;
      ++records_read_;
      bytes_read_ += record.bytes();
      if (me_.table.is_settled(record.offset)) continue;
      ++page.examined;
      const bool is_free = note_key(record, now);
      if (!range_.filter.matches(record, me_.reason_of(record.offset))) continue;
      PeekedRecord found = me_.table.describe(now, record.offset);
      me_.complete(found, std::move(record));
      if (found.state != range_.state.value_or(found.state)) continue;
      if (range_.counts) {
        page.counts.count(found.record, is_free && found.state == MessageState::ready,
                          Grouping::values);
      } else {
        bytes_ += found.record.bytes();
        page.records.push_back(std::move(found));
      }
    }
    return batch.next;
  }

  bool is_done() const {
    return is_full() || records_read_ >= kFilterRecordsMax || bytes_read_ >= kFilterBytesMax;
  }

  PeekPage page;

 private:
  // Returns false if this or an earlier record of the page holds the key of an ordered topic.
  bool note_key(const StoredRecord& record, Nanos now) {
    if (!range_.counts || me_.committed_leases == nullptr || record.key.empty()) return true;
    if (me_.table.describe(now, record.offset).state != MessageState::ready)
      held_keys_.insert(record.key);
    return !held_keys_.contains(record.key);
  }

  bool is_full() const {
    return !page.records.empty() &&
           (page.records.size() >= range_.records_max || bytes_ >= range_.bytes_max);
  }

  DeliveryState& me_;
  const PeekRange& range_;
  std::set<std::string> held_keys_;
  std::uint64_t bytes_ = 0;  // of the page
  std::uint64_t records_read_ = 0, bytes_read_ = 0;
};

}  // namespace

Task<Result<PeekPage>> Delivery::search(PeekRange range, Turns& turns) {
  auto self = shared_from_this();
  DeliveryState& me = *state_;
  const Deadline until = Deadline::after(me.env, kFilterTimeMax);
  const Offset end = me.source->bounds().hwm;
  FilteredPage found(me, range);
  for (Offset at = range.from;;) {
    at = me.table.next_unsettled(std::max(at, me.source->bounds().oldest));
    if (at >= end) co_return std::move(found.page);
    const bool has_advanced = at > range.from;
    if (found.is_done() || (has_advanced && until.passed(me.env))) {
      found.page.next = at;
      co_return std::move(found.page);
    }
    // No turn is held while the object store is asked. A page without progress would make its
    // caller spin, so the first fetch gets longer.
    const Result<void> fetched = co_await me.source->prefetch(
        at, has_advanced ? until : Deadline::after(me.env, 6 * kFilterTimeMax));
    if (!fetched && (fetched.error().code() != Errc::busy || !has_advanced))
      co_return me.read_error(fetched.error());
    if (!fetched) {
      found.page.next = at;
      co_return std::move(found.page);
    }
    const Mutex::Guard turn = co_await turns.take();
    const auto count =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(end.minus(at), kIdRangeRecords));
    auto read = co_await me.source->read(at, count, kIdRangeBytes);
    if (!read && read.error().code() == Errc::gone && me.source->bounds().oldest > at) continue;
    if (!read) co_return me.read_error(read.error());
    if (read.value().next <= at) co_return Error(Errc::internal, "a search made no progress");
    at = found.take(std::move(read).value());
    // A read from memory does not suspend.
    co_await yield(me.env);
  }
}

}  // namespace narad::delivery
