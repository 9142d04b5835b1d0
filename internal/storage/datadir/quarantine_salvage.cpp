#include "internal/storage/datadir/quarantine_salvage.h"

#include <algorithm>

#include "internal/core/wire/json_fields.h"
#include "pkg/base/checksum.h"
#include "pkg/json/writer.h"

namespace narad::datadir {
namespace {

constexpr std::uint64_t kVersion = 1;

std::string checksum_line(std::string_view text) {
  return cat("\n", to_hex16(xxh3(as_bytes(text), kSalvageRecordSeed)), "\n");
}

void read_record(json::Fields& f, SalvageRecord& record) {
  std::uint64_t version = 0;
  f.field("version", version).id("contents", record.contents);
  f.field("completed_at_ms", record.completed_at);
  if (version != kVersion) f.fail("version", "is unknown");
  f.each("parts", wire::kCopyPartsMax, [&](json::Value value) {
    json::Fields item(value);
    PartProgress& part = record.parts.emplace_back();
    wire::read_part(item, part.report);
    item.id("origin", part.origin).field("reset_id", part.reset_id);
    item.field("next_part", part.next_part).field("next_index", part.next_index);
    item.field("done", part.done);
    if (!item.ok()) f.fail(item.problem());
  });
}

}  // namespace

SalvageState SalvageRecord::state() const {
  if (completed_at == UnixMillis(0) || !std::ranges::all_of(parts, &PartProgress::done)) {
    return SalvageState::started;
  }
  const auto was_read = [](const PartProgress& part) { return part.report.unreadable.empty(); };
  return std::ranges::all_of(parts, was_read) ? SalvageState::complete : SalvageState::partial;
}

std::uint64_t SalvageRecord::returned() const {
  std::uint64_t records = 0;
  for (const PartProgress& part : parts) records += part.report.stranded;
  return records;
}

std::string encode_salvage_record(const SalvageRecord& record) {
  json::Writer w;
  w.begin_object().member("version", kVersion).member("contents", to_hex16(record.contents));
  w.member("completed_at_ms", record.completed_at).key("parts").begin_array();
  for (const PartProgress& part : record.parts) {
    w.begin_object();
    wire::write_part(w, part.report);
    w.member("origin", to_hex16(part.origin.value())).member("reset_id", part.reset_id);
    w.member("next_part", part.next_part).member("next_index", part.next_index);
    w.member("done", part.done).end_object();
  }
  w.end_array().end_object();
  const std::string text = w.take();
  return text + checksum_line(text);
}

std::optional<SalvageRecord> decode_salvage_record(std::string_view file) {
  const std::string_view text = file.substr(0, file.find('\n'));
  if (file.substr(text.size()) != checksum_line(text)) return std::nullopt;
  auto record = wire::decode_object<SalvageRecord>(
      {"the salvage record", wire::kCopyReportBytesMax}, text, read_record);
  if (!record) return std::nullopt;
  return std::move(record.value());
}

Result<std::optional<SalvageRecord>> read_salvage_record(FileSystem& fs, const std::string& copy) {
  const auto file = read_file(fs, join_path(copy, kSalvageRecordName), wire::kCopyReportBytesMax);
  if (file) return decode_salvage_record(as_chars(file.value()));
  if (file.error().code() == Errc::not_found || file.error().code() == Errc::too_large) {
    return std::optional<SalvageRecord>();
  }
  return file.error();
}

Result<void> write_salvage_record(FileSystem& fs, const std::string& copy,
                                  const SalvageRecord& record) {
  return replace_file(fs, join_path(copy, kSalvageRecordName),
                      as_bytes(encode_salvage_record(record)));
}

}  // namespace narad::datadir
