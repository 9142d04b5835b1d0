#include "internal/core/wire/disk_messages.h"

#include "internal/core/model/disks/disk_fault.h"
#include "internal/core/wire/shared_fields.h"

namespace narad::wire {
namespace {

constexpr std::size_t kDiskBodyBytesMax = 4u << 20;

void describe(DiskReport& m, json::Table& t) {
  t("id", m.id);
  t("path", m.path, kDiskTextBytesMax);
  t("problem", m.problem, kDiskTextBytesMax);
  t("total_bytes", m.total_bytes);
  t("available_bytes", m.available_bytes);
  t("staged", m.staged);
  t("stale", m.stale);
  t("quarantined", m.quarantined);
  t("drained", m.drained);
  t.optional("fault", m.fault, disk_fault::kCodeBytesMax);
}

void describe(DiskReports& m, json::Table& t) {
  t.objects("disks", m.disks, describe, kDiskReportsMax);
}

}  // namespace

std::string encode(const DiskReports& m) { return json::encode(m, describe); }

Result<DiskReports> decode_disk_reports(std::string_view body) {
  return json::decode<DiskReports>(body_format("the report on disks", kDiskBodyBytesMax), body,
                                   describe);
}

}  // namespace narad::wire
