#include "internal/replication/scrub/fetch.h"

#include <algorithm>
#include <utility>

#include "pkg/base/bytes.h"
#include "pkg/seglog/control.h"

namespace narad::scrub {
namespace {

constexpr std::uint8_t kFetchVersion = 1;

// Returns the position up to which the markers show that the two logs are equal.
seglog::Position equal_until(const seglog::LogView& own, const seglog::Markers& theirs) {
  const seglog::Markers& ours = *own.markers;
  for (std::size_t i = ours.size(); i-- > 0;) {
    auto shared = std::ranges::lower_bound(theirs, ours[i].epoch, {}, &seglog::Marker::epoch);
    if (shared == theirs.end() || *shared != ours[i]) continue;
    const seglog::Position end = i + 1 < ours.size() ? ours[i + 1].at : own.end();
    return ++shared == theirs.end() ? end : std::min(end, shared->at);
  }
  return {};
}

}  // namespace

void write_position(ByteWriter& out, const seglog::Position& at) {
  for (const std::uint64_t value : {at.segment.value(), at.byte, at.offset.value()}) out.u64(value);
}

seglog::Position read_position(ByteReader& in) {
  const seglog::Position at{Offset(in.u64()), in.u64(), Offset(in.u64())};
  // No file is this large, and a sum of two such values cannot overflow.
  if (at.offset < at.segment || at.byte > std::uint64_t{1} << 60) in.fail();
  return at;
}

Error malformed_message() {
  return {Errc::invalid_argument, "a message between replicas is malformed"};
}

bool LogRange::contains(const LogRange& other) const {
  return from <= other.from && other.to <= to && from.offset <= other.from.offset &&
         other.to.offset <= to.offset;
}

Offer offer(const seglog::LogView& own, Offset committed, const FetchCall& call,
            bool both_in_sync) {
  Offer result{{call.wanted.from, call.wanted.from}};
  if (own.log != call.log) return result;
  // If damage may hide a marker, the markers alone prove nothing. But the members of the in-sync
  // set have the same committed bytes.
  const bool doubt = own.may_lack_markers || call.may_lack_markers;
  const seglog::Position end = doubt && both_in_sync ? own.end() : equal_until(own, call.markers);
  result.range.to = std::max(call.wanted.from, std::min(call.wanted.to, end));
  if (!doubt) return result;
  result.committed = committed;
  result.more_later = std::max(committed, call.wanted.from.offset) < result.range.to.offset;
  return result;
}

std::string encode(const FetchCall& call) {
  Bytes bytes;
  ByteWriter out(bytes);
  out.u8(kFetchVersion);
  out.varint(call.id.topic.size());
  out.bytes(as_bytes(call.id.topic));
  out.u32(call.id.partition.value());
  out.u64(call.incarnation.value());
  write_position(out, call.wanted.from);
  write_position(out, call.wanted.to);
  out.u64(call.log.value());
  seglog::write_markers(out, call.markers);
  out.u8(call.may_lack_markers ? 1 : 0);
  if (call.consumers != 0) out.u64(call.consumers);
  return to_text(bytes);
}

Result<FetchCall> decode_fetch_call(std::string_view body) {
  ByteReader in(as_bytes(body));
  if (in.u8() != kFetchVersion) in.fail();
  FetchCall call{{to_text(in.bytes(in.varint())), PartitionId(in.u32())},
                 Incarnation(in.u64()),
                 {read_position(in), read_position(in)},
                 LogId(in.u64()),
                 seglog::read_markers(in),
                 in.u8() != 0};
  if (in.ok() && in.remaining() >= sizeof(call.consumers)) call.consumers = in.u64();
  if (!in.ok()) return malformed_message();
  return call;
}

std::string encode(const Fetched& frames) {
  Bytes bytes;
  ByteWriter out(bytes);
  out.u8(kFetchVersion);
  out.varint(frames ? frames->bytes.size() : 0);
  if (frames) {
    write_position(out, frames->from);
    out.u64(frames->end.value());
    out.bytes(frames->bytes);
  }
  return to_text(bytes);
}

Result<Fetched> decode_fetched(std::string_view body) {
  ByteReader in(as_bytes(body));
  if (in.u8() != kFetchVersion) in.fail();
  Fetched frames;
  if (const std::uint64_t size = in.varint(); size > 0) {
    seglog::Chunk& chunk = frames.emplace();
    chunk.from = read_position(in);
    chunk.end = Offset(in.u64());
    const ByteView bytes = in.bytes(size);
    chunk.bytes.assign(bytes.begin(), bytes.end());
  }
  if (!in.ok()) return malformed_message();
  return frames;
}

}  // namespace narad::scrub
