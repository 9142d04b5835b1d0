#include "internal/storage/delivery/history_writer.h"

#include <algorithm>
#include <utility>

#include "pkg/env/blocking.h"

namespace narad::delivery {
namespace {

constexpr std::size_t kRememberedCountsMax = 4096;

}  // namespace

HistoryWriter::HistoryWriter(Env& env, const DeliveryConfig& config, LeaseTable& table,
                             AckWriter& acks, const LoadedHistory& loaded, ClockSteps::Reading read)
    : WriteBehind(env),
      env_(env),
      config_(config),
      table_(table),
      acks_(acks),
      steps_(table, loaded.history, loaded.written_at, read),
      dated_offset_(steps_.restored_offset()),
      file_exists_(loaded.file_exists) {
  if (loaded.problem.empty()) {
    remember(current());
    return;
  }
  note_unsaved();
  // Operator: Messages may exceed `max_deliveries`, and backoffs may end early. Check the disk.
  NARAD_LOG_WARN(env_.log, "stored delivery counts cannot be used; counting starts again",
                 {"topic", config_.partition.topic}, {"partition", config_.partition.partition},
                 {"problem", loaded.problem});
}

DeliveryHistory HistoryWriter::current(HistoryScope scope) {
  const ClockSteps::Reading at = now();
  steps_.follow(at, false);
  table_.expire(at.mono);
  DeliveryHistory history = table_.history(at.mono, scope);
  if (scope == HistoryScope::full) {
    table_.add_uncounted(history.counts);
    table_.date_ended_waits(at.mono, history.counts);
  }
  return history;
}

void HistoryWriter::rewrite() {
  stored_.reset();
  if (file_exists_) note_unsaved();
}

Nanos HistoryWriter::delay() const {
  const std::uint64_t waiting = table_.delayed() + table_.exhausted();
  return kHistoryInterval * (1 + waiting / kHistoryEntriesPerInterval);
}

void HistoryWriter::remember(DeliveryHistory stored) {
  stores_due_times_ = std::ranges::any_of(stored.counts, &DeliveryCount::rescheduled);
  if (stored.counts.size() <= kRememberedCountsMax) stored_ = std::move(stored);
}

Task<Result<void>> HistoryWriter::write(bool) {
  DeliveryHistory history = current();
  if (history == stored_) co_return ok();
  // The new file forgets the due time of a settled message, so the settlement is stored first.
  if (stores_due_times_ && acks_.unsaved_acks() > 0) (void)co_await acks_.flush();
  stored_.reset();
  dated_offset_ = now().offset();
  dated_at_ = now().mono;
  auto job = [fs = &env_.fs, directory = config_.directory, identity = config_.identity, history,
              now = env_.clock.wall_millis()] {
    return store_history(*fs, directory, identity, history, now);
  };
  const Result<void> saved = co_await blocking(env_, "save delivery counts", std::move(job));
  if (saved) {
    file_exists_ = true;
    remember(std::move(history));
  } else if (!is_failing()) {
    // Operator: Messages may exceed `max_deliveries`, and backoffs may end early. Check the disk.
    NARAD_LOG_WARN(env_.log, "delivery counts cannot be stored; they may be lower after a restart",
                   {"topic", config_.partition.topic}, {"partition", config_.partition.partition},
                   {"error", saved.error()});
  }
  co_return saved;
}

}  // namespace narad::delivery
