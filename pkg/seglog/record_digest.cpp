#include "pkg/seglog/record_digest.h"

#include "pkg/base/checksum.h"
#include "pkg/seglog/read.h"

namespace narad::seglog {
namespace {

template <class Read>
Result<std::optional<std::uint64_t>> digest_of(Offset offset, const Read& read) {
  std::optional<std::uint64_t> digest;
  ReadRequest request;
  request.from = offset;
  request.records_soft_max = 1;
  request.with_stand_ins = true;
  NARAD_TRY(read(request, [&](Offset at, UnixMillis committed, const RecordView& record) {
    if (at != offset) return;
    digest = xxh3(as_bytes(record.payload),
                  xxh3(as_bytes(record.key), static_cast<std::uint64_t>(committed.value())));
  }));
  return digest;
}

}  // namespace

std::optional<std::uint64_t> digest_in_frames(ByteView bytes, LogId log, const SegmentInfo& range,
                                              Offset offset) {
  const auto digest = digest_of(offset, [&](const ReadRequest& request, const RecordSink& sink) {
    return read_frames(bytes, log, range, request, sink);
  });
  return digest ? digest.value() : std::nullopt;
}

Result<std::optional<std::uint64_t>> digest_on_disk(FileSystem& fs, const std::string& directory,
                                                    const LogView& view, Offset offset) {
  return digest_of(offset, [&](const ReadRequest& request, const RecordSink& sink) {
    return read_records(fs, directory, view, request, sink);
  });
}

}  // namespace narad::seglog
