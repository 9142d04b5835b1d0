#include "internal/storage/delivery/consumer_files.h"

#include <algorithm>
#include <optional>

#include "internal/storage/delivery/journal/lease_file.h"
#include "internal/storage/delivery/offset_set.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/env/padding.h"

namespace narad::delivery {
namespace {

static_assert(kJournalBlockBytes == kPaddingBlockBytes);

// Returns the whole file, or nullopt if it does not exist. Errors may be transient.
Result<std::optional<Bytes>> read_state(FileSystem& fs, const std::string& path) {
  auto bytes = read_file(fs, path, kConsumerFileBytesMax);
  if (bytes) return std::optional(std::move(bytes).value());
  if (bytes.error().code() == Errc::not_found) return std::optional<Bytes>();
  if (bytes.error().code() == Errc::too_large) return std::optional(Bytes());  // does not verify
  return bytes.error().with_context(
      "cannot read the stored acks (the next request tries again; if the file stays unreadable, "
      "move it away and its records are delivered again)");
}

constexpr const char* kAllAgain = "; all retained records are delivered again";
constexpr const char* kSinceSnapshot =
    "; acks that are not in consumer.offset may be forgotten, and "
    "their records delivered again";

// Reports a damaged or torn journal. Acks that are in consumer.offset are not affected.
void report_journal(const std::string& path, ByteView bytes, const DecodedJournal& journal,
                    ConsumerStateReport& report) {
  if (journal.problem.empty()) return;
  const bool torn = journal.readability == Readability::intact && journal.end > 0 &&
                    !find_journal_entry(bytes, journal.end + 1, journal.identity);
  if (torn) {
    report.torn = cat(path,
                      " ends with an entry whose write never completed (as after a crash); "
                      "acks of the last tenth of a second may be forgotten, and their records "
                      "delivered again");
  } else {
    report.unreadable.push_back(cat(path, " ", journal.problem, kSinceSnapshot));
  }
}

Error unknown_version(const std::string& path, const std::string& problem) {
  return Error(Errc::unavailable, cat(path, " ", problem,
                                      "; the file was not changed: run the release that wrote it, "
                                      "or move the file away to deliver its records again"));
}

void add_runs(ConsumerPositions& positions, const std::vector<OffsetRun>& runs) {
  OffsetSet acked;
  for (const OffsetRun& run : positions.acked_ahead) acked.insert(run);
  for (const OffsetRun& run : runs) acked.insert(run);
  positions.frontier = acked.run_end(positions.frontier);
  acked.erase({Offset(0), positions.frontier});
  positions.acked_ahead = acked.runs();
}

bool clamp_positions(ConsumerPositions& positions, Offset hwm) {
  bool clamped = positions.frontier > hwm;
  positions.frontier = std::min(positions.frontier, hwm);
  auto& runs = positions.acked_ahead;
  while (!runs.empty() && runs.back().end > hwm) {
    clamped = true;
    if (runs.back().begin < hwm) {
      runs.back().end = hwm;
      break;
    }
    runs.pop_back();
  }
  return clamped;
}

}  // namespace

ConsumerFiles::ConsumerFiles(FileSystem& fs, std::string directory, std::uint64_t identity)
    : fs_(fs), directory_(std::move(directory)), identity_(identity) {}

Result<ConsumerFiles::Opened> ConsumerFiles::open(FileSystem& fs, std::string directory,
                                                  std::uint64_t identity, Offset hwm) {
  Opened out;
  out.files.reset(new ConsumerFiles(fs, std::move(directory), identity));
  out.files->remove_leftovers();
  NARAD_TRY(out.positions, out.files->load(out.report));
  out.report.frontier_before = out.positions.frontier;
  out.report.clamped = clamp_positions(out.positions, hwm);
  if (out.report.clamped) {
    if (auto stored = out.files->snapshot(out.positions); !stored) {
      return stored.error().with_context(
          "cannot store the consumer state after discarding positions above the high watermark");
    }
  }
  return out;
}

Result<ConsumerPositions> ConsumerFiles::read(FileSystem& fs, std::string directory,
                                              std::uint64_t identity, ConsumerStateReport& report) {
  return ConsumerFiles(fs, std::move(directory), identity).load(report);
}

void ConsumerFiles::remove_leftovers() {
  for (const char* name : {kSnapshotFileName, kJournalFileName}) {
    // Proof: a temporary file was never renamed, so nothing in it was acknowledged and the file
    // that it was to replace still exists. A failed removal is harmless: the next write replaces
    // it.
    (void)fs_.remove(path(name) + ".tmp");
  }
}

Result<ConsumerPositions> ConsumerFiles::load(ConsumerStateReport& report) {
  const std::string snapshot_path = path(kSnapshotFileName);
  const std::string journal_path = path(kJournalFileName);
  NARAD_TRY(const std::optional<Bytes> snapshot_bytes, read_state(fs_, snapshot_path));
  NARAD_TRY(const std::optional<Bytes> journal_bytes, read_state(fs_, journal_path));

  ConsumerPositions positions;
  std::optional<std::uint64_t> follows;  // the snapshot whose entries count
  if (snapshot_bytes) {
    DecodedSnapshot snapshot = decode_snapshot(*snapshot_bytes);
    if (snapshot.readability == Readability::unknown_version) {
      return unknown_version(snapshot_path, snapshot.problem);
    }
    if (snapshot.readability == Readability::intact && snapshot.id.identity != identity_) {
      snapshot.readability = Readability::damaged;
      snapshot.problem = "belongs to a different incarnation of this topic";
    }
    if (snapshot.readability == Readability::intact) {
      positions = std::move(snapshot.positions);
      follows = snapshot.id.sequence;
      sequence_last_ = snapshot.id.sequence;
    } else {
      quarantine_snapshot_ = true;
      report.unreadable.push_back(cat(snapshot_path, " ", snapshot.problem, kAllAgain));
    }
  }
  if (journal_bytes) {
    DecodedJournal journal = decode_journal(*journal_bytes);
    if (journal.readability == Readability::unknown_version) {
      return unknown_version(journal_path, journal.problem);
    }
    if (journal.readability == Readability::intact && journal.identity != identity_) {
      journal.readability = Readability::damaged;
      journal.problem = "belongs to a different incarnation of this topic";
      journal.entries.clear();
    }
    report_journal(journal_path, *journal_bytes, journal, report);
    // The first snapshot is durable before there is any entry.
    if (!snapshot_bytes && !journal.entries.empty()) {
      report.unreadable.push_back(
          cat(snapshot_path, " is missing, though ", kJournalFileName, " continues it", kAllAgain));
    }
    std::vector<OffsetRun> runs;
    for (const JournalEntry& entry : journal.entries) {
      sequence_last_ = std::max(sequence_last_, entry.sequence);
      if (entry.sequence == follows) runs.insert(runs.end(), entry.runs.begin(), entry.runs.end());
    }
    add_runs(positions, runs);
  }
  return positions;
}

Result<void> ConsumerFiles::snapshot(const ConsumerPositions& positions) {
  must_snapshot_ = true;
  stored_end_ = Offset(0);
  journal_.reset();  // after a failure its content is in doubt; after success it starts anew
  if (quarantine_snapshot_) {
    auto kept = fs_.rename(path(kSnapshotFileName), path(kUnreadableSnapshotFileName));
    if (!kept && kept.error().code() != Errc::not_found) return kept.error();
    quarantine_snapshot_ = false;
  }
  // Never reuse a sequence number: a failed write may still have reached the disk.
  const std::uint64_t sequence = ++sequence_last_;
  const Bytes content = encode_snapshot(SnapshotId{identity_, sequence}, positions);
  NARAD_TRY(replace_file(fs_, path(kSnapshotFileName), content));
  sequence_ = sequence;
  stored_end_ =
      positions.acked_ahead.empty() ? positions.frontier : positions.acked_ahead.back().end;
  journal_end_ = kConsumerHeaderBytes;
  must_snapshot_ = false;
  return ok();
}

Result<void> ConsumerFiles::append(const std::vector<OffsetRun>& runs) {
  NARAD_ASSERT(!must_snapshot_);
  must_snapshot_ = true;  // until this entry is known to be stored
  const Bytes entry = encode_journal_entry(SnapshotId{identity_, sequence_}, runs);
  if (journal_ == nullptr) {
    NARAD_TRY(begin_journal(entry));
  } else {
    NARAD_TRY(add_to_journal(entry));
  }
  journal_end_ += entry.size();
  stored_end_ = std::max(stored_end_, runs.back().end);
  must_snapshot_ = journal_ == nullptr;
  return ok();
}

// Replaces the journal. Proof: the old entries follow earlier snapshots, and the current snapshot,
// which is durable, includes all of them.
Result<void> ConsumerFiles::begin_journal(const Bytes& entry) {
  Bytes content = encode_journal_header(identity_);
  content.insert(content.end(), entry.begin(), entry.end());
  journal_size_ = 0;
  pad(content, 0);
  NARAD_TRY(replace_file(fs_, path(kJournalFileName), content));
  auto file = fs_.open(path(kJournalFileName), OpenMode::read_write);
  // The entry is stored even if this open failed; the next write is then a snapshot.
  if (file) journal_ = std::move(file).value();
  return ok();
}

void ConsumerFiles::pad(Bytes& bytes, std::uint64_t at) {
  const std::uint64_t end = at + bytes.size();
  if (end <= journal_size_) return;
  journal_size_ = padding_ ? padding_->quiet_size(end) : end;
  bytes.resize(static_cast<std::size_t>(journal_size_ - at));
}

Result<void> ConsumerFiles::add_to_journal(Bytes entry) {
  pad(entry, journal_end_);
  NARAD_TRY(write_all(*journal_, entry, journal_end_));
  return journal_->datasync();
}

void add_positions(ConsumerPositions& positions, const ConsumerPositions& more) {
  if (more.frontier <= positions.frontier && more.acked_ahead.empty()) return;
  positions.frontier = std::max(positions.frontier, more.frontier);
  add_runs(positions, more.acked_ahead);
}

Result<ConsumerStateReport> clamp_consumer_state(FileSystem& fs, std::string directory,
                                                 std::uint64_t identity, Offset hwm) {
  NARAD_TRY(load_leases(fs, directory, identity, hwm));
  NARAD_TRY(auto opened, ConsumerFiles::open(fs, std::move(directory), identity, hwm));
  return std::move(opened.report);
}

}  // namespace narad::delivery
