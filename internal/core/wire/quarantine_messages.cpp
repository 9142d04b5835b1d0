#include "internal/core/wire/quarantine_messages.h"

#include <array>

#include "internal/core/wire/shared_fields.h"

namespace narad::wire {
namespace {

constexpr std::size_t kCopyRequestBytesMax = 64u << 10;

void describe(CopyRequest& m, json::Table& t) {
  t.choice("action", m.action, std::array{CopyAction::salvage, CopyAction::remove});
  t("path", m.path, kCopyPathBytesMax);
  t("dry_run", m.dry_run);
  t("accept_loss", m.accept_loss);
}

void describe(CopyReport& m, json::Table& t) {
  t("topic", m.topic, kCopyJsonTextBytesMax);
  t("complete", m.complete);
  t("sent", m.sent);
  t("salvaged_at_ms", m.salvaged_at);
  t("removable", m.removable);
  t("removed", m.removed);
  t.objects("parts", m.parts, describe_part_report, kCopyPartsMax);
}

}  // namespace

std::string_view to_string(CopyAction action) {
  return action == CopyAction::remove ? "remove" : "salvage";
}

std::string encode(const CopyRequest& m) { return json::encode(m, describe); }
std::string encode(const CopyReport& m) { return json::encode(m, describe); }

Result<CopyRequest> decode_copy_request(std::string_view body) {
  return json::decode<CopyRequest>(
      body_format("the request about a quarantined copy", kCopyRequestBytesMax), body, describe);
}

Result<CopyReport> decode_copy_report(std::string_view body) {
  return json::decode<CopyReport>(
      body_format("the report on a quarantined copy", kCopyReportBytesMax), body, describe);
}

}  // namespace narad::wire
