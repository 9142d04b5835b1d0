// Staging: turning the copy into a durable log.
#include <algorithm>

#include "internal/storage/transfer/staging.h"
#include "pkg/base/assert.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/log.h"
#include "pkg/seglog/names.h"

namespace narad::transfer {

Result<void> Staging::set_ages(UnixMillis now) {
  for (const ListedSegment& s : newest().listing.segments) {
    const auto mtime = copied_mtime(s, newest().listing.listed_at, newest().arrived_at, now);
    if (!mtime || !segments_.contains(s.base)) continue;
    NARAD_TRY(fs_.set_mtime(path(s.base), *mtime));
    segments_.at(s.base).read.mtime = *mtime;
  }
  return ok();
}

// Writes `<name>.tmp`, which end_finish() renames into place.
Result<void> Staging::write_beside(const std::string& name, ByteView content) {
  const std::string temporary = join_path(directory_, name) + ".tmp";
  // A temporary that was left was never renamed: nothing relies on it.
  if (auto r = fs_.remove(temporary); !r && r.error().code() != Errc::not_found) return r.error();
  NARAD_TRY(auto file, fs_.open(temporary, OpenMode::create_new));
  NARAD_TRY(write_all(*file, content, 0));
  finishing_->names.push_back(name);
  return ok();
}

Result<void> Staging::remove_stale_files(const std::vector<std::string>& written,
                                         IsSideFile is_side_file) {
  NARAD_TRY(std::vector<std::string> names, fs_.list(directory_));
  for (const std::string& name : names) {
    auto base = seglog::parse_log_file_name(name, seglog::kSegmentSuffix);
    if (!base) base = seglog::parse_log_file_name(name, seglog::kSumSuffix);
    const bool dropped = base && !segments_.empty() && !segments_.contains(*base);
    if (!dropped && !is_side_file(name)) continue;
    if (std::find(written.begin(), written.end(), name) != written.end()) continue;
    // Proof: an earlier finish of this copy made it, or drop() failed to remove it.
    NARAD_TRY(fs_.remove(join_path(directory_, name)));
  }
  return ok();
}

Result<void> Staging::write_small_files(const FinishPlan& plan, Offset hwm) {
  const Listing& listing = newest().listing;
  if (listing.segments.empty()) {
    // The source has no log. Create an empty one: the owner of a used partition must find a log.
    seglog::SegmentedLog::OpenOptions options;
    options.directory = directory_;
    options.create_if_missing = true;
    options.fresh_id = plan.fresh_log;
    NARAD_TRY(auto log, seglog::SegmentedLog::open(fs_, std::move(options)));
    NARAD_TRY(log->close());
  } else {
    // All of it is synced and ends exactly there, as after a clean close.
    NARAD_TRY(const LogId log, known_log());
    const Bytes file = seglog::encode_hwm_file(1, {hwm, log, true});
    NARAD_TRY(write_beside(std::string(seglog::kHwmName), file));
  }
  for (const SideFile& file : plan.side_files) {
    NARAD_TRY(write_beside(file.name, file.content));
  }
  return ok();
}

std::uint64_t Staging::digest() const {
  constexpr std::uint64_t kSeed = 0;
  Bytes all;
  ByteWriter w(all);
  for (const auto& [base, segment] : segments_) {
    for (const std::uint64_t digest : segment.all_digests()) w.u64(digest);
  }
  return xxh3(all, kSeed);
}

Result<std::vector<std::string>> Staging::begin_finish(const FinishPlan& plan) {
  NARAD_ASSERT(reached_source());
  NARAD_TRY(drop_unrecorded());
  if (!plan.partial_end && segments_.size() != newest().listing.segments.size()) {
    return Error(Errc::unavailable,
                 cat(directory_, ": a staged segment was dropped and will be fetched again"));
  }
  finishing_ = std::make_unique<Finishing>();
  NARAD_TRY(set_ages(plan.now));
  NARAD_TRY(write_small_files(plan, plan.partial_end.value_or(newest().listing.hwm)));

  StagingRecord record = record_;
  record.synced.clear();
  for (const auto& [base, segment] : segments_) {
    record.synced.push_back({base, segment.bytes, segment.whole_digest()});
  }
  NARAD_TRY(write_beside(kStagingRecordName, as_bytes(encode_staging_record(record))));

  std::vector<std::string> files;
  for (const auto& [base, segment] : segments_) {
    if (!segment.dirty) continue;
    finishing_->segments.push_back(base);
    files.push_back(path(base));
  }
  for (const std::string& name : finishing_->names) {
    files.push_back(join_path(directory_, name) + ".tmp");
  }
  return files;
}

Result<void> Staging::end_finish(const std::vector<Result<void>>& synced, IsSideFile is_side_file) {
  NARAD_ASSERT(finishing_ != nullptr);
  const Finishing f = std::move(*finishing_);
  finishing_.reset();
  NARAD_ASSERT(synced.size() == f.segments.size() + f.names.size());
  std::vector<Offset> failed;
  for (std::size_t i = 0; i < f.segments.size(); ++i) {
    if (synced[i]) {
      count_synced(segments_.at(f.segments[i]));
    } else {
      failed.push_back(f.segments[i]);
    }
  }
  if (!failed.empty()) {
    NARAD_TRY(drop(failed));  // as in sync()
  }
  for (const Result<void>& outcome : synced) {
    if (!outcome) return outcome.error();
  }
  if (auto old = fs_.open(join_path(directory_, kStagingRecordName), OpenMode::read)) {
    replaced_ = std::move(old.value());
  }
  for (const std::string& name : f.names) {
    const std::string to = join_path(directory_, name);
    NARAD_TRY(fs_.rename(to + ".tmp", to));
  }
  unrecorded_ = 0;
  record_stale_ = false;
  NARAD_TRY(remove_stale_files(f.names, is_side_file));
  // One sync covers all the renames. It precedes any rename of the directory, so a directory that
  // was put in place has all its files. The directory's own name was synced when it was created or
  // renamed back.
  NARAD_TRY(fs_.sync_dir(directory_));
  return ok();
}

}  // namespace narad::transfer
