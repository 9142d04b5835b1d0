// The format of `staging.json` (staging_rules.h).
#include "internal/core/model/operations/move_fields.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/base/checksum.h"

namespace narad::transfer {
namespace {

constexpr std::uint64_t kRecordSeed = 0x3167'6174'736d'616e;  // "namstag1"
constexpr std::uint64_t kRecordVersion = 1;

void describe_synced(SyncedSegment& m, json::Table& t) {
  t("base", m.base);
  t("bytes", m.bytes);
  if (std::uint64_t* digest = t.engage("digest", m.digest)) t.hex("digest", *digest);
}

void describe_record(StagingRecord& m, json::Table& t) {
  std::uint64_t version = kRecordVersion;
  t("v", version);
  t.check(version == kRecordVersion, "v", "is unknown");
  t("topic", m.partition.topic);
  t("partition", m.partition.partition);
  t.hex("incarnation", m.incarnation);
  t("move_id", m.move_id);
  t("source", m.source);
  t("highest_hwm", m.highest_hwm);
  t.objects("synced", m.synced, describe_synced, kListedSegmentsMax);
  if (TakenListing* taken = t.engage("listing", m.newest)) {
    t("arrived_at_ms", taken->arrived_at);
    t.object("listing", taken->listing, describe_listing);
  }
}

}  // namespace

std::string encode_staging_record(const StagingRecord& record) {
  return with_checksum_line(json::encode(record, describe_record), kRecordSeed);
}

std::optional<StagingRecord> decode_staging_record(std::string_view file) {
  const auto text = without_checksum_line(file, kRecordSeed);
  if (!text) return std::nullopt;
  auto record = json::decode<StagingRecord>(move_format(kStagingRecordName, kStagingRecordBytesMax),
                                            *text, describe_record);
  if (!record) return std::nullopt;
  return std::move(record.value());
}

}  // namespace narad::transfer
