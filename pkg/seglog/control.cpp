#include "pkg/seglog/control.h"

#include "pkg/base/assert.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::seglog {
namespace {
constexpr std::size_t kFixedBytes = 8 + 4;
constexpr std::size_t kEntryBytes = 8 + 8 + 8;
}  // namespace

void put_position(ByteWriter& out, const Position& position) {
  out.u64(position.segment.value());
  out.u64(position.byte);
  out.u64(position.offset.value());
}

Position take_position(ByteReader& in) { return {Offset(in.u64()), in.u64(), Offset(in.u64())}; }

void write_markers(ByteWriter& out, const Markers& markers) {
  out.u32(static_cast<std::uint32_t>(markers.size()));
  for (const Marker& marker : markers) {
    out.u64(marker.epoch.value());
    put_position(out, marker.at);
  }
}

Markers read_markers(ByteReader& in) {
  Markers markers;
  const std::uint32_t count = in.u32();
  if (count > kMarkersMax) in.fail();
  while (in.ok() && markers.size() < count) {
    const Marker marker{RaftIndex(in.u64()), take_position(in)};
    if (marker.at.byte == 0 || (!markers.empty() && marker.epoch <= markers.back().epoch))
      in.fail();
    markers.push_back(marker);
  }
  return markers;
}

void append_control_frame(Bytes& out, const Control& control) {
  NARAD_ASSERT(control.origins.size() <= kOriginsMax);
  const std::size_t start = out.size();
  out.resize(start + kHeaderBytes);
  ByteWriter w(out);
  w.u64(control.log.value());
  w.u32(static_cast<std::uint32_t>(control.origins.size()));
  for (std::size_t i = 0; i < control.origins.size(); ++i) {
    const OriginEntry& entry = control.origins[i];
    NARAD_ASSERT(i == 0 || control.origins[i - 1].origin < entry.origin);
    w.u64(entry.origin.value());
    w.u64(entry.last_sequence.value());
    w.u64(static_cast<std::uint64_t>(entry.last_commit.value()));
  }
  FrameHeader header;
  header.flags = static_cast<std::uint16_t>(kFlagControl | (control.sync_head ? kFlagSyncHead : 0));
  if (!control.markers.empty()) header.flags |= kFlagMarkers;
  if (!control.markers.empty() || control.last_stand_ins) write_markers(w, control.markers);
  if (control.last_stand_ins) {
    put_position(w, *control.last_stand_ins);
    header.flags |= kFlagLinked;
  }
  header.base = control.base;
  header.commit_time = control.commit_time;
  const ByteView payload = ByteView(out).subspan(start + kHeaderBytes);
  header.stored_bytes = header.raw_bytes = static_cast<std::uint32_t>(payload.size());
  header.payload_checksum = xxh3(payload, control.log.value());
  encode_header(header, control.log, std::span(out).subspan(start, kHeaderBytes));
}

ControlCheck decode_control_frame(ByteView bytes) {
  ControlCheck check;
  if (bytes.size() < kHeaderBytes + kFixedBytes) return check;
  const LogId log{load_le<std::uint64_t>(bytes.data() + kHeaderBytes)};
  const HeaderCheck header = decode_header(bytes, log);
  if (header.status != HeaderStatus::good) {
    check.status = header.status;
    return check;
  }
  if (!header.header.is_control() || header.header.frame_bytes() > bytes.size()) return check;
  const ByteView payload = bytes.subspan(kHeaderBytes, header.header.stored_bytes);
  if (!payload_verifies(header.header, payload, log)) return check;
  auto origins =
      decode_control_payload(payload, log, &check.control.markers, &check.control.last_stand_ins);
  if (!origins) return check;
  const ByteView rest = bytes.subspan(static_cast<std::size_t>(header.header.frame_bytes()));
  const HeaderCheck next = rest.size() < kHeaderBytes ? HeaderCheck{} : decode_header(rest, log);
  check.replicated = !check.control.markers.empty() ||
                     (next.status == HeaderStatus::good && (next.header.flags & kFlagMarkers) != 0);
  check.control.log = log;
  check.control.base = header.header.base;
  check.control.commit_time = header.header.commit_time;
  check.control.sync_head = header.header.is_sync_head();
  check.control.origins = std::move(origins.value());
  check.frame_bytes = header.header.frame_bytes();
  check.status = HeaderStatus::good;
  return check;
}

Result<std::vector<OriginEntry>> decode_control_payload(ByteView raw, LogId log, Markers* markers,
                                                        std::optional<Position>* last_stand_ins) {
  const Error bad(Errc::data_loss, "a verified control frame cannot be read");
  ByteReader in(raw);
  if (LogId(in.u64()) != log) return bad;
  const std::uint32_t count = in.u32();
  if (!in.ok() || count > kOriginsMax || in.remaining() < count * kEntryBytes) return bad;
  std::vector<OriginEntry> entries(count);
  for (std::size_t i = 0; i < entries.size(); ++i) {
    entries[i].origin = OriginId(in.u64());
    entries[i].last_sequence = Sequence(in.u64());
    entries[i].last_commit = UnixMillis(static_cast<std::int64_t>(in.u64()));
    if (i > 0 && entries[i].origin <= entries[i - 1].origin) return bad;
  }
  const bool listed = in.remaining() > 0;
  Markers found = listed ? read_markers(in) : Markers();
  std::optional<Position> link;
  if (in.ok() && in.remaining() > 0) link = take_position(in);
  if (!in.ok() || in.remaining() > 0 || (listed && found.empty() && !link)) return bad;
  if (last_stand_ins != nullptr) *last_stand_ins = link;
  if (markers != nullptr) *markers = std::move(found);
  return entries;
}

}  // namespace narad::seglog
