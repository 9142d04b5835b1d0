#include "internal/replication/scrub/digests.h"

#include <algorithm>
#include <array>

#include "internal/replication/scrub/fetch.h"
#include "pkg/base/bytes.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::scrub {
namespace {

constexpr std::uint8_t kDigestVersion = 1;

}  // namespace

std::string encode(const DigestCall& call) {
  Bytes bytes;
  ByteWriter out(bytes);
  out.u8(kDigestVersion);
  out.varint(call.id.topic.size());
  out.bytes(as_bytes(call.id.topic));
  out.u32(call.id.partition.value());
  out.u64(call.version.value());
  write_position(out, call.frames.from);
  out.u64(call.frames.until.value());
  return to_text(bytes);
}

Result<DigestCall> decode_digest_call(std::string_view body) {
  ByteReader in(as_bytes(body));
  if (in.u8() != kDigestVersion) in.fail();
  DigestCall call{{to_text(in.bytes(in.varint())), PartitionId(in.u32())},
                  RaftIndex(in.u64()),
                  {read_position(in), Offset(in.u64())}};
  if (!in.ok()) return malformed_message();
  return call;
}

std::string encode(const StepDigest& step) {
  Bytes bytes;
  ByteWriter out(bytes);
  out.u8(kDigestVersion);
  out.u64(step.oldest.value());
  out.u64(step.committed.value());
  write_position(out, step.next);
  out.u64(step.segment_end.value());
  out.u64(step.bytes);
  out.u64(step.digest);
  out.u8(step.damaged ? 1 : 0);
  out.u64(step.damage_from.value());
  out.u64(step.damage_to.value());
  if (step.consumers_damaged) out.u8(1);
  return to_text(bytes);
}

Result<StepDigest> decode_step_digest(std::string_view body) {
  ByteReader in(as_bytes(body));
  if (in.u8() != kDigestVersion) in.fail();
  const StepDigest step{Offset(in.u64()),  Offset(in.u64()),
                        read_position(in), Offset(in.u64()),
                        in.u64(),          in.u64(),
                        in.u8() != 0,      Offset(in.u64()),
                        Offset(in.u64()),  in.remaining() > 0 && in.u8() != 0};
  if (!in.ok()) return malformed_message();
  return step;
}

std::string page_token(const Remaining& frames, std::string_view history) {
  const seglog::Position& at = frames.from;
  const std::string numbers = cat(at.segment, '-', at.byte, '-', at.offset, '-', frames.until, '-');
  return cat(numbers, xxh3(as_bytes(cat(numbers, history)), 0));
}

std::optional<Remaining> parse_page_token(std::string_view token, std::string_view history) {
  std::array<std::uint64_t, 4> numbers{};
  std::string_view rest = token;
  for (std::uint64_t& number : numbers) {
    const std::string_view digits = rest.substr(0, rest.find('-'));
    number = parse_number<std::uint64_t>(digits).value_or(0);
    rest.remove_prefix(std::min(digits.size() + 1, rest.size()));
  }
  const Remaining frames{{Offset(numbers[0]), numbers[1], Offset(numbers[2])}, Offset(numbers[3])};
  if (page_token(frames, history) != token) return std::nullopt;
  return frames;
}

}  // namespace narad::scrub
