#include "internal/storage/delivery/history_file.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "internal/storage/delivery/journal/due_times.h"
#include "pkg/base/text.h"

namespace narad::delivery {
namespace {

// Makes the waits count from `now`, and no longer from when the file was written.
void count_waits_from(LoadedHistory& loaded, UnixMillis now) {
  const std::uint64_t passed_ms = millis_between(loaded.written_at, now);
  for (DeliveryCount& count : loaded.history.counts) {
    if (count.wait_ms <= passed_ms && (count.rescheduled || count.wait_ms + count.ready_ms > 0)) {
      const std::uint64_t ago_ms = std::min(count.ready_ms + passed_ms - count.wait_ms,
                                            static_cast<std::uint64_t>(kMessageDelayMax.count()));
      const bool was_first_delay = !count.rescheduled && count.deliveries == 0;
      (was_first_delay ? loaded.undelayed_ms_ago : loaded.ended_ms_ago)
          .emplace_back(count.offset, ago_ms);
      // A file before version 5 has none.
      if (count.ready_ms != 0) count.ready_ms = ago_ms;
    }
    count.wait_ms = wait_ms_at(count.wait_ms, loaded.written_at, now);
  }
  if (start_of_wait(loaded.written_at, now) > now) loaded.written_at = now;
}

}  // namespace

Result<LoadedHistory> read_history(FileSystem& fs, const std::string& directory,
                                   std::uint64_t identity, UnixMillis now) {
  const std::string path = join_path(directory, kHistoryFileName);
  LoadedHistory out;
  const auto bytes = read_file(fs, path, kHistoryFileBytesMax);
  if (!bytes && bytes.error().code() == Errc::not_found) return out;
  if (!bytes) {
    if (bytes.error().code() != Errc::too_large) out.read_error = bytes.error();
    out.problem = bytes.error().text();
    return out;
  }
  out.file_exists = true;
  DecodedHistory decoded = decode_history(bytes.value());
  if (decoded.readability == Readability::unknown_version) {
    return Error(Errc::unavailable,
                 cat(path, " ", decoded.problem,
                     "; the file was not changed: run the release that wrote it, or move the file "
                     "away to reset the delivery counts"));
  }
  if (decoded.readability == Readability::damaged) {
    out.problem = cat(path, " ", decoded.problem);
    return out;
  }
  if (identity != 0 && decoded.identity != identity) {
    out.problem = cat(path, " belongs to a different incarnation of this topic");
    return out;
  }
  out.history = std::move(decoded.history);
  out.written_at = decoded.written_at;
  count_waits_from(out, now);
  return out;
}

Result<LoadedHistory> load_history(FileSystem& fs, const std::string& directory,
                                   std::uint64_t identity, Offset hwm, UnixMillis now) {
  // Proof: a temporary file was never renamed, so nothing relies on it, and nobody else writes.
  (void)fs.remove(join_path(directory, kHistoryFileName) + ".tmp");
  NARAD_TRY(LoadedHistory out, read_history(fs, directory, identity, now));
  if (clamp_history(out.history, hwm)) {
    const auto stored = store_history(fs, directory, identity, out.history, now);
    if (!stored) out.problem = stored.error().text();
  }
  return out;
}

Result<void> store_history(FileSystem& fs, const std::string& directory, std::uint64_t identity,
                           const DeliveryHistory& history, UnixMillis now) {
  return replace_file(fs, join_path(directory, kHistoryFileName),
                      encode_history(identity, now, history));
}

}  // namespace narad::delivery
