#pragma once
// The JSON fields of the commands and rows of plans (see fields.h). Private to this directory.
#include <array>

#include "internal/cluster/metastore/fields.h"
#include "internal/cluster/metastore/plan_rows.h"

namespace narad::metastore {

template <Described<PlanEntry> C, class F>
void describe(C& e, F& f) {
  f("topic", e.topic);
  f.hex("incarnation", e.incarnation);
  f("partition", e.partition);
  f("to", e.to_node);
  f.later("to_disk", e.to_disk);
  f("pin", e.pin);
  f.later("from", e.from_node);
  f.later("from_disk", e.from_disk);
  f.later("was_pinned", e.was_pinned);
  f.later_objects("to_followers", e.to_followers);
  f.later_objects("from_followers", e.from_followers);
}

template <Described<PlanHeader> C, class F>
void describe(C& h, F& f) {
  f.hex("request_id", h.request_id);
  f.hex("fingerprint", h.fingerprint);
  f.hex("digest", h.digest);
  f("entry_count", h.entries);
  f("max_bytes_per_second", h.max_bytes_per_second);
  f("user", h.user);
}

// ---- commands

template <Described<RecordPlanPart> C, class F>
void describe(C& c, F& f) {
  describe(c.header, f);
  f("part", c.part);
  f.objects("entries", c.entries);
  f("now_ms", c.now);
}

template <Described<QueuePlanPart> C, class F>
void describe(C& c, F& f) {
  f("plan", c.plan);
  f("part", c.part);
  f("now_ms", c.now);
}

template <Described<StartPlanEntry> C, class F>
void describe(C& c, F& f) {
  f("plan", c.plan);
  f("entry", c.entry);
  f("owner_node", c.owner_node);
  f("move_id", c.move_id);
  f("target_disk", c.target_disk);
  f("now_ms", c.now);
  f.later_objects("replicas", c.replicas);
}

template <Described<EndPlanEntries> C, class F>
void describe(C& c, F& f) {
  f("plan", c.plan);
  f("entries", c.entries);
  f("why", c.why);
  f("now_ms", c.now);
}

template <Described<CancelPlan> C, class F>
void describe(C& c, F& f) {
  f("plan", c.plan);
  f("why", c.why);
  f("now_ms", c.now);
}

template <Described<SetPlanRate> C, class F>
void describe(C& c, F& f) {
  f("plan", c.plan);
  f("max_bytes_per_second", c.max_bytes_per_second);
}

template <Described<SetPins> C, class F>
void describe(C& c, F& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("partitions", c.partitions);
  f("pinned", c.pinned);
}

// ---- rows

inline constexpr std::array kPlanStates{PlanState::recording, PlanState::running, PlanState::done,
                                        PlanState::incomplete, PlanState::cancelled};

template <Described<PlanMove> C, class F>
void describe(C& m, F& f) {
  f("topic", m.partition.topic);
  f("partition", m.partition.partition);
  f("move_id", m.move_id);
  f("arrives", m.arrives);
}

template <Described<PlanDrop> C, class F>
void describe(C& d, F& f) {
  f("topic", d.partition.topic);
  f("partition", d.partition.partition);
  f("why", d.why);
}

template <Described<PlanRow> C, class F>
void describe(C& p, F& f) {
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
  f.objects("moves", p.moves);
  f.objects("drops", p.drops);
}

template <Described<PlanPart> C, class F>
void describe(C& p, F& f) {
  f("plan", p.plan);
  f("part", p.part);
  f.objects("entries", p.entries);
}

}  // namespace narad::metastore
