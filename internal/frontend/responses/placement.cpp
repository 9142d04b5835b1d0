#include "internal/frontend/responses/placement.h"

namespace narad::responses {
namespace {

void describe_cleared(ClearedTarget& m, json::Table& t) {
  describe(m.partition, t);
  t("to", m.to);
  t("reason", m.reason);
}

void describe_planned(PlannedMove& m, json::Table& t) {
  describe(m.partition, t);
  t("from", m.from);
  t("to", m.to);
  t("to_disk", m.to_disk);
  t("reason", m.reason);
  t("at_once", m.at_once);
}

void describe_queued(ExplanationBody& m, json::Table& t) {
  t("plan", m.queued_plan);
  t("to", m.queued_to);
  t("to_disk", m.queued_disk);
}

void describe_share(ReceiverShare& m, json::Table& t) {
  t("node", m.node);
  t("standing", m.standing);
  t("owned", m.owned);
  t("share", m.share);
}

}  // namespace

void describe(RebalanceBody& m, json::Table& t) {
  t("dry_run", m.dry_run);
  t.objects("cleared", m.cleared, describe_cleared);
  t.objects("moves", m.moves, describe_planned);
  t("wanted", m.wanted);
  t.optional("obstacle", m.obstacle);
}

void describe(ExplanationBody& m, json::Table& t) {
  describe(m.partition, t);
  t("owner", m.place.owner);
  t("owner_disk", m.place.owner_disk);
  t("used", m.used);
  t("target", m.place.target);
  t("target_disk", m.place.target_disk);
  if (!m.place.target.empty()) t("id", m.place.move_id);
  t("verdict", m.verdict);
  t("text", m.text);
  t("would_go_to", m.would_go_to);
  t.optional("pinned", m.pinned);
  if (when(t, !m.queued_to.empty())) t.object("queued", m, describe_queued);
  t.optional_objects("copies", m.copies, describe);
  t.optional("colocated", m.colocated);
  t.optional_object("will_not_converge", m.slow, describe);
  t.objects("members", m.members, describe_share);
}

}  // namespace narad::responses
