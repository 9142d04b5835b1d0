// Arbitrary bytes as the table of a frame of stand-ins, and as a segment with such frames. The
// target supplies the checksums, so that the fuzzer reaches the code behind them.
#include <cstddef>
#include <cstdint>

#include "pkg/base/assert.h"
#include "pkg/base/checksum.h"
#include "pkg/seglog/control.h"
#include "pkg/seglog/read.h"
#include "pkg/seglog/stand_in.h"

namespace {

using namespace narad;
using namespace narad::seglog;

constexpr LogId kFuzzedLog{7};
constexpr Offset kFuzzedBase{1000};

Bytes as_table(ByteView body) {
  Bytes table;
  ByteWriter out(table);
  out.u32(static_cast<std::uint32_t>(body.size() + 12));
  out.bytes(body);
  out.u64(xxh3(table, kFuzzedLog.value()));
  return table;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 3) return 0;
  const ByteView body(reinterpret_cast<const std::byte*>(data) + 3, size - 3);
  const std::uint32_t records = 1U + (data[0] & 3U);
  const Codec codec = (data[0] & 4U) != 0 ? Codec::zstd : Codec::none;
  const bool is_raw = (data[0] & 8U) != 0;
  const Bytes table = is_raw ? Bytes(body.begin(), body.end()) : as_table(body);

  Bytes segment;
  append_control_frame(segment, {.log = kFuzzedLog,
                                 .base = kFuzzedBase,
                                 .origins = {},
                                 .last_stand_ins = Position{Offset(1), 2, Offset(3)}});
  const Position at{kFuzzedBase, segment.size(), kFuzzedBase};
  FrameWriter writer(segment, kFuzzedLog, {codec});
  writer.begin();
  for (std::uint32_t n = 0; n < records; ++n)
    writer.add({"key", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"});
  const FrameHeader header = writer.end({.flags = kFlagStandIns, .base = kFuzzedBase}, table);

  const std::optional<StandInTable> decoded = decode_stand_in_table(header, table, kFuzzedLog);
  if (decoded) {
    NARAD_ASSERT(decoded->originals.size() == records);
    NARAD_ASSERT(decode_stand_in_table(header, encode_stand_in_table(*decoded, kFuzzedLog),
                                       kFuzzedLog) == decoded);
  }
  const bool is_damaged = data[2] != 0;
  segment[data[1] % segment.size()] ^= std::byte{data[2]};

  MemorySource source(segment);
  const auto found = read_stand_in_frame(source, kFuzzedLog, at).value();
  const auto scan = scan_stand_ins(source, {.log = kFuzzedLog,
                                            .expected = kFuzzedBase,
                                            .bytes = segment.size(),
                                            .end = header.end(),
                                            .name = "segment"});
  // A frame is either found, or reported as damage.
  NARAD_ASSERT(!scan || !scan.value().frames.empty() || scan.value().damage);
  NARAD_ASSERT(is_damaged || is_raw || found.has_value() == decoded.has_value());

  ReadRequest request;
  request.from = kFuzzedBase;
  const auto read =
      read_frames(segment, kFuzzedLog, {kFuzzedBase, header.end()}, request,
                  [](auto&&...) { NARAD_ASSERT(false, "a stand-in passes for a record"); });
  NARAD_ASSERT(!read || read.value().next == header.end());
  return 0;
}
