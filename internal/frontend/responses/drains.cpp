#include "internal/frontend/responses/drains.h"

namespace narad::responses {
namespace {

void describe_obstacle(DrainObstacle& m, json::Table& t) {
  describe(m, t);
  t("hopeless", m.hopeless);
  t.optional("code", m.code);
  t("message", m.detail);
}

void describe_counts(DrainState& m, json::Table& t) {
  t("leaving", m.leaving);
  t("partitions", m.partitions);
  t("unused", m.unused);
  t("inbound", m.inbound);
}

void describe_outlook(DrainOutlook& m, json::Table& t) {
  t.optional("obstacle", m.obstacle);
  t.optional("unchecked", m.unchecked);
}

void describe_copies(ReplicatedPartition& m, json::Table& t) {
  describe(m.partition, t);
  t.objects("copies", m.copies, describe);
}

void describe_replicated(ReplicatedPartitions& m, json::Table& t) {
  t("count", m.count);
  t.objects("partitions", m.listed, describe_copies);
}

void describe_disk(ListedDisk& m, json::Table& t) {
  t("node", m.node);
  t("id", m.id);
  t("path", m.path);
  t("state", m.state);
  t("first", m.first);
  t.optional("fault", m.fault);
  t("partitions", m.partitions);
  t("moves_out", m.moves_out);
  t("moves_in", m.moves_in);
  t.optional("problem", m.problem);
  if (t.reading()) m.measured = t.has("total_bytes", true);
  if (!when(t, m.measured)) return;
  t("total_bytes", m.total_bytes);
  t("available_bytes", m.available_bytes);
  t("staged_copies", m.staged);
  t("stale_copies", m.stale);
  t("quarantined_copies", m.quarantined);
}

}  // namespace

void describe(DrainState& m, json::Table& t) {
  describe_counts(m, t);
  t.objects("reasons", m.reasons, describe_obstacle);
}

// Several values appear twice, and the API documents both names.
void describe(VerdictBody& m, json::Table& t) {
  t("node", m.node);
  t("possible", m.possible);
  t("draining", m.draining);
  describe_counts(m.drain, t);
  t("member", m.node);
  t("would_decommission", m.possible);
  t("voter", m.voter);
  t("owned_partitions", m.drain.partitions);
  t("inbound_moves", m.drain.inbound);
  t.objects("reasons", m.drain.reasons, describe_obstacle);
  t.objects("waiting_for", m.waiting_for, describe_obstacle);
  describe_outlook(m.outlook, t);
  if (when(t, m.replicated.count > 0)) t.object("replicated", m.replicated, describe_replicated);
  t.optional_object("quarantine", m.quarantine, describe);
}

void describe(StopBody& m, json::Table& t) {
  t("node", m.node);
  t("safe", m.safe);
  t.objects("reasons", m.reasons, describe);
  if (when(t, m.replicated.count > 0)) t.object("replicated", m.replicated, describe_replicated);
  seconds_field(t, "held_until", m.held_until);
}

void describe(DisksBody& m, json::Table& t) {
  t.objects("disks", m.disks, describe_disk);
  t.objects("unanswered", m.unanswered, describe);
}

void describe(DiskDrainBody& m, json::Table& t) {
  t("node", m.node);
  t("disk", m.disk);
  t("dry_run", m.dry_run);
  t("changed", m.changed);
  t("aborted_moves", m.aborted_moves);
  describe_outlook(m.outlook, t);
  describe(static_cast<DisksBody&>(m), t);
}

}  // namespace narad::responses
