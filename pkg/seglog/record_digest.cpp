#include "pkg/seglog/record_digest.h"

#include "pkg/base/checksum.h"
#include "pkg/seglog/read.h"

namespace narad::seglog {

std::uint64_t record_digest(UnixMillis committed, std::string_view key, std::string_view payload) {
  return xxh3(as_bytes(payload),
              xxh3(as_bytes(key), static_cast<std::uint64_t>(committed.value())));
}

std::optional<std::uint64_t> digest_in_frames(ByteView bytes, LogId log, const SegmentInfo& range,
                                              Offset offset) {
  std::optional<std::uint64_t> digest;
  ReadRequest request;
  request.from = offset;
  request.records_soft_max = 1;
  const auto take = [&](Offset at, UnixMillis time, const RecordView& record) {
    if (at == offset) digest = record_digest(time, record.key, record.payload);
  };
  return read_frames(bytes, log, range, request, take) ? digest : std::nullopt;
}

}  // namespace narad::seglog
