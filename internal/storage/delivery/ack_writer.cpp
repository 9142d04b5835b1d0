#include "internal/storage/delivery/ack_writer.h"

#include <algorithm>
#include <utility>

#include "pkg/env/blocking.h"

namespace narad::delivery {
namespace {

// Sorts and merges runs, as the journal requires.
std::vector<OffsetRun> sorted(std::vector<OffsetRun> runs) {
  std::sort(runs.begin(), runs.end(),
            [](const OffsetRun& a, const OffsetRun& b) { return a.begin < b.begin; });
  std::vector<OffsetRun> out;
  for (const OffsetRun& run : runs) {
    if (!out.empty() && run.begin <= out.back().end) {
      out.back().end = std::max(out.back().end, run.end);
    } else {
      out.push_back(run);
    }
  }
  return out;
}

}  // namespace

void AckWriter::add(OffsetRun records, std::uint64_t acks) {
  unsaved_acks_ += acks;
  if (!pending_.empty() && pending_.back().end == records.begin) {
    pending_.back().end = records.end;
  } else {
    pending_.push_back(records);
  }
  note_unsaved();
}

void AckWriter::rewrite() {
  must_rewrite_ = true;
  note_unsaved();
}

bool AckWriter::is_snapshot_due() const {
  const std::uint64_t bytes = files_->journal_bytes();
  if (files_->must_snapshot() || bytes >= kJournalBytesMax) return true;
  return bytes >= kJournalBytesSnapshot &&
         (!last_snapshot_ || env_.clock.mono() - *last_snapshot_ >= kSnapshotInterval);
}

Task<Result<void>> AckWriter::write(bool last) {
  const bool rewrites = std::exchange(must_rewrite_, false);
  const bool snapshot = rewrites || last || is_snapshot_due();
  const std::uint64_t acks = unsaved_acks_;
  std::vector<OffsetRun> runs = sorted(std::exchange(pending_, {}));
  if (!snapshot && runs.empty()) co_return ok();  // only lost records, which a read finds again

  auto job = [files = files_, snapshot, runs = std::move(runs),
              positions = snapshot ? table_.positions() : ConsumerPositions{}, &fs = env_.fs,
              journal = rewrites ? join_path(config_.directory, kJournalFileName)
                                 : ""]() -> Result<void> {
    if (!snapshot) return files->append(runs);
    NARAD_TRY(files->snapshot(positions));
    // It may be damaged, and only a later ack would replace it. Proof: the snapshot has its acks.
    if (!journal.empty()) (void)fs.remove(journal);
    return ok();
  };
  const Result<void> saved = co_await blocking(env_, "save consumer state", std::move(job));
  if (config_.on_acks_stored) config_.on_acks_stored(files_->stored_end());
  const TopicPartition& id = config_.partition;
  if (!saved) {
    ++failures_;
    if (is_failing()) co_return saved;
    // Operator: Check the disk.
    NARAD_LOG_ERROR(env_.log, "acks cannot be stored; they would be delivered again after a crash",
                    {"topic", id.topic}, {"partition", id.partition}, {"error", saved.error()});
    co_return saved;
  }
  unsaved_acks_ -= acks;
  if (snapshot) last_snapshot_ = env_.clock.mono();
  if (is_failing()) {
    NARAD_LOG_INFO(env_.log, "acks are stored again", {"topic", id.topic},
                   {"partition", id.partition});
  }
  co_return ok();
}

}  // namespace narad::delivery
