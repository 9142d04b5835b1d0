#include "internal/core/wire/operation_messages.h"

#include "internal/core/wire/json_fields.h"
#include "internal/core/wire/member_fields.h"
#include "pkg/json/writer.h"

namespace narad::wire {
namespace {

constexpr std::size_t kReasonBytesMax = 255;
constexpr std::size_t kPathBytesMax = 8192;
constexpr std::size_t kWhyBytesMax = 1024;
constexpr std::size_t kMembersMax = 4096;
constexpr std::size_t kStepsMax = 1 << 12;

// ---- writing -----------------------------------------------------------------------------------

void write_partition(json::Writer& w, const TopicPartition& tp) {
  w.member("topic", tp.topic).member("partition", tp.partition);
}

void write_facts(json::Writer& w, const MemberFacts& m) {
  w.begin_object().member("id", m.id).member("silent_ms", m.silent_ms);
  if (m.drain) write_drain(w, *m.drain);
  write_capacity(w, m.capacity);
  w.end_object();
}

// ---- reading -----------------------------------------------------------------------------------

void read_partition(Fields& f, TopicPartition& tp) {
  std::uint64_t p = 0;
  f.field("topic", tp.topic, kNameBytesMax).field("partition", p, UINT32_MAX);
  tp.partition = PartitionId(static_cast<std::uint32_t>(p));
}

void read_facts(Fields& f, MemberFacts& m) {
  f.field("id", m.id, kNameBytesMax).field("silent_ms", m.silent_ms);
  read_capacity(f, m.capacity);
  if (f.has("drain")) read_drain(f, m.drain.emplace());
}

void read_move(Fields& f, PlannedMove& m) {
  read_partition(f, m.partition);
  f.field("from", m.from, kNameBytesMax)
      .field("to", m.to, kNameBytesMax)
      .field("to_disk", m.to_disk, kNameBytesMax)
      .field("reason", m.reason, kReasonBytesMax)
      .field("at_once", m.at_once);
}

void read_cleared(Fields& f, ClearedTarget& c) {
  read_partition(f, c.partition);
  f.field("to", c.to, kNameBytesMax).field("reason", c.reason, kReasonBytesMax);
}

void read_kind(Fields& f, QuarantineKind& kind) {
  std::string word;
  f.field("kind", word, kNameBytesMax);
  for (const QuarantineKind k : kQuarantineKinds) {
    if (to_string(k) == word) {
      kind = k;
      return;
    }
  }
  f.fail("kind", "is unknown");
}

// A state that only a newer release knows counts as none.
void read_salvage(Fields& f, SalvageState& state) {
  std::string word;
  f.field("salvage", word, kNameBytesMax);
  for (const SalvageState s : kSalvageStates) {
    if (to_string(s) == word) state = s;
  }
}

void read_copy(Fields& f, QuarantinedCopy& c) {
  read_kind(f, c.kind);
  f.field("topic", c.topic, kNameBytesMax)
      .field("disk", c.disk, kNameBytesMax)
      .field("path", c.path, kPathBytesMax)
      .field("bytes", c.bytes)
      .field("why", c.why, kWhyBytesMax)
      .field("since_ms", c.since);
  if (f.has("salvage")) read_salvage(f, c.salvage);
  if (f.has("modified_ms")) f.field("modified_ms", c.modified);
  if (!f.has("partition")) return;
  std::uint64_t p = 0;
  f.field("partition", p, UINT32_MAX);
  c.partition = PartitionId(static_cast<std::uint32_t>(p));
}

// Each element of a list, read by `read`.
template <class T>
void read_list(Fields& f, std::string_view name, std::size_t max, std::vector<T>& out,
               void (*read)(Fields&, T&)) {
  f.each(name, max, [&](json::Value v) {
    Fields item(v);
    T value;
    read(item, value);
    if (!item.ok()) f.fail(cat(name, ": ", item.problem()));
    out.push_back(std::move(value));
  });
}

}  // namespace

const MemberFacts* LeaderFacts::find(std::string_view id) const {
  for (const MemberFacts& m : members) {
    if (m.id == id) return &m;
  }
  return nullptr;
}

std::string encode(const LeaderFacts& m) {
  json::Writer w;
  w.begin_object().member("leader", m.leader).member("term", m.term).key("members").begin_array();
  for (const MemberFacts& f : m.members) write_facts(w, f);
  w.end_array().end_object();
  return w.take();
}

std::string encode(const RebalanceOutcome& m) {
  json::Writer w;
  w.begin_object().key("cleared").begin_array();
  for (const ClearedTarget& c : m.cleared) {
    w.begin_object();
    write_partition(w, c.partition);
    w.member("to", c.to).member("reason", c.reason).end_object();
  }
  w.end_array().key("moves").begin_array();
  for (const PlannedMove& p : m.moves) {
    w.begin_object();
    write_partition(w, p.partition);
    w.member("from", p.from)
        .member("to", p.to)
        .member("to_disk", p.to_disk)
        .member("reason", p.reason)
        .member("at_once", p.at_once)
        .end_object();
  }
  w.end_array().member("wanted", m.wanted).end_object();
  return w.take();
}

std::string encode(const QuarantinedCopies& m) {
  json::Writer w;
  w.begin_object().key("copies").begin_array();
  for (const QuarantinedCopy& c : m.copies) {
    w.begin_object().member("kind", to_string(c.kind)).member("topic", c.topic);
    if (c.partition) w.member("partition", *c.partition);
    w.member("disk", c.disk).member("path", c.path).member("bytes", c.bytes);
    w.member("why", c.why).member("since_ms", c.since);
    if (c.salvage != SalvageState::none) w.member("salvage", to_string(c.salvage));
    if (c.modified.value() != 0) w.member("modified_ms", c.modified);
    w.end_object();
  }
  w.end_array().member("left_out", m.left_out).end_object();
  return w.take();
}

std::string encode(const ForgottenServer& m) {
  json::Writer w;
  w.begin_object().member("id", m.id).member("voter", m.voter).end_object();
  return w.take();
}

Result<ForgottenServer> decode_forgotten_server(std::string_view body) {
  return decode_object<ForgottenServer>(
      {"the Raft server to forget", kOperationMessageBytesMax}, body,
      [](Fields& f, ForgottenServer& m) {
        f.field("id", m.id, kNameBytesMax).field("voter", m.voter);
      });
}

Result<LeaderFacts> decode_leader_facts(std::string_view body) {
  return decode_object<LeaderFacts>(
      {"the leader's member status", kOperationMessageBytesMax}, body,
      [](Fields& f, LeaderFacts& m) {
        f.field("leader", m.leader, kNameBytesMax).field("term", m.term);
        read_list(f, "members", kMembersMax, m.members, read_facts);
      });
}

Result<RebalanceOutcome> decode_rebalance_outcome(std::string_view body) {
  return decode_object<RebalanceOutcome>({"the rebalance result", kOperationMessageBytesMax}, body,
                                         [](Fields& f, RebalanceOutcome& m) {
                                           read_list(f, "cleared", kStepsMax, m.cleared,
                                                     read_cleared);
                                           read_list(f, "moves", kStepsMax, m.moves, read_move);
                                           f.field("wanted", m.wanted);
                                         });
}

Result<QuarantinedCopies> decode_quarantined_copies(std::string_view body) {
  return decode_object<QuarantinedCopies>(
      {"the list of quarantined copies", kOperationMessageBytesMax}, body,
      [](Fields& f, QuarantinedCopies& m) {
        read_list(f, "copies", kQuarantinedMax, m.copies, read_copy);
        f.field("left_out", m.left_out);
      });
}

}  // namespace narad::wire
