#include "internal/storage/partitions/expiry.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/disks/expiry.h"
#include "internal/storage/partition_log/stand_in_index.h"
#include "internal/storage/partitions/inherited_records.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/text.h"
#include "pkg/seglog/closed_log.h"
#include "pkg/seglog/names.h"

namespace narad::storage {
namespace {

// The due times are wall-clock times, which can jump, and the clock's trust has no event.
constexpr Nanos kExpiryTick = std::chrono::seconds(2);
constexpr Nanos kEpochWait = std::chrono::seconds(1);
// An opening waits this long for stragglers that may have expired.
constexpr Nanos kStragglersWait = std::chrono::milliseconds(200);
constexpr std::size_t kVisitsAtOnce = 8;
// After a failure, or while the log waits for its owner.
constexpr std::int64_t kLookAgainMs = 5'000;
constexpr UnixMillis kNeverDue{INT64_MAX};

UnixMillis after_retention(UnixMillis written, std::int64_t retention_ms) {
  const std::int64_t from = std::max<std::int64_t>(written.value(), 0);
  return UnixMillis(from + std::min(retention_ms, INT64_MAX - from - 1) + 1);
}

std::vector<std::string> postdated_files(const std::string& directory, const seglog::LogView& view,
                                         UnixMillis latest) {
  std::vector<std::string> paths;
  const auto check = [&](const seglog::SegmentInfo& segment) {
    if (segment.mtime > latest.plus(seglog::kClockToleranceMs))
      paths.push_back(join_path(directory, seglog::segment_name(segment.base)));
  };
  std::ranges::for_each(*view.sealed, check);
  check(view.active);
  return paths;
}

}  // namespace

struct Expiry::Ages {
  Offset expired_below{0};  // the end of the consecutive segments that have expired
  bool active_expired = false;
  bool has_stragglers = false;         // the last freeing has left some
  UnixMillis next_written{0};          // of the first segment that has not expired, or the present
  std::vector<std::string> postdated;  // the paths of the segments that are dated in the future
};

Task<void> Expiry::run(RetentionOptions options) {
  metadata_is_stale_ = options.metadata_is_stale;
  for (;;) {
    co_await sleep_for(env_, std::min(options.interval, kExpiryTick));
    if (options.metadata_is_stale() || !clock_.trusted()) continue;
    if (metastore_.view()->expiry_since == UnixMillis(0)) co_await start_in_cluster();
    note_new_stragglers();
    const std::vector<Place> due = find_due(options.closed_interval > Nanos(0));
    for (std::size_t first = 0; first < due.size(); first += kVisitsAtOnce) {
      ConcurrentTasks visits(env_);
      std::vector<ConcurrentTasks::Slot<Result<UnixMillis>>> results;
      for (std::size_t i = first; i < std::min(first + kVisitsAtOnce, due.size()); ++i)
        results.push_back(visits.add(visit(due[i])));
      co_await visits.run();
      for (std::size_t i = 0; i < results.size(); ++i) {
        // The periodic pass of retention reports what keeps failing.
        const Result<UnixMillis>& next = results[i]->value();
        const UnixMillis at = next ? next.value() : env_.clock.wall_millis().plus(kLookAgainMs);
        next_[due[first + i].id].due = at;
        earliest_ = std::min(earliest_, at);
      }
    }
  }
}

Task<void> Expiry::start_in_cluster() {
  const metastore::ViewPtr view = metastore_.view();
  if (!metastore_.leader().is_self) co_return;
  bool needed = false;
  view->topics.for_each([&](const auto& row) { needed = needed || row->topic.retention_ms > 0; });
  if (!needed) co_return;
  metastore::Command start = metastore::StartExpiry{env_.clock.wall_millis()};
  (void)co_await metastore_.propose(std::move(start));  // the next tick tries again
}

std::vector<Expiry::Place> Expiry::find_due(bool closed_too) {
  const metastore::ViewPtr view = metastore_.view();
  const UnixMillis now = env_.clock.wall_millis();
  const std::pair versions(view->versions.topics, view->versions.assignments);
  std::vector<Place> due;
  const bool started = view->expiry_since != UnixMillis(0);
  if (std::exchange(started_, started) != started || std::exchange(stepped_, false)) {
    next_.clear();
    earliest_ = UnixMillis(0);
  }
  if (std::exchange(versions_, versions) == versions && now < earliest_) return due;
  const std::string& self = partitions_.data().identity().node_id;
  std::map<TopicPartition, Next> known = std::exchange(next_, {});
  earliest_ = kNeverDue;
  view->topics.for_each([&](const metastore::TopicRowPtr& topic) {
    const std::int64_t retention_ms = started ? topic->topic.kept_ms() : 0;
    const std::int64_t shorter_ms =
        started && topic->topic.retention_ms != retention_ms ? topic->topic.retention_ms : 0;
    for (std::uint32_t p = 0; p < topic->assignments.size(); ++p) {
      const Assignment& row = topic->assignments[p];
      if (!row.used || row.disk_on(self) == nullptr) continue;
      const TopicPartition id{topic->topic.name, PartitionId(p)};
      auto old = known.extract(id);
      Next& next = old ? next_.insert(next_.end(), std::move(old))->second : next_[id];
      const std::int64_t delivered_ms = row.owner_node == self ? shorter_ms : 0;
      if (next.row_changed_at != row.changed_at || next.retention_ms != retention_ms ||
          next.delivered_ms != delivered_ms)
        next = {row.changed_at, retention_ms, delivered_ms};
      if (next.due <= now && (closed_too || partitions_.find_replica(id))) {
        due.push_back(
            {id, row, retention_ms, delivered_ms,
             row.owner_node == self && row.replicated() && topic->topic.ordering.deduplicates()});
      } else {
        earliest_ = std::min(earliest_, next.due);
      }
    }
  });
  return due;
}

Task<Result<Expiry::Ages>> Expiry::read_ages(const Place& place, UnixMillis now, Offset from,
                                             std::shared_ptr<OpenPartition> open) {
  const datadir::DataDir& data = partitions_.data();
  const datadir::Disk* disk = data.disk(*place.row.disk_on(data.identity().node_id));
  if (disk == nullptr || !disk->missing.empty()) co_return Error(Errc::unavailable, "no disk");
  if (!open) open = partitions_.find_replica(place.id);
  const std::optional<seglog::LogStats> stats =
      open ? std::optional(open->log->stats().log) : std::nullopt;
  auto job = [&fs = env_.fs, directory = datadir::partition_path(*disk, place.id), now, from, stats,
              retention_ms = place.retention_ms, latest = clock_.latest_time(),
              tiered = place.row.remote.active(),
              recovered = open && !open->log->stats().open.read_only]() -> Result<Ages> {
    NARAD_TRY(const seglog::ClosedLog log, seglog::view_closed(fs, directory));
    Ages ages;
    ages.postdated = postdated_files(directory, log.view, latest);
    ages.has_stragglers = log.view.stand_ins_end > Offset(0);
    if (retention_ms == 0) return ages;
    const auto has_expired = [&](seglog::SegmentTimes times) {
      ages.next_written = seglog::written_at(times, now);
      return after_retention(ages.next_written, retention_ms) <= now;
    };
    // The sealed segments of a tiered log expire through the metastore.
    for (std::size_t i = 0; !tiered && i < log.view.sealed->size(); ++i) {
      const seglog::SegmentInfo& segment = (*log.view.sealed)[i];
      if (from > Offset(0) && segment.end <= from) continue;
      NARAD_TRY(const seglog::SegmentTimes times, seglog::times_of(fs, directory, segment));
      if (!has_expired(times)) return ages;
      ages.expired_below = segment.end;
    }
    const seglog::SegmentInfo& active = log.view.active;
    const bool empty = stats ? !stats->active_since : log.clean && active.end == active.base;
    const UnixMillis modified = seglog::latest_write_to(
        {active.mtime, active.bytes, log.clean || recovered ? active.bytes : 0});
    if (!empty && !has_expired({modified, stats ? stats->last_commit : UnixMillis(0)})) return ages;
    ages.active_expired = !empty;
    ages.next_written = now;
    return ages;
  };
  co_return co_await blocking(env_, "ages of segments", std::move(job));
}

bool Expiry::may_expire_at(const Place& place, UnixMillis now) {
  const metastore::TopicRowPtr topic = metastore_.view()->topics.get(place.id.topic);
  return topic && topic->topic.incarnation == place.row.incarnation &&
         topic->topic.kept_ms() == place.retention_ms &&
         clock_.expiry_time(place.retention_ms) >= now;
}

// Proof that nothing expires early: the files were written before the present.
Task<Result<void>> Expiry::redate(const Place& place, std::vector<std::string> paths) {
  if (!clock_.trusted()) co_return ok();
  auto work = [paths = std::move(paths),
               now = clock_.latest_time()](FileSystem& fs) -> Result<std::string> {
    for (const std::string& path : paths) {
      NARAD_TRY(fs.set_mtime(path, now));
    }
    return std::string();
  };
  NARAD_CO_TRY(co_await partitions_.in_directory(place.id, place.row, std::move(work)));
  co_return ok();
}

void Expiry::note_new_stragglers() {
  for (const auto& open : partitions_.open_now()) {
    if (open->log->oldest() >= open->log->first_segment().base) continue;
    const UnixMillis due = expire_stragglers(*open);
    if (const auto next = next_.find(open->id); next != next_.end() && due < next->second.due) {
      next->second.due = due;
      earliest_ = std::min(earliest_, due);
    }
  }
}

UnixMillis Expiry::expire_stragglers(OpenPartition& open) {
  const metastore::TopicRowPtr topic = metastore_.view()->topics.get(open.id.topic);
  if (!topic || topic->topic.incarnation != open.incarnation || topic->topic.retention_ms == 0)
    return kNeverDue;
  const std::int64_t retention_ms = topic->topic.retention_ms;
  const UnixMillis wall = env_.clock.wall_millis();
  const std::optional<UnixMillis> now = clock_.expiry_time(retention_ms);
  if (!now || !open.log->knows_stragglers()) return wall.plus(kLookAgainMs);
  const StandInIndex& index = open.log->stand_ins();
  const Offset first_segment = open.log->first_segment().base;
  UnixMillis due = kNeverDue;
  Offset end{0};
  for (const auto* next = index.at_or_after(end); next != nullptr && next->first < first_segment;
       next = index.at_or_after(end)) {
    if (const UnixMillis at = after_retention(next->committed(), retention_ms); at > *now) {
      due = at > wall ? at : wall.plus(kLookAgainMs);  // its time may be misdated
      break;
    }
    end = next->first.next();
  }
  if (end == Offset(0)) return due;
  // Proof: these messages have expired by the trusted clock.
  open.delivery->expire_below(end);
  open.log->expire_stragglers(end);
  return due;
}

Task<Result<UnixMillis>> Expiry::visit_stragglers(Place place) {
  if (place.row.owner_node != partitions_.data().identity().node_id ||
      (place.retention_ms == 0 && place.delivered_ms == 0))
    co_return kNeverDue;
  if (const auto open = partitions_.find_open(place.id)) co_return expire_stragglers(*open);
  place.retention_ms = 0;  // no age is needed
  NARAD_CO_TRY(const Ages ages, co_await read_ages(place, env_.clock.wall_millis()));
  if (!ages.has_stragglers) co_return kNeverDue;
  NARAD_CO_TRY(const Pin pin,
               co_await partitions_.open(place.id, place.row.incarnation, OpenFor::read));
  NARAD_CO_TRY(co_await pin->log->await_stragglers(Deadline::after(env_, kEpochWait)));
  co_return expire_stragglers(*pin.shared());
}

Task<Result<UnixMillis>> Expiry::visit(Place place) {
  const Result<UnixMillis> stragglers = co_await visit_stragglers(place);
  Result<UnixMillis> files = co_await expire_files(place);
  if (files) files = stragglers ? std::min(files.value(), stragglers.value()) : stragglers;
  if (place.owns_window) {
    // The window of a record begins with its commit, which must not wait for the next request.
    const auto committed = co_await commit_inherited(env_, partitions_, place.id, place.row);
    if (!committed) files = committed.error();
  }
  if (place.delivered_ms == 0) co_return files;
  NARAD_CO_TRY(const UnixMillis deliveries, co_await end_deliveries(std::move(place)));
  co_return files ? Result<UnixMillis>(std::min(files.value(), deliveries)) : files;
}

Task<Result<UnixMillis>> Expiry::end_deliveries(Place place) {
  const std::int64_t retention_ms = place.retention_ms = place.delivered_ms;
  place.row.remote = {};  // tiering leaves the window's segments here
  const UnixMillis wall = env_.clock.wall_millis();
  const std::optional<UnixMillis> now = clock_.expiry_time(retention_ms);
  if (!now) co_return UnixMillis(0);
  const auto next_after = [&](const Ages& ages) {
    const UnixMillis next = after_retention(ages.next_written, retention_ms);
    return next > wall ? next : wall.plus(kLookAgainMs);  // the files may be misdated
  };
  if (!partitions_.find_open(place.id)) {
    NARAD_CO_TRY(const Ages ages, co_await read_ages(place, *now));
    if (ages.expired_below == Offset(0) && !ages.active_expired) co_return next_after(ages);
  }
  // A partition that is open already gets no pin, which would keep it from ever being idle.
  std::shared_ptr<OpenPartition> open = partitions_.find_open(place.id);
  if (!open) {
    NARAD_CO_TRY(const Pin pin,
                 co_await partitions_.open(place.id, place.row.incarnation, OpenFor::read));
    open = pin.shared();
  }
  const Offset end = open->log->hwm();
  NARAD_CO_TRY(const Ages ages, co_await read_ages(place, *now, open->delivery->stats().frontier));
  const metastore::TopicRowPtr topic = metastore_.view()->topics.get(place.id.topic);
  if (!topic || topic->topic.retention_ms != retention_ms ||
      clock_.expiry_time(retention_ms) < now || open->incarnation != place.row.incarnation ||
      open != partitions_.find_open(place.id))
    co_return wall;
  // Proof: these segments have expired by the trusted clock.
  open->delivery->expire_below(ages.active_expired ? end : ages.expired_below);
  const bool has_uncommitted = end < open->log->view()->hwm;
  co_return has_uncommitted ? std::min(next_after(ages), wall.plus(kLookAgainMs))
                            : next_after(ages);
}

// The first pass after a start comes too late for the first consumer.
Task<Offset> Expiry::expired_below(std::shared_ptr<OpenPartition> opening, Assignment row) {
  const metastore::ViewPtr view = metastore_.view();
  const metastore::TopicRowPtr topic = view->topics.get(opening->id.topic);
  const std::int64_t retention_ms = topic ? topic->topic.retention_ms : 0;
  const auto known = next_.find(opening->id);
  if (retention_ms == 0 || view->expiry_since == UnixMillis(0) || !metadata_is_stale_ ||
      metadata_is_stale_() || opening->delivery->stats().backlog() == 0 ||
      (known != next_.end() && known->second.due > env_.clock.wall_millis()))
    co_return Offset(0);
  if (opening->log->view()->stand_ins_end > Offset(0) &&
      co_await opening->log->await_stragglers(Deadline::after(env_, kStragglersWait)))
    (void)expire_stragglers(*opening);
  const std::optional<UnixMillis> now = clock_.expiry_time(retention_ms);
  if (!now) co_return Offset(0);
  const Place place{opening->id, std::move(row), retention_ms};
  const Result<Ages> ages =
      co_await read_ages(place, *now, opening->delivery->stats().frontier, opening);
  const metastore::TopicRowPtr current = metastore_.view()->topics.get(opening->id.topic);
  if (!ages || !current || current->topic.retention_ms != retention_ms ||
      clock_.expiry_time(retention_ms) < now)
    co_return Offset(0);
  const bool all = ages.value().active_expired && !grace_of(*opening, retention_ms);
  // Proof: these segments have expired by the trusted clock.
  co_return std::min(opening->log->hwm(), all ? Offset(UINT64_MAX) : ages.value().expired_below);
}

Task<Result<UnixMillis>> Expiry::expire_files(Place place) {
  const UnixMillis wall = env_.clock.wall_millis();
  const std::optional<UnixMillis> trusted_time = clock_.expiry_time(place.retention_ms);
  if (!trusted_time) co_return UnixMillis(0);
  const UnixMillis now = *trusted_time;
  NARAD_CO_TRY(Ages ages, co_await read_ages(place, now));
  if (!ages.postdated.empty() && co_await redate(place, std::move(ages.postdated))) {
    NARAD_CO_TRY(ages, co_await read_ages(place, now));
  }
  if (place.retention_ms == 0) co_return kNeverDue;
  UnixMillis next = after_retention(ages.next_written, place.retention_ms);
  const bool owns = place.row.owner_node == partitions_.data().identity().node_id;
  if (const auto open = partitions_.find_open(place.id)) warn_of_grace(*open, place.retention_ms);
  if (ages.active_expired && owns) {
    const auto grace = co_await seal(place, now);
    if (grace && !grace.value()) {
      NARAD_CO_TRY(ages, co_await read_ages(place, now));
      next = ages.active_expired ? wall : after_retention(ages.next_written, place.retention_ms);
    } else {
      // The grace ends early once the overdue messages are acked.
      next = wall.plus(grace ? std::min(segment_span_ms(place.retention_ms) + kLookAgainMs,
                                        grace.value()->minus(wall))
                             : kLookAgainMs);
    }
  }
  // Files that may be misdated count as younger for a while.
  if (now < wall && next <= wall) {
    const UnixMillis corrected(clock_.misdated().until / std::chrono::milliseconds(1));
    const UnixMillis outlived = after_retention(corrected, place.retention_ms);
    next = std::min(next.plus(wall.minus(now)), outlived);
  }
  if (ages.expired_below == Offset(0)) co_return next;

  if (!may_expire_at(place, now)) co_return wall;
  // Proof: stragglers are older than the first segment, whatever their own times say.
  if (const auto open = partitions_.find_open(place.id);
      open && ages.has_stragglers && open->incarnation == place.row.incarnation) {
    open->delivery->expire_below(ages.expired_below);
    open->log->expire_stragglers(ages.expired_below);
  }
  const auto removed =
      co_await partitions_.retain_one(place.id, place.row, {now, place.retention_ms, true});
  const bool complete = removed && removed.value().oldest >= ages.expired_below;
  if (const auto open = partitions_.find_open(place.id);
      open && open->incarnation == place.row.incarnation) {
    // Proof: these segments have expired, and stay only because they cannot be deleted yet.
    if (!removed) open->delivery->expire_below(ages.expired_below);
    if (open->role) open->role->call_followers();
  }
  if (removed && removed.value().segments > 0) {
    NARAD_LOG_INFO(env_.log, "retention deleted segments", {"partition", to_string(place.id)},
                   {"segments", removed.value().segments}, {"bytes", removed.value().bytes},
                   {"oldest", removed.value().oldest});
  }
  co_return complete ? next : std::min(next, wall.plus(kLookAgainMs));
}

Task<Result<std::optional<UnixMillis>>> Expiry::seal(const Place& place, UnixMillis now) {
  NARAD_CO_TRY(const Pin pin,
               co_await partitions_.open(place.id, place.row.incarnation, OpenFor::read));
  warn_of_grace(*pin.shared(), place.retention_ms);
  if (const auto grace = grace_of(*pin.shared(), place.retention_ms)) co_return grace;
  if (const auto role = pin->role; role && !pin->log->accepts_commits())
    (void)co_await with_timeout(env_, kEpochWait, role->wait_until_shared());
  // A record may have arrived meanwhile, and only the open log knows its last commit.
  const Offset end = pin->log->hwm();
  NARAD_CO_TRY(const Ages ages, co_await read_ages(place, now));
  if (!ages.active_expired || !may_expire_at(place, now)) co_return std::optional<UnixMillis>();
  const metastore::TopicRowPtr topic = metastore_.view()->topics.get(place.id.topic);
  // The destination of a move expects no new segment after the freeze.
  const Assignment& row = topic->assignments[place.id.partition.value()];
  Result<void> sealed = Error(Errc::unavailable, "the partition is moving, or takes no commits");
  if (row.target_node.empty() && pin->log->accepts_commits()) sealed = co_await pin->log->seal();
  if (!sealed) {
    // Proof: the active segment has expired, and so have those before it.
    pin->delivery->expire_below(end);
    co_return sealed.error();
  }
  if (pin->role) pin->role->call_followers();
  co_return std::optional<UnixMillis>();
}

std::optional<UnixMillis> Expiry::grace_of(const OpenPartition& partition,
                                           std::int64_t retention_ms) const {
  const std::optional<UnixMillis> since = partition.log->active_since();
  if (!since) return std::nullopt;
  const metastore::ViewPtr view = metastore_.view();
  const metastore::TopicRow* row = view->topics.find(partition.id.topic);
  if (row == nullptr) return std::nullopt;
  const auto until = overdue_kept_until(not_before_creation(*since, row->topic.created_at_s),
                                        retention_ms, view->expiry_since);
  if (!until || (*until <= env_.clock.wall_millis() && clock_.trusted()) ||
      partition.delivery->stats().frontier >= partition.end_at_open) {
    return std::nullopt;
  }
  return until;
}

void Expiry::warn_of_grace(const OpenPartition& partition, std::int64_t retention_ms) {
  const std::optional<UnixMillis> until = grace_of(partition, retention_ms);
  if (until && named_.insert(partition.id.topic).second) {
    // Operator: They are deleted at `kept_until`. See [Messages past their
    // retention](changelog.md#0130).
    NARAD_LOG_WARN(env_.log,
                   "a topic has unacked messages that were past their retention at the upgrade; "
                   "consume them, or raise the retention",
                   {"topic", partition.id.topic}, {"kept_until", format_rfc3339(*until)});
  }
}

bool Expiry::segment_is_old(const TopicPartition& id, UnixMillis active_since) {
  const metastore::ViewPtr view = metastore_.view();
  const metastore::TopicRow* topic = view->topics.find(id.topic);
  if (topic == nullptr || topic->topic.retention_ms == 0 || view->expiry_since == UnixMillis(0))
    return false;
  const std::int64_t retention_ms = std::max(topic->topic.kept_ms(), topic->topic.retention_ms);
  // Deliveries end segment by segment, even if the files are kept for longer.
  constexpr std::int64_t kSpanInWindowMsMin = 5'000;
  const std::int64_t span_ms =
      std::min(segment_span_ms(retention_ms),
               std::max(segment_span_ms(topic->topic.retention_ms), kSpanInWindowMsMin));
  if (env_.clock.wall_millis().value() - active_since.value() <= span_ms) return false;
  const auto open = partitions_.find_open(id);
  return open && !grace_of(*open, retention_ms);
}

}  // namespace narad::storage
