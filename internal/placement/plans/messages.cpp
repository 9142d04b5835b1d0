#include "internal/placement/plans/messages.h"

#include <algorithm>
#include <array>
#include <concepts>
#include <type_traits>
#include <utility>

#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/json/decode.h"
#include "pkg/json/writer.h"

namespace narad::plans {
namespace {

constexpr std::array kEntryStates{EntryState::done, EntryState::moving, EntryState::not_started,
                                  EntryState::elsewhere};
// The longest name, id or path in a request.
constexpr std::size_t kRequestTextBytesMax = 4096;

template <class T>
constexpr bool kIsVector = false;
template <class T>
constexpr bool kIsVector<std::vector<T>> = true;
template <class T>
constexpr bool kIsOptional = false;
template <class T>
constexpr bool kIsOptional<std::optional<T>> = true;

// Each type has one describe(), which lists its fields for both Out and In. A field is required
// (`f(…)`), or left out while it has its default value (`f.unless(…)`).

class Out {
 public:
  explicit Out(json::Writer& writer) : writer_(writer) {}

  template <class T>
  void operator()(std::string_view name, const T& value) {
    writer_.key(name);
    write(value);
  }
  template <class T>
  void unless(std::string_view name, const T& value, const std::type_identity_t<T>& usual = {}) {
    if (value != usual) (*this)(name, value);
  }
  // 64 bits as 16 hex digits, because JSON parsers round large numbers. Left out if 0.
  void hex(std::string_view name, std::uint64_t value) {
    if (value != 0) writer_.member(name, to_hex16(value));
  }

 private:
  template <class T>
  void write(const T& value) {
    if constexpr (kIsOptional<T>) {
      if (value) write(*value);
    } else if constexpr (kIsVector<T>) {
      writer_.begin_array();
      for (const auto& item : value) write(item);
      writer_.end_array();
    } else if constexpr (std::is_same_v<T, EntryState>) {
      writer_.value(to_string(value));
    } else if constexpr (requires { writer_.value(value); }) {
      writer_.value(value);
    } else {
      writer_.begin_object();
      describe(value, *this);
      writer_.end_object();
    }
  }

  json::Writer& writer_;
};

class In {
 public:
  // Fills `out` from an object. Returns an empty string, or the problem as a path and a predicate,
  // such as ".entries[3].to is missing".
  template <class T>
  static std::string read_object(json::Value object, bool strict, T& out) {
    if (!object.is(json::Kind::object)) return " must be an object";
    if (strict && object.unique_size() != object.size()) return " has a field more than once";
    In in(object, strict);
    describe(out, in);
    // A misspelled field is also missing, and its spelling is the more useful news.
    const auto unknown = in.fields_.first_unknown();
    if (unknown) return cat('.', shortened(*unknown, 64, "..."), " is not a known field");
    return in.fields_.problem();
  }

  template <class T>
  void operator()(std::string_view name, T& value) {
    if (!take(name, value)) fields_.fail(cat('.', name, " is missing"));
  }
  template <class T>
  void unless(std::string_view name, T& value, const std::type_identity_t<T>& = {}) {
    take(name, value);
  }
  void hex(std::string_view name, std::uint64_t& value) {
    std::string text;
    if (!take(name, text)) return;
    const auto bits = parse_hex16(text);
    if (!bits) fields_.fail(cat('.', name, " must be 16 hex digits"));
    value = bits.value_or(0);
  }

 private:
  static constexpr json::Dialect kStrict{.refuses_unknown = true};

  In(json::Value object, bool strict)
      : fields_(object, strict ? kStrict : json::kRequiredFields), strict_(strict) {}

  // Returns false if the field is absent or null.
  template <class T>
  bool take(std::string_view name, T& value) {
    const auto field = fields_.present(name);
    if (!field || !fields_.ok()) return field.has_value();
    if (const auto why = read(*field, value); !why.empty()) fields_.fail(cat('.', name, why));
    return true;
  }

  template <class Plain, class T>
  static std::string scalar(json::Value v, T& out, std::string_view wanted) {
    const auto plain = json::as<Plain>(v);
    if (plain) out = T(*plain);
    return plain ? "" : cat(" must be ", wanted);
  }
  std::string read(json::Value v, std::string& out) const {
    const std::string why = scalar<std::string_view>(v, out, "a string");
    return strict_ && out.size() > kRequestTextBytesMax ? " is too long" : why;
  }
  static std::string read(json::Value v, bool& out) {
    return scalar<bool>(v, out, "true or false");
  }
  static std::string read(json::Value v, std::int64_t& out) {
    return scalar<std::int64_t>(v, out, "an integer");
  }
  static std::string read(json::Value v, std::uint64_t& out) {
    return scalar<std::uint64_t>(v, out, "a non-negative integer");
  }
  static std::string read(json::Value v, PartitionId& out) {
    return scalar<std::uint32_t>(v, out, "a partition number");
  }
  static std::string read(json::Value v, EntryState& out) {
    for (const EntryState state : kEntryStates) {
      out = state;
      if (json::as<std::string_view>(v) == to_string(state)) return {};
    }
    return " is not a known state";
  }
  template <class T>
  std::string read(json::Value v, std::optional<T>& out) const {
    return read(v, out.emplace(T{}));
  }
  template <class T>
  std::string read(json::Value v, std::vector<T>& out) const {
    if (!v.is(json::Kind::array)) return " must be an array";
    for (std::size_t i = 0; i < v.size(); ++i) {
      const std::string why = read(v.element(i), out.emplace_back());
      if (!why.empty()) return cat('[', i, ']', why);
    }
    return {};
  }
  template <class T>
  std::string read(json::Value v, T& out) const {
    return read_object(v, strict_, out);
  }

  json::Fields fields_;
  bool strict_;
};

template <class C, class T>
concept Is = std::same_as<std::remove_const_t<C>, T>;

template <Is<TopicPartition> C, class F>
void describe(C& p, F& f) {
  f("topic", p.topic);
  f("partition", p.partition);
}

template <Is<PartitionReplica> C, class F>
void describe(C& r, F& f) {
  f("node", r.node);
  f.unless("disk", r.disk);
}

template <Is<FactorChange> C, class F>
void describe(C& c, F& f) {
  f("topic", c.topic);
  f("replication_factor", c.replication_factor);
}

template <Is<LayoutDisk> C, class F>
void describe(C& d, F& f) {
  f("id", d.id);
  f.unless("path", d.path);
  f.unless("total_bytes", d.total_bytes);
  f.unless("free_bytes", d.free_bytes);
  f.unless("draining", d.draining);
}

template <Is<LayoutMember> C, class F>
void describe(C& m, F& f) {
  f("id", m.id);
  f("status", m.status);
  f.unless("zone", m.zone);
  f("disks", m.disks);
}

template <Is<LayoutPartition> C, class F>
void describe(C& p, F& f) {
  f("owner", p.owner);
  f("disk", p.disk);
  f.unless("target", p.target);
  f.unless("target_disk", p.target_disk);
  f.unless("pinned", p.pinned);
  f.unless("used", p.used);
  f.unless("bytes", p.bytes);
  f.unless("write_bytes_per_second", p.write_bytes_per_second);
  f.unless("replicas", p.replicas);
  f.unless("in_sync", p.in_sync);
  f.unless("goal", p.goal);
  f.unless("adding", p.adding);
}

template <Is<LayoutTopic> C, class F>
void describe(C& t, F& f) {
  f("name", t.name);
  f.unless("parent", t.parent);
  f.unless("replica", t.replica);
  f.unless("replicas", t.replicas);
  f.unless("replication_factor", t.replication_factor);
  f("partitions", t.partitions);
}

template <Is<Layout> C, class F>
void describe(C& l, F& f) {
  f("cluster_id", l.cluster_id);
  f("index", l.index);
  f("throttle", l.throttle);
  f("max_in_flight", l.max_in_flight);
  f.unless("max_disk_percent", l.max_disk_percent, 100);
  f("members", l.members);
  f("topics", l.topics);
}

template <Is<Placement> C, class F>
void describe(C& p, F& f) {
  describe(p.partition, f);
  f("to", p.to);
  f.unless("disk", p.disk);
  f.unless("pin", p.pin, true);
  f.unless("followers", p.followers);
}

template <Is<ReplicaChange> C, class F>
void describe(C& c, F& f) {
  f("parent", c.parent);
  f("child", c.child);
  f.unless("detach", c.detach);
}

template <Is<PlanRequest> C, class F>
void describe(C& r, F& f) {
  f("entries", r.entries);
  f.unless("replica_changes", r.replica_changes);
  f.unless("factor_changes", r.factor_changes);
  f.unless("max_bytes_per_second", r.max_bytes_per_second);
  f.hex("digest", r.digest);
  f.hex("request_id", r.request_id);
}

template <Is<Problem> C, class F>
void describe(C& p, F& f) {
  f.unless("entry", p.entry);
  f("rule", p.rule);
  f("detail", p.detail);
}

template <Is<PlanCheck> C, class F>
void describe(C& c, F& f) {
  f("in_place", c.in_place);
  f("unused", c.unused);
  f("moves", c.moves);
  f("retargets", c.retargets);
  f("problem_count", c.problem_count);
  f("reasons", c.problems);
}

template <Is<PlanSummary> C, class F>
void describe(C& p, F& f) {
  f("id", p.id);
  f("state", p.state);
  f("user", p.user);
  f.hex("digest", p.digest);
  f("started_ms", p.started_ms);
  f.unless("ended_ms", p.ended_ms);
  f.unless("max_bytes_per_second", p.max_bytes_per_second);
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

template <Is<std::vector<PlanSummary>> C, class F>
void describe(C& plans, F& f) {
  f("plans", plans);
}

template <Is<Executed> C, class F>
void describe(C& e, F& f) {
  f("outcome", e.outcome);
  describe(e.check, f);
  f.unless("plan", e.plan);
}

template <Is<EntryStatus> C, class F>
void describe(C& s, F& f) {
  describe(s.placement, f);
  f("state", s.state);
  f("owner", s.owner);
  f("owner_disk", s.owner_disk);
  f.unless("move_id", s.move_id);
  f.unless("why", s.why);
  f.unless("replica_nodes", s.replica_nodes);
  f.unless("in_sync_nodes", s.in_sync_nodes);
  f.unless("adding_nodes", s.adding_nodes);
  f.unless("removing_nodes", s.removing_nodes);
}

template <Is<Verification> C, class F>
void describe(C& v, F& f) {
  f("entries", v.entries);
  f.unless("missing_copies", v.missing_copies);
}

template <Is<Cancelled> C, class F>
void describe(C& c, F& f) {
  f("plans", c.plans);
  f("stopped", c.stopped);
  f("unqueued", c.unqueued);
  f("left_moving", c.left_moving);
}

template <Is<PinRequest> C, class F>
void describe(C& r, F& f) {
  f("topic", r.topic);
  f.unless("partition", r.partition);
}

template <Is<PinsChanged> C, class F>
void describe(C& c, F& f) {
  f("partitions", c.partitions);
  f("changed", c.changed);
}

template <Is<PartitionSize> C, class F>
void describe(C& s, F& f) {
  describe(s.partition, f);
  f("bytes", s.bytes);
  f.unless("write_bytes_per_second", s.write_bytes_per_second);
}

template <Is<NodeUsage> C, class F>
void describe(C& u, F& f) {
  f("disks", u.disks);
  f("partitions", u.partitions);
  f.unless("max_disk_percent", u.max_disk_percent, 100);
}

// Writes the value's fields, after those that `writer` already has in its open object.
template <class T>
std::string finish(json::Writer& writer, const T& value) {
  Out out(writer);
  describe(value, out);
  return writer.end_object().take();
}

template <class T>
std::string to_json(const T& value) {
  json::Writer writer;
  return finish(writer.begin_object(), value);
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

std::string encode(const NodeUsage& usage) { return to_json(usage); }
std::string encode(const Layout& layout) { return to_json(layout); }
std::string encode(const PlanRequest& request) { return to_json(request); }
std::string encode(const PlanCheck& check) { return to_json(check); }
std::string encode(const PlanSummary& plan) { return to_json(plan); }
std::string encode(const std::vector<PlanSummary>& plans) { return to_json(plans); }
std::string encode(const Cancelled& cancelled) { return to_json(cancelled); }
std::string encode(const PinRequest& request) { return to_json(request); }
std::string encode(const PinsChanged& changed) { return to_json(changed); }

std::string encode(const Executed& executed) {
  json::Writer writer;
  writer.begin_object();
  if (executed.outcome == "refused" && !executed.check.problems.empty()) {
    const Problem& first = executed.check.problems.front();
    const std::uint64_t count = executed.check.problem_count;
    writer.member("error", cat("the plan was refused, and nothing was changed: ",
                               first.entry ? cat("entries[", *first.entry, "], ") : "",
                               first.detail, count > 1 ? cat(" (and ", count - 1, " more)") : ""));
    writer.member("code", first.rule);
  }
  return finish(writer, executed);
}

std::string encode(const Verification& verification) {
  json::Writer writer;
  writer.begin_object();
  for (const EntryState state : kEntryStates) {
    writer.member(to_string(state),
                  std::ranges::count(verification.entries, state, &EntryStatus::state));
  }
  return finish(writer, verification);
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
  const std::string why = In::read_object(document.root(), kIsRequest, out);
  if (why.empty()) return out;
  return Error(Errc::invalid_argument,
               cat("invalid json: ", why.starts_with('.') ? why.substr(1) : cat("the body", why)));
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
