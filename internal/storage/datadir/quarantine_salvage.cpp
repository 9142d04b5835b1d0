#include "internal/storage/datadir/quarantine_salvage.h"

#include <algorithm>

#include "pkg/base/checksum.h"
#include "pkg/json/table.h"

namespace narad::datadir {
namespace {

constexpr std::uint64_t kVersion = 1;

void describe_progress(PartProgress& m, json::Table& t) {
  describe_part_report(m.report, t);
  t.hex("origin", m.origin);
  t("reset_id", m.reset_id);
  t("next_part", m.next_part);
  t("next_index", m.next_index);
  t("done", m.done);
}

void describe_salvage(SalvageRecord& m, json::Table& t) {
  std::uint64_t version = kVersion;
  t("version", version);
  t.check(version == kVersion, "version", "is unknown");
  t.hex("contents", m.contents);
  t("completed_at_ms", m.completed_at);
  t.objects("parts", m.parts, describe_progress, kCopyPartsMax);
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
  return with_checksum_line(json::encode(record, describe_salvage), kSalvageRecordSeed);
}

std::optional<SalvageRecord> decode_salvage_record(std::string_view file) {
  const auto text = without_checksum_line(file, kSalvageRecordSeed);
  if (!text) return std::nullopt;
  auto record = json::decode<SalvageRecord>({kSalvageRecordName, kCopyReportBytesMax}, *text,
                                            describe_salvage);
  if (!record) return std::nullopt;
  return std::move(record.value());
}

Result<std::optional<SalvageRecord>> read_salvage_record(FileSystem& fs, const std::string& copy) {
  const auto file = read_file(fs, join_path(copy, kSalvageRecordName), kCopyReportBytesMax);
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
