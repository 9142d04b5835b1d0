#include "internal/frontend/responses/quarantine.h"

namespace narad::responses {
namespace {

void describe_copy(ListedCopy& m, json::Table& t) {
  t("node", m.node);
  t("kind", m.kind_word);
  t("topic", m.topic);
  t("partition", m.partition);
  t("disk", m.disk);
  t("path", m.path);
  t("bytes", m.bytes);
  t.optional("why", m.why);
  seconds_field(t, "since", m.since);
  t.optional("salvage", m.salvage_word);
}

}  // namespace

NodeCopies copies_on(const std::string& node, const QuarantineBody& quarantine) {
  NodeCopies kept;
  for (const NodeError& failure : quarantine.unanswered) {
    if (failure.node == node) kept.error = failure.error;
  }
  for (const ListedCopy& copy : quarantine.copies) {
    if (copy.node != node) continue;
    ++kept.count;
    kept.bytes += copy.bytes;
    if (kept.copies.size() < NodeCopies::kListedMax) kept.copies.push_back(copy);
  }
  if (kept.count == quarantine.copies.size()) kept.count += quarantine.left_out;
  return kept;
}

void describe(QuarantineBody& m, json::Table& t) {
  t.objects("copies", m.copies, describe_copy);
  t("left_out", m.left_out);
  t.objects("unanswered", m.unanswered, describe);
}

void describe(NodeCopies& m, json::Table& t) {
  t.optional("error", m.error);
  if (!m.error.empty()) return;
  t("count", m.count);
  t("bytes", m.bytes);
  t.objects("copies", m.copies, describe_copy);
}

void describe(CopyReportBody& m, json::Table& t) {
  t("node", m.node);
  t("path", m.path);
  t("topic", m.topic);
  t("dry_run", m.dry_run);
  t("complete", m.complete);
  t("sent", m.sent);
  seconds_field(t, "salvaged_at", m.salvaged_at);
  t("removable", m.removable);
  t("removed", m.removed);
  t.objects("partitions", m.parts, describe_part_report);
}

}  // namespace narad::responses
