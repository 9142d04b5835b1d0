#include "internal/offline/repair/journal.h"

#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::repair {
namespace {

constexpr std::uint32_t kMagic = 0x4a52524e;  // "NRRJ"
constexpr std::uint32_t kVersion = 1;
constexpr std::size_t kChecksumBytes = 8;

void put_text(ByteWriter& out, std::string_view text) {
  out.varint(text.size());
  out.bytes(as_bytes(text));
}

std::string take_text(ByteReader& in) { return to_text(in.bytes(in.varint())); }

void put_state(ByteWriter& out, const std::optional<FileDigest>& state) {
  out.u8(state ? 1 : 0);
  if (!state) return;
  out.u64(state->size);
  out.u64(state->checksum);
}

std::optional<FileDigest> take_state(ByteReader& in) {
  const std::uint8_t present = in.u8();
  if (present > 1) in.fail();
  if (present != 1) return std::nullopt;
  return FileDigest{in.u64(), in.u64()};
}

bool stays_inside(std::string_view path) {
  const std::string parts = cat("/", path, "/");
  for (const std::string_view bad : {"//", "/./", "/../"}) {
    if (parts.find(bad) != parts.npos) return false;
  }
  return path.find('\0') == path.npos;
}

}  // namespace

void seal_journal(Bytes& bytes) {
  const std::uint64_t checksum = xxh3(bytes, kMagic);
  ByteWriter(bytes).u64(checksum);
}

Bytes encode_journal(const Journal& journal) {
  Bytes bytes;
  ByteWriter out(bytes);
  out.u32(kMagic);
  out.u32(kVersion);
  out.u64(journal.surroundings);
  out.varint(journal.disks.size());
  for (const std::string& disk : journal.disks) put_text(out, disk);
  out.varint(journal.entries.size());
  for (const JournalEntry& entry : journal.entries) {
    out.varint(entry.file.disk);
    put_text(out, entry.file.path);
    put_state(out, entry.before);
    put_state(out, entry.after);
    out.u64(static_cast<std::uint64_t>(entry.mtime.value()));
  }
  seal_journal(bytes);
  return bytes;
}

Result<Journal> decode_journal(ByteView bytes) {
  const Error damaged(Errc::data_loss, "the journal is damaged");
  if (bytes.size() < kChecksumBytes) return damaged;
  const ByteView body = bytes.first(bytes.size() - kChecksumBytes);
  if (load_le<std::uint64_t>(bytes.data() + body.size()) != xxh3(body, kMagic)) return damaged;
  ByteReader in(body);
  if (in.u32() != kMagic) return damaged;
  if (in.u32() != kVersion) {
    return Error(Errc::unavailable, "the journal was written by a newer release");
  }
  Journal journal;
  journal.surroundings = in.u64();
  for (std::uint64_t left = in.varint(); left > 0 && in.ok(); --left) {
    journal.disks.push_back(take_text(in));
  }
  for (std::uint64_t left = in.varint(); left > 0 && in.ok(); --left) {
    JournalEntry& entry = journal.entries.emplace_back();
    entry.file.disk = in.varint();
    entry.file.path = take_text(in);
    entry.before = take_state(in);
    entry.after = take_state(in);
    entry.mtime = UnixMillis(static_cast<std::int64_t>(in.u64()));
    if (entry.file.disk >= journal.disks.size() || !stays_inside(entry.file.path)) return damaged;
  }
  if (!in.ok() || in.remaining() != 0 || journal.disks.empty()) return damaged;
  return journal;
}

}  // namespace narad::repair
