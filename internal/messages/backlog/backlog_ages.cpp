// The part of BacklogTracker that reads records of open partitions: for their ages, and for the
// delays and keys that no consumer has reached.
#include <algorithm>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "internal/messages/backlog/backlog_tracker.h"
#include "internal/storage/partition_log/stand_in_index.h"

namespace narad::backlog {
namespace {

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
  if (const auto* straggler = log.stand_ins().find(offset)) return straggler->committed();
  return remote.committed_at(offset);
}

}  // namespace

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
    std::optional<Offset> first_due;
    if (const auto open = find_open(id, entry.row)) {
      entry.rates.sample(env_.clock.mono(), counts_of(*open));
      entry.behind_key = open->delivery->behind_keys();
      first_due = open->delivery->first_due();
      sample_growth(*open, figures_of(*open), entry);
      log = open->log;
      directory = open->directory;
    }
    if (!log) continue;
    if (!first_due) {
      entry.oldest.reset();
      entry.longest_due = entry.longest_ready = std::nullopt;
      continue;
    }
    const Offset first = *first_due;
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

}  // namespace narad::backlog
