#include "internal/storage/delivery/state_frames.h"

#include <algorithm>
#include <array>

#include "pkg/base/checksum.h"

namespace narad::delivery {
namespace {

constexpr std::size_t kHeaderChecksumAt = 24;
constexpr std::size_t kEntryFlagsAt = 4;
constexpr std::size_t kEntryChecksumAt = 8;
constexpr std::size_t kEntrySequenceAt = 16;

// Checksum of an entry, its checksum field counted as zero.
std::uint64_t entry_checksum(ByteView entry, std::uint64_t identity) {
  std::array<std::byte, kJournalEntryHeaderBytes> header;
  std::copy_n(entry.begin(), header.size(), header.begin());
  store_le(header.data() + kEntryChecksumAt, std::uint64_t{0});
  return xxh3(entry.subspan(header.size()), xxh3(header, identity));
}

}  // namespace

void put_header(Bytes& out, std::uint32_t magic, SnapshotId id, std::uint32_t version) {
  ByteWriter to(out);
  to.u32(magic);
  to.u32(version);
  to.u64(id.identity);
  to.u64(id.sequence);
  to.u64(xxh3(ByteView(out).first(kHeaderChecksumAt), 0));
}

Header take_header(ByteView file, std::uint32_t magic, std::uint32_t version_max) {
  Header out;
  if (file.size() < kConsumerHeaderBytes) {
    out.problem = cat("is ", file.size(), " bytes long, shorter than its header");
    return out;
  }
  ByteReader in(file);
  if (in.u32() != magic) {
    out.problem = "does not begin with its magic number";
    return out;
  }
  const std::uint32_t version = in.u32();
  const SnapshotId id{in.u64(), in.u64()};
  if (in.u64() != xxh3(file.first(kHeaderChecksumAt), 0)) {
    out.problem = "has a header whose checksum does not match";
    return out;
  }
  out.version = version;
  out.id = id;
  if (version == 0 || version > version_max) {
    out.readability = Readability::unknown_version;
    out.problem = cat("has version ", version, ", and this release knows ",
                      version_max > 1 ? "versions 1 to " : "version ", version_max, " only");
    return out;
  }
  out.readability = Readability::intact;
  return out;
}

void seal_entry(Bytes& out, SnapshotId id) {
  store_le(out.data(), static_cast<std::uint32_t>(out.size() - kJournalEntryHeaderBytes));
  store_le(out.data() + kEntrySequenceAt, id.sequence);
  store_le(out.data() + kEntryChecksumAt, entry_checksum(out, id.identity));
}

void flag_entry(std::span<std::byte> entry, std::uint64_t identity, std::uint32_t flags) {
  store_le(entry.data() + kEntryFlagsAt, flags);
  store_le(entry.data() + kEntryChecksumAt, entry_checksum(entry, identity));
}

std::optional<std::size_t> verified_entry(ByteView bytes, std::uint64_t identity,
                                          std::uint32_t allowed) {
  if (bytes.size() < kJournalEntryHeaderBytes) return std::nullopt;
  ByteReader fields(bytes);
  const std::uint32_t length = fields.u32();
  if ((fields.u32() & ~allowed) != 0 || length > bytes.size() - kJournalEntryHeaderBytes)
    return std::nullopt;
  const ByteView entry = bytes.first(kJournalEntryHeaderBytes + length);
  if (fields.u64() != entry_checksum(entry, identity)) return std::nullopt;
  return entry.size();
}

std::uint64_t sequence_of_entry(ByteView entry) {
  return load_le<std::uint64_t>(entry.data() + kEntrySequenceAt);
}

}  // namespace narad::delivery
