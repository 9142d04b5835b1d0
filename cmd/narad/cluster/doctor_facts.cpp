// Reads the responses from which `narad cluster doctor` diagnoses an earlier release.
#include <algorithm>

#include "cmd/narad/cluster/doctor.h"
#include "cmd/narad/common/view_parts.h"
#include "internal/core/model/disks/disk_fault.h"
#include "internal/frontend/responses/drains.h"

namespace narad::cli::doctor {
namespace {

using findings::DiskFacts;
using findings::MemberFacts;

// Differences between offsets cannot overflow.
constexpr std::int64_t kClockOffsetMsMax = INT64_MAX / 4;

MemberFacts member_facts(const Fields& f) {
  MemberFacts m{f.text("id"),   f.text("status") != "dead", f.flag("voter"),
                f.text("zone"), f.text("version"),          f.text("status_error")};
  if (const auto offset = f.difference("clock_offset_ms")) {
    m.clock_offset_ms = std::clamp(*offset, -kClockOffsetMsMax, kClockOffsetMsMax);
  }
  for (const Fields& c : f.objects("certificates").value_or(std::vector<Fields>())) {
    m.certificates.push_back({c.text("subject"), c.time("expires_at")});
  }
  m.previous_secret = f.flag("previous_secret");
  m.broken_links = f.texts("broken_links");
  m.partitions_data_missing = f.count("partitions_data_missing");
  const auto status = f.object("node_status");
  if (const auto quarantine = status ? status->object("quarantine") : std::nullopt) {
    m.quarantined_copies = quarantine->count("copies");
  }
  return m;
}

}  // namespace

Result<void> read_member_facts(std::string body, Facts& facts) {
  const Error unreadable(Errc::data_loss, "the server's response is not a list of members");
  NARAD_TRY(const json::Document document, read_object(std::move(body), unreadable));
  const Fields root(document.root());
  const auto members = root.objects("members");
  if (!members) return unreadable;
  facts.leader = root.text("leader");
  for (const Fields& member : *members) facts.members.push_back(member_facts(member));
  return ok();
}

Result<void> read_disk_facts(std::string body, Facts& facts) {
  const Error unreadable(Errc::data_loss, "the server's response is not a list of disks");
  NARAD_TRY(const auto list,
            read_response<responses::DisksBody>(std::move(body), unreadable, "disks"));
  for (const responses::ListedDisk& d : list.disks) {
    DiskFacts disk{d.node, d.path.empty() ? d.id : d.path, d.fault, d.total_bytes,
                   d.available_bytes};
    if (disk.fault.empty() && d.state == "unavailable") disk.fault = disk_fault::kUnavailable;
    facts.disks.push_back(std::move(disk));
  }
  return ok();
}

}  // namespace narad::cli::doctor
