#include "pkg/seglog/log.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/seglog/fresh_copy.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/segment_age.h"
#include "pkg/seglog/sums.h"

namespace narad::seglog {
namespace {

constexpr std::size_t kBufferBytesKept = 1u << 20;
constexpr std::uint64_t kAdoptWindow = 256u << 10;

// Returns the size of the batches with one frame each, and without compression.
std::size_t usual_bytes(const std::vector<AppendBatch>& batches) {
  std::size_t bytes = batches.size() * kHeaderBytes;
  for (const AppendBatch& batch : batches) {
    for (const AppendRecord& r : batch.records) bytes += record_bytes(r.record);
  }
  return bytes;
}

Nanos mono_of(const Clock* clock) { return clock != nullptr ? clock->mono() : Nanos(0); }
UnixMillis wall_of(const Clock* clock) {
  return clock != nullptr ? clock->wall_millis() : UnixMillis(0);
}

// Returns 0 if the file is missing or damaged.
Result<Offset> read_stored_hwm(FileSystem& fs, const std::string& path) {
  const auto file = read_file(fs, path, 1u << 20);
  if (!file && file.error().code() != Errc::not_found) return file.error();
  return file ? decode_hwm_file(file.value()).value.value_or(HwmValue{}).hwm : Offset(0);
}

void shrink(Bytes& buffer) {
  if (buffer.capacity() > kBufferBytesKept) {
    Bytes().swap(buffer);
  } else {
    buffer.clear();
  }
}

}  // namespace

Result<void> validate(const AppendBatch& batch) {
  const bool ordered = batch.origin != OriginId(0) && !batch.rerouted;
  const std::size_t originals = batch.stand_ins.originals.size();
  NARAD_ASSERT(originals == 0 || (originals == batch.records.size() && !ordered));
  const std::size_t bytes_max = kRecordBytesMax - (originals > 0 ? kStandInTableBytesMax : 0);
  for (std::size_t i = 0; i < batch.records.size(); ++i) {
    const AppendRecord& r = batch.records[i];
    if (ordered && i > 0 && r.sequence <= batch.records[i - 1].sequence) {
      return Error(Errc::invalid_argument, cat("sequences must ascend within a batch: ", r.sequence,
                                               " comes after ", batch.records[i - 1].sequence));
    }
    if (record_bytes(r.record) > bytes_max) {
      return Error(Errc::too_large, cat("a record takes ", record_bytes(r.record),
                                        " bytes; the log accepts at most ", bytes_max));
    }
  }
  return ok();
}

SegmentedLog::SegmentedLog(FileSystem& fs, OpenOptions options)
    : fs_(fs),
      clock_(options.clock),
      directory_(std::move(options.directory)),
      knobs_(options.knobs),
      replicated_(options.replicated),
      sealed_(std::make_shared<const std::vector<SegmentInfo>>()),
      padding_(fs, directory_, std::move(options.padding), Padding::When::always) {}

SegmentedLog::~SegmentedLog() = default;

std::string SegmentedLog::path(Offset base, std::string_view suffix) const {
  return join_path(directory_, log_file_name(base, suffix));
}

// ---- appending ---------------------------------------------------------------------------------

Result<std::vector<AppendOutcome>> SegmentedLog::stage(const std::vector<AppendBatch>& batches,
                                                       UnixMillis now, bool new_segment,
                                                       bool time_falls) {
  NARAD_TRY(std::vector<AppendOutcome> outcomes,
            write_stage(batches, now, new_segment, time_falls));
  NARAD_TRY(sync_stage());
  return outcomes;
}

Result<std::vector<AppendOutcome>> SegmentedLog::write_stage(
    const std::vector<AppendBatch>& batches, UnixMillis now, bool new_segment, bool time_falls) {
  NARAD_ASSERT(!staged_);
  if (closed_) return Error(Errc::unavailable, "the log is closed");
  if (latched_) return *latched_;
  for (const AppendBatch& batch : batches) {
    NARAD_TRY(validate(batch));
  }
  staged_.emplace();
  staged_->commit_time = time_falls ? now : std::max(now, last_commit_);
  // A frame of stand-ins holds the position of the one before, so the segment is chosen first.
  const bool has_positions = std::ranges::any_of(
      batches, [](const AppendBatch& batch) { return !batch.stand_ins.originals.empty(); });
  const bool rolls = new_segment || time_falls;
  Result<void> written = has_positions ? make_way(usual_bytes(batches), rolls) : ok();
  std::vector<AppendOutcome> outcomes = encode(batches);
  if (buffer_.empty()) return outcomes;
  if (!has_positions) written = make_way(buffer_.size(), rolls);
  if (written) written = write_frames(buffer_);
  if (!written) return fail_stage(written.error());
  return outcomes;
}

Result<void> SegmentedLog::sync_stage() {
  NARAD_ASSERT(staged_.has_value());
  if (buffer_.empty()) return ok();
  if (auto synced = sync_frames(buffer_); !synced) return fail_stage(synced.error());
  if (digester_) {
    staged_->digest_mark = digester_->mark();
    digester_->update(buffer_);
  }
  return ok();
}

Error SegmentedLog::fail_stage(Error why) {
  ++stats_.failed_commits;
  staged_.reset();
  shrink(buffer_);
  return why;
}

Chunk SegmentedLog::unsynced_frames() const {
  return {view_->end(), hwm_.plus(staged_frames().records), false, buffer_};
}

// Encodes the records that are not duplicates as frames in buffer_.
std::vector<AppendOutcome> SegmentedLog::encode(const std::vector<AppendBatch>& batches) {
  buffer_.clear();
  buffer_.reserve(usual_bytes(batches));
  FrameWriter writer(buffer_, id_, knobs_.compression);
  std::vector<AppendOutcome> outcomes;
  outcomes.reserve(batches.size());
  std::vector<std::pair<OriginId, Sequence>> pending;  // appended by earlier batches of this call
  Offset next = hwm_;
  for (const AppendBatch& batch : batches) {
    AppendOutcome& outcome = outcomes.emplace_back();
    outcome.first = next;
    outcome.kept.reserve(batch.records.size());
    const bool checked = batch.origin != OriginId(0) && !batch.rerouted;
    const auto is_known = [&](Sequence s) {
      if (!checked) return false;
      for (const auto& [origin, last] : pending) {
        if (origin == batch.origin && s <= last) return true;
      }
      return table_.known(batch.origin, s);
    };
    FrameHeader header;
    header.origin = batch.origin;
    header.commit_time = staged_->commit_time;
    if (batch.rerouted || batch.keeps_mark) header.flags |= kFlagRerouted;
    bool open = false;
    const std::vector<Original>& originals = batch.stand_ins.originals;
    StandInTable stand_ins{batch.stand_ins.link};
    const auto close_frame = [&] {
      header.base = next;
      end_frame(writer, header, std::exchange(stand_ins, {}));
      next = next.plus(staged_->frames.back().records);
      open = false;
    };
    for (const AppendRecord& r : batch.records) {
      const bool known = is_known(r.sequence);
      outcome.kept.push_back(!known);
      if (known) {
        ++outcome.known;
        continue;
      }
      const std::size_t bytes = record_bytes(r.record);
      if (open && writer.raw_bytes() + bytes > knobs_.frame_raw_bytes) close_frame();
      if (!open) {
        writer.begin();
        open = true;
      }
      writer.add(r.record);
      header.last_sequence = std::max(header.last_sequence, r.sequence);
      if (!originals.empty()) stand_ins.originals.push_back(originals[outcome.appended]);
      ++outcome.appended;
      (originals.empty() ? staged_->record_bytes : staged_->stand_in_bytes) += r.record.bytes();
    }
    if (open) close_frame();
    staged_->records += outcome.appended;
    if (outcome.known > 0) table_.touch(batch.origin);
    if (checked && !batch.keeps_mark && outcome.appended > 0) {
      pending.emplace_back(batch.origin, header.last_sequence);
    }
  }
  staged_->bytes = buffer_.size();
  return outcomes;
}

void SegmentedLog::end_frame(FrameWriter& writer, FrameHeader header, StandInTable stand_ins) {
  if (staged_->frames.empty()) header.flags |= kFlagSyncHead;
  Bytes table;
  if (!stand_ins.originals.empty()) {
    header.flags |= kFlagStandIns;
    const std::optional<Position> previous =
        staged_->stand_ins.empty() ? last_stand_ins_ : staged_->stand_ins.back().at;
    if (previous && stand_ins.link != StandInTable::Link::search) {
      stand_ins.link = StandInTable::Link::frame;
      stand_ins.previous = *previous;
    }
    table = encode_stand_in_table(stand_ins, id_);
    const std::uint64_t at = active_.bytes + buffer_.size() - writer.raw_bytes() - kHeaderBytes;
    staged_->stand_ins.push_back({{active_.base, at, header.base}, std::move(stand_ins)});
  }
  staged_->frames.push_back(writer.end(header, table));
}

// Prepares the active segment for a write of that size.
Result<void> SegmentedLog::make_way(std::size_t bytes, bool new_segment) {
  if (clean_on_disk_) {
    // Clear the clean mark before the first write, or after a crash it would cover unsynced bytes.
    NARAD_TRY(write_hwm(false));
  }
  const bool full = new_segment || active_.bytes + bytes > knobs_.segment_bytes;
  return rolling_ || (full && hwm_ > active_.base) ? roll(hwm_) : ok();
}

// Appends to the active segment's file with one write. sync_frames() must follow.
Result<void> SegmentedLog::write_frames(ByteView frames, bool has_records) {
  const Nanos began = mono_of(clock_);
  const UnixMillis earliest = wall_of(clock_);
  if (auto r = write_all(*file_, frames, active_.bytes); !r) {
    roll_back(false);
    return r.error();
  }
  // A sync stores the file's time if the file has grown. Otherwise that time may lag a little, as
  // long as zeros remain to tell recovery so.
  const std::uint64_t end = active_.bytes + frames.size();
  const bool grew = end > padding_.end();
  must_store_time_ = !grew && (end == padding_.end() ||
                               std::abs(wall_of(clock_).minus(stored_time_)) >= kPaddedTimeLagMs);
  if (grew || must_store_time_) stored_time_ = earliest;
  // Zeros make a segment younger at the next crash. After each restart's marker, that would add up.
  if (has_records || padding_.end() > 0)
    padding_.follow(*file_, {active_.bytes, frames.size()}, knobs_.segment_bytes);
  if (staged_) staged_->write_took = mono_of(clock_) - began;
  return ok();
}

// Syncs the frames that write_frames() has written, and reads them back.
Result<void> SegmentedLog::sync_frames(ByteView frames) {
  const Nanos began = mono_of(clock_);
  if (auto r = must_store_time_ ? file_->sync() : file_->datasync(); !r) {
    latch(r.error(), "a sync failed");
    roll_back(false);
    return r.error();
  }
  if (staged_) staged_->sync_took = mono_of(clock_) - began;
  if (auto r = verify_written(frames); !r) {
    roll_back(true);
    return r.error();
  }
  truncated_ = false;
  return ok();
}

// Reads back the frames. They come from the page cache, so this checks the write path but
// not the device.
Result<void> SegmentedLog::verify_written(ByteView frames) {
  const auto back = std::make_unique_for_overwrite<std::byte[]>(frames.size());
  auto read = read_exact(*file_, {back.get(), frames.size()}, active_.bytes);
  const bool same =
      read && (frames.empty() || std::memcmp(back.get(), frames.data(), frames.size()) == 0);
  if (!read && read.error().code() != Errc::data_loss) return read.error();
  if (same) return ok();
  ++stats_.read_back_mismatches;
  return Error(Errc::unavailable, cat(path(active_.base, kSegmentSuffix),
                                      ": the data read back differs from the data written; the "
                                      "disk or the memory of this node is failing"));
}

void SegmentedLog::publish() {
  NARAD_ASSERT(staged_);
  if (staged_->bytes > 0) {
    const Position from = view_->end();
    for (const FrameHeader& frame : staged_->frames) {
      NARAD_ASSERT(frame.base == hwm_);
      table_.advance(frame);
      hwm_ = frame.end();
      (frame.has_stand_ins() ? stats_.stand_ins : stats_.records) += frame.records;
    }
    if (!staged_->stand_ins.empty()) last_stand_ins_ = staged_->stand_ins.back().at;
    stats_.stand_in_bytes += staged_->stand_in_bytes;
    last_commit_ = staged_->commit_time;
    if (!active_since_) active_since_ = last_commit_;
    active_.bytes += staged_->bytes;
    active_.end = hwm_;
    ++stats_.commits;
    stats_.frames += staged_->frames.size();
    stats_.record_bytes += staged_->record_bytes;
    stats_.frame_bytes += staged_->bytes;
    if (replicated_) published_ = {from, hwm_, false, std::exchange(buffer_, {})};
    remake_view();
  }
  staged_.reset();
  shrink(buffer_);
}

void SegmentedLog::abandon() {
  NARAD_ASSERT(staged_);
  if (staged_->bytes > 0) {
    ++stats_.failed_commits;
    if (digester_) digester_->rewind(staged_->digest_mark);
    roll_back(true);
  }
  staged_.reset();
  shrink(buffer_);
}

const StagedFrames& SegmentedLog::staged_frames() const {
  NARAD_ASSERT(staged_.has_value());
  return *staged_;
}

UnixMillis SegmentedLog::staged_commit_time() const {
  NARAD_ASSERT(staged_);
  return staged_->commit_time;
}

// Truncates the staged frames. Proof: they are above the high watermark and were never
// acknowledged.
void SegmentedLog::roll_back(bool durably) {
  ++stats_.truncations;
  truncated_ = true;
  padding_.forget();
  auto cut = file_->truncate(active_.bytes);
  if (cut && durably && !latched_) {
    cut = file_->datasync();
    if (cut) truncated_ = false;
  }
  if (!cut) latch(cut.error(), "rolling back a failed commit failed");
}

void SegmentedLog::latch(const Error& why, std::string_view what) {
  if (latched_) return;
  ++stats_.latches;
  latched_ = Error(Errc::unavailable,
                   cat("commits are refused until the active segment has been copied to a fresh "
                       "file: ",
                       what, ": ", why.text()),
                   why.os_errno());
}

// ---- segments ----------------------------------------------------------------------------------

// Syncs the active segment, after removing its zeros. Retention still counts from its last write.
Result<void> SegmentedLog::sync_without_padding() {
  if (padding_.end() == 0) return file_->datasync();
  const std::string name = path(active_.base, kSegmentSuffix);
  const Result<FileStat> before = fs_.stat(name);
  padding_.forget();
  NARAD_TRY(file_->truncate(active_.bytes));                    // Proof: only zeros follow.
  if (before) (void)fs_.set_mtime(name, before.value().mtime);  // or it only expires later
  return file_->sync();
}

void SegmentedLog::remove_padding() {
  NARAD_ASSERT(!staged_);
  if (closed_ || latched_ || !is_padded()) return;
  if (auto r = sync_without_padding(); !r) latch(r.error(), "a sync failed");
}

// Seals the active segment, and begins the next as begin_segment() does.
Result<void> SegmentedLog::roll(Offset base, ByteView content) {
  rolling_ = true;
  // The old segment, any truncation included, is durable before the new one's first byte.
  if (auto r = sync_without_padding(); !r) {
    latch(r.error(), "a sync failed");
    return r.error();
  }
  truncated_ = false;
  NARAD_TRY(write_hwm(false));
  write_sum();
  SegmentInfo old = active_;
  old.end = base;
  NARAD_TRY(begin_segment(base, content));
  hwm_ = base;
  if (auto stat = fs_.stat(path(old.base, kSegmentSuffix))) old.mtime = stat.value().mtime;
  add_sealed(old);
  rolling_ = false;
  ++stats_.rolls;
  remake_view();
  return ok();
}

Result<void> SegmentedLog::roll_now(Offset base) {
  NARAD_ASSERT(!staged_);
  if (closed_) return Error(Errc::unavailable, "the log is closed");
  if (latched_) return *latched_;
  return roll(base);
}

Result<void> SegmentedLog::seal() { return hwm_ == active_.base ? ok() : roll_now(hwm_); }

Result<void> SegmentedLog::skip_to(Offset offset, Offset keep_cuts_from,
                                   const std::optional<Position>& last_stand_ins) {
  if (offset <= hwm_) return ok();
  const std::optional<Position> own = last_stand_ins_;
  if (last_stand_ins) last_stand_ins_ = last_stand_ins;
  if (auto rolled = roll_now(offset); !rolled) {
    last_stand_ins_ = own;
    return rolled;
  }
  committed_ = std::max(committed_, offset);
  NARAD_TRY(
      retain({.records_start = true, .obsolete_below = offset, .keep_cuts_from = keep_cuts_from}));
  return ok();
}

Control SegmentedLog::control_at(Offset base) const {
  return {id_, base, last_commit_, true, table_.entries(), *markers_, last_stand_ins_};
}

// Creates an active segment that holds `content`, or else only its control frame. It always uses a
// new file, so nothing from an earlier failed attempt is relied on.
Result<void> SegmentedLog::begin_segment(Offset base, ByteView content) {
  Bytes control;
  if (content.empty()) append_control_frame(control, control_at(base));
  const ByteView frame = content.empty() ? ByteView(control) : content;

  const std::string name = path(base, kSegmentSuffix);
  NARAD_TRY(create_fresh(fs_, frame, path(base, kFreshSuffix), name));
  NARAD_TRY(file_, fs_.open(name, OpenMode::read_write));
  active_ = SegmentInfo{};
  active_since_.reset();
  active_.base = active_.end = base;
  active_.bytes = frame.size();
  active_.generation = ++generations_;
  truncated_ = false;
  digester_.emplace(id_);
  digester_->update(frame);
  return ok();
}

void SegmentedLog::add_sealed(const SegmentInfo& segment) {
  auto list = std::make_shared<std::vector<SegmentInfo>>();
  list->reserve(sealed_->size() + 1);
  *list = *sealed_;
  list->push_back(segment);
  sealed_bytes_ += segment.bytes;
  sealed_ = std::move(list);
}

// Failures are ignored, because readers recompute missing digests.
void SegmentedLog::write_sum() {
  Sum sum;
  sum.segment_bytes = active_.bytes;
  if (digester_) {
    NARAD_ASSERT(digester_->bytes() == active_.bytes);
    sum.digests = digester_->digests();
  } else {
    auto digests = block_digests(fs_, directory_, id_, active_);
    if (!digests) return;
    for (const auto& digest : digests.value()) {
      if (!digest) return;
      sum.digests.push_back(*digest);
    }
  }
  (void)write_sum_file(fs_, directory_, id_, active_.base, sum);
}

Result<void> SegmentedLog::repair() {
  NARAD_ASSERT(!staged_);
  if (!latched_) return ok();
  if (closed_) return Error(Errc::unavailable, "the log is closed");
  // Recovery has not saved the bytes that it cuts off, so a copy would lose them.
  if (open_report_.read_only) return *latched_;
  const std::string name = path(active_.base, kSegmentSuffix);
  NARAD_TRY(FileStat stat, fs_.stat(name));
  NARAD_TRY(BlockDigester digester,
            copy_fresh(fs_, *file_, 0, active_.bytes, path(active_.base, kFreshSuffix), name,
                       stat.mtime, id_));
  NARAD_TRY(file_, fs_.open(name, OpenMode::read_write));
  // A segment that is about to be sealed may be damaged, which digests of the copy would hide.
  if (!rolling_) digester_ = std::move(digester);
  active_.generation = ++generations_;
  padding_.forget();
  truncated_ = false;
  latched_.reset();
  if (replicated_) hwm_on_disk_.reset();  // write_hwm() may have stored less
  ++stats_.fresh_copies;
  remake_view();
  return ok();
}

namespace {

std::optional<Offset> highest_offset(const std::vector<std::string>& names, std::string_view suffix,
                                     Offset below = kNoOffset) {
  std::optional<Offset> highest;
  for (const std::string& name : names) {
    if (const auto offset = parse_log_file_name(name, suffix); offset && *offset < below)
      highest = offset;
  }
  return highest;
}

// `unproven` is the last record that is not known to have been finished. A second mark stays there.
Result<void> raise_mark(FileSystem& fs, const std::string& directory,
                        const std::vector<std::string>& names, Offset to,
                        std::optional<Offset> unproven) {
  const Offset from = highest_offset(names, kSettledSuffix).value_or(Offset(0));
  if (!unproven) return mark_settled(fs, directory, from, to);
  NARAD_TRY(mark_settled(fs, directory, from, *unproven));
  for (const std::string& name : names) {
    // Proof: the new second mark says more than an earlier one.
    if (parse_log_file_name(name, kSettledSuffix).value_or(to) < std::min(from, *unproven))
      (void)fs.remove(join_path(directory, name));
  }
  return mark_settled(fs, directory, to, to);
}

}  // namespace

// Without the mark, whoever reads the files would take the stragglers for settled. A mark that
// stays too long only costs an opening.
Result<void> SegmentedLog::note_stand_ins_end(Offset end) {
  if (end == stand_ins_end_) return ok();
  if (auto marked = mark_stand_ins(fs_, directory_, end); !marked)
    return end == Offset(0) ? ok() : marked;
  stand_ins_end_ = end;
  remake_view();
  return ok();
}

Result<RetentionOutcome> SegmentedLog::retain(const RetentionRule& rule) {
  NARAD_ASSERT(!staged_);
  if (rule.stand_ins_end && rule.settled_below >= settled_below_) {
    NARAD_TRY(note_stand_ins_end(*rule.stand_ins_end));
  }
  RetentionOutcome outcome;
  outcome.oldest = view_->oldest();
  RetentionRule own = rule;
  own.replicated = replicated_;
  outcome.freed = rule.settled_below > Offset(0);
  if (rule.settled_below > std::min(settled_below_, outcome.oldest)) {
    NARAD_TRY(const std::vector<std::string> names, fs_.list(directory_));
    settled_below_ = std::max(settled_below_, rule.settled_below);
    const Offset start = highest_offset(names, kStartSuffix).value_or(Offset(0));
    const Offset mark = highest_offset(names, kSettledSuffix).value_or(Offset(0));
    // The records before a log that begins above either of them have expired or were lost.
    Offset unproven_end{0};
    if (std::min(mark, start) < outcome.oldest && outcome.oldest < settled_below_)
      unproven_end = outcome.oldest;
    const auto skipped =
        std::max(rule.given_up, highest_offset(names, kUnreadableSuffix, settled_below_));
    for (const SegmentInfo& segment : *sealed_) {
      if (segment.base <= skipped && skipped < segment.end)
        unproven_end = std::min(segment.end, settled_below_);
    }
    std::optional<Offset> unproven;
    if (unproven_end > Offset(0)) unproven = Offset(unproven_end.value() - 1);
    // Freeing must work on a full disk. Without the mark, settled records may be reported as lost.
    // The recorded start then stays behind, because nothing else shows that records are missing.
    if (!raise_mark(fs_, directory_, names, settled_below_, unproven) && start < unproven_end)
      own.records_start = false;
    remake_view();
  }
  auto removed = remove_expired(fs_, directory_, *sealed_, own, outcome, committed());
  if (outcome.segments > 0) {
    auto list = std::make_shared<std::vector<SegmentInfo>>(sealed_->begin() + outcome.segments,
                                                           sealed_->end());
    sealed_ = std::move(list);
    sealed_bytes_ = 0;
    for (const SegmentInfo& s : *sealed_) sealed_bytes_ += s.bytes;
    remake_view();
  }
  if (!removed) return removed.error();
  return outcome;
}

Result<void> SegmentedLog::doubt_freed() {
  if (settled_below_ == Offset(0)) return ok();
  const Offset last(settled_below_.value() - 1);
  return mark_settled(fs_, directory_, last, last);
}

// ---- the hwm file ------------------------------------------------------------------------------

Result<void> SegmentedLog::write_hwm(bool clean) {
  HwmValue value;
  value.hwm = hwm_to_store().hwm;
  value.log = id_;
  value.clean = clean && committed() == hwm_;
  const std::string name = join_path(directory_, kHwmName);
  if (replicated_ && latched_) {
    // Its tail may not be durable, and the next open would not rewrite what `hwm` covers.
    NARAD_TRY(const Offset stored, read_stored_hwm(fs_, name));
    value.hwm = std::min(value.hwm, std::max(stored, active_.base));
  }
  if (committed() > value.hwm) value.reached = committed();
  ++hwm_sequence_;
  const auto in_place = [&]() -> Result<void> {
    NARAD_TRY(auto file, fs_.open(name, OpenMode::read_write));
    const auto slot = encode_hwm_slot(hwm_sequence_, value);
    NARAD_TRY(write_all(*file, slot, two_slot::slot_offset(hwm_sequence_)));
    return file->datasync();
  };
  auto written = hwm_rewrite_ ? Result<void>(Error(Errc::unavailable, "")) : in_place();
  if (!written) {
    // After a failed sync the old file cannot be trusted, so replace it.
    hwm_rewrite_ = true;
    ++hwm_sequence_;
    written = replace_file(fs_, name, encode_hwm_file(hwm_sequence_, value));
  }
  if (!written) {
    ++stats_.hwm_write_failures;
    return written.error().with_context(cat("writing ", name));
  }
  hwm_rewrite_ = false;
  ++stats_.hwm_writes;
  hwm_on_disk_ = hwm_to_store();
  clean_on_disk_ = value.clean;
  return ok();
}

Result<void> SegmentedLog::persist_hwm() {
  NARAD_ASSERT(!staged_);
  if (closed_ || hwm_persisted()) return ok();
  return write_hwm(false);
}

Result<void> SegmentedLog::close() {
  NARAD_ASSERT(!staged_);
  if (closed_) return ok();
  closed_ = true;
  if (open_report_.read_only) return ok();
  if (latched_) {
    (void)write_hwm(false);  // helps the next open to classify damage; it copies anyway
    return *latched_;
  }
  if (clean_on_disk_ && hwm_persisted()) return ok();  // nothing was written since
  if (rolling_) {
    // The next segment may have been renamed into place without that being durable, so the next
    // open must not see a clean mark.
    NARAD_TRY(write_hwm(false));
    return Error(Errc::unavailable,
                 cat(directory_, ": closed in the middle of a roll that failed"));
  }
  NARAD_TRY(sync_without_padding());
  return write_hwm(true);
}

// ---- views and statistics ----------------------------------------------------------------------

void SegmentedLog::remake_view() {
  auto view = std::make_shared<LogView>();
  view->log = id_;
  view->sealed = sealed_;
  view->active = active_;
  view->hwm = hwm_;
  view->markers = markers_;
  view->may_lack_markers = may_lack_markers_;
  view->settled_below = settled_below_;
  view->last_stand_ins = last_stand_ins_;
  view->stand_ins_end = stand_ins_end_;
  view_ = std::move(view);
}

LogStats SegmentedLog::stats() const {
  LogStats s = stats_;
  s.segments = view_->segments();
  s.bytes = sealed_bytes_ + active_.bytes;
  s.oldest = view_->oldest();
  s.hwm = hwm_;
  s.oldest_mtime = sealed_->empty() ? UnixMillis(0) : sealed_->front().mtime;
  s.last_commit = last_commit_;
  s.active_since = active_since_;
  s.origins = table_.size();
  s.origins_dropped = table_.dropped() - dropped_at_open_;
  return s;
}

std::optional<std::vector<std::uint64_t>> SegmentedLog::active_digests() const {
  if (!digester_ || staged_) return std::nullopt;
  return digester_->digests();
}

Result<void> SegmentedLog::adopt_digests(Offset base, BlockDigester digester) {
  if (digester_ || staged_ || closed_ || latched_ || base != active_.base) return ok();
  if (digester.bytes() > active_.bytes) return ok();
  Bytes chunk(static_cast<std::size_t>(
      std::min<std::uint64_t>(kAdoptWindow, active_.bytes - digester.bytes())));
  while (digester.bytes() < active_.bytes) {
    const auto n = static_cast<std::size_t>(
        std::min<std::uint64_t>(chunk.size(), active_.bytes - digester.bytes()));
    NARAD_TRY(read_exact(*file_, std::span(chunk).first(n), digester.bytes()));
    digester.update(ByteView(chunk).first(n));
  }
  digester_ = std::move(digester);
  return ok();
}

void SegmentedLog::check_invariants() const {
  NARAD_ASSERT(active_.base <= hwm_);
  NARAD_ASSERT(active_.end == hwm_);
  NARAD_ASSERT(replicated_ || !hwm_on_disk_ || hwm_on_disk_->committed <= hwm_);
  NARAD_ASSERT(sealed_->empty() || sealed_->back().end == active_.base);
  for (std::size_t i = 1; i < sealed_->size(); ++i) {
    NARAD_ASSERT((*sealed_)[i - 1].end == (*sealed_)[i].base);
  }
  NARAD_ASSERT(view_->hwm == hwm_ && view_->active.bytes == active_.bytes);
  NARAD_ASSERT(!digester_ || staged_ || digester_->bytes() == active_.bytes);
  table_.check_invariants();
}

}  // namespace narad::seglog
