#include "internal/offline/quorum_recovery/quorum_plan.h"

#include <algorithm>
#include <map>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/features.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/raft/core.h"

namespace narad::quorum_recovery {
namespace {

using metastore::State;

// Returns a description of the command if applying it would let nodes delete messages, or "".
std::string destructive_change(const State& state, const metastore::Command& command) {
  if (const auto* deletion = std::get_if<metastore::DeleteTopic>(&command)) {
    return cat("the deletion of topic ", deletion->name);
  }
  if (const auto* set = std::get_if<metastore::SetRemoteLog>(&command)) {
    const Assignment* now = state.assignment(set->name, set->partition);
    if (now == nullptr || !now->remote.active() || set->remote.start <= now->remote.start)
      return {};
    return cat("the expiry of records of ", to_string(TopicPartition{set->name, set->partition}));
  }
  const auto* update = std::get_if<metastore::UpdateTopic>(&command);
  const metastore::TopicRow* row = update != nullptr ? state.topics.find(update->name) : nullptr;
  if (row == nullptr || update->retention_ms.value_or(0) == 0) return {};
  const std::int64_t before = row->topic.retention_ms;
  if (before != 0 && before <= *update->retention_ms) return {};
  return cat("a change of topic ", update->name, " that shortens its retention");
}

// Applies the rest of the log, and returns the newest Raft configuration. An entry after the commit
// index may have been committed by the lost members, so it is applied too. But it may also have
// been overwritten there, so it is no proof that messages can be deleted.
Result<raft::Configuration> replay(State& state, const raft::StartState& log, QuorumPlan& plan) {
  const RaftIndex last = log.log_base.plus(log.entries.size());
  if (state.applied < log.log_base || state.applied > last) {
    return Error(Errc::data_loss, cat("the metastore has applied entry ", state.applied,
                                      ", but its log covers entries ", log.log_base, " to ", last));
  }
  plan.last_index = last;
  plan.last_term = (log.entries.empty() ? log.log_base_term : log.entries.back().term).value();
  plan.committed = std::max(state.applied, log.hard_state.commit);
  raft::Configuration configuration = log.snapshot.configuration;
  for (const raft::Entry& entry : log.entries) {
    if (entry.kind == raft::EntryKind::configuration && entry.index > log.snapshot.index) {
      NARAD_TRY(configuration, raft::Configuration::decode(*entry.payload));
    }
    if (entry.kind != raft::EntryKind::command || entry.index <= state.applied) continue;
    const metastore::Command command = metastore::decode_command(as_chars(*entry.payload));
    std::string change = entry.index > plan.committed ? destructive_change(state, command) : "";
    if (change.empty()) {
      (void)metastore::apply(state, entry.index, command);
    } else {
      plan.skipped_changes.push_back(std::move(change));
    }
  }
  return configuration;
}

std::vector<FormerMember> former_members(const State& state, const raft::Configuration& group,
                                         const std::string& survivor) {
  std::map<std::string, FormerMember> by_id;
  for (const raft::Member& m : group.members()) {
    by_id[m.node].voter = m.role == raft::MemberRole::voter;
  }
  state.members.for_each([&](const auto& member) { by_id.try_emplace(member->id); });
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (!a.used || a.replicated()) continue;
      by_id[a.owner_node].partitions.push_back(
          to_string(TopicPartition{row->topic.name, PartitionId(p)}));
    }
  });
  by_id.erase(survivor);
  std::vector<FormerMember> members;
  for (auto& [id, member] : by_id) {
    member.id = id;
    members.push_back(std::move(member));
  }
  return members;
}

// Returns the commands that end the moves to other nodes. Such a move may have flipped without the
// survivor's knowledge. If it were continued, its destination would take a partition with newer
// records for an unfinished copy. A move to the survivor continues, because its copy may be the
// last.
std::vector<metastore::Command> cancel_moves(const State& state, QuorumPlan& plan, UnixMillis now) {
  std::vector<metastore::Command> commands;
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (a.target_node.empty() || a.target_node == plan.node) continue;
      commands.emplace_back(metastore::ClearTarget{row->topic.name, a.incarnation, PartitionId(p),
                                                   a.target_node, a.move_id, "quorum recovery",
                                                   now});
      plan.cancelled_moves.push_back(cat(to_string(TopicPartition{row->topic.name, PartitionId(p)}),
                                         " from ", a.owner_node, " to ", a.target_node));
    }
  });
  return commands;
}

// The lost members may have changed a partition's owner and in-sync set, and committed records that
// the replicas listed here lack. So no replica counts as in sync, and every epoch becomes later
// than any that those members can have begun.
void forget_in_sync_sets(State& state, QuorumPlan& plan) {
  for (const metastore::TopicRowPtr& old : state.topics.after("", state.topics.size())) {
    if (!old->topic.replicated()) continue;
    auto row = std::make_shared<metastore::TopicRow>(*old);
    for (Assignment& a : row->assignments) {
      a.owner_epoch = a.changed_at = state.applied;
      if (a.used) a.in_sync.clear();
    }
    if (std::ranges::any_of(row->assignments, &Assignment::used)) {
      plan.topics_to_promote.push_back(row->topic.name);
    }
    state.versions.topics = state.versions.assignments = row->changed_at = state.applied;
    state.topics.put(std::move(row));
  }
}

Result<void> check_survivor(const State& state, const QuorumPlan& plan) {
  NARAD_TRY(metastore::check_supported(state.feature_level));
  if (state.cluster_id.empty()) {
    return Error(Errc::conflict, cat("node ", plan.node,
                                     " has no metadata: it is new, or its disk was emptied. Run "
                                     "the command on a node that was a member before the failure"));
  }
  if (state.tombstones.contains(plan.node)) {
    return Error(Errc::conflict, cat("node ", plan.node,
                                     " was removed from its cluster. Run the command on a member"));
  }
  if (plan.former_members.empty()) {
    return Error(Errc::conflict, cat("node ", plan.node,
                                     " is the only member of its cluster, so it has no quorum to "
                                     "recover. If it does not start, run narad fsck"));
  }
  return ok();
}

// Returns the words separated by commas, in lines of limited length that start with `indent`.
std::string wrapped_list(const std::vector<std::string>& words, std::string_view indent) {
  constexpr std::size_t kColumns = 80;
  std::string text, line;
  for (const std::string& word : words) {
    if (!line.empty() && indent.size() + line.size() + word.size() + 3 > kColumns) {
      text += cat(indent, line, ",\n");
      line.clear();
    }
    line += cat(line.empty() ? "" : ", ", word);
  }
  return line.empty() ? text : cat(text, indent, line, "\n");
}

}  // namespace

Result<QuorumPlan> plan_quorum_recovery(State& state, const raft::StartState& log,
                                        const std::string& node, std::uint64_t new_cluster_id,
                                        UnixMillis now) {
  QuorumPlan plan;
  plan.node = node;
  NARAD_TRY(const raft::Configuration group, replay(state, log, plan));
  plan.cluster_id = state.cluster_id;
  plan.former_members = former_members(state, group, node);
  NARAD_TRY(check_survivor(state, plan));

  // Every later member must be able to tell former members that they were replaced. The raise is an
  // entry, because applying it also converts what earlier levels stored.
  plan.feature_level_before = state.feature_level;
  plan.feature_level_after = kSupportedFeatureLevel;
  std::vector<metastore::Command> commands = cancel_moves(state, plan, now);
  commands.emplace(commands.begin(),
                   metastore::RaiseFeatureLevel{kSupportedFeatureLevel, state.versions.members});
  state.members.for_each([&](const auto& member) {
    if (member->id != node) commands.emplace_back(metastore::MarkDead{member->id, member->stamp});
  });
  if (const metastore::Member* own = state.members.find(node); own != nullptr && own->draining) {
    // No command takes `leaving` back, but the only voter cannot leave.
    auto staying = std::make_shared<metastore::Member>(*own);
    staying->leaving = false;
    state.members.put(std::move(staying));
    commands.emplace_back(metastore::SetDraining{node, false, false});
    plan.cancels_own_drain = true;
  }
  state.applied = RaftIndex((plan.last_index.value() / kIndexGap + 2) * kIndexGap);
  for (const metastore::Command& command : commands) {
    const metastore::CommandResult result = metastore::apply(state, state.applied.next(), command);
    if (!result.done()) return Error(Errc::internal, result.text);
  }
  forget_in_sync_sets(state, plan);
  state.cluster_id = to_hex16(new_cluster_id);
  return plan;
}

std::string describe(const QuorumPlan& plan) {
  std::string text =
      cat("Node ", plan.node, " of cluster ", plan.cluster_id, " will become its only voter.\n\n",
          "Its metadata ends at term ", plan.last_term, ", index ", plan.last_index,
          " (committed up to index ", plan.committed, ").\n",
          "If several nodes survived, recover the one with the highest term, then the\nhighest "
          "index.\n",
          "\nThese members are marked dead until they rejoin:\n");
  for (const FormerMember& member : plan.former_members) {
    const std::size_t owned = member.partitions.size();
    text += cat("  ", member.id, member.voter ? " loses its vote, and" : " has no vote, and",
                owned == 0 ? " has no partition's only copy\n"
                           : cat(" has the only copy of ", owned,
                                 owned == 1 ? " partition" : " partitions", " with messages:\n"),
                wrapped_list(member.partitions, "    "));
  }
  const auto votes = [](const FormerMember& member) { return member.voter; };
  if (std::ranges::none_of(plan.former_members, votes)) {
    text +=
        "\nNo other node has a vote, so this node needs no recovery unless one was interrupted.\n";
  }
  text += cat("\nWhat is lost:\n", "  - Every metadata change after index ", plan.last_index,
              ": topics, settings, users, passwords\n"
              "    and moves. If a retention was made longer, the shorter one applies again.\n"
              "  - For each member above whose disks are gone: the partitions and the accepted\n"
              "    messages of which no surviving node has a copy.\n");
  for (const std::string& change : plan.skipped_changes) {
    text += cat("  - Not known to be committed, and not applied: ", change, ".\n");
  }
  std::string other;
  for (const std::string& move : plan.cancelled_moves) {
    other += cat("  - The move of ", move, " is cancelled.\n");
  }
  if (!plan.topics_to_promote.empty()) {
    other +=
        cat("  - It is no longer known which replicas are in sync. The partitions of these\n"
            "    topics take no commits until you promote a replica of each:\n",
            wrapped_list(plan.topics_to_promote, "      "));
  }
  if (plan.cancels_own_drain)
    other += cat("  - The decommission of ", plan.node, " is cancelled.\n");
  if (plan.feature_level_after != plan.feature_level_before) {
    other += cat("  - The feature level rises from ", plan.feature_level_before, " to ",
                 plan.feature_level_after, ". Older releases cannot rejoin.\n");
  }
  if (!other.empty()) text += cat("\nWhat else changes:\n", other);
  text +=
      "\nWARNING: The other machines must stay off or be wiped. To keep the messages of\n"
      "one that still has its disks, move its metastore directory away before you\n"
      "start it. Otherwise it may accept messages for the old cluster until it reaches\n"
      "the new one.\n";
  return printable(text, true);
}

}  // namespace narad::quorum_recovery
