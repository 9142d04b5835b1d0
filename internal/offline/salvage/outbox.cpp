#include "internal/offline/salvage/outbox.h"

#include <algorithm>

#include "internal/offline/salvage/compare.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/base/two_slot.h"
#include "pkg/reasons/reasons.h"

namespace narad::salvage {
namespace {

constexpr std::uint32_t kProgressMagic = 0x5044524e;         // "NRDP"
constexpr std::uint64_t kProgressSeed = 0x6e61726164707267;  // "naradprg"
// The size of the header of a binary batch, and of each record's two lengths.
constexpr std::size_t kFramingBytes = 8;

// What an id adds to a record: three more integers, and the id itself.
constexpr std::size_t kIdFramingBytes = 12 + MessageId::kBytes;

// A header takes at most twice as many bytes in a batch as in the stored attributes.
std::size_t wire_bytes(const Record& record) {
  const bool plain = record.id.empty() && record.attributes.empty();
  return kFramingBytes + record.key.size() + record.payload.size() +
         (plain ? 0 : kIdFramingBytes + 2 * record.attributes.size());
}

std::uint64_t add_to_digest(std::uint64_t digest, const Record& record) {
  Bytes bytes;
  ByteWriter out(bytes);
  out.u64(record.number);
  out.u64(fingerprint(record.key, record.payload, record.time).high);
  return xxh3(bytes, digest);
}

Error unusable(const std::string& path, std::string_view why) {
  return Error(Errc::conflict, cat("the progress file ", path, " ", why));
}

}  // namespace

Bytes encode_progress(const Progress& progress) {
  Bytes bytes;
  ByteWriter out(bytes);
  for (const auto n : {progress.destination, progress.sent, progress.refused, progress.digest}) {
    out.u64(n);
  }
  return bytes;
}

std::optional<Progress> decode_progress(ByteView value) {
  ByteReader in(value);
  const Progress progress{in.u64(), in.u64(), in.u64(), in.u64()};
  if (!in.ok() || in.remaining() != 0) return std::nullopt;
  return progress;
}

Result<std::unique_ptr<Outbox>> Outbox::open(FileSystem& fs, const std::string& path,
                                             std::string_view destination, NextRecord next) {
  NARAD_TRY(auto file, fs.open(path, OpenMode::create));
  NARAD_TRY(const bool locked, file->try_lock());
  if (!locked) return unusable(path, "is in use by another run");
  std::unique_ptr<Outbox> outbox(new Outbox(std::move(file), std::move(next)));
  outbox->progress_.destination = xxh3(as_bytes(destination), kProgressSeed);
  NARAD_TRY(outbox->resume(path));
  // This write shows that progress can be stored before anything is sent.
  NARAD_TRY(outbox->store());
  NARAD_TRY(fs.sync_dir(parent_path(path)));
  return outbox;
}

Result<void> Outbox::resume(const std::string& path) {
  Bytes bytes(two_slot::kFileBytes);
  NARAD_TRY(const std::size_t size, read_up_to(*file_, bytes, 0));
  if (size == 0) return ok();
  bytes.resize(size);
  const auto slot = two_slot::decode(bytes, kProgressMagic, kProgressSeed);
  const auto stored = slot ? decode_progress(slot->value) : std::nullopt;
  if (!stored || two_slot::unknown_version(bytes, kProgressMagic)) {
    return unusable(path, "is damaged or is another kind of file; name a new one with --progress");
  }
  slot_ = slot->sequence;
  const std::uint64_t handled = stored->sent + stored->refused;
  if (handled == 0) return ok();
  if (stored->destination != progress_.destination) {
    return unusable(path,
                    "belongs to another server, topic or partition, or the topic was deleted and "
                    "created again; name a new one with --progress");
  }
  std::uint64_t digest = 0;
  for (std::uint64_t n = 0; n < handled; ++n) {
    const std::optional<Record> record = next_();
    if (!record) break;
    digest = add_to_digest(digest, *record);
  }
  if (digest != stored->digest) {
    return unusable(
        path, cat("covers ", handled,
                  " records, but the selection no longer begins with them: a directory or a flag "
                  "has changed. Repeat the earlier command, or remove the file to send every "
                  "selected record, including any that were sent before"));
  }
  progress_ = *stored;
  return ok();
}

Result<void> Outbox::store() {
  const std::uint64_t slot = slot_ + 1;
  const auto bytes =
      two_slot::encode(kProgressMagic, kProgressSeed, slot, encode_progress(progress_));
  NARAD_TRY(write_all(*file_, bytes, two_slot::slot_offset(slot)));
  NARAD_TRY(file_->datasync());
  slot_ = slot;
  return ok();
}

std::span<const Record> Outbox::batch() {
  std::size_t bytes = kFramingBytes;
  for (batch_ = 0; batch_ < records_max_; ++batch_) {
    if (batch_ == pending_.size()) {
      std::optional<Record> record = next_();
      if (!record) break;
      pending_.push_back(std::move(*record));
    }
    bytes += wire_bytes(pending_[batch_]);
    if (batch_ > 0 && bytes > bytes_max_) break;
  }
  return std::span(pending_).first(batch_);
}

Result<void> Outbox::advance(std::size_t records) {
  for (const Record& record : std::span(pending_).first(records)) {
    progress_.digest = add_to_digest(progress_.digest, record);
  }
  pending_.erase(pending_.begin(), pending_.begin() + static_cast<std::ptrdiff_t>(records));
  batch_ = 0;
  records_max_ = kBatchRecords;
  return store();
}

Result<void> Outbox::accepted() {
  progress_.sent += batch_;
  return advance(batch_);
}

Result<void> Outbox::skip_refused() {
  ++progress_.refused;
  return advance(1);
}

Outbox::Reaction Outbox::rejected(const Error& error) {
  if (const std::uint64_t number = error.number_of(reasons::kRecord); number >= 1) {
    if (number == 1) return Reaction::refused;
    if (number > batch_) return Reaction::fail;
    records_max_ = number - 1;
    return Reaction::smaller;
  }
  if (error.code() != Errc::too_large) {
    return is_temporary(error) ? Reaction::retry : Reaction::fail;
  }
  if (batch_ == 1) return Reaction::refused;
  std::size_t bytes = 0;
  for (const Record& record : std::span(pending_).first(batch_)) bytes += wire_bytes(record);
  bytes_max_ = bytes / 2;
  return Reaction::smaller;
}

bool is_temporary(const Error& error) {
  switch (error.code()) {
    case Errc::busy:
    case Errc::not_owner:
    case Errc::unavailable:
    case Errc::unknown_outcome:
    case Errc::internal:
      return true;
    default:
      return false;
  }
}

}  // namespace narad::salvage
