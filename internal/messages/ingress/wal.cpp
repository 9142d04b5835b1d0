#include "internal/messages/ingress/wal.h"

#include <algorithm>
#include <array>
#include <memory>

#include "internal/messages/ingress/compaction.h"
#include "pkg/base/assert.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/two_slot.h"

namespace narad::ingress {
namespace {

constexpr std::uint64_t kSmallWrite = 64u << 10;

// Pre-writes newly allocated space. The first write into such space changes the file's metadata, so
// its sync also waits for the file system's journal. Writing zeros once spares the many small
// writes that follow. Errors are ignored, because allocated space already reads as zeros.
void fill_with_zeros(File& file, std::uint64_t from, std::uint64_t to) {
  static constexpr std::array<std::byte, 64u << 10> kZeros{};
  while (from < to) {
    const auto n = static_cast<std::size_t>(std::min<std::uint64_t>(kZeros.size(), to - from));
    if (!write_all(file, ByteView(kZeros.data(), n), from)) return;
    from += n;
  }
}

// A segment is opened under its temporary name, so its errors use that name. This substitutes the
// final one.
Error with_final_name(const Error& error, const std::string& path) {
  const std::string temporary = path + ".tmp";
  std::string text = error.text();
  if (const std::size_t at = text.find(temporary); at != std::string::npos) {
    text.replace(at, temporary.size(), path);
  }
  return Error(error.code(), std::move(text), error.os_errno());
}

}  // namespace

// ---- WalWriter ------------------------------------------------------------------------------

WalWriter::WalWriter(FileSystem& fs, WalOptions options, OriginId origin)
    : fs_(fs), options_(std::move(options)), origin_(origin), next_origin_(origin) {}

Result<std::unique_ptr<WalWriter>> WalWriter::create(FileSystem& fs, WalOptions options,
                                                     OriginId origin, Sequence first) {
  NARAD_ASSERT(origin.value() != 0);
  NARAD_ASSERT(first.value() != 0);
  std::unique_ptr<WalWriter> writer(new WalWriter(fs, std::move(options), origin));
  NARAD_TRY(writer->begin(first, origin));
  return writer;
}

// The name appears only once the header is durable, so a header that does not verify is damage.
Result<void> WalWriter::begin(Sequence first, OriginId origin) {
  const std::string path = segment_path(options_.directory, first);
  const std::string temporary = path + ".tmp";
  NARAD_TRY(bool taken, exists(fs_, path));
  // Proof that the current segment may be replaced: it has this name only while it has no record.
  if (taken && path != path_)
    return Error(Errc::internal, cat(path, " exists already; it is left alone"));
  // Proof: it was never renamed, so nothing in it was acknowledged.
  if (auto r = fs_.remove(temporary); !r && r.error().code() != Errc::not_found) return r.error();
  NARAD_TRY(auto file, fs_.open(temporary, OpenMode::create_new));
  const auto header = encode_header(SegmentHeader{origin, first});
  NARAD_TRY(write_all(*file, header, 0));
  if (auto r = file->datasync(); !r) return sync_failed(r.error(), temporary);
  NARAD_TRY(fs_.rename(temporary, path));
  if (auto r = fs_.sync_dir(options_.directory); !r) return sync_failed(r.error(), path);
  file_ = std::move(file);
  path_ = path;
  origin_ = origin;
  first_ = next_ = first;
  end_ = allocated_ = kSegmentHeaderBytes;
  return ok();
}

Result<void> WalWriter::sync_failed(const Error& error, std::string_view what) {
  health_ = Health::sync_failed;
  return Error(Errc::internal, cat("sync of ", what, " failed: ", error.text()), error.os_errno());
}

Result<void> WalWriter::preallocate(std::uint64_t end) {
  if (end <= allocated_) return ok();
  const std::uint64_t step = std::max<std::uint64_t>(options_.preallocate_bytes, 1);
  const std::uint64_t size = (end + step - 1) / step * step;
  NARAD_TRY(DiskSpace space, fs_.space(options_.directory));
  const DiskRoom disk{space.total, space.available, options_.min_free_percent};
  free_bytes_ = disk.spare();
  if (!disk.admits(size - allocated_)) return disk.refusal(options_.directory);
  if (auto r = file_->allocate(size); !r) return with_final_name(r.error(), path_);
  if (end - end_ <= kSmallWrite) fill_with_zeros(*file_, allocated_, size);
  allocated_ = size;
  return ok();
}

// Durably truncates everything after the durable frames. Otherwise intact frames of a refused group
// could remain after those of a later group with the same sequences.
Result<void> WalWriter::cut() {
  if (auto r = file_->truncate(end_); !r) {
    health_ = Health::torn;
    return with_final_name(r.error(), path_);
  }
  allocated_ = end_;
  if (auto r = file_->datasync(); !r) return sync_failed(with_final_name(r.error(), path_), path_);
  health_ = Health::good;
  return ok();
}

std::uint64_t WalWriter::reserved_bytes() const {
  const std::uint64_t limit = std::min(allocated_, options_.segment_bytes_max);
  return health_ == Health::good ? limit - std::min(limit, end_) : 0;
}

Result<void> WalWriter::reserve(std::uint64_t bytes) {
  if (health_ == Health::sync_failed) {
    return Error(Errc::internal, cat("an earlier sync of ", path_, " failed"));
  }
  if (health_ == Health::torn) {
    NARAD_TRY(cut());
  }
  if (next_origin_ != origin_) {
    NARAD_TRY(begin_next(next_origin_));
  }
  if (end_ > kSegmentHeaderBytes && end_ + bytes > options_.segment_bytes_max) {
    NARAD_TRY(roll());
  }
  wanted_ = bytes;
  return preallocate(end_ + bytes);
}

Result<Sequence> WalWriter::append(std::span<std::byte> frames, std::uint64_t count) {
  NARAD_ASSERT(count > 0);
  NARAD_TRY(reserve(frames.size()));
  seal_frames(frames, count, origin_, next_, Sequence(next_.value() - 1));
  if (auto r = write_all(*file_, frames, end_); !r) {
    const Error why = with_final_name(r.error(), path_);
    if (auto undone = cut(); !undone) {
      if (health_ == Health::sync_failed) return undone.error();
      return Error(Errc::unknown_outcome,
                   cat("write ", path_, " failed (", why.text(),
                       ") and could not be rolled back: ", undone.error().text()),
                   why.os_errno());
    }
    return Error(Errc::unavailable, cat("write ", path_, " failed: ", why.text()), why.os_errno());
  }
  if (auto r = file_->datasync(); !r) {
    return sync_failed(with_final_name(r.error(), path_), path_).error();
  }
  end_ += frames.size();
  next_ = next_.plus(count);
  return Sequence(next_.value() - count);
}

Result<void> WalWriter::repair() {
  if (health_ == Health::sync_failed) {
    return Error(Errc::internal, cat("an earlier sync of ", path_, " failed"));
  }
  if (health_ == Health::torn) {
    NARAD_TRY(cut());
  }
  return preallocate(end_ + wanted_);
}

Result<void> WalWriter::roll() {
  if (health_ != Health::good) {
    return Error(Errc::unavailable, cat(path_, " must be repaired first"));
  }
  if (first_ == next_) return ok();
  return begin_next(origin_);
}

Result<void> WalWriter::begin_next(OriginId origin) {
  if (allocated_ != end_) {
    NARAD_TRY(cut());
  }
  const SegmentInfo sealed = segment();
  NARAD_TRY(begin(next_, origin));
  if (sealed.first != sealed.end) sealed_.push_back(sealed);
  return ok();
}

Result<void> WalWriter::close() {
  if (health_ == Health::sync_failed) {
    return Error(Errc::internal, cat("an earlier sync of ", path_, " failed"));
  }
  return cut();
}

SegmentInfo WalWriter::segment() const { return {origin_, first_, next_, allocated_}; }

// ---- CheckpointFile -------------------------------------------------------------------------

CheckpointFile::CheckpointFile(FileSystem& fs, const std::string& directory, std::uint64_t slot)
    : fs_(fs), path_(join_path(directory, "checkpoint")), slot_(slot) {}

Result<void> CheckpointFile::store(const Checkpoint& checkpoint) {
  const std::uint64_t slot = slot_ + 1;
  const auto encoded =
      two_slot::encode(kCheckpointMagic, kCheckpointSeed, slot, encode_checkpoint(checkpoint));
  if (!broken_) {
    if (!file_) {
      NARAD_TRY(file_, fs_.open(path_, OpenMode::read_write));
    }
    broken_ = true;  // until this has worked
    NARAD_TRY(write_all(*file_, encoded, two_slot::slot_offset(slot)));
    NARAD_TRY(file_->datasync());
  } else {
    file_.reset();
    Bytes whole(two_slot::kFileBytes);
    std::copy(encoded.begin(), encoded.end(),
              whole.begin() + static_cast<std::ptrdiff_t>(two_slot::slot_offset(slot)));
    NARAD_TRY(replace_file(fs_, path_, whole));
  }
  broken_ = false;
  slot_ = slot;
  return ok();
}

// ---- reading, compacting and deleting -------------------------------------------------------

namespace {

// A window of a file that slides forward.
class Window {
 public:
  explicit Window(File& file) : file_(file) {}
  // The bytes at `at`: at least `n` unless the file ends first.
  Result<ByteView> bytes(std::uint64_t at, std::size_t n) {
    if (at < begin_ || at + n > begin_ + size_) {
      if (n > capacity_ || !buffer_) {
        capacity_ = std::max(n, kStep);
        buffer_ =
            std::make_unique_for_overwrite<std::byte[]>(capacity_);  // most of it stays unused
      }
      size_ = 0;
      NARAD_TRY(std::size_t got, read_up_to(file_, {buffer_.get(), capacity_}, at));
      begin_ = at;
      size_ = got;
    }
    return ByteView(buffer_.get(), size_).subspan(static_cast<std::size_t>(at - begin_));
  }

 private:
  static constexpr std::size_t kStep = 256u << 10;
  File& file_;
  std::uint64_t begin_ = 0;
  std::unique_ptr<std::byte[]> buffer_;
  std::size_t capacity_ = 0, size_ = 0;
};

Result<void> write_durably(FileSystem& fs, const std::string& path, ByteView content) {
  NARAD_TRY(auto file, fs.open(path, OpenMode::create_new));
  NARAD_TRY(write_all(*file, content, 0));
  return file->datasync();
}

// Like replace_file(), but reports how certain the outcome is: true if durably replaced, false if
// in doubt, and an error if certainly not replaced.
Result<bool> put_in_place(FileSystem& fs, const std::string& path, ByteView content) {
  const std::string temporary = path + ".tmp";
  const Result<void> written = write_durably(fs, temporary, content);
  const Result<void> renamed = written ? fs.rename(temporary, path) : written;
  if (renamed) return fs.sync_dir(parent_path(path)).has_value();
  // Proof: while the file has its temporary name, the file that it was to replace still exists.
  const Result<void> removed = fs.remove(temporary);
  if (written && !removed) return false;  // a rename that fails with EIO may still have happened
  return renamed.error();
}

}  // namespace

Result<SegmentHeader> read_header(File& segment) {
  std::array<std::byte, kSegmentHeaderBytes> bytes{};
  NARAD_TRY(const std::size_t size, read_up_to(segment, bytes, 0));
  return decode_header(ByteView(bytes).first(size)).header;
}

Result<ReadResult> read_records(FileSystem& fs, const std::string& directory,
                                const SegmentInfo& segment, Sequence from, Sequence end,
                                std::size_t records_max, std::uint64_t bytes_max,
                                const ReadPosition& position) {
  NARAD_ASSERT(segment.first <= from);
  NARAD_ASSERT(from < end);
  NARAD_ASSERT(end <= segment.end);
  const std::string path = segment_path(directory, segment.first);
  ReadResult out;
  out.next = ReadPosition{segment.first, segment.first, kSegmentHeaderBytes};
  if (position.segment == segment.first && position.sequence <= from) out.next = position;
  NARAD_TRY(auto file, fs.open(path, OpenMode::read));
  NARAD_TRY(const SegmentHeader header, read_header(*file));
  Window window(*file);
  std::uint64_t bytes = 0;
  while (out.next.sequence < end) {
    if (header.ends_at(out.next.at)) {
      out.next.sequence = end;
      break;
    }
    if (!out.records.empty() && (out.records.size() >= records_max || bytes >= bytes_max)) break;
    NARAD_TRY(ByteView head, window.bytes(out.next.at, kFrameHeaderBytes));
    std::size_t size = kFrameHeaderBytes;
    if (head.size() >= kFrameHeaderBytes) {
      const auto length = load_le<std::uint32_t>(head.data());
      if (length <= kFramePayloadBytesMax) size += length;
    }
    NARAD_TRY(ByteView whole, window.bytes(out.next.at, size));
    auto frame = decode_frame(whole, segment.origin);
    if (!frame || !header.admits(frame->sequence, out.next.sequence)) {
      return Error(Errc::data_loss,
                   cat("record ", out.next.sequence, " at byte ", out.next.at, " of ", path,
                       " is damaged; it was acknowledged, and later records cannot be dispatched. "
                       "Stop the node and run `narad fsck --repair ",
                       shell_path(parent_path(directory)), "`"));
    }
    if (frame->sequence >= from) {
      out.records.push_back({segment.origin, frame->sequence, to_message(frame->message)});
      bytes += frame->bytes;
    }
    out.next.at += frame->bytes;
    out.next.sequence = frame->sequence.next();
  }
  return out;
}

Result<Compaction> compact_segments(FileSystem& fs, const WalOptions& options,
                                    const std::vector<SegmentInfo>& run, const Backlog& backlog) {
  NARAD_ASSERT(!run.empty());
  Compactor compactor(backlog);
  for (const SegmentInfo& segment : run) {
    const std::string path = segment_path(options.directory, segment.first);
    const auto file = read_file(fs, path, kSegmentFileBytesMax);
    if (!file || !compactor.add(segment, file.value())) {
      if (compactor.added() > 0) break;  // the next run begins with it
      if (!file) return file.error();
      return Error(
          Errc::data_loss,
          cat(path,
              " is damaged and was not compacted. Stop the node and run `narad fsck --repair ",
              shell_path(parent_path(options.directory)), "`"));
    }
    if (compactor.file().size() >= options.segment_bytes_max / 2) break;
  }
  Compaction out;
  out.segments = compactor.added();
  if (!compactor.gains()) return out;
  // Proof that the old file may go: each of its records is in the new one or, according to
  // `backlog`, dispatched.
  NARAD_TRY(const bool durable,
            put_in_place(fs, segment_path(options.directory, run.front().first), compactor.file()));
  out.replacement = compactor.segment();
  out.in_doubt = !durable;
  return out;
}

Result<void> remove_segments(FileSystem& fs, const std::string& directory,
                             const std::vector<Sequence>& names) {
  if (names.empty()) return ok();
  // Oldest first, so that a crash leaves no gap. The caller has the proof.
  for (Sequence first : names) {
    if (auto r = fs.remove(segment_path(directory, first));
        !r && r.error().code() != Errc::not_found) {
      return r.error();
    }
  }
  return fs.sync_dir(directory);
}

}  // namespace narad::ingress
