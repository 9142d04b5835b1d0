// The format of `staging.json` (staging_rules.h).
#include "internal/core/wire/json_fields.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::transfer {
namespace {

constexpr std::size_t kNameBytesMax = 255;
constexpr std::uint64_t kRecordSeed = 0x3167'6174'736d'616e;  // "namstag1"
constexpr std::uint64_t kRecordVersion = 1;

}  // namespace

std::string encode_staging_record(const StagingRecord& record) {
  json::Writer w;
  w.begin_object()
      .member("v", kRecordVersion)
      .member("topic", record.partition.topic)
      .member("partition", record.partition.partition)
      .member("incarnation", to_hex16(record.incarnation.value()))
      .member("move_id", record.move_id)
      .member("source", record.source)
      .member("highest_hwm", record.highest_hwm);
  w.key("synced").begin_array();
  for (const SyncedSegment& s : record.synced) {
    w.begin_object().member("base", s.base).member("bytes", s.bytes);
    if (s.digest) w.member("digest", to_hex16(*s.digest));
    w.end_object();
  }
  w.end_array();
  if (record.newest) {
    w.member("arrived_at_ms", record.newest->arrived_at);
    w.key("listing").raw(wire::encode(record.newest->listing));
  }
  w.end_object();
  const std::string text = w.take();
  return cat(text, "\n", to_hex16(xxh3(as_bytes(text), kRecordSeed)), "\n");
}

std::optional<StagingRecord> decode_staging_record(std::string_view file) {
  constexpr std::size_t kTail = 18;  // line feed, 16 digits, line feed
  if (file.size() < kTail) return std::nullopt;
  const std::string_view text = file.substr(0, file.size() - kTail);
  const std::string_view tail = file.substr(text.size());
  if (tail.front() != '\n' || tail.back() != '\n') return std::nullopt;
  const auto sum = parse_hex16(tail.substr(1, 16));
  if (!sum || *sum != xxh3(as_bytes(text), kRecordSeed)) return std::nullopt;

  auto read = [](json::Fields& f, StagingRecord& r) {
    std::uint64_t version = 0, partition = 0;
    f.field("v", version)
        .field("topic", r.partition.topic, kNameBytesMax)
        .field("partition", partition, UINT32_MAX)
        .id("incarnation", r.incarnation)
        .field("move_id", r.move_id)
        .field("source", r.source, kNameBytesMax)
        .field("highest_hwm", r.highest_hwm);
    if (f.ok() && version != kRecordVersion) f.fail("v", "is unknown");
    r.partition.partition = PartitionId(static_cast<std::uint32_t>(partition));
    f.objects("synced", wire::kListedSegmentsMax, [&](json::Fields& item) {
      SyncedSegment& s = r.synced.emplace_back();
      item.field("base", s.base).field("bytes", s.bytes);
      if (item.has("digest")) item.id("digest", s.digest.emplace());
    });
    if (!f.has("listing")) return;
    TakenListing& taken = r.newest.emplace();
    f.field("arrived_at_ms", taken.arrived_at);
    const auto object = f.object("listing");
    if (!object) return;
    auto listing = wire::decode_listing(object->raw());
    if (!listing) {
      f.fail("listing", listing.error().text());
      return;
    }
    taken.listing = std::move(listing.value());
  };
  auto record =
      wire::decode_object<StagingRecord>({"staging.json", kStagingRecordBytesMax}, text, read);
  if (!record) return std::nullopt;
  return std::move(record.value());
}

}  // namespace narad::transfer
