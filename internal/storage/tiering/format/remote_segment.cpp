#include "internal/storage/tiering/format/remote_segment.h"

#include <algorithm>
#include <array>
#include <vector>

#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/seglog/names.h"

namespace narad::tiering {
namespace {

constexpr std::string_view kUploadedSuffix = ".seg";
constexpr std::string_view kGivenUpSuffix = ".lost";
constexpr std::size_t kOffsetDigits = 20;
constexpr std::size_t kNameBytesMax = 255;

std::vector<std::string_view> fields_of(std::string_view name) {
  std::vector<std::string_view> fields;
  for (std::size_t at = 0; at <= name.size();) {
    const std::size_t end = std::min(name.find_first_of("-.", at), name.size());
    fields.push_back(name.substr(at, end - at));
    at = end + 1;
  }
  return fields;
}

}  // namespace

std::string name_before(Offset base) { return seglog::log_file_name(base, ""); }

std::string name_of(const RemoteSegment& s) {
  const std::string range = cat(name_before(s.base), '-', name_before(s.end));
  if (s.given_up()) return cat(range, kGivenUpSuffix);
  return cat(range, '-', s.first_commit, '-', s.written, '-', to_hex16(s.log.value()), '-',
             s.segment_bytes, '-', s.index_bytes, '-', to_hex16(s.previous), '-',
             objstore::to_hex(s.sha256), kUploadedSuffix);
}

// A field that cannot be parsed becomes 0, so the final comparison fails.
std::optional<RemoteSegment> parse_name(std::string_view name) {
  if (name.size() > kNameBytesMax) return std::nullopt;
  std::vector<std::string_view> fields = fields_of(name);
  fields.resize(9);
  const auto number = [&](std::size_t i) {
    return parse_number<std::uint64_t>(fields[i]).value_or(0);
  };
  const auto millis = [&](std::size_t i) {
    return UnixMillis(parse_number<std::int64_t>(fields[i]).value_or(0));
  };
  RemoteSegment s{Offset(number(0)), Offset(number(1))};
  if (name.ends_with(kUploadedSuffix)) {
    s.first_commit = millis(2);
    s.written = millis(3);
    s.log = LogId(parse_hex16(fields[4]).value_or(0));
    s.segment_bytes = number(5);
    s.index_bytes = number(6);
    s.previous = parse_hex16(fields[7]).value_or(0);
    s.sha256 = objstore::parse_sha256(fields[8]).value_or(objstore::Sha256{});
  }
  const bool fits =
      s.segment_bytes <= kObjectBytesMax && s.index_bytes <= kObjectBytesMax - s.segment_bytes;
  if (s.base >= s.end || !fits || name_of(s) != name) return std::nullopt;
  return s;
}

std::uint64_t id_of(const RemoteSegment& s) {
  const std::array<std::uint64_t, 8> numbers = {s.base.value(),
                                                s.end.value(),
                                                static_cast<std::uint64_t>(s.first_commit.value()),
                                                static_cast<std::uint64_t>(s.written.value()),
                                                s.log.value(),
                                                s.segment_bytes,
                                                s.index_bytes,
                                                s.previous};
  const std::uint64_t seed = xxh3(std::as_bytes(std::span(s.sha256)), 0);
  return std::max<std::uint64_t>(xxh3(std::as_bytes(std::span(numbers)), seed), 1);
}

std::optional<Offset> end_in_name(std::string_view name) {
  const std::vector<std::string_view> fields = fields_of(name);
  if (fields.size() < 3 || fields[0].size() != kOffsetDigits) return std::nullopt;
  return seglog::parse_log_file_name(fields[1], "");
}

std::string marker_key(std::uint64_t store_id) { return cat(to_hex16(store_id), "/marker"); }

std::string writer_key(std::uint64_t store_id) { return cat(to_hex16(store_id), "/writer"); }

std::string pulse_prefix(std::uint64_t store_id) { return cat(to_hex16(store_id), "/pulses/"); }

std::string probe_prefix(std::uint64_t store_id) { return cat(to_hex16(store_id), "/probes/"); }

std::string topic_prefix(std::uint64_t store_id, Incarnation incarnation) {
  return cat(to_hex16(store_id), '/', to_hex16(incarnation.value()), '/');
}

std::string partition_prefix(std::uint64_t store_id, Incarnation incarnation, PartitionId partition,
                             const RemoteLog& remote) {
  return cat(topic_prefix(store_id, incarnation), partition, '/', remote.series, '/');
}

}  // namespace narad::tiering
