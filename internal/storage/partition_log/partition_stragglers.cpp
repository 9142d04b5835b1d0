// The members of Partition that write stand-ins, keep their index, and read stragglers through it.
// See docs/internals/freeing.md.
#include <algorithm>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "internal/storage/partition_log/errors.h"
#include "internal/storage/partition_log/partition.h"
#include "internal/storage/partition_log/stand_in_chain.h"
#include "internal/storage/partition_log/stand_in_index.h"
#include "pkg/base/doubling.h"
#include "pkg/base/text.h"
#include "pkg/seglog/retention.h"

namespace narad {
namespace {

constexpr Nanos kIndexRetryMin = std::chrono::milliseconds(200);
constexpr Nanos kIndexRetryMax = std::chrono::seconds(5);
// Nothing announces that the object store's metadata has changed.
constexpr Nanos kIndexPoll = std::chrono::milliseconds(100);
// Stragglers may be scattered, and each of these reads may need the disk.
constexpr int kPlacesOfReadMax = 64;
// A verification counts for this long, or for that many times as long as its reads took.
constexpr Nanos kVerifiedForMin = std::chrono::seconds(10);
constexpr int kVerifiedForFactor = 20;
constexpr std::size_t kVerifiedBytesOfRead = 4u << 20;

bool may_have_freed_stragglers(const RemoteRange& remote) { return remote.start > Offset(0); }

}  // namespace

// It counts against the budget of the record caches, which give way to it.
struct Partition::Stragglers final : CacheBudget::Client {
  explicit Stragglers(std::shared_ptr<CacheBudget> b) : budget(std::move(b)) {}
  Stragglers(const Stragglers&) = delete;
  ~Stragglers() override {
    if (budget) budget->leave(*this);
  }
  bool evict() override { return false; }
  void count_memory() {
    const std::size_t bytes = index.memory_bytes();
    if (!budget || bytes == charged) return;
    budget->release(*this, std::exchange(charged, bytes));
    budget->charge(*this, bytes);
  }

  StandInIndex index;
  std::deque<seglog::StandInFrame> uncommitted;
  bool is_read = false;     // the chain from before the opening
  Offset inherited_end{0};  // of that chain
  bool may_lack_some = false;
  std::optional<Offset> damage;
  bool is_broken = false;  // the next frame must not rely on it
  bool is_reading = false;
  std::optional<Error> failure;  // of the last attempt
  struct Verified {
    Offset below{0};
    Nanos took{0}, expires{0};
  } verified;
  const std::shared_ptr<CacheBudget> budget;
  std::size_t charged = 0;
};

// ---- the log's bounds --------------------------------------------------------------------------

bool Partition::has_unread_stand_ins(FirstSegment first) const {
  if (stragglers_) return !stragglers_->is_read;
  return view_->stand_ins_end > first.base ||
         (view_->last_stand_ins && view_->last_stand_ins->offset >= first.base);
}

bool Partition::knows_stragglers_in(const std::optional<RemoteRange>& remote) const {
  if (remote && may_have_freed_stragglers(*remote) &&
      (view_->hwm < remote->end || remote->may_be_longer ||
       options_.remote->may_append() != Appending::allowed))
    return false;
  // An earlier owner may have committed a stand-in that this one does not know to be committed.
  return !has_unread_stand_ins(first_segment_in(remote)) &&
         (!stragglers_ || hwm() >= stragglers_->inherited_end);
}

Offset Partition::freed_below() const {
  return std::min(std::max(view_->settled_below, noted_freed_), first_segment().base);
}

bool Partition::has_outlived_stragglers(FirstSegment first) const {
  return view_->stand_ins_end > Offset(0) &&
         first.base > std::max(view_->settled_below, noted_freed_);
}

LogExtent Partition::extent() const {
  const std::optional<RemoteRange> remote = remote_range();
  LogExtent extent{.first = first_segment_in(remote)};
  if (knows_stragglers_in(remote)) {
    extent.oldest = extent.first.base;
    if (stragglers_ && !stragglers_->index.newest().empty())
      extent.oldest = std::min(extent.oldest, stragglers_->index.newest().begin()->first);
    // A message whose stand-in is missing must be reported, and only a read does that.
    if (may_lack_stand_ins()) extent.oldest = Offset(0);
  }
  extent.local = extent.first.base < view_->oldest() ? view_->oldest() : extent.oldest;
  if (!has_outlived_stragglers(extent.first))
    extent.settled_below = std::min(std::max(view_->settled_below, noted_freed_), extent.oldest);
  return extent;
}

void Partition::note_freed(Offset end) {
  if (end <= noted_freed_) return;
  noted_freed_ = end;
  committed_.notify_all();
}

// ---- the index ---------------------------------------------------------------------------------

bool Partition::may_lack_stand_ins() const { return stragglers_ && stragglers_->may_lack_some; }

const StandInIndex& Partition::stand_ins() {
  static const StandInIndex kNone;
  if (!stragglers_) return kNone;
  follow_stand_ins();
  return stragglers_->index;
}

void Partition::follow_stand_ins() {
  Stragglers& me = *stragglers_;
  for (; !me.uncommitted.empty() && me.uncommitted.front().end() <= hwm();
       me.uncommitted.pop_front())
    me.index.add(me.uncommitted.front());
  me.index.remove_below(first_segment().base);
  me.count_memory();
}

void Partition::note_written(const std::vector<seglog::StandInFrame>& frames) {
  std::ranges::copy(frames, std::back_inserter(stragglers_->uncommitted));
  stragglers_->is_broken = false;
}

void Partition::find_stragglers() {
  if (closing_ || !has_unread_stand_ins(first_segment())) return;
  if (!stragglers_) stragglers_ = std::make_shared<Stragglers>(options_.cache);
  if (!std::exchange(stragglers_->is_reading, true))
    tasks_.spawn("partition: find stragglers", index_stand_ins());
}

Task<void> Partition::index_stand_ins() {
  const std::shared_ptr<Stragglers> me = stragglers_;
  for (Doubling<Nanos> pause{.first = kIndexRetryMin, .max = kIndexRetryMax};
       !closing_ && me == stragglers_;) {
    Result<StandInChain> read = co_await read_stand_in_chain(env_, *this, options_.remote.get());
    if (!read) {
      me->failure = as_unavailable(read.error());
      co_await sleep_for(env_, pause.next());
      continue;
    }
    // No other copy of the lost messages may count as finished. If this fails, the next freeing
    // records the same.
    if (read.value().may_lack_some && !closing_)
      (void)co_await with_log("partition.doubt", &seglog::SegmentedLog::doubt_freed);
    if (closing_ || me != stragglers_) break;
    StandInChain& chain = read.value();
    if (!chain.frames.empty()) me->inherited_end = chain.frames.back().end();
    std::ranges::move(chain.frames, std::back_inserter(me->uncommitted));
    me->is_broken = chain.is_broken;
    me->is_read = true;
    me->failure.reset();
    me->may_lack_some = chain.may_lack_some;
    me->damage = chain.damage;
    follow_stand_ins();
    committed_.notify_all();
    break;
  }
}

Task<Result<void>> Partition::await_stragglers(Deadline deadline) {
  for (find_stragglers(); !knows_stragglers(); find_stragglers()) {
    if (closing_) co_return closed_error();
    if (deadline.passed(env_)) {
      const Error why(Errc::unavailable, "the owner has not read or confirmed their copies yet");
      co_return (stragglers_ ? stragglers_->failure.value_or(why) : why)
          .with_context(cat("the older messages of partition ", to_string(name())));
    }
    if (options_.remote && options_.remote->may_append() == Appending::undecided)
      co_await options_.remote->decide_appending();
    if (!knows_stragglers())
      (void)co_await committed_.wait_for(std::min(kIndexPoll, deadline.left(env_)));
  }
  co_return ok();
}

std::vector<LostRecords> Partition::absent_from(Offset from) {
  std::vector<LostRecords> absent;
  const StandInIndex& index = stand_ins();
  const FirstSegment first = first_segment();
  if (from == Offset(0) && !may_lack_stand_ins() && !has_outlived_stragglers(first)) {
    for (const seglog::LostRange& gap : index.gaps_below(first.base))
      absent.push_back({gap.from, gap.to});
  }
  for (const seglog::LostRange& own : index.own_offsets(from)) absent.push_back({own.from, own.to});
  return absent;
}

void Partition::expire_stragglers(Offset end) {
  if (stragglers_) stragglers_->index.forget_messages_below(std::min(end, first_segment().base));
}

std::optional<UnixMillis> Partition::straggler_committed(Offset offset) const {
  const StandInIndex::Entry* entry = stragglers_->index.find(offset);
  return entry != nullptr ? std::optional(entry->committed()) : std::nullopt;
}

// ---- verifying ---------------------------------------------------------------------------------

// It does not wait for knows_stragglers(), because that commit may need the caller's follower.
Task<Result<bool>> Partition::verify_stand_ins(Deadline deadline) {
  if (view_->stand_ins_end == Offset(0)) co_return !may_lack_stand_ins();
  find_stragglers();
  const auto can_read = [this] {
    return closing_ || (!has_unread_stand_ins(first_segment()) &&
                        hwm() >= std::min(view_->stand_ins_end, view_->hwm));
  };
  (void)co_await committed_.wait_until(deadline, can_read);
  auto list = [&fs = env_.fs, path = directory()] { return seglog::unreadable_marks(fs, path); };
  const auto marks = co_await blocking(env_, "stand-ins: list marks", std::move(list));
  if (closing_) co_return closed_error();
  if (!marks) co_return as_unavailable(marks.error());
  if (has_unread_stand_ins(first_segment()))
    co_return Error(Errc::unavailable, "the owner has not found its unsettled messages yet");
  if (may_lack_stand_ins() || hwm() < view_->stand_ins_end || !marks.value().empty() ||
      !unmarked_.empty())
    co_return false;
  co_return co_await reread_stand_ins(deadline);
}

Task<Result<bool>> Partition::reread_stand_ins(Deadline deadline) {
  const std::shared_ptr<Stragglers> me = stragglers_;
  if (!me) co_return true;
  Stragglers::Verified& verified = me->verified;
  if (env_.clock.mono() > verified.expires) verified = {};
  const Offset needed_end = view_->stand_ins_end;
  const std::vector<seglog::LostRange> ranges = stand_ins().own_offsets(verified.below);
  for (const seglog::LostRange& own : ranges) {
    const Offset end = std::min(own.to, needed_end);
    for (Offset at = std::max(own.from, verified.below); at < end;) {
      if (closing_) co_return closed_error();
      const Nanos began = env_.clock.mono();
      const auto read = co_await read_disk(at, {end.minus(at), kVerifiedBytesOfRead, true});
      if (!read) co_return as_unavailable(read.error());
      const std::vector<LostRecords>& lost = read.value().lost;
      if (!lost.empty() && lost.front().from < end) co_return false;
      at = std::min(read.value().next, end);
      const Nanos now = env_.clock.mono(), took = verified.took + now - began;
      verified = {at, took, now + std::max(kVerifiedForMin, kVerifiedForFactor * took)};
      if (at < needed_end && deadline.passed(env_))
        co_return Error(Errc::unavailable, "the owner is still verifying its unsettled messages");
    }
  }
  co_return true;
}

// ---- reading -----------------------------------------------------------------------------------

std::optional<Offset> Partition::place_to_read(Offset offset) const {
  const Offset base = first_segment().base;
  if (offset >= base) return offset;
  const StandInIndex::Entry* entry = stragglers_ ? stragglers_->index.find(offset) : nullptr;
  return entry != nullptr && entry->own >= base ? std::optional(entry->own) : std::nullopt;
}

// Freed offsets have no file for a mark, so that of the damage keeps the log from being freed.
Task<void> Partition::pass_freed(ReadBatch& batch, Offset to) {
  (may_lack_stand_ins() ? batch.lost : batch.absent).push_back({batch.next, to});
  batch.next = to;
  if (stragglers_ && stragglers_->damage) co_await mark_unreadable(*stragglers_->damage);
}

Task<Result<ReadBatch>> Partition::read_stragglers(Offset from, ReadLimits limits) {
  if (stand_ins().find(from) == nullptr) {
    NARAD_CO_TRY(co_await await_stragglers(Deadline::after(env_, kStoreWaitMax)));
  }
  ReadBatch batch;
  batch.next = from;
  std::size_t bytes = 0;
  const auto has_room_for = [&](const StandInIndex::Entry& entry) {
    return batch.records.empty() ||
           (batch.records.size() < limits.records_max && bytes + entry.bytes <= limits.bytes_max);
  };
  for (int places = 0; places < kPlacesOfReadMax || batch.next == from; ++places) {
    const bool is_first = batch.next == from;
    const StandInIndex::Entry* next = stand_ins().at_or_after(batch.next);
    if (batch.next < oldest()) co_return expired(from);
    const Offset base = first_segment().base;
    if (batch.next >= base) {
      if (!is_first) break;
      co_return co_await read_place(from, limits);  // the log has found earlier objects
    }
    if (next == nullptr || next->first > batch.next) {
      if (!knows_stragglers()) {
        if (!is_first) break;
        NARAD_CO_TRY(co_await await_stragglers(Deadline::after(env_, kStoreWaitMax)));
        continue;
      }
      co_await pass_freed(batch, next == nullptr ? base : std::min(base, next->first));
      continue;
    }
    const Offset own = next->own;
    if (!has_room_for(*next) || (!is_first && !try_prefetch(own))) break;
    const ReadLimits rest{limits.records_max - std::min(limits.records_max, batch.records.size()),
                          limits.bytes_max - std::min(limits.bytes_max, bytes), true};
    Result<ReadBatch> read = co_await read_place(own, rest);
    if (!read && own < first_segment().base) continue;
    if (!read && is_first) co_return read.error();
    if (!read) break;
    std::vector<StoredRecord>& stored = read.value().records;
    if (stored.empty() || stored.front().offset != own) {
      batch.lost.push_back({batch.next, batch.next.next()});
      batch.next = batch.next.next();
      continue;
    }
    // Stand-ins that were written together are in the order of their messages.
    for (StoredRecord& record : stored) {
      const StandInIndex::Entry* entry = stand_ins().at_or_after(batch.next);
      if (entry == nullptr || entry->own != record.offset || entry->first >= base ||
          !has_room_for(*entry))
        break;
      if (entry->first > batch.next) {
        if (may_lack_stand_ins() || !knows_stragglers()) break;
        batch.absent.push_back({batch.next, entry->first});
      }
      record.offset = entry->first;
      if (!limits.as_stored)
        record.commit_time = first_commit_time(record.attributes, record.commit_time);
      bytes += record.bytes();
      batch.next = record.offset.next();
      batch.records.push_back(std::move(record));
    }
  }
  co_return batch;
}

// ---- writing -----------------------------------------------------------------------------------

Task<Result<Partition::StandIns>> Partition::commit_stand_ins(std::vector<Offset> messages,
                                                              std::size_t bytes_max) {
  CommitBatch batch{.incarnation = incarnation(), .records = {}};
  seglog::StandInTable table;
  StandIns copied;
  // A segment that is larger than the others would need more room when it is copied again.
  bytes_max = std::min<std::uint64_t>(bytes_max, options_.segment_bytes_max);
  for (auto next = messages.begin(); next != messages.end() && copied.bytes < bytes_max;) {
    std::size_t run = 1;
    while (next + static_cast<std::ptrdiff_t>(run) != messages.end() &&
           next[static_cast<std::ptrdiff_t>(run)] == next->plus(run))
      ++run;
    // Stragglers follow each other in a read, whatever lies between their offsets.
    if (*next < first_segment().base) run = static_cast<std::size_t>(messages.end() - next);
    const ReadLimits limits{run, bytes_max - copied.bytes, true};
    NARAD_CO_TRY(ReadBatch read, co_await read_any(*next, limits));
    for (StoredRecord& record : read.records) {
      if (!std::binary_search(next, messages.end(), record.offset)) continue;
      // A corrected time must not be lost with the segment whose file shows it.
      UnixMillis committed = record.commit_time;
      if (clock_is_trusted()) committed = committed_at(record);
      if (stragglers_)
        committed = std::min(committed, straggler_committed(record.offset).value_or(committed));
      table.originals.push_back({record.offset, record.commit_time,
                                 static_cast<std::uint64_t>(record.commit_time.minus(committed)),
                                 record.bytes()});
      copied.bytes += record.bytes();
      batch.records.push_back(
          {Sequence(++copied.records),
           std::make_shared<const Message>(Message{incarnation(), name().topic, name().partition,
                                                   std::move(record.key), record.commit_time,
                                                   std::move(record.payload), record.id,
                                                   std::move(record.attributes)})});
    }
    std::ranges::copy(read.lost, std::back_inserter(copied.lost));
    next = std::lower_bound(next, messages.end(), read.next);
  }
  if (!knows_stragglers() || (stragglers_ && !stragglers_->uncommitted.empty()))
    co_return Error(Errc::unavailable,
                    "earlier copies of its unsettled messages are not committed");
  if (copied.records == 0) co_return copied;
  if (!stragglers_) stragglers_ = std::make_shared<Stragglers>(options_.cache);
  stragglers_->is_read = true;
  if (stragglers_->is_broken) table.link = seglog::StandInTable::Link::search;
  NARAD_CO_TRY(co_await enqueue(std::move(batch), std::move(table)));
  co_return copied;
}

Task<Result<void>> Partition::skip_remote_records() {
  const RemoteRange remote = remote_range().value_or(RemoteRange{});
  std::optional<seglog::StandInFrame> last;
  if (remote.end > view_->hwm && may_have_freed_stragglers(remote)) {
    NARAD_CO_TRY(last, co_await last_stand_ins_in_store(env_, *options_.remote, remote));
  }
  if (replicated()) commit_up_to(remote.end);
  LogJob skip = [remote, last](seglog::SegmentedLog& log) -> Result<void> {
    if (!last) return log.skip_to(remote.end, remote.start);
    NARAD_TRY(log.skip_to(remote.end, remote.start, last->at));
    // The store does not say which of the messages are settled, so each of them counts as needed.
    NARAD_TRY(log.retain({.keep_cuts_from = remote.start,
                          .settled_below = std::max(remote.start, log.view()->settled_below),
                          .stand_ins_end = last->end()}));
    return ok();
  };
  const Result<void> skipped = co_await with_log("partition.skip", std::move(skip));
  find_stragglers();
  co_return skipped;
}

}  // namespace narad
