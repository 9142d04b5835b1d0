#include "internal/frontend/responses/moves.h"

#include "internal/core/model/operations/move_fields.h"

namespace narad::responses {
namespace {

void describe_progress(MoveProgress& m, json::Table& t) {
  t("phase", m.phase);
  t("bytes_done", m.bytes_done);
  t("bytes_total", m.bytes_total);
  t("bytes_per_second", m.bytes_per_second);
  t("write_bytes_per_second", m.write_bytes_per_second);
  t.optional("budget_bytes_per_second", m.budget_bytes_per_second);
  t.optional("slowed_by", m.slowed_by);
  t("seconds_left", m.seconds_left);
  t("stalled_seconds", m.stalled_seconds);
  t("passes", m.passes);
  t("attempts", m.attempts);
  t("frozen_ms", m.frozen_ms);
  t.optional("last_error", m.last_error);
}

void describe_head(MoveHead& m, json::Table& t) {
  describe(m.partition, t);
  t("from", m.from);
  t("to", m.to);
  t("id", m.id);
  t("from_disk", m.from_disk);
  t("to_disk", m.to_disk);
}

// Only the details name every reason.
void describe_blocks(RunningMove& m, json::Table& t) {
  t.optional("blocked", m.blocked_word);
  if (when(t, !m.blocked.empty())) t.objects("blocked_details", m.blocked_details, describe);
  if (!t.reading()) return;
  for (const RuleDetail& block : m.blocked_details) m.blocked.push_back(block.rule);
  if (m.blocked.empty() && !m.blocked_word.empty()) m.blocked = {m.blocked_word};
}

}  // namespace

void describe(TooSlow& m, json::Table& t) {
  t("write_bytes_per_second", m.written);
  t("budget_bytes_per_second", m.budget);
}

void describe(ReplicaNodes& m, json::Table& t) {
  if (!when(t, !m.all.empty())) return;
  t("replica_nodes", m.all);
  t("in_sync_nodes", m.in_sync);
  t("owner_epoch", m.owner_epoch);
  if (!when(t, m.moving)) return;
  t("adding_nodes", m.adding);
  t("removing_nodes", m.removing);
}

void describe(RunningMove& m, json::Table& t) {
  describe_head(m, t);
  if (when(t, m.has_disk_paths)) {
    t("from_disk_path", m.from_disk_path);
    t("to_disk_path", m.to_disk_path);
  }
  if (when(t, m.has_reason)) t("reason", m.reason);
  t("from_status", m.from_status);
  t("to_status", m.to_status);
  if (when(t, !m.replicas.all.empty())) {
    t("owner", m.owner);
    describe(m.replicas, t);
    t("to_replicas", m.to_replicas);
  }
  describe_blocks(m, t);
  t.optional("paused_by", m.paused_by);
  t.optional("max_bytes_per_second", m.rate);
  seconds_field(t, "started_at", m.started);
  t.optional_object("report", m.report, describe_progress);
  t.raw("worker", m.worker_json);
  t.optional("report_error", m.report_error);
  if (!t.reading()) t.optional("worker_error", m.report_error);
  t.optional("outcome", m.outcome);
}

void describe(EndedMove& m, json::Table& t) {
  describe_head(m, t);
  t("reason", m.reason);
  t("outcome", m.outcome);
  if (when(t, !m.to_replicas.empty())) {
    t("from_replicas", m.from_replicas);
    t("to_replicas", m.to_replicas);
  }
  t.optional("why", m.why);
  seconds_field(t, "started_at", m.started);
  seconds_field(t, "ended_at", m.ended);
  t("took_ms", m.took_ms);
  t.raw("receipt", m.receipt_json);
  if (t.reading()) t.optional_object("receipt", m.receipt, describe_receipt);
}

// The gentle throttle is written as a set one with the rate 0.
void describe(Throttle& m, json::Table& t) {
  bool set = m.rate || m.gentle;
  std::uint64_t rate = m.rate.value_or(0);
  t("set", set);
  if (set) t("max_bytes_per_second", rate);
  t.optional("gentle", m.gentle);
  t("changed", m.changed);
  if (t.reading() && set && !m.gentle) m.rate = rate;
}

void describe(MovesBody& m, json::Table& t) {
  t.objects("moves", m.moves, describe);
  t.optional("paused", m.paused);
  t("max_bytes_per_second", m.throttle.rate);
  t.optional("gentle", m.throttle.gentle);
  if (when(t, m.has_history)) t.objects("history", m.history, describe);
}

void describe(StartBody& m, json::Table& t) {
  describe(m.partition, t);
  t("from", m.from);
  t("to", m.to);
  t("to_disk", m.to_disk);
  if (when(t, !m.to_replicas.empty())) {
    t("from_replicas", m.from_replicas);
    t("to_replicas", m.to_replicas);
  }
  t("id", m.id);
  t("outcome", m.outcome);
  t.optional_object("will_not_converge", m.slow, describe);
}

void describe(PauseBody& m, json::Table& t) {
  if (TopicPartition* partition = t.engage("topic", m.partition)) {
    describe(*partition, t);
    t("id", m.id);
  } else {
    t.optional("node", m.node);
  }
  t("paused", m.paused);
  t("changed", m.changed);
  t.optional("paused_by", m.paused_by);
}

}  // namespace narad::responses
