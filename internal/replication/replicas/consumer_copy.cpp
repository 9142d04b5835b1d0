#include "internal/replication/replicas/consumer_copy.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "internal/storage/delivery/history_file.h"
#include "internal/storage/fanout_cursors/link_files.h"

namespace narad::replication {
namespace {

constexpr Offset kAboveEveryOffset{std::numeric_limits<std::uint64_t>::max()};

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

Task<Result<std::string>> ConsumerCapture::capture() {
  const auto opened = opened_.lock();
  if (!opened) co_return Error(Errc::unavailable, "the partition has been closed");
  delivery::Delivery& consumers = *opened->delivery;
  const std::uint64_t cursor_changes = consumers.changes().cursors;
  if (!captured_ || captured_->cursors != cursor_changes) {
    const Offset end = opened->log->view()->hwm;
    auto job = [&fs = env_.fs, directory = opened->directory, parent = opened->incarnation] {
      return stored_cursors(fs, directory, parent);
    };
    NARAD_CO_TRY(fanout::LinkRecords stored,
                 co_await blocking(env_, "read cursors for followers", std::move(job)));
    cursors_ = std::move(stored.cursors);
    // If the log has lost its end, other records will get the offsets above it.
    for (fanout::FanoutCursor& cursor : cursors_) cursor.next = std::min(cursor.next, end);
  }
  ConsumerCopy copy;
  copy.history = consumers.history(delivery::HistoryScope::full);
  copy.positions = consumers.positions();
  copy.cursors = cursors_;
  captured_ = {consumers.changes().consumers, cursor_changes};

  auto& runs = copy.positions.acked_ahead;
  runs.resize(std::min(runs.size(), kCopiedAckRunsMax));
  if (copy == ConsumerCopy{}) co_return std::string();
  if (!copy.history.counts.empty()) copy.taken_at = env_.clock.wall_millis();
  co_return encode_consumer_copy(copy, opened->incarnation);
}

Result<void> store_consumer_copy(FileSystem& fs, const std::string& directory,
                                 Incarnation incarnation, std::string_view bytes, UnixMillis now) {
  NARAD_TRY(const ConsumerCopy copy, decode_consumer_copy(bytes, incarnation));
  const std::uint64_t identity = incarnation.value();
  NARAD_TRY(const auto acks,
            delivery::ConsumerFiles::open(fs, directory, identity, kAboveEveryOffset));
  if (acks.positions != copy.positions || !acks.report.unreadable.empty()) {
    NARAD_TRY(acks.files->snapshot(copy.positions));
  }

  // As on the owner, acks alone do not rewrite the history. A copy may be old when it arrives, so
  // its delays count from when it was taken.
  NARAD_TRY(const auto loaded,
            delivery::load_history(fs, directory, identity, kAboveEveryOffset, now));
  if (loaded.history.counts != copy.history.counts ||
      loaded.history.rejections != copy.history.rejections || !loaded.problem.empty()) {
    NARAD_TRY(delivery::store_history(fs, directory, identity, copy.history,
                                      std::min(copy.taken_at, now)));
  }

  if (copy.cursors.empty()) return ok();
  NARAD_TRY(const fanout::LinkRecords stored, stored_cursors(fs, directory, incarnation));
  for (const fanout::FanoutCursor& cursor : copy.cursors) {
    if (std::find(stored.cursors.begin(), stored.cursors.end(), cursor) == stored.cursors.end()) {
      NARAD_TRY(store_copied_cursor(fs, directory, incarnation, cursor));
    }
  }
  return ok();
}

Result<StoredConsumers> read_consumers(FileSystem& fs, const std::string& directory,
                                       Incarnation incarnation, UnixMillis now) {
  const std::uint64_t identity = incarnation.value();
  NARAD_TRY(auto acks, delivery::ConsumerFiles::open(fs, directory, identity, kAboveEveryOffset));
  NARAD_TRY(auto loaded, delivery::load_history(fs, directory, identity, kAboveEveryOffset, now));
  NARAD_TRY(fanout::LinkRecords links, stored_cursors(fs, directory, incarnation));
  const bool damaged =
      !acks.report.unreadable.empty() || !loaded.problem.empty() || !links.damaged.empty();
  return StoredConsumers{
      {std::move(acks.positions), std::move(loaded.history), now, std::move(links.cursors)},
      damaged};
}

Result<std::string> offer_consumers(FileSystem& fs, const std::string& directory,
                                    Incarnation incarnation, Offset end, UnixMillis now) {
  NARAD_TRY(StoredConsumers stored, read_consumers(fs, directory, incarnation, now));
  if (reach_of(stored.copy) > end) {
    NARAD_TRY(forget_consumers_from(fs, directory, incarnation, end));
    NARAD_TRY(stored, read_consumers(fs, directory, incarnation, now));
  }
  auto& runs = stored.copy.positions.acked_ahead;
  runs.resize(std::min(runs.size(), kCopiedAckRunsMax));
  std::string bytes = encode_consumer_copy(stored.copy, incarnation);
  if (stored.damaged) {
    NARAD_TRY(store_consumer_copy(fs, directory, incarnation, bytes, now));
  }
  if (reach_of(stored.copy) == Offset(0)) bytes.clear();
  return bytes;
}

Result<bool> restore_cursors(FileSystem& fs, const std::string& directory, Incarnation incarnation,
                             const std::vector<fanout::FanoutCursor>& cursors) {
  NARAD_TRY(const fanout::LinkRecords stored, stored_cursors(fs, directory, incarnation));
  bool any = false;
  for (const fanout::FanoutCursor& cursor : cursors) {
    const auto same_link = [&](const fanout::FanoutCursor& own) {
      return own.child == cursor.child && own.epoch == cursor.epoch;
    };
    if (std::ranges::any_of(stored.cursors, same_link)) continue;
    NARAD_TRY(store_copied_cursor(fs, directory, incarnation, cursor));
    any = true;
  }
  return any;
}

Result<void> forget_consumers_from(FileSystem& fs, const std::string& directory,
                                   Incarnation incarnation, Offset from) {
  const std::uint64_t identity = incarnation.value();
  NARAD_TRY(delivery::clamp_consumer_state(fs, directory, identity, from));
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
  return ok();
}

}  // namespace narad::replication
