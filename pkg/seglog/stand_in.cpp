#include "pkg/seglog/stand_in.h"

#include "pkg/base/checksum.h"
#include "pkg/seglog/control.h"

namespace narad::seglog {
namespace {

constexpr std::size_t kTableLengthBytes = 4, kTableChecksumBytes = 8;
constexpr std::size_t kOriginalBytesMin = 1 + 8 + 1 + 1;
// These bounds keep sums of times from overflowing.
constexpr std::uint64_t kTooLateMsMax = std::uint64_t{1} << 48;
constexpr std::int64_t kOriginalTimeMax = std::int64_t{1} << 60;

Result<std::optional<StandInTable>> read_table(ByteSource& source, LogId log, std::uint64_t at,
                                               const FrameHeader& header) {
  NARAD_TRY(ByteView payload, source.at(at + kHeaderBytes, kTableLengthBytes, false));
  const std::uint32_t bytes = ByteReader(payload).u32();
  if (bytes > header.stored_bytes) return std::optional<StandInTable>();
  NARAD_TRY(payload, source.at(at + kHeaderBytes, bytes, false));
  return decode_stand_in_table(header, payload, log);
}

}  // namespace

Bytes encode_stand_in_table(const StandInTable& table, LogId log) {
  Bytes bytes;
  ByteWriter out(bytes);
  out.u32(0);
  out.u8(static_cast<std::uint8_t>(table.link));
  if (table.link == StandInTable::Link::frame) put_position(out, table.previous);
  for (const Original& original : table.originals) {
    out.varint(original.offset.value());
    out.u64(static_cast<std::uint64_t>(original.commit_time.value()));
    out.varint(original.too_late_ms);
    out.varint(original.bytes);
  }
  store_le(bytes.data(), static_cast<std::uint32_t>(bytes.size() + kTableChecksumBytes));
  out.u64(xxh3(bytes, log.value()));
  return bytes;
}

std::optional<StandInTable> decode_stand_in_table(const FrameHeader& header, ByteView payload,
                                                  LogId log) {
  const std::size_t bytes = ByteReader(payload).u32();
  if (!header.has_stand_ins() || bytes > payload.size() ||
      bytes < kTableLengthBytes + 1 + header.records * kOriginalBytesMin + kTableChecksumBytes)
    return std::nullopt;
  const ByteView covered = payload.first(bytes - kTableChecksumBytes);
  if (load_le<std::uint64_t>(payload.data() + covered.size()) != xxh3(covered, log.value()))
    return std::nullopt;
  ByteReader in(covered.subspan(kTableLengthBytes));
  StandInTable table{static_cast<StandInTable::Link>(in.u8())};
  if (table.link > StandInTable::Link::search) return std::nullopt;
  if (table.link == StandInTable::Link::frame) {
    table.previous = take_position(in);
    if (table.previous.offset >= header.base) return std::nullopt;
  }
  table.originals.reserve(header.records);
  while (in.ok() && table.originals.size() < header.records) {
    const Original original{Offset(in.varint()), UnixMillis(static_cast<std::int64_t>(in.u64())),
                            in.varint(), in.varint()};
    if (original.offset >= header.base || original.too_late_ms > kTooLateMsMax ||
        original.commit_time.value() < -kOriginalTimeMax ||
        original.commit_time.value() > kOriginalTimeMax || original.bytes > kFrameBytesMax)
      return std::nullopt;
    table.originals.push_back(original);
  }
  if (!in.ok() || in.remaining() > 0) return std::nullopt;
  return table;
}

Result<std::optional<StandInFrame>> read_stand_in_frame(ByteSource& source, LogId log,
                                                        Position at) {
  NARAD_TRY(const ByteView head, source.at(at.byte, kHeaderBytes, false));
  const HeaderCheck check = decode_header(head, log);
  if (check.status != HeaderStatus::good || check.header.base != at.offset)
    return std::optional<StandInFrame>();
  NARAD_TRY(std::optional<StandInTable> table, read_table(source, log, at.byte, check.header));
  if (!table) return std::optional<StandInFrame>();
  return std::optional(StandInFrame{at, std::move(*table)});
}

Result<StandInScan> scan_stand_ins(ByteSource& source, ScanOptions options) {
  const LogId log = options.log;
  const Offset segment = options.expected;
  options.verify_from = kNoOffset;
  SegmentScanner scanner(source, std::move(options));
  for (StandInScan scan;;) {
    NARAD_TRY(const bool more, scanner.next());
    if (!more) return scan;
    const ScanItem& item = scanner.item();
    if (item.kind == ScanItem::Kind::damage) {
      if (item.from < item.to && !scan.damage) scan.damage = item.from;
    } else if (item.header.is_control()) {
      NARAD_TRY(decode_control_payload(item.stored, log, nullptr, &scan.last));
      scan.knows_last = true;
    } else if (item.header.has_stand_ins()) {
      scan.last = {segment, item.at, item.from};
      scan.knows_last = true;
      NARAD_TRY(std::optional<StandInTable> table, read_table(source, log, item.at, item.header));
      if (table) scan.frames.push_back({*scan.last, std::move(*table)});
      if (!table && !scan.damage) scan.damage = item.from;
    }
  }
}

}  // namespace narad::seglog
