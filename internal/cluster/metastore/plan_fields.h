#pragma once
// The JSON fields of the commands and rows of plans (see fields.h). Private to this directory.
#include <array>

#include "internal/cluster/metastore/fields.h"
#include "internal/cluster/metastore/plan_rows.h"

namespace narad::metastore {

inline void describe(PlanEntry& e, json::Table& f) {
  f("topic", e.topic);
  f.hex("incarnation", e.incarnation);
  f("partition", e.partition);
  f("to", e.to_node);
  f.optional("to_disk", e.to_disk);
  f("pin", e.pin);
  f.optional("from", e.from_node);
  f.optional("from_disk", e.from_disk);
  f.optional("was_pinned", e.was_pinned);
  f.optional_objects("to_followers", e.to_followers, describe);
  f.optional_objects("from_followers", e.from_followers, describe);
}

inline void describe(PlanHeader& h, json::Table& f) {
  f.hex("request_id", h.request_id);
  f.hex("fingerprint", h.fingerprint);
  f.hex("digest", h.digest);
  f("entry_count", h.entries);
  f("max_bytes_per_second", h.max_bytes_per_second);
  f("user", h.user);
}

// ---- commands

inline void describe(RecordPlanPart& c, json::Table& f) {
  describe(c.header, f);
  f("part", c.part);
  f.objects("entries", c.entries, describe);
  f("now_ms", c.now);
}

inline void describe(QueuePlanPart& c, json::Table& f) {
  f("plan", c.plan);
  f("part", c.part);
  f("now_ms", c.now);
}

inline void describe(StartPlanEntry& c, json::Table& f) {
  f("plan", c.plan);
  f("entry", c.entry);
  f("owner_node", c.owner_node);
  f("move_id", c.move_id);
  f("target_disk", c.target_disk);
  f("now_ms", c.now);
  f.optional_objects("replicas", c.replicas, describe);
}

inline void describe(EndPlanEntries& c, json::Table& f) {
  f("plan", c.plan);
  f("entries", c.entries);
  f("why", c.why);
  f("now_ms", c.now);
}

inline void describe(CancelPlan& c, json::Table& f) {
  f("plan", c.plan);
  f("why", c.why);
  f("now_ms", c.now);
}

inline void describe(SetPlanRate& c, json::Table& f) {
  f("plan", c.plan);
  f("max_bytes_per_second", c.max_bytes_per_second);
}

inline void describe(SetPins& c, json::Table& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("partitions", c.partitions);
  f("pinned", c.pinned);
}

// ---- rows

inline constexpr std::array kPlanStates{PlanState::recording, PlanState::running, PlanState::done,
                                        PlanState::incomplete, PlanState::cancelled};

inline void describe(PlanMove& m, json::Table& f) {
  f("topic", m.partition.topic);
  f("partition", m.partition.partition);
  f("move_id", m.move_id);
  f("arrives", m.arrives);
}

inline void describe(PlanDrop& d, json::Table& f) {
  f("topic", d.partition.topic);
  f("partition", d.partition.partition);
  f("why", d.why);
}

inline void describe(PlanRow& p, json::Table& f) {
  f("id", p.id);
  describe(p.header, f);
  f.choice("state", p.state, kPlanStates);
  f("parts_recorded", p.parts_recorded);
  f("parts_queued", p.parts_queued);
  f("started_at", p.started_at);
  f("ended_at", p.ended_at);
  f("started_ms", p.started);
  f("ended_ms", p.ended);
  f("done", p.done);
  f("replaced", p.replaced);
  f("dropped", p.dropped);
  f("entries_kept", p.entries_kept);
  f.objects("moves", p.moves, describe);
  f.objects("drops", p.drops, describe);
}

inline void describe(PlanPart& p, json::Table& f) {
  f("plan", p.plan);
  f("part", p.part);
  f.objects("entries", p.entries, describe);
}

}  // namespace narad::metastore
