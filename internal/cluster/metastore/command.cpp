#include "internal/cluster/metastore/command.h"

#include <type_traits>

#include "internal/cluster/metastore/fields.h"
#include "internal/cluster/metastore/plan_fields.h"
#include "pkg/base/assert.h"
#include "pkg/json/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::metastore {

namespace {

using metastore::describe;

inline constexpr std::int64_t kCommandVersion = 1;

template <class T>
constexpr std::string_view kOp{};
template <>
constexpr std::string_view kOp<BootstrapCluster> = "found_cluster";
template <>
constexpr std::string_view kOp<CreateTopic> = "create_topic";
template <>
constexpr std::string_view kOp<UpdateTopic> = "update_topic";
template <>
constexpr std::string_view kOp<DeleteTopic> = "delete_topic";
template <>
constexpr std::string_view kOp<PutSchema> = "put_schema";
template <>
constexpr std::string_view kOp<AssignPartition> = "assign_partition";
template <>
constexpr std::string_view kOp<MarkUsed> = "mark_used";
template <>
constexpr std::string_view kOp<RegisterMember> = "register_member";
template <>
constexpr std::string_view kOp<Heartbeats> = "heartbeats";
template <>
constexpr std::string_view kOp<MarkDead> = "mark_dead";
template <>
constexpr std::string_view kOp<SetDraining> = "set_draining";
template <>
constexpr std::string_view kOp<Leaving> = "leaving";
template <>
constexpr std::string_view kOp<RemoveMember> = "remove_member";
template <>
constexpr std::string_view kOp<CreateUser> = "create_user";
template <>
constexpr std::string_view kOp<SetUserGrants> = "set_user_grants";
template <>
constexpr std::string_view kOp<SetUserPassword> = "set_user_password";
template <>
constexpr std::string_view kOp<DeleteUser> = "delete_user";

template <>
constexpr std::string_view kOp<SetTarget> = "set_target";
template <>
constexpr std::string_view kOp<ArmFreeze> = "arm_freeze";
template <>
constexpr std::string_view kOp<VoidFreeze> = "void_freeze";
template <>
constexpr std::string_view kOp<CompleteMove> = "complete_move";
template <>
constexpr std::string_view kOp<ForcePromote> = "force_promote";
template <>
constexpr std::string_view kOp<ClearTarget> = "clear_target";
template <>
constexpr std::string_view kOp<ResetPartition> = "reset_partition";

template <>
constexpr std::string_view kOp<SetMoveRate> = "set_move_rate";

template <>
constexpr std::string_view kOp<PauseMove> = "pause_move";
template <>
constexpr std::string_view kOp<PauseMoves> = "pause_moves";

template <>
constexpr std::string_view kOp<HoldMember> = "hold_member";
template <>
constexpr std::string_view kOp<ReleaseMember> = "release_member";
template <>
constexpr std::string_view kOp<RaiseFeatureLevel> = "raise_feature_level";

template <>
constexpr std::string_view kOp<AttachChild> = "attach_child";
template <>
constexpr std::string_view kOp<CreateChild> = "create_child";
template <>
constexpr std::string_view kOp<DetachChild> = "detach_child";

template <>
constexpr std::string_view kOp<SetDiskDraining> = "set_disk_draining";

template <>
constexpr std::string_view kOp<RecordPlanPart> = "record_plan_part";
template <>
constexpr std::string_view kOp<QueuePlanPart> = "queue_plan_part";
template <>
constexpr std::string_view kOp<StartPlanEntry> = "start_plan_entry";
template <>
constexpr std::string_view kOp<EndPlanEntries> = "end_plan_entries";
template <>
constexpr std::string_view kOp<CancelPlan> = "cancel_plan";
template <>
constexpr std::string_view kOp<SetPlanRate> = "set_plan_rate";
template <>
constexpr std::string_view kOp<SetPins> = "set_pins";

template <>
constexpr std::string_view kOp<ChangeReplicas> = "change_replicas";
template <>
constexpr std::string_view kOp<PromoteReplica> = "promote_replica";
template <>
constexpr std::string_view kOp<SetStoreId> = "set_store_id";
template <>
constexpr std::string_view kOp<SetRemoteLog> = "set_remote_log";
template <>
constexpr std::string_view kOp<ForgetObjects> = "forget_objects";
template <>
constexpr std::string_view kOp<PulseStore> = "pulse_store";
template <>
constexpr std::string_view kOp<ClaimStore> = "claim_store";
template <>
constexpr std::string_view kOp<AdoptTopic> = "adopt_topic";
template <>
constexpr std::string_view kOp<StartExpiry> = "start_expiry";
template <>
constexpr std::string_view kOp<StartRedrive> = "start_redrive";
template <>
constexpr std::string_view kOp<AdvanceRedrive> = "advance_redrive";
template <>
constexpr std::string_view kOp<CancelRedrive> = "cancel_redrive";
template <>
constexpr std::string_view kOp<RememberDeletion> = "remember_deletion";
template <>
constexpr std::string_view kOp<AddAccessKey> = "add_access_key";
template <>
constexpr std::string_view kOp<RemoveAccessKey> = "remove_access_key";

// The partition that a command about a move is about.
template <class C>
void describe_place(C& c, json::Table& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("partition", c.partition);
}

void describe(SetTarget& c, json::Table& f) {
  describe_place(c, f);
  f("owner_node", c.owner_node);
  f("move_id", c.move_id);
  f("target_node", c.target_node);
  f("target_disk", c.target_disk);
  f("reason", c.reason);
  f.optional("now_ms", c.now);
  f.optional("max_bytes_per_second", c.max_bytes_per_second);
  f.optional_objects("replicas", c.replicas, describe);
}

void describe(ArmFreeze& c, json::Table& f) {
  describe_place(c, f);
  f("owner_node", c.owner_node);
  f("move_id", c.move_id);
}

void describe(VoidFreeze& c, json::Table& f) {
  describe_place(c, f);
  f("owner_node", c.owner_node);
  f.hex("epoch", c.epoch);
}

void describe(CompleteMove& c, json::Table& f) {
  describe_place(c, f);
  f("source_node", c.source_node);
  f("move_id", c.move_id);
  f.hex("epoch", c.epoch);
  f.optional("now_ms", c.now);
  f.optional("receipt", c.receipt);
}

void describe(ForcePromote& c, json::Table& f) {
  describe_place(c, f);
  f("source_node", c.source_node);
  f("move_id", c.move_id);
  f("dead_mark", c.dead_mark);
  f("reason", c.reason);
  f.optional("now_ms", c.now);
  f.optional("receipt", c.receipt);
}

void describe(ClearTarget& c, json::Table& f) {
  describe_place(c, f);
  f("target_node", c.target_node);
  f("move_id", c.move_id);
  f("reason", c.reason);
  f.optional("now_ms", c.now);
}

void describe(ResetPartition& c, json::Table& f) {
  describe_place(c, f);
  f("version", c.version);
  f("dead_mark", c.dead_mark);
  f("boot_id", c.boot_id);
  f("target_node", c.target_node);
  f("target_disk", c.target_disk);
  f.hex("log", c.log);
  f("reason", c.reason);
  f("why", c.why);
  f("now_ms", c.now);
  f.optional("from_store", c.from_store);
}

void describe(ReplicaChange& c, json::Table& f) {
  describe_place(c, f);
  f("version", c.version);
  f("owner_node", c.owner.node);
  f("owner_disk", c.owner.disk);
  f.objects("replicas", c.replicas, describe);
  f.objects("in_sync", c.in_sync, describe);
  f("new_epoch", c.new_epoch);
}

void describe(ChangeReplicas& c, json::Table& f) {
  f.objects("changes", c.changes, describe);
  f.optional("now_ms", c.now);
}

void describe(PromoteReplica& c, json::Table& f) {
  describe_place(c, f);
  f("version", c.version);
  f("node", c.node);
}

void describe(StartRedrive& c, json::Table& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  describe(c.order, f);
}
void describe(AdvanceRedrive& c, json::Table& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("id", c.id);
  f("step", c.step);
  f("next", c.next);
  describe(c.tally, f);
  f("problem", c.problem);
  f("failed", c.failed);
}
void describe(RememberDeletion& c, json::Table& f) {
  f.hex("incarnation", c.incarnation);
  f("message_id", c.message_id);
  f("before_ms", c.before);
}
void describe(CancelRedrive& c, json::Table& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("id", c.id);
}

void describe(SetStoreId& c, json::Table& f) { f.hex("id", c.id); }
void describe(SetRemoteLog& c, json::Table& f) {
  describe_place(c, f);
  f("ownership", c.ownership);
  f("retention_ms", c.retention_ms);
  describe(c.remote, f);
}
void describe(ForgetObjects& c, json::Table& f) { f("deleted_id", c.deleted_id); }
void describe(PulseStore& c, json::Table& f) {
  f("after", c.after);
  f("serial", c.serial);
  f.hex("token", c.token);
  f("quiet", c.quiet);
  f.optional("doubt", c.doubt);
}
void describe(ClaimStore& c, json::Table& f) {
  f.hex("id", c.id);
  f.hex("excused", c.excused);
}
void describe(StartExpiry& c, json::Table& f) { f("now_ms", c.now); }
void describe(SetMoveRate& c, json::Table& f) {
  f("bytes_per_second", c.bytes_per_second);
  f.optional("gentle", c.gentle);
}

void describe(PauseMove& c, json::Table& f) {
  describe_place(c, f);
  f("move_id", c.move_id);
  f("paused", c.paused);
}

void describe(PauseMoves& c, json::Table& f) {
  f("node", c.node);
  f("paused", c.paused);
}

void describe(HoldMember& c, json::Table& f) {
  f("id", c.id);
  f("hold_ms", c.hold_ms);
  f("members", c.members);
  f("now_ms", c.now);
}

void describe(ReleaseMember& c, json::Table& f) {
  f("id", c.id);
  f("hold_id", c.hold_id);
}

void describe(BootstrapCluster& c, json::Table& f) { f("cluster_id", c.cluster_id); }

void describe(RetryPatch& c, json::Table& f) {
  f("redelivery_backoff_ms", c.redelivery_backoff_ms);
  f("max_deliveries", c.max_deliveries);
  f("dead_letter_topic", c.dead_letter_topic);
  f("redelivery_backoff_percent", c.redelivery_backoff_percent);
  f("redelivery_backoff_max_ms", c.redelivery_backoff_max_ms);
  f.optional("dead_letter_user", c.dead_letter_user);
}

void describe(CreateTopic& c, json::Table& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("partitions", c.partitions);
  f("retention_ms", c.retention_ms);
  f("visibility_timeout_ms", c.visibility_timeout_ms);
  f("max_in_flight_per_partition", c.max_in_flight_per_partition);
  f("max_acked_ahead_per_partition", c.max_acked_ahead_per_partition);
  f("created_at", c.created_at_s);
  f("owner", c.owner);
  f("schema", c.schema);
  f.optional("strict_schema", c.strict_schema);
  describe(c.retries, f);
  f.optional("check_letter_case", c.check_letter_case);
  f.optional("replication_factor", c.replication_factor);
  f.optional("min_in_sync", c.min_in_sync);
  f.optional("local_retention_ms", c.local_retention_ms);
  f.optional_objects("annotations", c.annotations, describe);
  f.optional("paused", c.paused);
  f.optional("deduplication_window_ms", c.ordering.window_ms);
  f.optional("topic_scope", c.ordering.topic_scope);
  describe_appended_settings(c, f);
}

void describe(NewLink& c, json::Table& f) {
  f("parent", c.parent);
  f.hex("parent_incarnation", c.parent_incarnation);
  f.hex("epoch", c.epoch);
  f("delay_ms", c.delay_ms);
  f("offsets", c.offsets);
  f("owned_by_move", c.owned_by_move);
}

void describe(AttachChild& c, json::Table& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  describe(c.link, f);
  f.optional("replaces", c.replaces);
}

void describe(CreateChild& c, json::Table& f) {
  describe(c.topic, f);
  describe(c.link, f);
  f("replica", c.replica);
  f.optional("nodes", c.nodes);
}

void describe(AdoptTopic& c, json::Table& f) {
  describe(c.topic, f);
  f.objects("logs", c.logs, describe);
}

void describe(DetachChild& c, json::Table& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("attach_epoch", c.attach_epoch);
}

void describe(UpdateTopic& c, json::Table& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("retention_ms", c.retention_ms);
  f("visibility_timeout_ms", c.visibility_timeout_ms);
  f("max_in_flight_per_partition", c.max_in_flight_per_partition);
  f("max_acked_ahead_per_partition", c.max_acked_ahead_per_partition);
  f("partitions", c.partitions);
  describe(c.retries, f);
  f("min_in_sync", c.min_in_sync);
  f("replication_factor", c.replication_factor);
  f("local_retention_ms", c.local_retention_ms);
  f.optional_objects("annotations", c.annotations.set, describe);
  f.optional("removed_annotations", c.annotations.removed);
  f("owner", c.owner);
  f("paused", c.paused);
  f("deduplication_window_ms", c.ordering.window_ms);
  f("topic_scope", c.ordering.topic_scope);
  describe_appended_settings(c, f);
}

void describe(DeleteTopic& c, json::Table& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
}

void describe(PutSchema& c, json::Table& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("version", c.version);
  f("schema", c.schema);
  f.optional("strict", c.strict);
}

void describe(AssignPartition& c, json::Table& f) {
  describe_place(c, f);
  f("node", c.node);
  f("disk", c.disk);
}

void describe(MarkUsed& c, json::Table& f) {
  describe_place(c, f);
  f("node", c.node);
  f("disk", c.disk);
  f.optional_hex("log", c.log);
  f.optional("version", c.version);
}

void describe(RegisterMember& c, json::Table& f) {
  f("id", c.id);
  f("http_addr", c.http_addr);
  f("cluster_addr", c.cluster_addr);
  f("boot_id", c.boot_id);
  f("disks", c.disks);
  f("now_ms", c.now);
  f.optional("version", c.version);
  f.optional("feature_level", c.feature_level);
  f.optional("disk_paths", c.disk_paths);
  f.optional("disk_faults", c.disk_faults);
  f.optional("zone", c.zone);
  f.optional("outlived", c.outlived);
  f.optional("store_fault", c.store_fault);
}

void describe(SetDiskDraining& c, json::Table& f) {
  f("node", c.node);
  f("disk", c.disk);
  f("draining", c.draining);
}

void describe(RaiseFeatureLevel& c, json::Table& f) {
  f("level", c.level);
  f("members", c.members);
}

void describe(Heartbeats& c, json::Table& f) {
  f("ids", c.ids);
  f("now_ms", c.now);
}

void describe(MarkDead& c, json::Table& f) {
  f("id", c.id);
  f("stamp", c.stamp);
}

void describe(SetDraining& c, json::Table& f) {
  f("id", c.id);
  f("draining", c.draining);
  f.optional("wal_lost", c.wal_lost);
}

void describe(Leaving& c, json::Table& f) {
  f("id", c.id);
  f("drain_id", c.drain_id);
  f.optional("dead_mark", c.dead_mark);
}

void describe(RemoveMember& c, json::Table& f) {
  f("id", c.id);
  f("drain_id", c.drain_id);
  f("now_ms", c.now);
}

void describe(CreateUser& c, json::Table& f) {
  f("username", c.username);
  f("password_hash", c.password_hash);
  f.objects("grants", c.grants, describe);
  f("root", c.root);
  f("now_ms", c.now);
}

void describe(SetUserGrants& c, json::Table& f) {
  f("username", c.username);
  f("version", c.version);
  f.objects("grants", c.grants, describe);
  f("now_ms", c.now);
}

void describe(SetUserPassword& c, json::Table& f) {
  f("username", c.username);
  f("version", c.version);
  f("password_hash", c.password_hash);
  f("now_ms", c.now);
}

void describe(AddAccessKey& c, json::Table& f) {
  f("username", c.username);
  f("version", c.version);
  describe(c.key, f);
}

void describe(RemoveAccessKey& c, json::Table& f) {
  f("username", c.username);
  f("id", c.id);
}

void describe(DeleteUser& c, json::Table& f) {
  f("username", c.username);
  f("version", c.version);
}

// Every command begins with its version and its op.
template <class T>
void describe_command(T& command, json::Table& f) {
  std::int64_t version = kCommandVersion;
  std::string op(kOp<T>);
  f("v", version);
  f("op", op);
  describe(command, f);
}

// Reads the command if `op` is the one of T.
template <class T>
bool decode_as(json::Value object, std::string_view op, CommandVariant& out) {
  if constexpr (std::is_same_v<T, Unsupported>) {
    return false;
  } else {
    if (op != kOp<T>) return false;
    T command;
    const auto fields = [&](json::Table& f) { describe_command(command, f); };
    if (json::Table::read(object, stored_format(op), fields).empty()) out = std::move(command);
    return true;
  }
}

template <class... T>
void decode_any(json::Value object, std::string_view op, std::variant<T...>& out) {
  (void)(decode_as<T>(object, op, out) || ...);
}

}  // namespace

Command::Command() = default;
Command::Command(const Command& other) = default;
Command::Command(Command&& other) noexcept = default;
Command& Command::operator=(const Command& other) = default;
Command& Command::operator=(Command&& other) noexcept = default;
Command::~Command() = default;

std::string encode(const Command& command) {
  return std::visit(
      []<class T>(const T& c) -> std::string {
        if constexpr (std::is_same_v<T, Unsupported>) {
          NARAD_ASSERT(false, "an unsupported command has no encoding");
        } else {
          return json::encode(c, describe_command<T>);
        }
      },
      command);
}

Command decode_command(std::string_view bytes) {
  Unsupported unknown;
  auto document = json::Document::parse(std::string(bytes), json::kBodyDepthMax);
  if (!document) return unknown;
  const json::Value object = document.value().root();
  unknown.op = json::get<std::string_view>(object, "op").value_or("");
  unknown.version = json::get<std::int64_t>(object, "v").value_or(0);
  const std::string op = unknown.op;
  const bool version_fits = unknown.version == kCommandVersion;
  Command command = std::move(unknown);
  if (version_fits) decode_any(object, op, command);
  return command;
}

std::string_view op_name(const Command& command) {
  return std::visit(
      [](const auto& c) -> std::string_view {
        if constexpr (std::is_same_v<std::decay_t<decltype(c)>, Unsupported>) {
          return c.op;
        } else {
          return kOp<std::decay_t<decltype(c)>>;
        }
      },
      command);
}

std::string_view to_string(ResultCode code) {
  switch (code) {
    case ResultCode::done:
      return "done";
    case ResultCode::invalid:
      return "invalid";
    case ResultCode::not_found:
      return "not_found";
    case ResultCode::exists:
      return "exists";
    case ResultCode::conflict:
      return "conflict";
    case ResultCode::unsupported:
      return "unsupported";
  }
  NARAD_ASSERT(false, "unknown result code");
}

Result<CommandResult> require_done(Result<CommandResult> outcome) {
  if (outcome && !outcome.value().done()) return to_error(outcome.value());
  return outcome;
}

Error to_error(const CommandResult& result) {
  const auto as = [&](Errc code) {
    return reasons::decode(Error(code, result.text), result.reasons);
  };
  switch (result.code) {
    case ResultCode::done:
      break;
    case ResultCode::invalid:
      return as(Errc::invalid_argument);
    case ResultCode::not_found:
      return as(Errc::not_found);
    case ResultCode::exists:
      return as(Errc::exists);
    case ResultCode::conflict:
      return as(Errc::conflict);
    case ResultCode::unsupported:
      return as(Errc::internal);
  }
  NARAD_ASSERT(false, "a done result is no error");
}

}  // namespace narad::metastore
