#include "internal/messages/backlog/backlog_tracker.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/attributes.h"
#include "pkg/async/timeout.h"

namespace narad::backlog {
namespace {

constexpr std::size_t kReadsPerJob = 64;
constexpr Nanos kScanTimeMax = std::chrono::seconds(1);
constexpr Nanos kRetryDelay = std::chrono::seconds(10);

bool same_ownership(const Assignment& a, const Assignment& b) {
  return a.incarnation == b.incarnation && a.owned_by_move == b.owned_by_move &&
         a.owner_disk == b.owner_disk && a.log == b.log;
}

BacklogFigures figures_of(const storage::OpenPartition& partition) {
  const seglog::LogStats log = partition.log->stats().log;
  const delivery::DeliveryStats consumers = partition.delivery->stats();
  BacklogFigures figures;
  figures.size_bytes = log.bytes;
  figures.segments = log.segments;
  figures.lag = consumers.lag;
  figures.acked_ahead = consumers.acked_ahead;
  figures.dropped = consumers.dropped;
  figures.backlog = consumers.backlog();
  figures.in_flight = consumers.in_flight;
  figures.delayed = consumers.delayed;
  figures.exhausted = consumers.exhausted;
  figures.behind_key = partition.delivery->behind_keys();
  figures.first_unacked = std::max(consumers.frontier, partition.log->oldest());
  divide_size(figures, *partition.log->view(), partition.log->hwm());
  return figures;
}

FlowRates::Counts counts_of(const storage::OpenPartition& partition) {
  const delivery::DeliveryStats consumers = partition.delivery->stats();
  return {partition.log->stats().log.records, consumers.settled_total(), consumers.failed_total,
          consumers.dead_lettered_total};
}

// Returns the first readable record at or above `from`, with its corrected commit time, or nullopt
// if it is unknown.
Task<std::optional<StoredRecord>> first_readable(std::shared_ptr<Partition> log, Offset from) {
  constexpr int kLostRangesMax = 8;
  for (int i = 0; i < kLostRangesMax; ++i) {
    auto read = co_await log->read(from, 1, 1);
    if (!read) break;
    if (auto& records = read.value().records; !records.empty()) {
      records.front().commit_time = log->committed_at(records.front());
      co_return std::move(records.front());
    }
    from = read.value().next;
  }
  co_return std::nullopt;
}

// Returns the commit time of a record that has been uploaded. A read of it could wait for the
// object store, even if its segment is still local, because a damaged frame is then fetched.
std::optional<UnixMillis> uploaded_commit_time(Partition& log, RemoteRecords& remote,
                                               Offset offset) {
  const auto cached = log.read_cached(offset, 1, 1);
  if (cached && !cached->records.empty()) return log.committed_at(cached->records.front());
  return remote.committed_at(offset);
}

}  // namespace

// One read of a closed partition's files.
struct BacklogTracker::Read {
  TopicPartition id;
  Assignment row;
  std::string directory;
  std::optional<Offset> start;  // Entry::start
  std::uint64_t changes = 0;    // Entry::changes before the read
  bool closing = false;         // the partition may still have been writing its final state

  std::optional<StoredBacklog> stored = {};  // unset if the read failed
  bool scanned = false;
  std::optional<UnixMillis> committed = {};  // of the first due record, if the scan found it

  void run(FileSystem& fs, Tail tail, UnixMillis now) {
    const auto backlog = read_stored_backlog(fs, directory, row, start, tail, {now});
    if (!backlog) return;
    stored = backlog.value();
    const std::optional<Offset> first = stored->figures.first_due;
    if (tail == Tail::skip || !first || stored->first_is_remote) return;
    const auto time = read_commit_time(fs, directory, *first);
    scanned = time.has_value();
    if (scanned) committed = time.value();
    if (committed > now) committed = std::min(stored->segment_written, now);  // by a fast clock
  }
};

std::shared_ptr<storage::OpenPartition> BacklogTracker::find_open(const TopicPartition& id,
                                                                  const Assignment& row) const {
  auto open = partitions_.find_open(id);
  const bool same = open && open->incarnation == row.incarnation &&
                    open->by_move == row.owned_by_move && open->disk == row.owner_disk;
  return same ? open : nullptr;
}

std::optional<PartitionBacklog> BacklogTracker::find(const TopicPartition& id,
                                                     const Assignment& row) const {
  PartitionBacklog found;
  if (!row.used) return found;
  const auto at = entries_.find(id);
  const Entry* entry =
      at != entries_.end() && same_ownership(at->second.row, row) ? &at->second : nullptr;
  if (const auto open = find_open(id, row)) {
    found.figures = figures_of(*open);
    if (at != entries_.end())
      found.per_ks = at->second.rates.per_ks(env_.clock.mono(), counts_of(*open));
  } else if (entry != nullptr && entry->figures) {
    found.figures = *entry->figures;
    found.figures.in_flight = 0;
  } else {
    return std::nullopt;
  }
  found.counted_bytes = found.figures.size_bytes;
  const metastore::ViewPtr view = metastore_.view();
  if (const metastore::TopicRow* topic = view->topics.find(id.topic)) {
    count_bytes(id, topic->topic, found);
    if (entry != nullptr && entry->history) {
      found.growth = entry->history->project(
          env_.clock.mono(), topic->topic,
          {found.counted_bytes, found.figures.backlog, env_.clock.wall_millis()});
    }
  }
  if (found.figures.backlog > found.figures.delayed && entry != nullptr && entry->oldest) {
    const auto since = [now = env_.clock.wall_millis()](UnixMillis then) {
      return static_cast<std::uint64_t>(now.minus(std::min(now, then)));
    };
    const OldestUnacked& oldest = *entry->oldest;
    found.stored_for_ms = since(oldest.committed);
    const auto age_of = [&](const std::optional<Longest>& longest) {
      std::uint64_t age = longest && longest->waited_until ? since(*longest->waited_until) : 0;
      const bool is_other = longest && longest->record && longest->record->offset != oldest.offset;
      const OldestUnacked& record = is_other ? *longest->record : oldest;
      if (!longest || longest->record || !longest->waited_until)
        age = std::max(age, since(std::max(record.committed, record.delayed_until)));
      return age;
    };
    found.oldest_age_ms = age_of(entry->longest_due);
    found.oldest_is_due = oldest.offset <= found.figures.first_unacked;
    if (found.ready() > 0) found.ready_age_ms = age_of(entry->longest_ready);
  }
  return found;
}

// Takes what can be freed off `counted_bytes`, and notes what holds back the rest.
void BacklogTracker::count_bytes(const TopicPartition& id, const Topic& topic,
                                 PartitionBacklog& found) const {
  if (!freeing_ || !topic.freed_after_ms()) return;
  Freeing freeing = freeing_(id, found.figures);
  correct_division(found.figures, freeing.passed_bytes);
  found.counted_bytes =
      std::min(found.counted_bytes, found.figures.frontier_bytes + freeing.kept_bytes);
  found.held = std::move(freeing.held);
}

// REQUIRES: the entry has the current figures of `open`.
void BacklogTracker::sample_growth(const storage::OpenPartition& open, Entry& entry) const {
  const std::uint64_t written = open.log->stats().log.frame_bytes;
  const metastore::ViewPtr view = metastore_.view();
  const metastore::TopicRow* topic = view->topics.find(open.id.topic);
  if (topic == nullptr || (written == 0 && !entry.history)) return;
  PartitionBacklog found{.figures = *entry.figures, .counted_bytes = entry.figures->size_bytes};
  count_bytes(open.id, topic->topic, found);
  const GrowthHistory::Sizes sizes{written, found.counted_bytes};
  if (!entry.history) entry.history = std::make_unique<GrowthHistory>(env_.clock.mono(), sizes);
  entry.history->sample(env_.clock.mono(), sizes);
}

void BacklogTracker::opened(const storage::OpenPartition& partition) {
  Entry& entry = entries_[partition.id];
  entry.opening = partition.delivery;
  entry.rates = {env_.clock.mono(), counts_of(partition)};
  files_changed(partition.id);
}

void BacklogTracker::files_changed(const TopicPartition& id) {
  const auto at = entries_.find(id);
  if (at == entries_.end()) return;
  ++at->second.changes;
  at->second.current = false;
  at->second.retry_at = Nanos(0);
}

// The remembered times belong to the clock as it was.
void BacklogTracker::follow_clock() {
  const Nanos offset = env_.clock.wall() - env_.clock.boot();
  if (std::chrono::abs(offset - std::exchange(clock_offset_, offset)) <= std::chrono::seconds(5))
    return;
  for (auto& [id, entry] : entries_) {
    entry.oldest.reset();
    entry.longest_due = entry.longest_ready = std::nullopt;
    files_changed(id);
  }
}

Task<void> BacklogTracker::refresh() {
  follow_clock();
  follow_assignments();
  follow_log_starts();
  co_await read_closed();
  date_remote_records();
  co_await read_hidden_waits();
  co_await read_open();
  for (auto& [id, entry] : entries_) {
    if (!entry.oldest || !find_open(id, entry.row)) continue;
    co_await read_longest(id, entry, false);
    co_await read_longest(id, entry, true);
  }
  co_await scan_closed();
}

// Leaves one entry for each used partition of this node.
void BacklogTracker::follow_assignments() {
  const metastore::ViewPtr view = metastore_.view();
  const std::string& self = partitions_.data().identity().node_id;
  std::map<TopicPartition, Entry> owned;
  used_.for_each(*view, [&](const auto& topic, PartitionId p, const Assignment& row) {
    if (row.owner_node != self) return;
    const TopicPartition id{topic.topic.name, p};
    auto known = entries_.extract(id);
    Entry& entry = known ? owned.insert(owned.end(), std::move(known))->second : owned[id];
    if (entry.row.used && same_ownership(entry.row, row)) return;
    Entry fresh;
    fresh.row = row;
    fresh.opening = entry.opening;
    fresh.rates = entry.rates;
    entry = std::move(fresh);
  });
  // A partition is opened for the first time before the metadata says that it is used.
  std::erase_if(entries_, [](const auto& item) { return item.second.opening.expired(); });
  for (auto& [id, entry] : entries_) entry.row.used = false;
  entries_.merge(owned);
}

// The records of a tiered partition expire without a change to its files.
void BacklogTracker::follow_log_starts() {
  for (auto& [id, entry] : entries_) {
    const auto remote = partitions_.remote_records(id);
    const std::optional<RemoteRange> range = remote ? remote->range() : std::nullopt;
    const std::optional<Offset> start = range ? std::optional(range->start) : std::nullopt;
    if (std::exchange(entry.start, start) != start) files_changed(id);
  }
}

// Returns nullopt if the partition's files cannot or must not be read now.
std::optional<BacklogTracker::Read> BacklogTracker::prepare_read(const TopicPartition& id,
                                                                 Entry& entry) {
  if (!entry.row.used || find_open(id, entry.row) || env_.clock.mono() < entry.retry_at) {
    return std::nullopt;
  }
  const datadir::Disk* disk = partitions_.data().disk(entry.row.owner_disk);
  if (disk == nullptr || !partitions_.why_unusable(*disk).empty()) {
    entry.figures.reset();
    return std::nullopt;
  }
  // After a failover, the partition may still be open as a follower, with acks yet to be stored.
  const bool closing = !entry.opening.expired() || partitions_.find_replica(id) != nullptr;
  return Read{id,          entry.row,     datadir::partition_path(*disk, id),
              entry.start, entry.changes, closing};
}

Task<void> BacklogTracker::read(std::vector<Read> reads, Tail tail) {
  auto job = [&fs = env_.fs, reads = std::move(reads), tail, now = env_.clock.wall_millis()] {
    std::vector<Read> done = reads;
    for (Read& one : done) one.run(fs, tail, now);
    return done;
  };
  const std::vector<Read> done =
      co_await blocking(env_, "backlog of closed partitions", std::move(job));
  for (const Read& one : done) {
    store(one);
    // Do not repeat a scan that failed, or whose result was not final, in every refresh.
    Entry& entry = entries_.at(one.id);
    const bool unfinished = !entry.current || entry.age_needs_scan();
    if (tail == Tail::scan && unfinished) entry.retry_at = env_.clock.mono() + kRetryDelay;
  }
}

void BacklogTracker::store(const Read& read) {
  Entry& entry = entries_.at(read.id);
  if (entry.changes != read.changes) return;
  if (!read.stored) {
    entry.figures.reset();
    entry.current = false;
    entry.retry_at = env_.clock.mono() + kRetryDelay;
    return;
  }
  const BacklogFigures& figures = read.stored->figures;
  entry.figures = figures;
  entry.complete = read.stored->complete;
  entry.next_due = read.stored->next_due;
  entry.current = !read.closing;
  if (!entry.oldest || entry.oldest->offset != figures.first_due) entry.longest_due.reset();
  entry.longest_ready = entry.longest_due;
  if (!figures.first_due) {
    entry.oldest.reset();
  } else if (!entry.oldest || entry.oldest->offset != figures.first_due ||
             (read.scanned && !entry.oldest->exact)) {
    entry.oldest =
        OldestUnacked{*figures.first_due, read.committed.value_or(read.stored->segment_written),
                      read.scanned, false, read.stored->delayed_until};
  }
  if (entry.oldest) entry.oldest->remote = read.stored->first_is_remote;
}

// Reads the small files of the closed partitions that have changed.
Task<void> BacklogTracker::read_closed() {
  std::vector<Read> batch;
  for (auto& [id, entry] : entries_) {
    if (entry.next_due && *entry.next_due <= env_.clock.wall_millis()) entry.current = false;
    if (entry.current) continue;
    if (auto one = prepare_read(id, entry)) batch.push_back(std::move(*one));
    if (batch.size() < kReadsPerJob) continue;
    std::vector<Read> full = std::exchange(batch, {});
    co_await read(std::move(full), Tail::skip);
  }
  if (!batch.empty()) co_await read(std::move(batch), Tail::skip);
}

// Consumers read only as many records as they need, which may not show what is delayed, or what
// waits behind its key.
Task<void> BacklogTracker::read_hidden_waits() {
  const Deadline end = Deadline::after(env_, std::chrono::milliseconds(200));
  for (const auto& [id, entry] : entries_) {
    std::shared_ptr<delivery::Delivery> consumers;
    bool has_keys = false;
    if (const auto open = find_open(id, entry.row)) {
      consumers = open->delivery;
      has_keys = open->deduplicator != nullptr;
    }
    if (!consumers || consumers->stats().backlog() == 0) continue;
    co_await consumers->read_last_due_times(end);
    const delivery::DeliveryStats stats = consumers->stats();
    if (!has_keys || stats.in_flight + stats.delayed + stats.exhausted == 0) continue;
    // After a failure the figure is too low, and the next refresh tries again.
    (void)co_await consumers->read_keys(stats.frontier.plus(stats.lag),
                                        delivery::KeyReader::observer, end);
  }
}

// Reads the first due record of each open partition, if it has changed.
Task<void> BacklogTracker::read_open() {
  for (auto& [id, entry] : entries_) {
    std::shared_ptr<Partition> log;
    std::string directory;
    if (const auto open = find_open(id, entry.row)) {
      entry.rates.sample(env_.clock.mono(), counts_of(*open));
      entry.figures = figures_of(*open);
      entry.figures->first_due = open->delivery->first_due();
      sample_growth(*open, entry);
      log = open->log;
      directory = open->directory;
    }
    if (!log) continue;
    if (!entry.figures->first_due) {
      entry.oldest.reset();
      entry.longest_due = entry.longest_ready = std::nullopt;
      continue;
    }
    const Offset first = *entry.figures->first_due;
    if (entry.oldest && entry.oldest->exact && entry.oldest->offset == first) continue;
    // Keep the last value if the read fails: a bad disk must not clear an alert.
    std::optional<UnixMillis> committed, due;
    const auto remote = partitions_.remote_records(id);
    if (remote && first < remote->range().value_or(RemoteRange{}).end) {
      committed = uploaded_commit_time(*log, *remote, first);
      if (!committed && !entry.oldest) {
        // The time of a local file is an upper bound until this node knows the segment.
        auto job = [&fs = env_.fs, directory, row = entry.row, start = entry.start] {
          return read_stored_backlog(fs, directory, row, start, Tail::skip);
        };
        const auto stored =
            co_await blocking(env_, "backlog of a tiered partition", std::move(job));
        if (stored) entry.oldest = OldestUnacked{first, stored.value().segment_written, false};
      }
    } else if (const auto record = co_await first_readable(std::move(log), first)) {
      committed = record->commit_time;
      if (!record->attributes.empty()) due = due_time(record->attributes, record->commit_time);
      // After a crash, a delay is known only once its record has been read.
      if (const auto open = find_open(id, entry.row); open && due)
        open->delivery->note_due_time(record->offset, *due);
      // A record can be rescheduled to a time before that in its attributes.
      if (due) due = std::min(*due, env_.clock.wall_millis());
    }
    if (committed)
      entry.oldest = OldestUnacked{first, *committed, true, false, due.value_or(UnixMillis(0))};
  }
}

Task<void> BacklogTracker::read_longest(const TopicPartition& id, Entry& entry, bool only_ready) {
  std::optional<Longest>& known = only_ready ? entry.longest_ready : entry.longest_due;
  delivery::LongestDue found;
  std::shared_ptr<Partition> log;
  if (const auto open = find_open(id, entry.row)) {
    found = open->delivery->longest_due(only_ready);
    log = open->log;
  }
  if (!log) co_return;
  const UnixMillis now = env_.clock.wall_millis();
  Longest longest;
  if (found.since)
    longest.waited_until =
        now.plus((*found.since - env_.clock.mono()) / std::chrono::milliseconds(1));
  const auto remote = partitions_.remote_records(id);
  if (!found.record) {
    // Every such message has waited, or there is none.
  } else if (entry.oldest && entry.oldest->offset == *found.record) {
    longest.record = entry.oldest;
  } else if (known && known->record && known->record->offset == *found.record) {
    longest.record = known->record;
  } else if (remote && *found.record < remote->range().value_or(RemoteRange{}).end) {
    if (const auto committed = uploaded_commit_time(*log, *remote, *found.record))
      longest.record = OldestUnacked{*found.record, *committed};
  } else if (const auto record = co_await first_readable(std::move(log), *found.record)) {
    const UnixMillis due =
        due_time(record->attributes, record->commit_time).value_or(UnixMillis(0));
    longest.record =
        OldestUnacked{*found.record, record->commit_time, true, false, std::min(due, now)};
  }
  known = longest;
}

// Replaces the upper bounds for records that are only in the object store, once this node knows
// their segments.
void BacklogTracker::date_remote_records() {
  for (auto& [id, entry] : entries_) {
    if (!entry.oldest || entry.oldest->exact || !entry.oldest->remote) continue;
    const auto remote = partitions_.remote_records(id);
    const auto committed = remote ? remote->committed_at(entry.oldest->offset) : std::nullopt;
    if (!committed) continue;
    entry.oldest->committed = *committed;
    entry.oldest->exact = true;
  }
}

// Replaces the estimates for closed partitions with figures from their segments.
Task<void> BacklogTracker::scan_closed() {
  const Deadline end = Deadline::after(env_, kScanTimeMax);
  for (auto& [id, entry] : entries_) {
    const bool exact = entry.complete && !entry.age_needs_scan();
    if (!entry.current || exact) continue;
    std::vector<Read> one;
    if (auto prepared = prepare_read(id, entry)) one.push_back(std::move(*prepared));
    if (!one.empty()) co_await read(std::move(one), Tail::scan);
    if (end.passed(env_)) break;
  }
}

}  // namespace narad::backlog
