#pragma once
// The JSON fields of the values that both commands and rows contain. Private to this directory.
//
// A field that is added to an existing format is optional, so that it is left out until it is used.
#include <cstdint>
#include <variant>

#include "internal/cluster/metastore/topic_settings.h"
#include "internal/core/model/topics/topic.h"
#include "internal/core/model/user.h"
#include "pkg/json/table.h"

namespace narad::metastore {

// Reading is strict. Every release must refuse the same commands, so the limit must not change.
constexpr json::Format stored_format(std::string_view what) {
  return {.what = what, .number_max = INT64_MAX, .strict = true, .code = Errc::data_loss};
}

// `holder` is a Topic, a CreateTopic or an UpdateTopic.
template <class T>
void describe_appended_settings(T& holder, json::Table& f) {
  for (const TopicSetting& setting : appended_settings()) {
    std::visit([&](auto* member) { f.optional(setting.name, *member); }, setting.field.in(holder));
  }
}

inline void describe(Grant& g, json::Table& f) {
  f.choice("action", g.action, kGrantActions);
  f("patterns", g.patterns);
}

inline void describe(PartitionReplica& r, json::Table& f) {
  f("node", r.node);
  f("disk", r.disk);
}

inline void describe(RemoteLog& r, json::Table& f) {
  f.optional("remote_version", r.version);
  f.optional("remote_series", r.series);
  f.optional("start_offset", r.start);
  f.optional("remote_end", r.end);
  f.optional_hex("remote_last", r.last);
  f.optional("remote_segments", r.segments);
  f.optional("remote_bytes", r.bytes);
  f.optional("fork_from", r.fork_from);
  f.optional("fork_to", r.fork_to);
  f.optional("fork_released", r.fork_released);
  f.optional("adopted_acks", r.acked);
}

inline void describe(AccessKey& k, json::Table& f) {
  f("id", k.id);
  f("key_seed", k.seed);
  f("check", k.check);
  f("created_at_ms", k.created_at);
}

inline void describe(Annotation& a, json::Table& f) {
  f("name", a.name);
  f("value", a.value);
}

inline void describe(MessageFilter& m, json::Table& f) {
  f.base64("key", m.key, kFilterTextBytesMax);
  f("source", m.source);
  f("reason", m.reason);
  f("contains", m.contains);
  f.hex("cause", m.cause);
}

inline void describe(RedriveOrder& o, json::Table& f) {
  f("to", o.to);
  f.hex("to_incarnation", o.to_incarnation);
  f("count", o.count);
  f("rate", o.rate);
  f("user", o.user);
  f("started_at_ms", o.started_at);
  f("total", o.total);
  f("ends", o.ends);
  f("unavailable", o.unavailable);
  f.optional("ids", o.ids);
  f.optional("missing_ids", o.missing_ids);
  if (f.has("filter", !o.filter.empty())) f.object("filter", o.filter, describe);
}

inline void describe(RedriveTally& t, json::Table& f) {
  f("moved", t.moved);
  f("refused", t.refused);
  f("skipped", t.skipped);
  f("refusals", t.refusals);
}

inline void describe(Redrive& r, json::Table& f) {
  f("id", r.id);
  describe(r.order, f);
  f.choice("state", r.state, kRedriveStates);
  f("partition", r.partition);
  f("next", r.next);
  f("steps", r.steps);
  describe(r.tally, f);
  f("problem", r.problem);
}

}  // namespace narad::metastore
