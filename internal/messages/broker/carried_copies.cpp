#include "internal/messages/broker/carried_copies.h"

#include <memory>
#include <utility>

#include "internal/core/model/attributes.h"
#include "internal/storage/partitions/carry_state.h"

namespace narad::broker {
namespace {

Task<Result<void>> list_copies(Env& env, const storage::Pin& pin, Turns& turns, Deadline deadline) {
  storage::CarryState& state = *pin->carry;
  const Offset frontier = pin->delivery->stats().frontier;
  if (std::exchange(state.listed_from, frontier) != frontier)
    std::erase_if(state.copies, [frontier](const auto& copy) { return copy.second < frontier; });
  for (const Offset end = pin->log->hwm(); state.listed_below < end;) {
    if (deadline.passed(env))
      co_return Error(Errc::unavailable, "the search for the message has not ended yet; try again");
    PeekRange range{.from = state.listed_below, .records_max = 1000};
    NARAD_CO_TRY(const PeekPage page, co_await pin->delivery->search(std::move(range), turns));
    for (const PeekedRecord& found : page.records) {
      if (const auto carried = carried_from(found.record.attributes))
        state.copies[carried->offset] = found.record.offset;
    }
    state.listed_below = std::max(state.listed_below, page.next.value_or(end));
  }
  co_return ok();
}

}  // namespace

bool may_have_carried(const Topic& topic, const storage::Pin& pin) {
  return !topic.ordering.deduplicates() &&
         (topic.freed_after_ms() || pin->log->settled_below() > Offset(0));
}

Task<Result<std::optional<StoredRecord>>> find_copy(Env& env, const storage::Pin& pin,
                                                    ReceiptHandle handle, Turns& turns,
                                                    Deadline deadline) {
  if (!pin->carry) pin->carry = std::make_shared<storage::CarryState>(env);
  NARAD_CO_TRY(co_await list_copies(env, pin, turns, deadline));
  const storage::CarryState& state = *pin->carry;
  const auto again = state.carried_again.find(handle.offset);
  const Offset first = again != state.carried_again.end() ? again->second : handle.offset;
  const auto listed = state.copies.find(first);
  if (listed == state.copies.end()) co_return std::nullopt;
  const Offset offset = listed->second;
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
