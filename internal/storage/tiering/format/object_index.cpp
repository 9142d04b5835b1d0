#include "internal/storage/tiering/format/object_index.h"

#include <algorithm>

#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/seglog/scan.h"

namespace narad::tiering {
namespace {

constexpr std::string_view kIndexMagic = "NARADIDX";
constexpr std::uint32_t kIndexVersion = 1;
constexpr std::size_t kEntryBytes = 20;
constexpr std::size_t kUncheckedBytes = 16;  // the checksum and the magic

Error bad_index(std::string_view why) {
  return Error(Errc::data_loss, cat("the object's index is damaged: ", why));
}

}  // namespace

std::size_t ObjectIndex::chunk_of(Offset offset) const {
  return static_cast<std::size_t>(std::ranges::upper_bound(chunks, offset, {}, &Chunk::end) -
                                  chunks.begin());
}

bool verifies(LogId log, const Chunk& chunk, ByteView bytes) {
  return bytes.size() == chunk.bytes && xxh3(bytes, log.value()) == chunk.checksum;
}

Result<IndexedSegment> index_segment(ByteView bytes, const RemoteSegment& segment,
                                     std::size_t chunk_bytes) {
  IndexedSegment out{{segment.log, {}}};
  Chunk chunk{.base = segment.base};
  const auto cut = [&](std::uint64_t at, Offset end) {
    chunk.bytes = at - chunk.at;
    chunk.end = end;
    chunk.checksum = xxh3(bytes.subspan(chunk.at, chunk.bytes), segment.log.value());
    out.index.chunks.push_back(chunk);
    chunk = {.at = at, .base = end};
  };
  seglog::MemorySource source(bytes);
  seglog::SegmentScanner scanner(source, {segment.log, 0, segment.base, bytes.size(), segment.end,
                                          Offset(0), cat("the segment at offset ", segment.base)});
  for (;;) {
    NARAD_TRY(const bool more, scanner.next());
    if (!more) break;
    const seglog::ScanItem& item = scanner.item();
    if (item.kind == seglog::ScanItem::Kind::damage) {
      out.damaged = true;
      out.lost_records += item.to.minus(item.from);
    } else if (item.to > item.from) {
      if (out.first_commit == UnixMillis(0)) out.first_commit = item.header.commit_time;
      out.last_commit = item.header.commit_time;
      const std::uint64_t after = item.at + item.bytes;
      if (after - chunk.at >= chunk_bytes && item.to < segment.end) cut(after, item.to);
    }
  }
  cut(bytes.size(), segment.end);
  return out;
}

std::string encode_index(const ObjectIndex& index) {
  Bytes out;
  ByteWriter writer(out);
  for (const Chunk& chunk : index.chunks) {
    writer.u32(static_cast<std::uint32_t>(chunk.bytes));
    writer.u64(chunk.end.value());
    writer.u64(chunk.checksum);
  }
  writer.u64(index.chunks.back().at + index.chunks.back().bytes);
  writer.u64(index.log.value());
  writer.u64(index.chunks.front().base.value());
  writer.u32(static_cast<std::uint32_t>(index.chunks.size()));
  writer.u32(kIndexVersion);
  writer.u64(xxh3(out, 0));
  writer.bytes(as_bytes(kIndexMagic));
  return to_text(out);
}

std::optional<Footer> peek_footer(ByteView last_bytes) {
  if (last_bytes.size() < kFooterBytes || !as_chars(last_bytes).ends_with(kIndexMagic))
    return std::nullopt;
  ByteReader reader(last_bytes.last(kFooterBytes));
  const std::uint64_t segment_bytes = reader.u64();
  (void)reader.bytes(16);
  return Footer{segment_bytes, std::uint64_t{reader.u32()} * kEntryBytes + kFooterBytes};
}

Result<ObjectIndex> decode_index(ByteView bytes) {
  const std::optional<Footer> sizes = peek_footer(bytes);
  if (!sizes) return bad_index("it has no footer");
  ByteReader footer(bytes.last(kFooterBytes).subspan(8));
  ObjectIndex index{LogId(footer.u64()), {}};
  Chunk chunk{.end = Offset(footer.u64())};
  const std::uint32_t count = footer.u32();
  const std::uint32_t version = footer.u32();
  if (footer.u64() != xxh3(bytes.first(bytes.size() - kUncheckedBytes), 0))
    return bad_index("its checksum is wrong");
  if (version > kIndexVersion)
    return Error(Errc::unavailable, "a newer release wrote the object; upgrade this node");
  if (count == 0 || sizes->index_bytes != bytes.size()) return bad_index("its size is wrong");
  ByteReader entries(bytes);
  for (std::uint32_t i = 0; i < count; ++i) {
    chunk.at += chunk.bytes;
    chunk.base = chunk.end;
    chunk.bytes = entries.u32();
    chunk.end = Offset(entries.u64());
    chunk.checksum = entries.u64();
    if (chunk.end <= chunk.base) return bad_index("its offsets do not rise");
    index.chunks.push_back(chunk);
  }
  if (chunk.at + chunk.bytes != sizes->segment_bytes)
    return bad_index("its chunks do not cover the segment");
  return index;
}

Result<ObjectIndex> decode_index_of(const RemoteSegment& segment, ByteView bytes) {
  NARAD_TRY(ObjectIndex index, decode_index(bytes));
  const Chunk& last = index.chunks.back();
  if (index.log != segment.log || index.chunks.front().base != segment.base ||
      last.end != segment.end || last.at + last.bytes != segment.segment_bytes) {
    return bad_index("it describes another segment");
  }
  return index;
}

}  // namespace narad::tiering
