// The part of Delivery that stores acks and delivery counts.
#include "internal/storage/delivery/delivery_state.h"

namespace narad::delivery {
namespace {

constexpr std::size_t kRememberedCountsMax = 4096;

// Sorts and merges runs, as the journal requires.
std::vector<OffsetRun> sorted(std::vector<OffsetRun> runs) {
  std::sort(runs.begin(), runs.end(),
            [](const OffsetRun& a, const OffsetRun& b) { return a.begin < b.begin; });
  std::vector<OffsetRun> out;
  for (const OffsetRun& run : runs) {
    if (!out.empty() && run.begin <= out.back().end) {
      out.back().end = std::max(out.back().end, run.end);
    } else {
      out.push_back(run);
    }
  }
  return out;
}

}  // namespace

Task<Result<void>> Delivery::Impl::flush_now() {
  if (writer_ended) co_return last_save;
  const std::uint64_t mine = ++flush_wanted;
  changed.notify_all();
  hurry.notify_all();
  while (flush_done < mine && !writer_ended) co_await saved.wait();
  co_return last_save;
}

Task<Result<void>> Delivery::flush() {
  auto self = shared_from_this();
  auto result = co_await impl_->flush_now();
  co_return result;
}

// The one place that starts jobs on the files. It is never cancelled while a job runs: close() asks
// it to end and waits.
Task<void> Delivery::Impl::write_states(Impl& me) {
  for (bool last = false; !last;) {
    while (!me.unsaved && me.flush_wanted == me.flush_done && !me.closing) {
      co_await me.changed.wait();
    }
    const auto pressed = [&me] { return me.flush_wanted != me.flush_done || me.closing; };
    if (!pressed()) co_await me.hurry.wait_for(me.failing ? kJournalRetry : me.config.journal_tick);
    // The final write waits until no running call could still settle a record.
    while (me.closing && me.calls > 0 && me.flush_wanted == me.flush_done) {
      co_await me.changed.wait();
    }
    last = me.closing && me.calls == 0;
    const std::uint64_t wanted = me.flush_wanted;
    me.last_save = co_await save(me, last);
    me.flush_done = wanted;
    me.writer_ended = last;
    me.saved.notify_all();
  }
}

Task<Result<void>> Delivery::Impl::save(Impl& me, bool last) {
  if (!me.unsaved && !(last && me.journal_bytes > 0)) co_return ok();
  const bool snapshot = me.snapshot_due(last);
  const std::uint64_t acks = me.counters.unsaved_acks;
  std::vector<OffsetRun> runs = sorted(std::exchange(me.pending, {}));
  me.unsaved = false;
  me.went_back = false;
  if (!snapshot && runs.empty()) co_return ok();  // only lost records, which a read finds again

  struct Saved {
    Result<void> result;
    bool must_snapshot;
    std::uint64_t journal_bytes;
  };
  auto job = [files = me.files, snapshot, runs = std::move(runs),
              positions = snapshot ? me.table.positions() : ConsumerPositions{}] {
    Result<void> result = snapshot ? files->snapshot(positions) : files->append(runs);
    return Saved{std::move(result), files->must_snapshot(), files->journal_bytes()};
  };
  Saved saved = co_await blocking(me.env, "save consumer state", std::move(job));

  me.must_snapshot = saved.must_snapshot;
  me.journal_bytes = saved.journal_bytes;
  if (saved.result) {
    me.counters.unsaved_acks -= acks;
    if (snapshot) me.last_snapshot = me.now();
    if (std::exchange(me.failing, false)) {
      NARAD_LOG_INFO(me.env.log, "acks are stored again", {"topic", me.config.partition.topic},
                     {"partition", me.config.partition.partition});
    }
  } else {
    me.unsaved = true;
    ++me.counters.write_failures_total;
    if (!std::exchange(me.failing, true)) {
      // Operator: Check the disk.
      NARAD_LOG_ERROR(
          me.env.log, "acks cannot be stored; they would be delivered again after a crash",
          {"topic", me.config.partition.topic}, {"partition", me.config.partition.partition},
          {"error", saved.result.error()});
    }
  }
  co_return std::move(saved.result);
}

// ---- delivery counts ----------------------------------------------------------------------

void Delivery::Impl::adopt(const LoadedHistory& loaded) {
  table.restore(now(), loaded.history);
  history_file_exists = loaded.file_exists;
  if (loaded.problem.empty()) {
    remember_stored(history());
    return;
  }
  history_unsaved = true;
  ++counters.state_unreadable_total;
  // Operator: Messages may exceed `max_deliveries`, and backoffs may end early. Check the disk.
  NARAD_LOG_WARN(env.log, "stored delivery counts cannot be used; counting starts again",
                 {"topic", config.partition.topic}, {"partition", config.partition.partition},
                 {"problem", loaded.problem});
}

DeliveryHistory Delivery::Impl::history(HistoryScope scope) {
  const Nanos at = now();
  table.expire(at);
  return table.history(
      at, config.history_scope ? std::min(scope, config.history_scope()) : HistoryScope::basic);
}

void Delivery::Impl::remember_stored(DeliveryHistory history) {
  stores_due_times = std::ranges::any_of(history.counts, &DeliveryCount::rescheduled);
  if (history.counts.size() <= kRememberedCountsMax) history_stored = std::move(history);
}

void Delivery::Impl::note_history() {
  history_version = table.history_version();
  note_change();
  if (!std::exchange(history_unsaved, true)) history_changed.notify_all();
  if (table.exhausted_total() == exhausted_total) return;
  exhausted_total = table.exhausted_total();
  if (config.on_exhausted) config.on_exhausted();
}

Task<void> Delivery::Impl::write_histories(Impl& me) {
  while (!me.closing) {
    while (!me.history_unsaved) co_await me.history_changed.wait();
    const std::uint64_t waiting = me.table.delayed() + me.table.exhausted();
    co_await sleep_for(me.env, kHistoryInterval * (1 + waiting / kHistoryEntriesPerInterval));
    co_await save_history(me, false);
  }
}

Task<Result<void>> Delivery::flush_history() {
  auto self = shared_from_this();
  Impl& me = *impl_;
  co_await Impl::save_history(me, false);
  if (!me.history_failing && !me.closing) co_return ok();
  co_return Error(Errc::unavailable, cat("the due times of ", to_string(me.config.partition),
                                         " cannot be stored; the owner's log says why"));
}

// close() takes the lock for the last write before it stops the tasks, so no job outlives it.
Task<void> Delivery::Impl::save_history(Impl& me, bool last) {
  auto lock = co_await me.history_lock.lock();
  if (std::exchange(me.history_closed, me.history_closed || last)) co_return;
  if (!std::exchange(me.history_unsaved, false) && !last) co_return;
  const auto& may_store = me.config.may_store_history;
  if (!me.history_file_exists && !(may_store && may_store())) co_return;
  DeliveryHistory history = me.history();
  if (history == me.history_stored) co_return;
  // The new file forgets the due time of a settled message, so the settlement is stored first.
  if (!me.closing && me.counters.unsaved_acks > 0 && me.stores_due_times)
    (void)co_await me.flush_now();
  me.history_stored.reset();
  auto job = [fs = &me.env.fs, directory = me.config.directory, identity = me.config.identity,
              history, now = me.env.clock.wall_millis()] {
    return store_history(*fs, directory, identity, history, now);
  };
  const Result<void> stored = co_await blocking(me.env, "save delivery counts", std::move(job));
  const bool was_failing = std::exchange(me.history_failing, !stored);
  if (stored) {
    me.remember_stored(std::move(history));
    co_return;
  }
  me.history_unsaved = true;
  me.history_changed.notify_all();
  if (was_failing) co_return;
  // Operator: Messages may exceed `max_deliveries`, and backoffs may end early. Check the disk.
  NARAD_LOG_WARN(me.env.log, "delivery counts cannot be stored; they may be lower after a restart",
                 {"topic", me.config.partition.topic}, {"partition", me.config.partition.partition},
                 {"error", stored.error()});
}

}  // namespace narad::delivery
