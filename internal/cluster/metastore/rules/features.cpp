#include "internal/cluster/metastore/rules/features.h"

#include <algorithm>
#include <set>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/fault_rules.h"
#include "internal/cluster/metastore/topic_settings.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

template <class... T>
bool is_one_of(const Command& command) {
  return (std::holds_alternative<T>(command) || ...);
}

// Returns the part of the command that creates a topic, or null.
const CreateTopic* created_topic(const Command& command) {
  if (const auto* adopt = std::get_if<AdoptTopic>(&command)) return &adopt->topic;
  const auto* child = std::get_if<CreateChild>(&command);
  return child != nullptr ? &child->topic : std::get_if<CreateTopic>(&command);
}

bool adds_strict_schema(const Command& command) {
  if (const CreateTopic* create = created_topic(command)) return create->strict_schema;
  const auto* put = std::get_if<PutSchema>(&command);
  return put != nullptr && put->strict;
}

bool moves_replicas(const Command& command) {
  if (const auto* c = std::get_if<RegisterMember>(&command)) return !c->zone.empty();
  if (const auto* c = std::get_if<SetTarget>(&command)) return !c->replicas.empty();
  if (const auto* c = std::get_if<StartPlanEntry>(&command)) return !c->replicas.empty();
  if (const auto* c = std::get_if<ChangeReplicas>(&command)) return c->now != UnixMillis(0);
  const auto* part = std::get_if<RecordPlanPart>(&command);
  return part != nullptr && std::ranges::any_of(part->entries, [](const PlanEntry& entry) {
           return !entry.to_followers.empty() || !entry.from_followers.empty();
         });
}

bool uses_fair_queue_features(const Command& command) {
  if (const CreateTopic* c = created_topic(command)) return !c->retries.dead_letter_user.empty();
  if (const auto* c = std::get_if<UpdateTopic>(&command))
    return !c->retries.dead_letter_user.empty();
  if (const auto* c = std::get_if<AttachChild>(&command)) return !c->replaces.empty();
  return is_one_of<StartExpiry>(command);
}

bool picks_messages(const Command& command) {
  const auto* start = std::get_if<StartRedrive>(&command);
  return start != nullptr && !start->order.ids.empty();
}

bool uses_store_writer(const Command& command) {
  if (const auto* c = std::get_if<RegisterMember>(&command)) return !c->store_fault.empty();
  if (const auto* c = std::get_if<SetRemoteLog>(&command)) return c->remote.fork_to != Offset(0);
  return is_one_of<PulseStore, ClaimStore, AdoptTopic>(command);
}

bool uses_sqs_features(const Command& command) {
  if (const CreateTopic* create = created_topic(command)) return !create->annotations.empty();
  if (const auto* c = std::get_if<UpdateTopic>(&command)) return !c->annotations.empty();
  return is_one_of<AddAccessKey, RemoveAccessKey>(command);
}

bool uses_tiering(const Command& command) {
  if (const auto* c = std::get_if<ResetPartition>(&command)) return c->from_store;
  return is_one_of<SetStoreId, SetRemoteLog, ForgetObjects>(command);
}

std::uint64_t level_apart_from_settings(const Command& command) {
  if (is_one_of<RememberDeletion>(command)) return kMachineFaultsFeatureLevel;
  if (const auto* redrive = std::get_if<StartRedrive>(&command);
      redrive != nullptr && !redrive->order.filter.empty())
    return kCausesFeatureLevel;
  const auto* member = std::get_if<RegisterMember>(&command);
  if (member != nullptr && member->outlived != RaftIndex(0)) return kPartialFailuresFeatureLevel;
  if (uses_fair_queue_features(command)) return kFairQueueFeatureLevel;
  if (picks_messages(command)) return kOneMessageFeatureLevel;
  if (uses_store_writer(command)) return kStoreWriterFeatureLevel;
  if (uses_sqs_features(command)) return kSqsFeatureLevel;
  if (is_one_of<StartRedrive, AdvanceRedrive, CancelRedrive>(command)) return kQueueFeatureLevel;
  if (uses_tiering(command)) return kTieringFeatureLevel;
  if (moves_replicas(command)) return kReplicaMovesFeatureLevel;
  if (is_one_of<ChangeReplicas, PromoteReplica>(command)) return kReplicationFeatureLevel;
  if (member != nullptr && !member->disk_faults.empty()) return kDiskFaultsFeatureLevel;
  if (const CreateTopic* topic = created_topic(command); topic && topic->check_letter_case) {
    return kClientsFeatureLevel;
  }
  if (adds_strict_schema(command)) return kClientsFeatureLevel;
  if (is_one_of<RecordPlanPart, QueuePlanPart, StartPlanEntry, EndPlanEntries, CancelPlan,
                SetPlanRate, SetPins>(command)) {
    return kPlansFeatureLevel;
  }
  if (is_one_of<AttachChild, CreateChild, DetachChild>(command)) return kFanoutFeatureLevel;
  if (const auto* rate = std::get_if<SetMoveRate>(&command); rate != nullptr && rate->gentle) {
    return kPlansFeatureLevel;
  }
  if (std::holds_alternative<ResetPartition>(command)) return kRecoveryFeatureLevel;
  if (const auto* used = std::get_if<MarkUsed>(&command)) {
    if (used->version != RaftIndex(0)) return kMarkUsedVersionFeatureLevel;
    return used->log == LogId(0) ? kBaseFeatureLevel : kRecoveryFeatureLevel;
  }
  if (is_one_of<SetDiskDraining>(command) || (member != nullptr && !member->disk_paths.empty())) {
    return kDisksFeatureLevel;
  }
  const bool names_release =
      member != nullptr && (member->feature_level != 0 || !member->version.empty());
  return names_release ? 2 : kBaseFeatureLevel;
}

}  // namespace

std::uint64_t level_needed(const Command& command) {
  const std::uint64_t level = level_apart_from_settings(command);
  if (const CreateTopic* c = created_topic(command)) return std::max(level, level_of_settings(*c));
  const auto* update = std::get_if<UpdateTopic>(&command);
  return update != nullptr ? std::max(level, level_of_settings(*update)) : level;
}

void set_release(RegisterMember& command, const State& state, const NodeRelease& release) {
  if (state.feature_level < 2) return;
  command.version = release.version;
  command.feature_level = release.feature_level;
}

void set_disk_paths(RegisterMember& command, const State& state, std::vector<std::string> paths) {
  if (state.feature_level >= kDisksFeatureLevel) command.disk_paths = std::move(paths);
}

void set_zone(RegisterMember& command, const State& state, std::string zone) {
  if (state.feature_level >= kReplicaMovesFeatureLevel) command.zone = std::move(zone);
}

void set_disk_faults(RegisterMember& command, const State& state, std::vector<std::string> faults) {
  if (state.feature_level < kDiskFaultsFeatureLevel) return;
  command.disk_faults = std::move(faults);
  const Member* old = state.members.find(command.id);
  if (old == nullptr || command.disks.empty()) return;
  const bool replaced = old->disks.front() != command.disks.front() ||
                        std::ranges::count(old->disk_faults, disk_fault::kReplaced) > 0;
  if (!replaced || !owns_data_outside(state, command.id, command.disks)) return;
  command.disk_faults.assign(command.disks.size(), std::string(disk_fault::kReplaced));
}

Result<void> check_supported(std::uint64_t level) {
  if (level <= kSupportedFeatureLevel) return ok();
  return Error(Errc::internal,
               cat("the cluster is at feature level ", level, ", and this release supports ",
                   kSupportedFeatureLevel, ": upgrade this node. Its data was not changed"));
}

std::vector<MemberSupport> member_support(const State& state,
                                          const std::vector<std::string>& configured,
                                          const std::map<std::string, NodeRelease>& reported) {
  std::set<std::string> ids(configured.begin(), configured.end());
  state.members.for_each([&](const auto& member) { ids.insert(member->id); });
  std::vector<MemberSupport> out;
  for (const std::string& id : ids) {
    const Member* row = state.members.find(id);
    const auto report = reported.find(id);
    out.push_back({id, row != nullptr && row->status == MemberStatus::dead,
                   report == reported.end() ? std::nullopt : std::optional(report->second)});
  }
  return out;
}

std::vector<MemberSupport> lacking(std::vector<MemberSupport> members, std::uint64_t level,
                                   bool skip_dead) {
  std::erase_if(members, [&](const MemberSupport& m) {
    return m.release ? m.release->feature_level >= level : m.dead && skip_dead;
  });
  return members;
}

std::string names_of(const std::vector<MemberSupport>& members) {
  std::string out;
  for (const MemberSupport& m : members) {
    const std::string status = m.dead ? "dead" : "not answering";
    out += cat(out.empty() ? "" : ", ", m.id, " (",
               m.release ? cat("version ", m.release->version) : status, ")");
  }
  return out;
}

}  // namespace narad::metastore
