#include "internal/core/wire/quarantine_messages.h"

#include "internal/core/wire/json_fields.h"
#include "pkg/json/writer.h"

namespace narad::wire {
namespace {

constexpr std::size_t kRequestBytesMax = 64u << 10;
// The writer replaces each byte that is not valid UTF-8 with a character of three bytes.
constexpr std::size_t kDecodedTextBytesMax = 3 * kCopyTextBytesMax;

void read_request(Fields& f, CopyRequest& m) {
  std::string action;
  f.field("action", action, kDecodedTextBytesMax).field("path", m.path, kCopyPathBytesMax);
  f.field("dry_run", m.dry_run).field("accept_loss", m.accept_loss);
  if (action != "salvage" && action != "remove") f.fail("action", "is unknown");
  m.action = action == "remove" ? CopyAction::remove : CopyAction::salvage;
}

void read_report(Fields& f, CopyReport& m) {
  f.field("topic", m.topic, kDecodedTextBytesMax).field("complete", m.complete);
  f.field("sent", m.sent).field("salvaged_at_ms", m.salvaged_at);
  f.field("removable", m.removable).field("removed", m.removed);
  f.each("parts", kCopyPartsMax, [&](json::Value value) {
    Fields item(value);
    read_part(item, m.parts.emplace_back());
    if (!item.ok()) f.fail(cat("parts: ", item.problem()));
  });
}

}  // namespace

void write_part(json::Writer& w, const PartReport& part) {
  w.member("directory", part.directory).member("partition", part.partition);
  w.member("owner", part.owner).member("unconfirmed", part.unconfirmed);
  w.member("at_owner", part.at_owner).member("acked", part.acked);
  w.member("stranded", part.stranded).member("stranded_bytes", part.stranded_bytes);
  w.key("stranded_offsets").begin_array();
  for (const OffsetSpan& span : part.stranded_offsets) {
    w.begin_object().member("first", span.from).member("end", span.to).end_object();
  }
  w.end_array().member("unreadable_records", part.unreadable_records);
  w.key("unreadable").begin_array();
  for (const std::string& text : part.unreadable) w.value(text);
  w.end_array();
}

void read_part(Fields& f, PartReport& part) {
  std::uint64_t partition = 0;
  f.field("directory", part.directory, kDecodedTextBytesMax);
  f.field("partition", partition, UINT32_MAX);
  part.partition = PartitionId(static_cast<std::uint32_t>(partition));
  f.field("owner", part.owner, kDecodedTextBytesMax);
  f.field("unconfirmed", part.unconfirmed, kDecodedTextBytesMax);
  f.field("at_owner", part.at_owner).field("acked", part.acked);
  f.field("stranded", part.stranded).field("stranded_bytes", part.stranded_bytes);
  f.each("stranded_offsets", kCopyRangesMax, [&](json::Value value) {
    Fields item(value);
    OffsetSpan& span = part.stranded_offsets.emplace_back();
    item.field("first", span.from).field("end", span.to);
    if (!item.ok() || span.to <= span.from) f.fail("stranded_offsets", "has an invalid range");
  });
  f.field("unreadable_records", part.unreadable_records);
  f.each("unreadable", kCopyRangesMax, [&](json::Value value) {
    if (value.is(json::Kind::string) && value.as_string().size() <= kDecodedTextBytesMax) {
      part.unreadable.emplace_back(value.as_string());
    } else {
      f.fail("unreadable", "has an invalid text");
    }
  });
}

std::string encode(const CopyRequest& m) {
  json::Writer w;
  w.begin_object().member("action", m.action == CopyAction::remove ? "remove" : "salvage");
  w.member("path", m.path).member("dry_run", m.dry_run).member("accept_loss", m.accept_loss);
  w.end_object();
  return w.take();
}

std::string encode(const CopyReport& m) {
  json::Writer w;
  w.begin_object().member("topic", m.topic).member("complete", m.complete);
  w.member("sent", m.sent).member("salvaged_at_ms", m.salvaged_at);
  w.member("removable", m.removable).member("removed", m.removed).key("parts").begin_array();
  for (const PartReport& part : m.parts) {
    w.begin_object();
    write_part(w, part);
    w.end_object();
  }
  w.end_array().end_object();
  return w.take();
}

Result<CopyRequest> decode_copy_request(std::string_view body) {
  return decode_object<CopyRequest>({"the request about a quarantined copy", kRequestBytesMax},
                                    body, read_request);
}

Result<CopyReport> decode_copy_report(std::string_view body) {
  return decode_object<CopyReport>({"the report on a quarantined copy", kCopyReportBytesMax}, body,
                                   read_report);
}

}  // namespace narad::wire
