// The part of LocalBroker that lists, finds, changes, discards and purges the messages of a
// partition.
#include "internal/core/model/messages/attributes.h"
#include "internal/messages/broker/carried_copies.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/storage/delivery/journal/stored_leases.h"
#include "internal/storage/partitions/replicated_state.h"

namespace narad::broker {

using storage::Purpose;

namespace {

// After that, a follower that lags gets the acks as it gets any others.
constexpr Nanos kShareTimeout = std::chrono::seconds(4);
constexpr Nanos kWatermarkWait = std::chrono::seconds(1);
constexpr Nanos kWatermarkDoubtMax = std::chrono::seconds(15);  // from the opening

// An owner opens its log with the stored high watermark, which may be below committed records until
// its followers have answered. Waits briefly for them, and fails with not_owner if the caller
// should ask again. A partition that takes no commits for longer shows what is known to be
// committed.
Task<Result<void>> await_watermark(Env& env, const storage::Pin& pin) {
  const Deadline deadline = Deadline::after(env, kWatermarkWait);
  while (pin->log->hwm() < pin->end_at_open &&
         env.clock.mono() - pin->opened_at < kWatermarkDoubtMax) {
    if (deadline.passed(env) || pin->log->closed())
      co_return Error(Errc::not_owner, "its owner has not confirmed the newest messages yet");
    (void)co_await pin->log->committed().wait_for(deadline.left(env));
  }
  co_return ok();
}

Task<Result<void>> store_acks_of(const storage::Pin& pin) {
  const auto role = pin->role;
  co_return co_await storage::store_acks(*pin->delivery, role.get(), kShareTimeout);
}

// Call before a change of single records, which a follower's journal could otherwise replace.
Task<Result<void>> await_journal(Env& env, const storage::Pin& pin) {
  delivery::LeaseJournal& journal = pin->delivery->stored_leases().journal();
  if (journal.has_begun()) co_return ok();
  co_return co_await journal.ready(Deadline::after(env, kShareTimeout));
}

Task<Result<void>> store_changes_of(Env& env, const storage::Pin& pin) {
  const std::uint64_t made = pin->delivery->changes_made();
  delivery::StoredLeases& leases = pin->delivery->stored_leases();
  NARAD_CO_TRY(co_await leases.commit(Deadline::after(env, kShareTimeout)));
  if (leases.changes().size() >= delivery::StoredLeases::kChangesMax) {
    const auto role = pin->role;
    NARAD_CO_TRY(co_await storage::store_everything(*pin->delivery, role.get(), kShareTimeout));
  }
  pin->delivery->confirm_changes(made);
  co_return ok();
}

}  // namespace

Task<Result<PeekPage>> LocalBroker::peek(TopicPartition id, Incarnation incarnation,
                                         PeekRange range, bool to_settle) {
  // A redrive would take a lagging high watermark for the end of its work.
  const Watermark watermark = to_settle ? Watermark::current : Watermark::may_lag;
  NARAD_CO_TRY(const Queue queue, co_await open_queue(id, incarnation, watermark));
  const auto& [topic, pin] = queue;
  if (!pin) co_return PeekPage();
  if (!to_settle) {
    NARAD_CO_TRY(co_await await_watermark(env_, *pin));
  }
  NARAD_CO_TRY(check(to_settle ? Purpose::change : Purpose::inspect, *topic, *pin));
  if (range.is_search()) co_return co_await (*pin)->delivery->search(range, search_turns_);
  co_return co_await (*pin)->delivery->peek(range);
}

Task<Result<std::uint64_t>> LocalBroker::purge(wire::PurgeCall call) {
  const TopicPartition& id = call.partition;
  NARAD_CO_TRY(const Queue queue, co_await open_queue(id, call.incarnation, Watermark::current));
  const auto& [topic, pin] = queue;
  if (!pin || (*pin)->by_move != call.ownership) co_return storage::changing_owner();
  NARAD_CO_TRY(check(Purpose::change, *topic, *pin));
  if (!call.end) co_return (*pin)->log->hwm().value();
  delivery::StoredLeases& leases = (*pin)->delivery->stored_leases();
  // Proof for settling messages that no consumer has had: a user has asked for that, and they were
  // committed under this ownership before the request was answered.
  NARAD_CO_TRY(const std::uint64_t purged, (*pin)->delivery->purge(*call.end));
  if (call.forgets_ids) {
    leases.mark_window({std::min(*call.end, (*pin)->log->hwm())});
    NARAD_CO_TRY(co_await leases.commit(Deadline::after(env_, kShareTimeout)));
  }
  NARAD_CO_TRY(co_await store_acks_of(*pin));
  co_return purged;
}

Task<Result<wire::DiscardProgress>> LocalBroker::discard(wire::DiscardCall call) {
  NARAD_CO_TRY(const Queue queue,
               co_await open_queue(call.partition, call.incarnation, Watermark::current));
  const auto& [topic, pin] = queue;
  if (!pin || (*pin)->by_move != call.ownership) co_return storage::changing_owner();
  const Purpose purpose = call.dry_run ? Purpose::inspect : Purpose::change;
  NARAD_CO_TRY(check(purpose, *topic, *pin));
  if (!call.end) co_return wire::DiscardProgress{0, call.from, (*pin)->log->hwm()};
  delivery::Delivery& delivery = *(*pin)->delivery;
  if (!call.dry_run) {
    NARAD_CO_TRY(co_await await_journal(env_, *pin));
  }
  const PeekRange range{.from = call.from,
                        .records_max = kSearchIdsMax,
                        .state = call.state,
                        .filter = std::move(call.filter)};
  const Result<PeekPage> page = co_await delivery.search(range, search_turns_);
  NARAD_CO_TRY(check(purpose, *topic, *pin));
  if (!page) co_return page.error();
  MessageChange change;
  for (const PeekedRecord& found : page.value().records) {
    if (found.record.offset < *call.end) change.offsets.push_back(found.record.offset);
  }
  wire::DiscardProgress progress{change.offsets.size(), page.value().next.value_or(*call.end),
                                 *call.end};
  if (call.dry_run) co_return progress;
  if (!change.offsets.empty()) {
    // Consumers have gone on during the search.
    std::erase_if(change.offsets, [&](Offset offset) {
      return call.state && delivery.is_leased(offset) != (call.state == MessageState::leased);
    });
    // Proof for settling messages that no consumer has had: they meet the conditions that a user
    // has given, and were committed under this ownership before the request was answered.
    NARAD_CO_TRY(progress.records, delivery.change(change));
  }
  // An earlier call may have settled the records, and failed to store that.
  if (delivery.has_unconfirmed_changes()) {
    NARAD_CO_TRY(co_await store_changes_of(env_, *pin));
  }
  co_return progress;
}

Task<Result<PeekPage>> LocalBroker::search(wire::SearchCall call, bool to_settle) {
  const TopicPartition& id = call.partition;
  NARAD_CO_TRY(const Queue queue, co_await open_queue(id, call.incarnation, Watermark::current));
  const auto& [topic, pin] = queue;
  if (!pin) co_return PeekPage();
  NARAD_CO_TRY(check(to_settle ? Purpose::change : Purpose::inspect, *topic, *pin));
  const IdSearch& search = call.search;
  auto page = co_await (*pin)->delivery->search(search, search_turns_);
  if (page && page.value().records.empty() && search.ids.size() == 1 &&
      search.end == search.from.next() && may_have_carried(topic->topic, *pin)) {
    std::vector<Offset> named{search.from};
    page = co_await find_carried(env_, *pin, search.ids.front(), std::move(named), search_turns_);
  }
  if (!page && !check(Purpose::settle, *topic, *pin)) co_return storage::changing_owner();
  // A message must not be reported as gone while a crash could undo its deletion.
  if (page && page.value().records.empty() && (*pin)->delivery->has_unconfirmed_changes()) {
    NARAD_CO_TRY(co_await store_changes_of(env_, *pin));
  }
  co_return page;
}

Task<Result<std::uint64_t>> LocalBroker::change(wire::ChangeCall call) {
  const TopicPartition& id = call.partition;
  NARAD_CO_TRY(const Queue queue, co_await open_queue(id, call.incarnation, Watermark::current));
  const auto& [topic, pin] = queue;
  if (!pin) co_return storage::changing_owner();
  NARAD_CO_TRY(co_await await_journal(env_, *pin));
  std::vector<Offset>& offsets = call.change.offsets;
  std::vector<Offset> named = std::exchange(offsets, {});
  std::size_t never_carried = 0;
  // Proof for settling a message that no consumer has had: a user has named its id, and the record
  // at that offset has it.
  for (Offset& offset : named) {
    const auto read = co_await (*pin)->log->read(offset, 1, 0);
    if (!read && read.error().code() == Errc::gone) continue;
    if (!read)
      co_return check(Purpose::settle, *topic, *pin) ? read.error() : storage::changing_owner();
    if (read.value().records.empty()) continue;
    const StoredRecord& record = read.value().records.front();
    if (record.offset != offset || record.id_at(call.incarnation, id.partition) != call.change.id)
      continue;
    offsets.push_back(offset);
    if (!due_time(record.attributes, record.commit_time) &&
        (*pin)->delivery->is_unsettled_and_not_rescheduled(offset))
      ++never_carried;
    offset = first_offset(record.attributes, offset);
  }
  // A record that is settled or gone may have been carried since a user has noted its offset. One
  // that has waited may stand beside its copy or its original, if an owner has failed during a
  // carry.
  if (never_carried < named.size() && may_have_carried(topic->topic, *pin)) {
    NARAD_CO_TRY(const PeekPage same,
                 co_await find_carried(env_, *pin, call.change.id, named, search_turns_));
    for (const PeekedRecord& found : same.records) {
      if (std::ranges::count(offsets, found.record.offset) == 0)
        offsets.push_back(found.record.offset);
    }
  }
  NARAD_CO_TRY(check(Purpose::change, *topic, *pin));
  NARAD_CO_TRY(const std::uint64_t changed, (*pin)->delivery->change(call.change));
  NARAD_CO_TRY(co_await store_changes_of(env_, *pin));
  co_return changed;
}

Task<Result<std::uint64_t>> LocalBroker::wait_span(wire::WaitSpanCall call) {
  NARAD_CO_TRY(const Queue queue,
               co_await open_queue(call.partition, call.incarnation, Watermark::may_lag));
  const auto& [topic, pin] = queue;
  if (!pin) co_return std::uint64_t{0};
  NARAD_CO_TRY(const PeekPage oldest, co_await (*pin)->delivery->peek(PeekRange()));
  if (oldest.records.empty()) co_return std::uint64_t{0};
  const PeekedRecord& first = oldest.records.front();
  const UnixMillis now = env_.clock.wall_millis();
  const auto longest_ms = (*pin)->delivery->longest_wait() / std::chrono::milliseconds(1);
  co_return static_cast<std::uint64_t>(
      now.minus(std::min(now, (*pin)->log->committed_at(first.record)))) +
      std::max(static_cast<std::uint64_t>(longest_ms),
               first.state == MessageState::delayed ? first.wait_ms : 0);
}

std::shared_ptr<delivery::Delivery> LocalBroker::delivery_of(const TopicPartition& id,
                                                             Incarnation incarnation) const {
  const auto open = partitions_.find_open(id);
  return open && open->incarnation == incarnation ? open->delivery : nullptr;
}

Task<Result<void>> LocalBroker::store_acks(TopicPartition id, Incarnation incarnation) {
  NARAD_CO_TRY(const Queue queue, co_await open_queue(id, incarnation, Watermark::may_lag));
  const auto& [topic, pin] = queue;
  if (!pin) co_return ok();
  co_return co_await store_acks_of(*pin);
}

}  // namespace narad::broker
