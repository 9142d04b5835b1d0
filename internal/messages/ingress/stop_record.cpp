#include "internal/messages/ingress/stop_record.h"

#include <algorithm>

#include "internal/messages/ingress/wal_format.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::ingress {
namespace {

constexpr std::uint32_t kStopRecordMagic = 0x5344524e;  // "NRDS"
constexpr std::uint32_t kStopRecordVersion = 1;
constexpr std::uint64_t kStopRecordBytesMax = 64U << 20U;
constexpr std::size_t kOriginsKept = 16;

Result<std::uint64_t> digest_of_segments(FileSystem& fs, const std::string& directory) {
  NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
  std::string text;
  for (const std::string& name : names) {
    if (!parse_segment_name(name)) continue;
    NARAD_TRY(const FileStat segment, fs.stat(join_path(directory, name)));
    text += cat(name, ' ', segment.size, '\n');
  }
  return xxh3(as_bytes(text), 0);
}

}  // namespace

Bytes encode_stop_record(const StopRecord& record) {
  Bytes file;
  ByteWriter out(file);
  out.u32(kStopRecordMagic);
  out.u32(kStopRecordVersion);
  out.u64(record.segments);
  out.varint(record.end.value());
  out.varint(record.origins.size());
  for (const auto& [origin, end] : record.origins) {
    out.u64(origin.value());
    out.varint(end.value());
  }
  write_backlog(out, record.backlog);
  out.u64(xxh3(file, 0));
  return file;
}

std::optional<StopRecord> decode_stop_record(ByteView file) {
  ByteReader in(file);
  if (in.u32() != kStopRecordMagic || in.u32() != kStopRecordVersion) return std::nullopt;
  StopRecord record;
  record.segments = in.u64();
  record.end = Sequence(in.varint());
  for (std::uint64_t left = in.varint(); left > 0 && in.ok(); --left) {
    const OriginId origin(in.u64());
    record.origins[origin] = Sequence(in.varint());
  }
  record.backlog = read_backlog(in);
  const ByteView covered = file.first(file.size() - in.remaining());
  const bool is_intact = in.u64() == xxh3(covered, 0) && in.ok() && in.remaining() == 0;
  if (!is_intact || record.backlog.end > record.end) return std::nullopt;
  return record;
}

Result<void> store_stop_record(FileSystem& fs, const std::string& directory, StopRecord record) {
  NARAD_TRY(record.segments, digest_of_segments(fs, directory));
  while (record.origins.size() > kOriginsKept) {
    record.origins.erase(std::ranges::min_element(
        record.origins, {}, [](const auto& origin) { return origin.second; }));
  }
  return replace_file(fs, join_path(directory, kStopRecordName), encode_stop_record(record));
}

std::optional<StopRecord> load_stop_record(FileSystem& fs, const std::string& directory,
                                           Sequence end) {
  const auto file = read_file(fs, join_path(directory, kStopRecordName), kStopRecordBytesMax);
  std::optional<StopRecord> record = file ? decode_stop_record(file.value()) : std::nullopt;
  if (!record || record->end != end) return std::nullopt;
  const auto segments = digest_of_segments(fs, directory);
  return segments && segments.value() == record->segments ? record : std::nullopt;
}

}  // namespace narad::ingress
