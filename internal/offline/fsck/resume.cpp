#include "internal/offline/fsck/resume.h"

#include "pkg/base/checksum.h"

namespace narad::fsck {
namespace {

constexpr std::uint32_t kMagic = 0x4b44524e;  // "NRDK"
constexpr std::uint32_t kVersion = 1;
constexpr std::size_t kChecksumBytes = 8;

void write_time(ByteWriter& out, UnixMillis time) {
  out.u64(static_cast<std::uint64_t>(time.value()));
}
UnixMillis read_time(ByteReader& in) { return UnixMillis(static_cast<std::int64_t>(in.u64())); }

}  // namespace

Bytes encode_resume_state(const ResumeState& state) {
  Bytes bytes;
  ByteWriter out(bytes);
  out.u32(kMagic);
  out.u32(kVersion);
  out.u8(state.payloads ? 1 : 0);
  write_time(out, state.started_at);
  out.u64(state.segments.size());
  for (const auto& [key, segment] : state.segments) {
    for (const std::uint64_t number : {key.log.value(), key.base.value(), key.next_base.value(),
                                       key.file_id, key.bytes, segment.end.value()}) {
      out.u64(number);
    }
    for (const UnixMillis time : {key.mtime, segment.first_commit, segment.last_commit}) {
      write_time(out, time);
    }
    out.u64(segment.digests.size());
    for (const std::uint64_t digest : segment.digests) out.u64(digest);
  }
  out.u64(xxh3(bytes, 0));
  return bytes;
}

Result<ResumeState> decode_resume_state(ByteView file) {
  const Error bad(Errc::data_loss, "it is damaged, or is not the saved state of a check");
  if (file.size() < kChecksumBytes) return bad;
  const ByteView body = file.first(file.size() - kChecksumBytes);
  if (load_le<std::uint64_t>(file.data() + body.size()) != xxh3(body, 0)) return bad;
  ByteReader in(body);
  if (in.u32() != kMagic || in.u32() != kVersion) return bad;
  ResumeState state;
  state.payloads = in.u8() != 0;
  state.started_at = read_time(in);
  for (std::uint64_t left = in.u64(); left > 0 && in.ok(); --left) {
    SegmentKey key;
    IntactSegment segment;
    key.log = LogId(in.u64());
    key.base = Offset(in.u64());
    key.next_base = Offset(in.u64());
    key.file_id = in.u64();
    key.bytes = in.u64();
    segment.end = Offset(in.u64());
    key.mtime = read_time(in);
    segment.first_commit = read_time(in);
    segment.last_commit = read_time(in);
    const std::uint64_t digests = in.u64();
    if (segment.end < key.base || digests > in.remaining() / sizeof(std::uint64_t)) return bad;
    for (std::uint64_t n = 0; n < digests; ++n) segment.digests.push_back(in.u64());
    state.segments.emplace(key, std::move(segment));
  }
  if (!in.ok() || in.remaining() != 0) return bad;
  return state;
}

}  // namespace narad::fsck
