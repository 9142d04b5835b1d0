#include "internal/messages/broker/carried_copies.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "internal/storage/partitions/carry_state.h"

namespace narad::broker {
namespace {

constexpr Nanos kFindCarriedTimeMax = std::chrono::seconds(3);
constexpr std::uint32_t kCopiesReadRecords = 1000;

Error search_not_ended() {
  return Error(Errc::unavailable, "the search for the message has not ended yet; try again");
}

storage::CarryState& carry_state_of(const storage::Pin& pin) {
  if (!pin->carry) pin->carry = std::make_shared<storage::CarryState>();
  return *pin->carry;
}

// Returns the records that may have copies which CarryState::copies lacks.
delivery::OffsetRun unlisted_range(const storage::Pin& pin) {
  return {std::max(pin->carry->listed_below, pin->delivery->stats().frontier),
          std::min(pin->end_at_open, pin->log->hwm())};
}

Task<Result<void>> list_copies(Env& env, const storage::Pin& pin, Turns& turns, Deadline deadline) {
  storage::CarryState& state = *pin->carry;
  for (auto left = unlisted_range(pin); left.begin < left.end; left = unlisted_range(pin)) {
    if (deadline.passed(env)) co_return search_not_ended();
    PeekRange range{.from = left.begin, .records_max = kCopiesReadRecords};
    NARAD_CO_TRY(const PeekPage page, co_await pin->delivery->search(std::move(range), turns));
    for (const PeekedRecord& found : page.records) {
      if (const auto carried = carried_from(found.record.attributes))
        state.copies[{carried->offset, found.record.offset}] = found.record.id;
    }
    state.listed_below =
        std::max(state.listed_below, std::min(page.next.value_or(left.end), left.end));
  }
  co_return ok();
}

// Adds the unsettled copies with that id to CarryState::copies, if it lacks any.
Task<Result<void>> list_copies_of(Env& env, const storage::Pin& pin, MessageId id, Turns& turns,
                                  Deadline deadline) {
  // The search that has found such an id has usually left an index, which spares most reads.
  if (const auto left = unlisted_range(pin); id.time() && left.begin < left.end) {
    IdSearch search{.ids = {id}, .from = left.begin, .end = left.end, .with_content = true};
    NARAD_CO_TRY(const PeekPage page, co_await pin->delivery->search(std::move(search), turns));
    for (const PeekedRecord& found : page.records) {
      if (const auto carried = carried_from(found.record.attributes))
        pin->carry->copies[{carried->offset, found.record.offset}] = id;
    }
    if (!page.next) co_return ok();
  }
  co_return co_await list_copies(env, pin, turns, deadline);
}

// Adds the offsets of the copies with that id whose first offsets are in the range.
void add_copies(const storage::CarryState& state, MessageId id, delivery::OffsetRun firsts,
                std::set<Offset>& offsets) {
  for (auto at = state.copies.lower_bound({firsts.begin, Offset(0)});
       at != state.copies.end() && at->first.first < firsts.end; ++at) {
    if (at->second == id) offsets.insert(at->first.second);
  }
}

// Returns those of the records that are unsettled and have the id.
Task<Result<PeekPage>> read_unsettled(Env& env, const storage::Pin& pin, MessageId id,
                                      std::set<Offset> offsets, Turns& turns, Deadline deadline) {
  PeekPage all;
  while (!offsets.empty()) {
    const Offset offset = *offsets.begin();
    IdSearch search{.ids = {id}, .from = offset, .end = offset.next(), .with_content = true};
    NARAD_CO_TRY(PeekPage page, co_await pin->delivery->search(std::move(search), turns));
    if (page.next && deadline.passed(env)) co_return search_not_ended();
    if (page.next) continue;
    for (PeekedRecord& found : page.records) all.records.push_back(std::move(found));
    offsets.erase(offset);
  }
  co_return all;
}

}  // namespace

bool may_have_carried(const Topic& topic, const storage::Pin& pin) {
  return !topic.ordering.deduplicates() &&
         (topic.freed_after_ms() || pin->carry || pin->log->freed_below() > Offset(0));
}

Task<Result<PeekPage>> find_carried(Env& env, const storage::Pin& pin, MessageId id,
                                    std::vector<Offset> offsets, Turns& turns) {
  const Deadline until = Deadline::after(env, kFindCarriedTimeMax);
  const storage::CarryState& state = carry_state_of(pin);
  NARAD_CO_TRY(co_await list_copies_of(env, pin, id, turns, until));
  std::set<Offset> places(offsets.begin(), offsets.end());
  for (const Offset first : offsets) add_copies(state, id, {first, first.next()}, places);
  NARAD_CO_TRY(PeekPage certain, co_await read_unsettled(env, pin, id, places, turns, until));
  if (certain.records.size() >= offsets.size()) co_return certain;
  // A copy names only its first original, so one that was carried twice may stand for any offset
  // in between.
  add_copies(state, id, {Offset(0), std::ranges::max(offsets)}, places);
  places.erase(places.begin(), places.lower_bound(std::ranges::min(offsets)));
  co_return co_await read_unsettled(env, pin, id, std::move(places), turns, until);
}

Task<Result<std::optional<StoredRecord>>> find_copy(Env& env, const storage::Pin& pin,
                                                    ReceiptHandle handle, Turns& turns,
                                                    Deadline deadline) {
  const storage::CarryState& state = carry_state_of(pin);
  NARAD_CO_TRY(co_await list_copies(env, pin, turns, deadline));
  const Offset first = handle.offset;
  auto last = state.copies.lower_bound({first.next(), Offset(0)});
  if (last == state.copies.begin() || (--last)->first.first != first) co_return std::nullopt;
  const Offset offset = last->first.second;
  auto read = co_await pin->log->read(offset, 1, 0);
  if (!read && read.error().code() != Errc::gone) co_return read.error();
  if (!read || read.value().records.empty() || read.value().records.front().offset != offset)
    co_return std::nullopt;
  StoredRecord& copy = read.value().records.front();
  StoredRecord original{handle.offset, copy.commit_time, {}, {}, copy.id};
  // The copy of a record without an id has the one that its place gave it.
  if (original.id == original.place_id(pin->incarnation, pin->id.partition)) original.id = {};
  if (!is_handle_of(handle, original)) co_return std::nullopt;
  co_return std::move(copy);
}

}  // namespace narad::broker
