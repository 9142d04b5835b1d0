#include "internal/messages/backlog/backlog_tracker.h"

#include <algorithm>
#include <utility>

#include "internal/storage/partition_log/stand_in_index.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/async/timeout.h"

namespace narad::backlog {
namespace {

constexpr std::size_t kReadsPerJob = 64;
constexpr Nanos kScanTimeMax = std::chrono::seconds(1);
constexpr Nanos kRetryDelay = std::chrono::seconds(10);
constexpr Nanos kOpenRetryDelay = std::chrono::seconds(2);
constexpr std::size_t kOpenedAtOnce = 8;
constexpr Nanos kRefreshPauseMin = std::chrono::milliseconds(100);

bool same_ownership(const Assignment& a, const Assignment& b) {
  return a.incarnation == b.incarnation && a.owned_by_move == b.owned_by_move &&
         a.owner_disk == b.owner_disk && a.log == b.log;
}

// Returns the lowest offset that holds an unsettled message or its stand-in.
Offset first_place_in(const storage::OpenPartition& partition) {
  const delivery::Delivery& consumers = *partition.delivery;
  const Offset first_segment = partition.log->first_segment().base;
  if (!partition.log->knows_stragglers()) return first_segment;
  const Offset original = consumers.next_unsettled(first_segment);
  const auto is_settled = [&](Offset offset) { return consumers.next_unsettled(offset) != offset; };
  return std::min(original, partition.log->stand_ins().first_needed(is_settled).value_or(original));
}

}  // namespace

BacklogFigures BacklogTracker::figures_of(const storage::OpenPartition& partition) {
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
  figures.first_unacked = std::max(consumers.frontier, partition.log->oldest());
  divide_size(figures, *partition.log->view(), first_place_in(partition), partition.log->hwm());
  return figures;
}

FlowRates::Counts BacklogTracker::counts_of(const storage::OpenPartition& partition) {
  const delivery::DeliveryStats consumers = partition.delivery->stats();
  return {partition.log->stats().log.records, consumers.settled_total(), consumers.failed_total,
          consumers.dead_lettered_total};
}

// One read of a closed partition's files.
struct BacklogTracker::Read {
  TopicPartition id;
  Assignment row;
  std::string directory;
  std::optional<Offset> start;  // Entry::start
  std::uint64_t changes = 0;    // Entry::changes before the read
  Counting how;

  std::optional<StoredBacklog> stored = {};  // unset if the read failed
  bool scanned = false;
  std::optional<UnixMillis> committed = {};  // of the first due record, if the scan found it

  void run(FileSystem& fs, Tail tail, UnixMillis now) {
    how.now = now;
    const auto backlog = read_stored_backlog(fs, directory, row, start, tail, how);
    if (!backlog) return;
    stored = backlog.value();
    const std::optional<Offset> first = stored->figures.first_due;
    if (tail == Tail::skip || !first || stored->first_is_remote) return;
    const auto times = read_record_times(fs, directory, *first);
    scanned = times.has_value();
    if (!scanned || !times.value()) return;
    committed = times.value()->committed;
    // A record can be rescheduled to a time before that in its attributes.
    if (stored->delayed_until == UnixMillis(0))
      stored->delayed_until = std::min(times.value()->due, now);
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

const BacklogTracker::Entry* BacklogTracker::entry_of(const TopicPartition& id,
                                                      const Assignment& row) const {
  const auto at = entries_.find(id);
  return at != entries_.end() && same_ownership(at->second.row, row) ? &at->second : nullptr;
}

// The ages of inherited records, and their last delays, are known only after a refresh. A tracker
// that is never refreshed does without them.
bool BacklogTracker::is_counted(const storage::OpenPartition& open, const Assignment& row) const {
  if (!open.knows_counts() || storage::is_being_rebuilt(row, open.log->view()->hwm)) return false;
  const Entry* entry = entry_of(open.id, row);
  return !followed_ || (entry != nullptr && entry->counted) || !open.has_inherited_backlog();
}

std::optional<std::vector<SeenConsumer>> BacklogTracker::holders(const TopicPartition& id,
                                                                 const Assignment& row) const {
  if (const auto open = find_open(id, row)) {
    return open->knows_counts() ? std::optional(open->delivery->holders()) : std::nullopt;
  }
  const Entry* entry = entry_of(id, row);
  if (row.used && (entry == nullptr || !entry->figures)) return std::nullopt;
  return std::vector<SeenConsumer>();
}

std::optional<PartitionBacklog> BacklogTracker::find(const TopicPartition& id,
                                                     const Assignment& row) const {
  PartitionBacklog found;
  if (!row.used) return storage::is_being_rebuilt(row) ? std::nullopt : std::optional(found);
  const Entry* entry = entry_of(id, row);
  if (const auto open = find_open(id, row)) {
    if (!is_counted(*open, row)) return std::nullopt;
    found.figures = figures_of(*open);
    found.figures.behind_key = open->delivery->behind_keys();
    if (const auto at = entries_.find(id); at != entries_.end())
      found.per_ks = at->second.rates.per_ks(env_.clock.mono(), counts_of(*open));
  } else if (entry != nullptr && entry->figures) {
    found.figures = *entry->figures;
    if (found.figures.delayed + found.figures.exhausted > 0)
      found.figures.behind_key = std::min(entry->behind_key, found.ready());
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

void BacklogTracker::sample_growth(const storage::OpenPartition& open,
                                   const BacklogFigures& figures, Entry& entry) const {
  const std::uint64_t written = open.log->stats().log.frame_bytes;
  const metastore::ViewPtr view = metastore_.view();
  const metastore::TopicRow* topic = view->topics.find(open.id.topic);
  if (topic == nullptr || (written == 0 && !entry.history)) return;
  PartitionBacklog found{.figures = figures, .counted_bytes = figures.size_bytes};
  count_bytes(open.id, topic->topic, found);
  const GrowthHistory::Sizes sizes{written, found.counted_bytes};
  if (!entry.history) entry.history = std::make_unique<GrowthHistory>(env_.clock.mono(), sizes);
  entry.history->sample(env_.clock.mono(), sizes);
}

void BacklogTracker::opened(const storage::OpenPartition& partition) {
  Entry& entry = entries_[partition.id];
  entry.opening = partition.delivery;
  entry.rates = {env_.clock.mono(), counts_of(partition)};
  entry.figures.reset();
  files_changed(partition.id);
}

// The last figures stand until the files have been read, so that closing leaves no gap.
void BacklogTracker::closed(const storage::OpenPartition& partition) {
  const auto at = entries_.find(partition.id);
  if (at == entries_.end()) return;
  Entry& entry = at->second;
  entry.opening.reset();
  files_changed(partition.id);
  const bool is_same = entry.row.incarnation == partition.incarnation &&
                       entry.row.owned_by_move == partition.by_move;
  if (!is_same || !entry.counted || partition.log->hwm() < partition.end_at_open) return;
  if (const BacklogFigures last = figures_of(partition); last.in_flight == 0) entry.figures = last;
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
  co_await scan_closed();
  co_await open_uncounted();
  date_remote_records();
  co_await count_open();
  const auto uncounted = static_cast<std::size_t>(std::ranges::count_if(
      entries_, [](const auto& item) { return item.second.row.used && !item.second.counted; }));
  // Partitions that stay uncounted, as without a quorum, must not keep the node busy.
  pause_ = std::exchange(uncounted_, uncounted) == uncounted ? 2 * pause_ : kRefreshPauseMin;
}

Task<void> BacklogTracker::await_refresh(Event& metadata_changed, Nanos interval) {
  pause_ = std::min(pause_, interval);
  const Deadline due = Deadline::after(env_, uncounted_ > 0 ? pause_ : interval);
  // A refresh visits every partition, so a node with many pauses for longer.
  const auto per_partition = std::chrono::microseconds(50);
  co_await sleep_for(env_,
                     std::min<Nanos>(kRefreshPauseMin + per_partition * entries_.size(), interval));
  (void)co_await metadata_changed.wait_until(
      due, [this] { return metastore_.view()->versions.assignments != followed_; });
}

// Leaves one entry for each used partition of this node.
void BacklogTracker::follow_assignments() {
  const metastore::ViewPtr view = metastore_.view();
  const std::string& self = partitions_.data().identity().node_id;
  followed_ = view->versions.assignments;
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
  // It is closing, or still open as a follower, and has yet to store its last acks.
  if (!entry.opening.expired() || partitions_.find_replica(id) != nullptr) return std::nullopt;
  const metastore::ViewPtr view = metastore_.view();
  const metastore::TopicRow* topic = view->topics.find(id.topic);
  if (topic == nullptr) return std::nullopt;
  const Counting how{.setback = partitions_.clock_setback(),
                     .max_deliveries = topic->topic.max_deliveries,
                     .ordered = topic->topic.ordering.ordered,
                     .leaves_stragglers = topic->topic.freed_after_ms().has_value()};
  return Read{id, entry.row, datadir::partition_path(*disk, id), entry.start, entry.changes, how};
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
  BacklogFigures figures = read.stored->figures;
  // What the open partition knew about its stragglers holds until another message is due first.
  const bool knows_stragglers =
      entry.was_open && entry.figures && entry.figures->backlog == figures.backlog &&
      (!figures.first_due || (entry.oldest && entry.oldest->offset == figures.first_due));
  if (read.stored->has_stragglers && knows_stragglers) {
    figures.first_place = entry.figures->first_place;
    figures.later_places = entry.figures->later_places;
    figures.frontier_bytes = entry.figures->frontier_bytes;
    figures.finished_bytes = entry.figures->finished_bytes;
    figures.divided = entry.figures->divided;
    figures.later_bytes = entry.figures->later_bytes;
  }
  entry.complete = read.stored->complete;
  entry.next_due = read.stored->next_due;
  entry.current = true;
  entry.needs_opening = read.stored->has_leases ||
                        (read.stored->is_approximate && !entry.was_open) ||
                        (read.stored->has_stragglers && !knows_stragglers);
  if (entry.needs_opening) {
    entry.counted = false;
    entry.figures.reset();
  } else if (entry.complete) {  // otherwise the scan of its tail follows
    entry.counted = true;
    entry.figures = figures;
  }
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

// An open partition is opened once more, which gives it its topic's settings.
bool BacklogTracker::must_open(const TopicPartition& id, const Entry& entry) const {
  if (!entry.row.used || entry.counted || env_.clock.mono() < entry.retry_at) return false;
  return entry.needs_opening || partitions_.find_replica(id) != nullptr;
}

Task<void> BacklogTracker::open_uncounted() {
  std::vector<TopicPartition> ids;
  for (const auto& [id, entry] : entries_) {
    if (must_open(id, entry)) ids.push_back(id);
  }
  if (ids.empty()) co_return;
  const Deadline end = Deadline::after(env_, kScanTimeMax);
  ConcurrentTasks openers(env_);
  for (std::size_t i = 0; i < kOpenedAtOnce; ++i) openers.add(open_each(ids, end));
  co_await openers.run();
}

Task<bool> BacklogTracker::open_each(std::vector<TopicPartition>& ids, Deadline end) {
  while (!ids.empty() && !end.passed(env_) && may_open_()) {
    const TopicPartition id = std::move(ids.back());
    ids.pop_back();
    Entry& entry = entries_.at(id);
    if (!co_await open_(id, entry.row.incarnation))
      entry.retry_at = env_.clock.mono() + kOpenRetryDelay;
  }
  co_return true;
}

Task<void> BacklogTracker::count_open() {
  // What is read about a partition that is still collecting may be outdated at once.
  std::vector<Entry*> collected;
  for (auto& [id, entry] : entries_) {
    if (entry.counted && entry.was_open) continue;
    if (const auto open = find_open(id, entry.row); !open || !open->knows_counts()) continue;
    // Whoever has opened the partition may not have given it its topic's settings.
    if (open_) (void)co_await open_(id, entry.row.incarnation);
    collected.push_back(&entry);
  }
  co_await read_hidden_waits();
  co_await read_open();
  for (auto& [id, entry] : entries_) {
    if (!entry.oldest || !find_open(id, entry.row)) continue;
    co_await read_longest(id, entry, false);
    co_await read_longest(id, entry, true);
  }
  for (Entry* entry : collected) {
    entry->counted = entry->was_open = true;
    entry->needs_opening = false;
  }
}

// Replaces the estimates for closed partitions with figures from their segments.
Task<void> BacklogTracker::scan_closed() {
  const Deadline end = Deadline::after(env_, kScanTimeMax);
  for (auto& [id, entry] : entries_) {
    const bool exact = entry.complete && !entry.age_needs_scan();
    if (!entry.current || entry.needs_opening || exact) continue;
    std::vector<Read> one;
    if (auto prepared = prepare_read(id, entry)) one.push_back(std::move(*prepared));
    if (!one.empty()) co_await read(std::move(one), Tail::scan);
    if (end.passed(env_)) break;
  }
}

}  // namespace narad::backlog
