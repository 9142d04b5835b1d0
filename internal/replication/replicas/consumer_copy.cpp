#include "internal/replication/replicas/consumer_copy.h"

#include <algorithm>
#include <cerrno>
#include <limits>
#include <utility>

#include "internal/storage/delivery/history_file.h"
#include "internal/storage/delivery/journal/due_times.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "internal/storage/delivery/offset_set.h"
#include "internal/storage/fanout_cursors/link_files.h"
#include "pkg/base/assert.h"
#include "pkg/seglog/retention.h"

namespace narad::replication {
namespace {

constexpr Offset kAboveEveryOffset{std::numeric_limits<std::uint64_t>::max()};

// A follower has many partitions, so it keeps little memory for each.
constexpr std::size_t kRememberedBytesMax = 4096;
// A snapshot also repairs the files, should they have been damaged.
constexpr std::uint64_t kJournalBytesKept = 4096;

// Returns the acks that `now` has beyond `before`, or nullopt if it lacks some of those.
std::optional<std::vector<delivery::OffsetRun>> further_acks(
    const delivery::ConsumerPositions& before, const delivery::ConsumerPositions& now) {
  if (now.frontier < before.frontier) return std::nullopt;
  delivery::OffsetSet acks;
  if (before.frontier < now.frontier) acks.insert({before.frontier, now.frontier});
  for (const delivery::OffsetRun& run : now.acked_ahead) acks.insert(run);
  for (const delivery::OffsetRun& run : before.acked_ahead) {
    if (acks.run_end(run.begin) < run.end) return std::nullopt;
    acks.erase(run);
  }
  return acks.runs();
}

Result<void> store_copied_cursor(FileSystem& fs, const std::string& directory, Incarnation parent,
                                 const fanout::FanoutCursor& cursor) {
  return replace_file(fs, join_path(directory, fanout::cursor_file_name(cursor.child)),
                      fanout::encode_cursor_file(cursor, parent));
}

// Returns the cursors in the directory without their slot numbers, which differ between replicas.
Result<fanout::LinkRecords> stored_cursors(FileSystem& fs, const std::string& directory,
                                           Incarnation parent) {
  NARAD_TRY(fanout::LinkFiles files, fanout::read_link_files(fs, directory, parent));
  for (fanout::FanoutCursor& cursor : files.records.cursors) cursor.sequence = 1;
  return std::move(files.records);
}

Result<std::vector<Offset>> marks_to_copy(FileSystem& fs, const std::string& directory) {
  NARAD_TRY(std::vector<Offset> marks, seglog::unreadable_marks(fs, directory));
  marks.resize(std::min(marks.size(), Listing::kUnreadableMarksMax));
  return marks;
}

}  // namespace

ConsumerCapture::ConsumerCapture(Env& env, const std::shared_ptr<storage::OpenPartition>& opened)
    : env_(env), opened_(opened) {}

Task<void> ConsumerCapture::changed() {
  std::shared_ptr<delivery::Delivery> consumers;
  if (const auto opened = opened_.lock()) consumers = opened->delivery;
  while (consumers && captured_ == consumers->changes()) co_await consumers->state_changed().wait();
}

delivery::StateChanges ConsumerCapture::changes() const {
  const auto opened = opened_.lock();
  return opened ? opened->delivery->changes() : delivery::StateChanges();
}

bool ConsumerCapture::is_current() const {
  const auto opened = opened_.lock();
  return opened && captured_ == opened->delivery->changes();
}

bool ConsumerCapture::include_empty_state() {
  includes_empty_ = true;
  if (!std::exchange(was_left_out_, false)) return false;
  captured_.reset();
  return true;
}

Task<Result<std::string>> ConsumerCapture::capture() {
  const auto opened = opened_.lock();
  if (!opened) co_return Error(Errc::unavailable, "the partition has been closed");
  delivery::Delivery& consumers = *opened->delivery;
  const delivery::StateChanges changes = consumers.changes();
  // The positions come before the marks, so that they skip no record whose mark the copy lacks.
  ConsumerCopy copy;
  copy.history = consumers.history(delivery::HistoryScope::full);
  copy.positions = consumers.positions();
  const UnixMillis taken_at = env_.clock.wall_millis();
  if (!captured_ || captured_->cursors != changes.cursors) {
    const Offset end = opened->log->view()->hwm;
    auto job = [&fs = env_.fs, directory = opened->directory,
                parent = opened->incarnation]() -> Result<ConsumerCopy> {
      ConsumerCopy stored;
      NARAD_TRY(fanout::LinkRecords links, stored_cursors(fs, directory, parent));
      stored.cursors = std::move(links.cursors);
      NARAD_TRY(stored.unreadable, marks_to_copy(fs, directory));
      return stored;
    };
    NARAD_CO_TRY(ConsumerCopy stored,
                 co_await blocking(env_, "read cursors for followers", std::move(job)));
    cursors_ = std::move(stored.cursors);
    unreadable_ = std::move(stored.unreadable);
    // If the log has lost its end, other records will get the offsets above it.
    for (fanout::FanoutCursor& cursor : cursors_) cursor.next = std::min(cursor.next, end);
  }
  copy.cursors = cursors_;
  copy.unreadable = unreadable_;
  captured_ = changes;

  auto& runs = copy.positions.acked_ahead;
  runs.resize(std::min(runs.size(), kCopiedAckRunsMax));
  // A state that has become empty again must replace the one that the followers have.
  was_left_out_ = copy == ConsumerCopy{} && changes == delivery::StateChanges() && !includes_empty_;
  if (was_left_out_) co_return std::string();
  if (!copy.history.counts.empty()) copy.taken_at = taken_at;
  co_return encode_consumer_copy(copy, opened->incarnation);
}

void forget_counts(ConsumerCopy& copy) {
  copy.history.counts.clear();
  copy.history.rejections.clear();
}

Result<void> store_consumer_copy(FileSystem& fs, const std::string& directory,
                                 Incarnation incarnation, std::string_view bytes, UnixMillis now) {
  return ConsumerCopyWriter(fs, directory, incarnation).store(bytes, now);
}

Result<void> ConsumerCopyWriter::store(std::string_view bytes, UnixMillis now) {
  NARAD_TRY(ConsumerCopy copy, decode_consumer_copy(bytes, incarnation_));
  const std::optional<ConsumerCopy> last = std::exchange(last_, std::nullopt);
  NARAD_ASSERT(!last || acks_);
  // The marks come first, because the acks include the records that consumers have skipped.
  if (!last || last->unreadable != copy.unreadable) {
    for (const Offset offset : copy.unreadable) {
      NARAD_TRY(seglog::mark_unreadable(fs_, directory_, offset));
    }
  }
  const bool appends =
      last && !acks_->must_snapshot() && acks_->journal_bytes() < kJournalBytesKept;
  if (const auto runs = appends ? further_acks(last->positions, copy.positions) : std::nullopt;
      !runs) {
    NARAD_TRY(store_acks(copy.positions));
  } else if (!runs->empty()) {
    NARAD_TRY(acks_->append(*runs));
  }
  // Stored delays end as time passes, so only an empty history is known to be unchanged.
  if (!last || last->history != copy.history || copy.history != delivery::DeliveryHistory{}) {
    NARAD_TRY(store_history(copy, now));
  }
  if (!last || last->cursors != copy.cursors) {
    NARAD_TRY(store_cursors(copy.cursors));
  }
  if (bytes.size() <= kRememberedBytesMax) last_ = std::move(copy);
  return ok();
}

Result<void> ConsumerCopyWriter::store_acks(const delivery::ConsumerPositions& positions) {
  NARAD_TRY(auto opened, delivery::ConsumerFiles::open(fs_, directory_, incarnation_.value(),
                                                       kAboveEveryOffset));
  // What was read may be only in the page cache, after a failed write or in a journal.
  NARAD_TRY(const bool journal, exists(fs_, join_path(directory_, delivery::kJournalFileName)));
  const bool durable = !std::exchange(acks_, std::move(opened.files)) && !journal;
  acks_->pad_with(padding_);
  if (durable && opened.positions == positions && opened.report.unreadable.empty()) return ok();
  NARAD_TRY(acks_->snapshot(positions));
  // Only a later ack would replace a damaged journal. Proof: the snapshot has all that it can tell.
  if (journal && !opened.report.unreadable.empty())
    return fs_.remove(join_path(directory_, delivery::kJournalFileName));
  return ok();
}

// As on the owner, acks alone do not rewrite the history. A copy may be old when it arrives, so its
// delays count from when it was taken.
Result<void> ConsumerCopyWriter::store_history(const ConsumerCopy& copy, UnixMillis now) {
  const std::uint64_t identity = incarnation_.value();
  NARAD_TRY(const auto loaded,
            delivery::load_history(fs_, directory_, identity, kAboveEveryOffset, now));
  if (loaded.history.counts == copy.history.counts &&
      loaded.history.rejections == copy.history.rejections && loaded.problem.empty()) {
    return ok();
  }
  return delivery::store_history(fs_, directory_, identity, copy.history,
                                 delivery::start_of_wait(copy.taken_at, now));
}

Result<void> ConsumerCopyWriter::store_cursors(const std::vector<fanout::FanoutCursor>& cursors) {
  if (cursors.empty()) return ok();
  NARAD_TRY(const fanout::LinkRecords stored, stored_cursors(fs_, directory_, incarnation_));
  for (const fanout::FanoutCursor& cursor : cursors) {
    if (std::ranges::find(stored.cursors, cursor) != stored.cursors.end()) continue;
    NARAD_TRY(store_copied_cursor(fs_, directory_, incarnation_, cursor));
  }
  return ok();
}

Result<StoredConsumers> read_consumers(FileSystem& fs, const std::string& directory,
                                       Incarnation incarnation, UnixMillis now) {
  const std::uint64_t identity = incarnation.value();
  delivery::ConsumerStateReport report;
  NARAD_TRY(auto positions, delivery::ConsumerFiles::read(fs, directory, identity, report));
  NARAD_TRY(auto loaded, delivery::read_history(fs, directory, identity, now));
  NARAD_TRY(fanout::LinkRecords links, stored_cursors(fs, directory, incarnation));
  const bool damaged =
      !report.unreadable.empty() || !loaded.problem.empty() || !links.damaged.empty();
  return StoredConsumers{
      {std::move(positions), std::move(loaded.history), now, std::move(links.cursors)}, damaged};
}

Result<ConsumerOffer> offer_consumers(FileSystem& fs, const std::string& directory,
                                      Incarnation incarnation, Offset end, UnixMillis now) {
  NARAD_TRY(StoredConsumers stored, read_consumers(fs, directory, incarnation, now));
  const bool was_damaged = stored.damaged;
  if (reach_of(stored.copy) > end) {
    NARAD_TRY(forget_consumers_from(fs, directory, incarnation, end));
    NARAD_TRY(stored, read_consumers(fs, directory, incarnation, now));
  }
  auto& runs = stored.copy.positions.acked_ahead;
  runs.resize(std::min(runs.size(), kCopiedAckRunsMax));
  NARAD_TRY(stored.copy.unreadable, marks_to_copy(fs, directory));
  std::string bytes = encode_consumer_copy(stored.copy, incarnation);
  if (stored.damaged) {
    NARAD_TRY(store_consumer_copy(fs, directory, incarnation, bytes, now));
  }
  if (reach_of(stored.copy) == Offset(0)) bytes.clear();
  return ConsumerOffer{std::move(bytes), was_damaged};
}

std::vector<std::string> unreadable_consumer_files(FileSystem& fs, const std::string& directory) {
  std::vector<std::string> paths;
  for (const char* name : {delivery::kSnapshotFileName, delivery::kJournalFileName,
                           delivery::kHistoryFileName, delivery::kLeasesFileName}) {
    std::string path = join_path(directory, name);
    const Result<Bytes> read = read_file(fs, path, std::numeric_limits<std::uint32_t>::max());
    if (!read && (read.error().os_errno() == EIO || read.error().os_errno() == EACCES))
      paths.push_back(std::move(path));
  }
  return paths;
}

Result<bool> restore_cursors(FileSystem& fs, const std::string& directory, Incarnation incarnation,
                             const std::vector<fanout::FanoutCursor>& cursors, Restored which) {
  NARAD_TRY(const fanout::LinkRecords stored, stored_cursors(fs, directory, incarnation));
  bool any = false;
  for (const fanout::FanoutCursor& cursor : cursors) {
    const auto is_kept = [&](const fanout::FanoutCursor& own) {
      return own.child == cursor.child && own.epoch == cursor.epoch &&
             (which == Restored::missing || own.next >= cursor.next);
    };
    if (std::ranges::any_of(stored.cursors, is_kept)) continue;
    NARAD_TRY(store_copied_cursor(fs, directory, incarnation, cursor));
    any = true;
  }
  return any;
}

Result<bool> forget_consumers_from(FileSystem& fs, const std::string& directory,
                                   Incarnation incarnation, Offset from) {
  const std::uint64_t identity = incarnation.value();
  NARAD_TRY(const auto report, delivery::clamp_consumer_state(fs, directory, identity, from));
  // Rewriting the history with the earliest time ends its delays, which is safe.
  const UnixMillis earliest{0};
  NARAD_TRY(const auto loaded, delivery::load_history(fs, directory, identity, from, earliest));
  if (!loaded.problem.empty()) {
    NARAD_TRY(delivery::store_history(fs, directory, identity, loaded.history, earliest));
  }

  NARAD_TRY(fanout::LinkRecords stored, stored_cursors(fs, directory, incarnation));
  for (fanout::FanoutCursor& cursor : stored.cursors) {
    if (cursor.next <= from) continue;
    cursor.next = from;
    NARAD_TRY(store_copied_cursor(fs, directory, incarnation, cursor));
  }
  for (const std::string& name : stored.damaged) {
    // The file might be readable later, with a cursor above `from`. Proof that it is not needed: an
    // empty file counts as a lost cursor, whose link starts again at its attach offset.
    NARAD_TRY(replace_file(fs, join_path(directory, name), {}));
  }
  return !report.unreadable.empty();
}

}  // namespace narad::replication
