// The members of Partition that deal with misleading commit times. See docs/internals/clocks.md.
#include <algorithm>

#include "internal/core/model/clock_setback.h"
#include "internal/storage/partition_log/partition.h"
#include "pkg/seglog/segment_age.h"

namespace narad {

void Partition::on_late_commit(std::function<void(LateCommit)> listener) {
  on_late_commit_ = std::move(listener);
  inherited_end_ = view_->hwm;
}

void Partition::report_if_late(Offset hwm_before) const {
  constexpr std::int64_t kLateMs = 2'000;
  const UnixMillis now = env_.clock.wall_millis();
  const bool is_late = hwm_before < inherited_end_ ||
                       (!written_.empty() && written_.front().commit_time.plus(kLateMs) < now);
  if (is_late && hwm() > hwm_before) on_late_commit_({hwm_before, hwm(), now});
}

bool Partition::time_must_fall(UnixMillis now) const {
  const auto is_before_last = [this](UnixMillis time) {
    return time.plus(seglog::kClockToleranceMs) < log_stats_.last_commit;
  };
  return is_before_last(now) && clock_is_trusted() && is_before_last(options_.clock->latest_time());
}

const seglog::SegmentInfo& Partition::segment_with(Offset offset) const {
  const auto& sealed = *view_->sealed;
  const auto found = std::ranges::upper_bound(sealed, offset, {}, &seglog::SegmentInfo::end);
  return found != sealed.end() ? *found : active_at_open_;
}

Task<void> Partition::learn_last_commit(Offset offset) {
  const Offset end = std::min({segment_with(offset).end, active_at_open_.end, hwm()});
  if (offset >= end || !last_commits_.emplace(end, UnixMillis(0)).second) co_return;
  const Result<ReadBatch> last = co_await read(Offset(end.value() - 1), 1, 0);
  if (last && !last.value().records.empty())
    last_commits_[end] = last.value().records.front().commit_time;
}

std::optional<UnixMillis> Partition::last_write_of(Offset offset) const {
  const seglog::SegmentInfo& segment = segment_with(offset);
  if (options_.clock == nullptr || offset >= segment.end || segment.mtime == UnixMillis(0))
    return std::nullopt;
  return options_.clock->latest_write(segment.mtime);
}

UnixMillis Partition::committed_at(const StoredRecord& record) const {
  const UnixMillis stored = record.commit_time;
  const Nanos age = ages_.least_age(record.offset, stored, env_.clock.boot());
  const UnixMillis now = env_.clock.wall_millis();
  UnixMillis latest(now.value() - age / std::chrono::milliseconds(1));
  const auto contradicts = [stored](UnixMillis time) {
    return time.plus(seglog::kClockToleranceMs) < stored;
  };
  if (!ages_.has_seen(record.offset)) {
    const bool in_future = contradicts(latest);
    // A commit after the correction may have kept the fast clock's last time. Its id shows that.
    const std::optional<UnixMillis> accepted = record.id.time();
    const bool id_is_plausible = accepted && *accepted <= latest.plus(seglog::kClockToleranceMs);
    if (const auto written = last_write_of(record.offset)) {
      // The same fast clock has dated the segment's last write, which came before the opening.
      // Once the file has been given the present time, only its last commit shows that.
      UnixMillis last = *written;
      if (const auto known = last_commits_.upper_bound(record.offset);
          known != last_commits_.end() && known->first <= segment_with(record.offset).end)
        last = std::max(last, known->second);
      if (in_future && !id_is_plausible && last > stored && clock_is_trusted())
        latest = std::min(latest, *written).plus(-last.minus(stored));
      latest = std::min(latest, in_future ? *written : seglog::written_at({*written, stored}, now));
    }
    // The node that accepted the message may have had the right time.
    if (in_future) latest = std::min(latest, accepted.value_or(latest));
    if (accepted && options_.clock != nullptr) {
      const ClockSetback setback = options_.clock->setback();
      latest = std::min(
          latest, std::max(setback.convert(stored, latest), setback.convert(*accepted, latest)));
    }
  }
  if (stragglers_) latest = std::min(latest, straggler_committed(record.offset).value_or(latest));
  return contradicts(latest) ? latest : stored;
}

}  // namespace narad
