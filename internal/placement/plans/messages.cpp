#include "internal/placement/plans/messages.h"

#include <algorithm>
#include <array>
#include <type_traits>
#include <utility>

#include "pkg/base/text.h"
#include "pkg/json/decode.h"
#include "pkg/json/table.h"

namespace narad::plans {
namespace {

constexpr std::array kEntryStates{EntryState::done, EntryState::moving, EntryState::not_started,
                                  EntryState::elsewhere};
constexpr json::Format kRequestFormat{.text_bytes_max = 4096, .strict = true};

void describe(TopicPartition& p, json::Table& f) {
  f("topic", p.topic);
  f("partition", p.partition);
}

void describe(PartitionReplica& r, json::Table& f) {
  f("node", r.node);
  f.optional("disk", r.disk);
}

void describe(FactorChange& c, json::Table& f) {
  f("topic", c.topic);
  f("replication_factor", c.replication_factor);
}

void describe(LayoutDisk& d, json::Table& f) {
  f("id", d.id);
  f.optional("path", d.path);
  f.optional("total_bytes", d.total_bytes);
  f.optional("free_bytes", d.free_bytes);
  f.optional("freeable_bytes", d.freeable_bytes);
  f.optional("draining", d.draining);
}

void describe(LayoutMember& m, json::Table& f) {
  f("id", m.id);
  f("status", m.status);
  f.optional("zone", m.zone);
  f.objects("disks", m.disks, describe);
}

void describe(LayoutPartition& p, json::Table& f) {
  f("owner", p.owner);
  f("disk", p.disk);
  f.optional("target", p.target);
  f.optional("target_disk", p.target_disk);
  f.optional("pinned", p.pinned);
  f.optional("used", p.used);
  f("bytes", p.bytes);
  f.optional("write_bytes_per_second", p.write_bytes_per_second);
  f.optional_objects("replicas", p.replicas, describe);
  f.optional("in_sync", p.in_sync);
  f.optional_objects("goal", p.goal, describe);
  f.optional("adding", p.adding);
}

void describe(LayoutTopic& t, json::Table& f) {
  f("name", t.name);
  f.optional("parent", t.parent);
  f.optional("replica", t.replica);
  f.optional("replicas", t.replicas);
  f.optional("replication_factor", t.replication_factor);
  f.objects("partitions", t.partitions, describe);
}

void describe(Layout& l, json::Table& f) {
  f("cluster_id", l.cluster_id);
  f("index", l.index);
  f("throttle", l.throttle);
  f("max_in_flight", l.max_in_flight);
  f.unless("max_disk_percent", l.max_disk_percent, 100);
  f.objects("members", l.members, describe);
  f.objects("topics", l.topics, describe);
}

void describe(Placement& p, json::Table& f) {
  describe(p.partition, f);
  f("to", p.to);
  f.optional("disk", p.disk);
  f.unless("pin", p.pin, true);
  f.optional_objects("followers", p.followers, describe);
}

void describe(ReplicaChange& c, json::Table& f) {
  f("parent", c.parent);
  f("child", c.child);
  f.optional("detach", c.detach);
}

void describe(PlanRequest& r, json::Table& f) {
  f.objects("entries", r.entries, describe);
  f.optional_objects("replica_changes", r.replica_changes, describe);
  f.optional_objects("factor_changes", r.factor_changes, describe);
  f("max_bytes_per_second", r.max_bytes_per_second);
  f.optional_hex("digest", r.digest);
  f.optional_hex("request_id", r.request_id);
}

void describe(Problem& p, json::Table& f) {
  f("entry", p.entry);
  f("rule", p.rule);
  f("detail", p.detail);
}

void describe(PlanCheck& c, json::Table& f) {
  f("in_place", c.in_place);
  f("unused", c.unused);
  f("moves", c.moves);
  f("retargets", c.retargets);
  f("problem_count", c.problem_count);
  f.objects("reasons", c.problems, describe);
}

void describe(PlanSummary& p, json::Table& f) {
  f("id", p.id);
  f("state", p.state);
  f("user", p.user);
  f.optional_hex("digest", p.digest);
  f("started_ms", p.started_ms);
  f.optional("ended_ms", p.ended_ms);
  f.optional("max_bytes_per_second", p.max_bytes_per_second);
  f("entries", p.entries);
  f("done", p.done);
  f("moving", p.moving);
  f("queued", p.queued);
  f("replaced", p.replaced);
  f("dropped", p.dropped);
  f("entries_kept", p.entries_kept);
  f("waiting_for", p.waiting_for);
  f("why_dropped", p.why_dropped);
}

void describe(std::vector<PlanSummary>& plans, json::Table& f) {
  f.objects("plans", plans, describe);
}

void describe(Executed& e, json::Table& f) {
  if (!f.reading() && e.outcome == "refused" && !e.check.problems.empty()) {
    Problem& first = e.check.problems.front();
    const std::uint64_t count = e.check.problem_count;
    std::string error = cat("the plan was refused, and nothing was changed: ",
                            first.entry ? cat("entries[", *first.entry, "], ") : "", first.detail,
                            count > 1 ? cat(" (and ", count - 1, " more)") : "");
    f("error", error);
    f("code", first.rule);
  }
  f("outcome", e.outcome);
  describe(e.check, f);
  f.optional_object("plan", e.plan, describe);
}

void describe(EntryStatus& s, json::Table& f) {
  describe(s.placement, f);
  f.choice("state", s.state, kEntryStates);
  f("owner", s.owner);
  f("owner_disk", s.owner_disk);
  f.optional("move_id", s.move_id);
  f.optional("why", s.why);
  f.optional("replica_nodes", s.replica_nodes);
  f.optional("in_sync_nodes", s.in_sync_nodes);
  f.optional("adding_nodes", s.adding_nodes);
  f.optional("removing_nodes", s.removing_nodes);
}

void describe(Verification& v, json::Table& f) {
  for (const EntryState state : kEntryStates) {
    std::int64_t count = std::ranges::count(v.entries, state, &EntryStatus::state);
    if (!f.reading()) f(to_string(state), count);
  }
  f.objects("entries", v.entries, describe);
  f.optional("missing_copies", v.missing_copies);
}

void describe(Cancelled& c, json::Table& f) {
  f("plans", c.plans);
  f("stopped", c.stopped);
  f("unqueued", c.unqueued);
  f.objects("left_moving", c.left_moving, describe);
}

void describe(PinRequest& r, json::Table& f) {
  f("topic", r.topic);
  f("partition", r.partition);
}

void describe(PinsChanged& c, json::Table& f) {
  f("partitions", c.partitions);
  f("changed", c.changed);
}

void describe(PartitionSize& s, json::Table& f) {
  describe(s.partition, f);
  f("bytes", s.bytes);
  f.optional("write_bytes_per_second", s.write_bytes_per_second);
  f.optional("freeable_bytes", s.freeable_bytes);
}

void describe(NodeUsage& u, json::Table& f) {
  f.objects("disks", u.disks, describe);
  f.objects("partitions", u.partitions, describe);
  f.unless("max_disk_percent", u.max_disk_percent, 100);
}

// Rejects a body whose parse tree would be larger than that of any valid plan of its size. A tree
// takes 32 bytes for each name and value, and those of a plan have over 5 bytes of text on average.
Result<void> check_value_count(std::string_view body) {
  constexpr std::size_t kBytesPerValueMin = 5, kValuesPerEntryMax = 12, kSpareValues = 1 << 16;
  const auto precedes_value = [](char c) { return c == ',' || c == ':' || c == '[' || c == '{'; };
  const auto values = static_cast<std::size_t>(std::ranges::count_if(body, precedes_value));
  const std::size_t values_max =
      kSpareValues + std::min(body.size() / kBytesPerValueMin, kValuesPerEntryMax * kEntriesMax);
  if (values <= values_max) return ok();
  return Error(Errc::too_large,
               cat("the body has more JSON values than a plan of its size can have; send at most ",
                   kEntriesMax, " entries, each with topic, partition and to"));
}

Result<void> check_entry_count(json::Value root) {
  const auto entries = root.is(json::Kind::object) ? root.find("entries") : std::nullopt;
  if (!entries || !entries->is(json::Kind::array) || entries->size() <= kEntriesMax) return ok();
  return Error(Errc::too_large, cat("the plan has ", entries->size(), " entries, and the limit is ",
                                    kEntriesMax, ": split it into several plans"));
}

}  // namespace

std::string_view to_string(EntryState state) {
  switch (state) {
    case EntryState::done:
      return "done";
    case EntryState::moving:
      return "moving";
    case EntryState::not_started:
      return "not_started";
    case EntryState::elsewhere:
      return "elsewhere";
  }
  return "?";
}

std::string encode(const NodeUsage& usage) { return json::encode(usage, describe); }
std::string encode(const Layout& layout) { return json::encode(layout, describe); }
std::string encode(const PlanRequest& request) { return json::encode(request, describe); }
std::string encode(const PlanCheck& check) { return json::encode(check, describe); }
std::string encode(const PlanSummary& plan) { return json::encode(plan, describe); }
std::string encode(const std::vector<PlanSummary>& plans) { return json::encode(plans, describe); }
std::string encode(const Cancelled& cancelled) { return json::encode(cancelled, describe); }
std::string encode(const PinRequest& request) { return json::encode(request, describe); }
std::string encode(const PinsChanged& changed) { return json::encode(changed, describe); }
std::string encode(const Executed& executed) { return json::encode(executed, describe); }
std::string encode(const Verification& verification) {
  return json::encode(verification, describe);
}

template <class T>
Result<T> decode(std::string text) {
  constexpr bool kIsRequest = std::is_same_v<T, PlanRequest> || std::is_same_v<T, PinRequest>;
  if (std::is_same_v<T, PlanRequest>) {
    NARAD_TRY(check_value_count(text));
  }
  NARAD_TRY(const json::Document document, json::parse_body(std::move(text)));
  if (std::is_same_v<T, PlanRequest>) {
    NARAD_TRY(check_entry_count(document.root()));
  }
  T out;
  const std::string problem =
      json::Table::read(document.root(), kIsRequest ? kRequestFormat : json::Format{},
                        [&](json::Table& f) { describe(out, f); });
  if (problem.empty()) return out;
  return bad_input(cat("invalid json: ", problem));
}

template Result<NodeUsage> decode(std::string);
template Result<Layout> decode(std::string);
template Result<PlanRequest> decode(std::string);
template Result<PlanCheck> decode(std::string);
template Result<PlanSummary> decode(std::string);
template Result<std::vector<PlanSummary>> decode(std::string);
template Result<Executed> decode(std::string);
template Result<Verification> decode(std::string);
template Result<Cancelled> decode(std::string);
template Result<PinRequest> decode(std::string);
template Result<PinsChanged> decode(std::string);

}  // namespace narad::plans
