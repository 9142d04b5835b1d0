#include "internal/storage/deduplication/deduplicator.h"

#include <algorithm>
#include <map>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "pkg/async/timeout.h"
#include "pkg/reasons/reasons.h"

namespace narad::deduplication {
namespace {

constexpr std::size_t kReadRecords = 4096;
constexpr std::size_t kReadBytes = 1U << 20U;
constexpr Nanos kExpiryTick = std::chrono::seconds(1);

}  // namespace

Deduplicator::Deduplicator(Env& env, std::shared_ptr<Partition> log,
                           std::shared_ptr<RemoteRecords> remote,
                           std::shared_ptr<const WindowMarks> marks, IdBudgets budgets)
    : env_(env),
      log_(std::move(log)),
      remote_(std::move(remote)),
      marks_(std::move(marks)),
      seeds_{env.random.next(), env.random.next()},
      memory_(std::move(budgets.all)),
      copy_memory_(std::move(budgets.copies)),
      progress_(env),
      commits_(env),
      tasks_(env) {}

Task<void> Deduplicator::stop() {
  co_await commits_.drain();
  co_await tasks_.stop();
  memory_.set(0);
  copy_memory_.set(0);
}

Task<Result<CommitOutcome>> Deduplicator::commit(CommitBatch batch, WindowRules rules) {
  if (log_->closed()) co_return co_await log_->commit(std::move(batch));  // which says so
  auto filtered = filter_and_commit(std::move(batch), rules);
  co_return co_await commits_.run("deduplicate", std::move(filtered));
}

Digest Deduplicator::digest(std::string_view key, std::string_view attributes,
                            const MessageId& id) const {
  return digest_of(seeds_, rules_.topic_scope ? "" : key, deduplication_id_of(attributes, id));
}

// A longer window takes in older records, and another scope needs other digests.
void Deduplicator::follow(const WindowRules& rules) {
  if (rules.window_ms > rules_.window_ms || rules.topic_scope != rules_.topic_scope) {
    window_ = {};
    unread_ = Offset(0);
  }
  rules_ = rules;
}

Task<Result<CommitOutcome>> Deduplicator::filter_and_commit(CommitBatch batch, WindowRules rules) {
  follow(rules);
  for (;;) {
    if (unread_ && !catching_up_) {
      NARAD_CO_TRY(co_await catch_up(batch.incarnation, batch.assignment_index));
      continue;
    }
    std::vector<Digest> digests;
    digests.reserve(batch.records.size());
    for (const CommitRecord& record : batch.records) {
      const Message& message = *record.message;
      digests.push_back(digest(message.key, message.attributes, message.id));
    }
    const auto is_claimed = [this](const Digest& one) { return claimed_.contains(one); };
    if (!catching_up_ && std::ranges::none_of(digests, is_claimed))
      co_return co_await commit_new(std::move(batch), std::move(digests));
    co_await progress_.wait();
  }
}

Task<Result<CommitOutcome>> Deduplicator::commit_new(CommitBatch batch,
                                                     std::vector<Digest> digests) {
  expire();
  CommitOutcome outcome;
  outcome.places.resize(digests.size());
  std::vector<CommitRecord> records = std::exchange(batch.records, {});
  std::map<Digest, std::size_t> firsts;  // of each new id, its first record
  std::vector<std::size_t> fresh;        // those records, in their order
  std::vector<bool> is_copy;             // of each of them
  for (std::size_t i = 0; i < records.size(); ++i) {
    if (const auto original = window_.find(digests[i])) {
      outcome.places[i] = *original;
    } else if (firsts.emplace(digests[i], i).second) {
      outcome.places[i].id = records[i].message->id;
      fresh.push_back(i);
      is_copy.push_back(is_marked_as_copy(records[i].message->attributes));
      batch.records.push_back(std::move(records[i]));
    }
  }
  if (!fresh.empty()) {
    const auto copies = static_cast<std::size_t>(std::ranges::count(is_copy, true));
    NARAD_CO_TRY(check_room(fresh.size(), copies));
    claimed_copies_ += copies;
    for (const std::size_t i : fresh) claimed_.insert(digests[i]);
    expire();
    const Offset before = log_->hwm();
    const Result<CommitOutcome> committed = co_await log_->commit(std::move(batch));
    for (const std::size_t i : fresh) claimed_.erase(digests[i]);
    claimed_copies_ -= copies;
    progress_.notify_all();
    if (!committed) {
      if (committed.error().code() == Errc::unknown_outcome)
        unread_ = std::min(unread_.value_or(before), before);
      expire();
      co_return committed.error();
    }
    outcome.first = committed.value().first;
    outcome.appended = committed.value().appended;
    // The log leaves out the first records of a batch if it has them from the same origin.
    const std::size_t known = committed.value().known;
    for (std::size_t n = 0; n < fresh.size(); ++n) {
      Placement& place = outcome.places[fresh[n]];
      place.duplicate = n < known;
      if (place.duplicate) continue;
      place.offset = outcome.first.plus(n - known);
      window_.add(digests[fresh[n]], place.offset, place.id, env_.clock.mono(), is_copy[n]);
    }
    expire();
  }
  for (std::size_t i = 0; i < digests.size(); ++i) {
    const auto first = firsts.find(digests[i]);
    if (first == firsts.end() || first->second == i) continue;
    outcome.places[i] = outcome.places[first->second];
    outcome.places[i].duplicate = true;
  }
  outcome.known = static_cast<std::uint32_t>(digests.size()) - outcome.appended;
  duplicates_ += outcome.known;
  co_return outcome;
}

Result<void> Deduplicator::check_room(std::size_t ids, std::size_t copies) const {
  if (copies * IdWindow::kBytesPerId > copy_memory_.left()) {
    return Error(
               Errc::unavailable,
               cat("copies to children would exceed half of the deduplication ids at the owner of ",
                   to_string(log_->name()),
                   ", and wait until some expire: shorten the children's "
                   "deduplication_window_ms, or raise storage.ordering_memory_bytes"))
        .with_reason(reasons::kDeduplicationFull);
  }
  const bool partition_full = window_.size() + claimed_.size() + ids > kWindowIdsMax;
  if (!partition_full && ids * IdWindow::kBytesPerId <= memory_.left()) return ok();
  const std::string name = to_string(log_->name());
  return Error(Errc::unavailable,
               partition_full
                   ? cat("partition ", name, " remembers at most ", kWindowIdsMax,
                         " deduplication ids: send less, or shorten deduplication_window_ms")
                   : cat("the owner of partition ", name,
                         " has no memory for more deduplication ids: send less, shorten "
                         "deduplication_window_ms, or raise storage.ordering_memory_bytes"))
      .with_reason(reasons::kDeduplicationFull);
}

// ---- reading the log ---------------------------------------------------------------------------

// Retention counts from the write. A repeat must not be dropped for an original that it deletes.
UnixMillis Deduplicator::window_start(Offset offset, UnixMillis written) const {
  const UnixMillis committed = marks_->committed_at(offset, written);
  if (rules_.kept_ms == 0) return committed;
  return written.plus(std::min(committed.minus(written), rules_.kept_ms - rules_.window_ms));
}

Task<Result<void>> Deduplicator::catch_up(Incarnation incarnation, RaftIndex assignment_index) {
  const Offset from = std::exchange(unread_, std::nullopt).value_or(Offset(0));
  catching_up_ = true;
  // An empty batch returns once all that was written before it is committed. Until then, the log
  // may have records above its high watermark, which reads do not show.
  CommitBatch nothing;
  nothing.incarnation = incarnation;
  nothing.assignment_index = assignment_index;
  const Result<CommitOutcome> flushed = co_await log_->commit(std::move(nothing));
  Result<void> read = flushed ? ok() : Result<void>(flushed.error());
  if (read) read = co_await read_from(from);
  if (!read) unread_ = std::min(unread_.value_or(from), from);
  catching_up_ = false;
  progress_.notify_all();
  expire();
  co_return read;
}

// Tiering keeps the window's segments on the nodes, so an outage of the store stops no commit. Only
// a log that continues after its objects, or whose window has grown, has a part of it in the store.
Task<Offset> Deduplicator::oldest_to_read() {
  const Offset local = log_->first_local_segment().base;
  if (!remote_ || log_->first_segment().base >= local) co_return local;
  const Offset last_remote(local.value() - 1);
  const Deadline deadline = Deadline::after(env_, kStoreWaitMax);
  for (;; co_await remote_->wait_for_store()) {
    if (const std::optional<UnixMillis> committed = remote_->committed_at(last_remote))
      co_return window_start(last_remote, *committed).plus(rules_.window_ms) >
              env_.clock.wall_millis()
          ? log_->first_segment().base
          : local;
    // This loads the objects' names. A log continues after its objects only once they are known.
    const Result<void> loaded = remote_->try_prefetch(last_remote);
    if (loaded || loaded.error().code() != Errc::busy || deadline.passed(env_)) co_return local;
  }
}

// The window is the end of the log. A record that is dated in the future only lowers the result.
Task<Result<Offset>> Deduplicator::first_in_window(Offset from) {
  const Offset oldest = co_await oldest_to_read();
  Offset high = log_->hwm();
  const Offset limit(high.value() - std::min(high.value(), kWindowIdsMax));
  Offset low = std::min(high, std::max({from, oldest, limit, marks_->forgotten_below}));
  for (Offset probe(high.value() - 1); low < high; probe = low.plus(high.minus(low) / 2)) {
    const Result<ReadBatch> read = co_await log_->read(probe, 1, 0);
    if (!read && read.error().code() != Errc::gone) co_return read.error();
    const auto has_expired = [&](const StoredRecord& record) {
      return window_start(record.offset, record.commit_time).plus(rules_.window_ms) <=
             env_.clock.wall_millis();
    };
    if (!read || std::ranges::any_of(read.value().records, has_expired)) {
      low = probe.next();
    } else {
      high = probe;
    }
  }
  co_return low;
}

Task<Result<void>> Deduplicator::read_from(Offset from) {
  NARAD_CO_TRY(Offset next, co_await first_in_window(from));
  for (const Offset end = log_->hwm(); next < end;) {
    Result<ReadBatch> read = co_await log_->read(next, kReadRecords, kReadBytes);
    if (!read && read.error().code() == Errc::gone && log_->oldest() > next) {
      next = log_->oldest();
      continue;
    }
    if (!read) co_return read.error();
    const UnixMillis wall = env_.clock.wall_millis();
    const Nanos now = env_.clock.mono();
    for (StoredRecord& record : read.value().records) {
      record.commit_time = window_start(record.offset, record.commit_time);
      const Nanos age = age_of(record, wall, rules_.window_ms);
      if (age >= length()) continue;
      window_.add(digest(record.key, record.attributes, record.id), record.offset, record.id,
                  now - age, is_marked_as_copy(record.attributes));
    }
    next = read.value().next;
  }
  co_return ok();
}

// ---- expiry ------------------------------------------------------------------------------------

void Deduplicator::expire() {
  window_.forget_below(marks_->forgotten_below);
  window_.expire(env_.clock.mono() - length());
  copy_memory_.set((window_.copies() + claimed_copies_) * IdWindow::kBytesPerId);
  memory_.set((window_.size() + claimed_.size()) * IdWindow::kBytesPerId);
  if (window_.size() > 0 && !std::exchange(expiring_, true))
    tasks_.spawn("deduplicate: expire", expire_later());
}

// Returns the memory of a partition that gets no more messages.
Task<void> Deduplicator::expire_later() {
  while (const std::optional<Nanos> oldest = window_.oldest()) {
    const Nanos left = *oldest + length() - env_.clock.mono();
    co_await sleep_for(env_, std::clamp<Nanos>(left, kExpiryTick, 10 * kExpiryTick));
    expire();
  }
  expiring_ = false;
}

}  // namespace narad::deduplication
