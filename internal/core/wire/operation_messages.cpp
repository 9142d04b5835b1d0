#include "internal/core/wire/operation_messages.h"

#include "internal/core/wire/shared_fields.h"

namespace narad::wire {
namespace {

constexpr std::size_t kPathBytesMax = 8192;
constexpr std::size_t kWhyBytesMax = 1024;
constexpr std::size_t kMemberFactsMax = 4096;
constexpr std::size_t kStepsMax = 1 << 12;

constexpr std::size_t kLackOfRoomBytesMax = 8192;  // it has a path

void describe(MemberFacts& m, json::Table& t) {
  t("id", m.id);
  t("silent_ms", m.silent_ms);
  t.optional_object("drain", m.drain, describe_drain);
  capacity_field(t, m.capacity);
  t.optional("lack_of_room", m.lack_of_room, kLackOfRoomBytesMax);
}

void describe(LeaderFacts& m, json::Table& t) {
  t("leader", m.leader);
  t("term", m.term);
  t.objects("members", m.members, describe, kMemberFactsMax);
}

void describe(ClearedTarget& m, json::Table& t) {
  describe_partition(m.partition, t);
  t("to", m.to);
  t("reason", m.reason);
}

void describe(PlannedMove& m, json::Table& t) {
  describe_partition(m.partition, t);
  t("from", m.from);
  t("to", m.to);
  t("to_disk", m.to_disk);
  t("reason", m.reason);
  t("at_once", m.at_once);
}

void describe(RebalanceOutcome& m, json::Table& t) {
  t.objects("cleared", m.cleared, describe, kStepsMax);
  t.objects("moves", m.moves, describe, kStepsMax);
  t("wanted", m.wanted);
}

// A state that only a newer release knows counts as none.
void salvage_field(json::Table& t, SalvageState& state) {
  std::string word(state == SalvageState::none ? "" : to_string(state));
  t.optional("salvage", word);
  for (const SalvageState known : kSalvageStates) {
    if (t.reading() && word == to_string(known)) state = known;
  }
}

void describe(QuarantinedCopy& m, json::Table& t) {
  t.choice("kind", m.kind, kQuarantineKinds);
  t("topic", m.topic);
  t("partition", m.partition);
  t("disk", m.disk);
  t("path", m.path, kPathBytesMax);
  t("bytes", m.bytes);
  t("why", m.why, kWhyBytesMax);
  t("since_ms", m.since);
  salvage_field(t, m.salvage);
  t.optional("modified_ms", m.modified);
}

void describe(QuarantinedCopies& m, json::Table& t) {
  t.objects("copies", m.copies, describe, kQuarantinedMax);
  t("left_out", m.left_out);
}

void describe(ForgottenServer& m, json::Table& t) {
  t("id", m.id);
  t("voter", m.voter);
}

}  // namespace

const MemberFacts* LeaderFacts::find(std::string_view id) const {
  for (const MemberFacts& m : members) {
    if (m.id == id) return &m;
  }
  return nullptr;
}

std::string encode(const LeaderFacts& m) { return json::encode(m, describe); }
std::string encode(const RebalanceOutcome& m) { return json::encode(m, describe); }
std::string encode(const QuarantinedCopies& m) { return json::encode(m, describe); }
std::string encode(const ForgottenServer& m) { return json::encode(m, describe); }

Result<LeaderFacts> decode_leader_facts(std::string_view body) {
  return json::decode<LeaderFacts>(
      body_format("the leader's member status", kOperationMessageBytesMax), body, describe);
}

Result<RebalanceOutcome> decode_rebalance_outcome(std::string_view body) {
  return json::decode<RebalanceOutcome>(
      body_format("the rebalance result", kOperationMessageBytesMax), body, describe);
}

Result<QuarantinedCopies> decode_quarantined_copies(std::string_view body) {
  return json::decode<QuarantinedCopies>(
      body_format("the list of quarantined copies", kOperationMessageBytesMax), body, describe);
}

Result<ForgottenServer> decode_forgotten_server(std::string_view body) {
  return json::decode<ForgottenServer>(
      body_format("the Raft server to forget", kOperationMessageBytesMax), body, describe);
}

}  // namespace narad::wire
