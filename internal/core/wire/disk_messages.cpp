#include "internal/core/wire/disk_messages.h"

#include "internal/core/model/disk_fault.h"
#include "internal/core/wire/json_fields.h"
#include "pkg/json/writer.h"

namespace narad::wire {
namespace {

constexpr std::size_t kDiskBodyBytesMax = 4u << 20;

void read(Fields& f, DiskReport& d) {
  f.field("id", d.id, kIdBytesMax)
      .field("path", d.path, kDiskTextBytesMax)
      .field("problem", d.problem, kDiskTextBytesMax)
      .field("total_bytes", d.total_bytes)
      .field("available_bytes", d.available_bytes)
      .field("staged", d.staged)
      .field("stale", d.stale)
      .field("quarantined", d.quarantined)
      .field("drained", d.drained);
  if (f.has("fault")) f.field("fault", d.fault, disk_fault::kCodeBytesMax);
}

}  // namespace

std::string encode(const DiskReports& m) {
  json::Writer w;
  w.begin_object().key("disks").begin_array();
  for (const DiskReport& d : m.disks) {
    w.begin_object()
        .member("id", d.id)
        .member("path", d.path)
        .member("problem", d.problem)
        .member("total_bytes", d.total_bytes)
        .member("available_bytes", d.available_bytes)
        .member("staged", d.staged)
        .member("stale", d.stale)
        .member("quarantined", d.quarantined)
        .member("drained", d.drained);
    if (!d.fault.empty()) w.member("fault", d.fault);
    w.end_object();
  }
  w.end_array().end_object();
  return w.take();
}

Result<DiskReports> decode_disk_reports(std::string_view body) {
  const auto fields = [](Fields& f, DiskReports& m) {
    f.objects("disks", kDiskReportsMax, [&](Fields& item) { read(item, m.disks.emplace_back()); });
  };
  return decode_object<DiskReports>({"the report on disks", kDiskBodyBytesMax}, body, fields);
}

}  // namespace narad::wire
