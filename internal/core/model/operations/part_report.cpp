#include "internal/core/model/operations/part_report.h"

#include "pkg/json/table.h"

namespace narad {
namespace {

void describe_stranded(OffsetRange& m, json::Table& t) {
  t("first", m.from);
  t("end", m.to);
  t.check(m.from < m.to, "end", "is not above \"first\"");
}

}  // namespace

void describe_part_report(PartReport& m, json::Table& t) {
  t("directory", m.directory, kCopyJsonTextBytesMax);
  t("partition", m.partition);
  t("owner", m.owner, kCopyJsonTextBytesMax);
  t("unconfirmed", m.unconfirmed, kCopyJsonTextBytesMax);
  t("at_owner", m.at_owner);
  t("acked", m.acked);
  t("stranded", m.stranded);
  t("stranded_bytes", m.stranded_bytes);
  t.objects("stranded_offsets", m.stranded_offsets, describe_stranded, kCopyRangesMax);
  t("unreadable_records", m.unreadable_records);
  t.list("unreadable", m.unreadable, kCopyRangesMax, kCopyJsonTextBytesMax);
}

}  // namespace narad
