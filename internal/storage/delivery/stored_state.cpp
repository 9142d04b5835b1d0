#include "internal/storage/delivery/stored_state.h"

#include <algorithm>
#include <utility>

#include "internal/storage/delivery/consumer_files.h"
#include "internal/storage/delivery/journal/due_times.h"
#include "internal/storage/delivery/journal/lease_file.h"

namespace narad::delivery {
namespace {

// Converts the dates from before the setback, and shortens the history's waits accordingly. Returns
// whether a wait had such a date.
bool convert_dates(LoadedHistory& loaded, LeaseState& leases, const ClockSetback& setback,
                   UnixMillis now) {
  const UnixMillis written = setback.convert(loaded.written_at, now);
  // Reading the file has subtracted the time since its own date.
  const UnixMillis subtracted_from = std::max(std::min(loaded.written_at, now), written);
  const auto passed_ms = static_cast<std::uint64_t>(subtracted_from.minus(written));
  for (DeliveryCount& count : loaded.history.counts)
    count.wait_ms -= std::min(count.wait_ms, passed_ms);
  bool converted = std::exchange(loaded.written_at, written) != written;
  for (StoredDue& due : leases.dues) {
    const UnixMillis since = setback.convert(due.since, now);
    converted = std::exchange(due.since, since) != since || converted;
  }
  for (StoredLease& lease : leases.leases) lease.since = setback.convert(lease.since, now);
  return converted;
}

// Returns what the history knows about the record, or null.
const DeliveryCount* find_count(const DeliveryHistory& history, Offset offset) {
  const auto at = std::ranges::lower_bound(history.counts, offset, {}, &DeliveryCount::offset);
  return at != history.counts.end() && at->offset == offset ? &*at : nullptr;
}

}  // namespace

Offset StoredState::next_unsettled(Offset at) const {
  at = std::max(at, positions.frontier);
  const auto run = std::ranges::upper_bound(positions.acked_ahead, at, {}, &OffsetRun::end);
  return run != positions.acked_ahead.end() && run->begin <= at ? run->end : at;
}

Offset StoredState::reach() const {
  const std::vector<OffsetRun>& runs = positions.acked_ahead;
  return std::max(reach_of(journal.state), runs.empty() ? positions.frontier : runs.back().end);
}

std::vector<std::string> StoredState::problems() const {
  std::vector<std::string> all = ack_problems;
  if (!history.problem.empty()) all.push_back(history.problem);
  if (journal.readability != Readability::intact) all.push_back(journal.problem);
  return all;
}

bool StoredState::has_leases() const {
  return std::ranges::any_of(journal.state.leases, [this](const StoredLease& lease) {
    const DeliveryCount* known = find_count(history.history, lease.offset);
    return !is_settled(lease.offset) && (known == nullptr || !is_outdated(lease, *known));
  });
}

void merge_waits(LoadedHistory& history, LeaseState& leases, const ClockSetback& setback,
                 UnixMillis now) {
  const bool converted = convert_dates(history, leases, setback, now);
  add_due_times(history.history, history.written_at, leases.dues, now);
  for (const StoredDue& due : leases.dues) {
    const DeliveryCount* merged = find_count(history.history, due.count.offset);
    if (merged == nullptr || merged->wait_ms > 0 || is_outdated(due, *merged)) continue;
    const std::uint64_t passed_ms = millis_between(due.since, now);
    history.ended_ms_ago.emplace_back(due.count.offset,
                                      passed_ms - std::min(passed_ms, due.count.wait_ms));
  }
  // The waits now count from the present by the earlier clock too. If the clock returns to that
  // time, ClockSteps must not subtract the step.
  if (converted) history.written_at = std::max(history.written_at, now.plus(setback.by_ms));
}

Result<StoredState> read_stored_state(FileSystem& fs, const std::string& directory,
                                      const StoredStateQuery& query) {
  StoredState state;
  const auto take = [&query](auto read, auto& value, std::string& problem) -> Result<void> {
    if (!read && !query.tolerant) return read.error();
    if (read) {
      value = std::move(read).value();
    } else {
      problem = read.error().text();
    }
    return ok();
  };
  // The journal is read first, because it drops a change once the other files have it.
  NARAD_TRY(take(read_leases(fs, directory, query.identity), state.journal, state.journal.problem));
  if (query.identity != 0) {
    ConsumerStateReport report;
    std::string problem;
    NARAD_TRY(
        take(ConsumerFiles::read(fs, directory, query.identity, report), state.positions, problem));
    state.ack_problems = std::move(report.unreadable);
    if (!problem.empty()) state.ack_problems.push_back(std::move(problem));
    add_positions(state.positions, state.journal.state.positions);
  }
  add_positions(state.positions, {query.settled_below, {}});
  if (!query.now) return state;
  NARAD_TRY(take(read_history(fs, directory, query.identity, *query.now), state.history,
                 state.history.problem));
  merge_waits(state.history, state.journal.state, query.setback, *query.now);
  return state;
}

}  // namespace narad::delivery
