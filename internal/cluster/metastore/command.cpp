#include "internal/cluster/metastore/command.h"

#include <type_traits>

#include "internal/cluster/metastore/fields.h"
#include "internal/cluster/metastore/plan_fields.h"
#include "pkg/base/assert.h"

namespace narad::metastore {

// This is outside the anonymous namespace, so that FieldWriter::objects() finds it.
template <Described<ReplicaChange> C, class F>
void describe(C& c, F& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("partition", c.partition);
  f("version", c.version);
  f("owner_node", c.owner.node);
  f("owner_disk", c.owner.disk);
  f.objects("replicas", c.replicas);
  f.objects("in_sync", c.in_sync);
  f("new_epoch", c.new_epoch);
}

namespace {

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
constexpr std::string_view kOp<StartRedrive> = "start_redrive";
template <>
constexpr std::string_view kOp<AdvanceRedrive> = "advance_redrive";
template <>
constexpr std::string_view kOp<CancelRedrive> = "cancel_redrive";
template <>
constexpr std::string_view kOp<AddAccessKey> = "add_access_key";
template <>
constexpr std::string_view kOp<RemoveAccessKey> = "remove_access_key";

// The partition that a command about a move is about.
template <class C, class F>
void describe_place(C& c, F& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("partition", c.partition);
}

template <Described<SetTarget> C, class F>
void describe(C& c, F& f) {
  describe_place(c, f);
  f("owner_node", c.owner_node);
  f("move_id", c.move_id);
  f("target_node", c.target_node);
  f("target_disk", c.target_disk);
  f("reason", c.reason);
  f.later("now_ms", c.now);
  f.later("max_bytes_per_second", c.max_bytes_per_second);
  f.later_objects("replicas", c.replicas);
}

template <Described<ArmFreeze> C, class F>
void describe(C& c, F& f) {
  describe_place(c, f);
  f("owner_node", c.owner_node);
  f("move_id", c.move_id);
}

template <Described<VoidFreeze> C, class F>
void describe(C& c, F& f) {
  describe_place(c, f);
  f("owner_node", c.owner_node);
  f.hex("epoch", c.epoch);
}

template <Described<CompleteMove> C, class F>
void describe(C& c, F& f) {
  describe_place(c, f);
  f("source_node", c.source_node);
  f("move_id", c.move_id);
  f.hex("epoch", c.epoch);
  f.later("now_ms", c.now);
  f.later("receipt", c.receipt);
}

template <Described<ForcePromote> C, class F>
void describe(C& c, F& f) {
  describe_place(c, f);
  f("source_node", c.source_node);
  f("move_id", c.move_id);
  f("dead_mark", c.dead_mark);
  f("reason", c.reason);
  f.later("now_ms", c.now);
  f.later("receipt", c.receipt);
}

template <Described<ClearTarget> C, class F>
void describe(C& c, F& f) {
  describe_place(c, f);
  f("target_node", c.target_node);
  f("move_id", c.move_id);
  f("reason", c.reason);
  f.later("now_ms", c.now);
}

template <Described<ResetPartition> C, class F>
void describe(C& c, F& f) {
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
  f.later("from_store", c.from_store);
}

template <Described<ChangeReplicas> C, class F>
void describe(C& c, F& f) {
  f.objects("changes", c.changes);
  f.later("now_ms", c.now);
}

template <Described<PromoteReplica> C, class F>
void describe(C& c, F& f) {
  describe_place(c, f);
  f("version", c.version);
  f("node", c.node);
}

template <Described<StartRedrive> C, class F>
void describe(C& c, F& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  metastore::describe(c.order, f);
}
template <Described<AdvanceRedrive> C, class F>
void describe(C& c, F& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("id", c.id);
  f("step", c.step);
  f("next", c.next);
  metastore::describe(c.tally, f);
  f("problem", c.problem);
  f("failed", c.failed);
}
template <Described<CancelRedrive> C, class F>
void describe(C& c, F& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("id", c.id);
}

template <Described<SetStoreId> C, class F>
void describe(C& c, F& f) {
  f.hex("id", c.id);
}
template <Described<SetRemoteLog> C, class F>
void describe(C& c, F& f) {
  describe_place(c, f);
  f("ownership", c.ownership);
  f("retention_ms", c.retention_ms);
  metastore::describe(c.remote, f);
}
template <Described<ForgetObjects> C, class F>
void describe(C& c, F& f) {
  f("deleted_id", c.deleted_id);
}
template <Described<SetMoveRate> C, class F>
void describe(C& c, F& f) {
  f("bytes_per_second", c.bytes_per_second);
  f.later("gentle", c.gentle);
}

template <Described<PauseMove> C, class F>
void describe(C& c, F& f) {
  describe_place(c, f);
  f("move_id", c.move_id);
  f("paused", c.paused);
}

template <Described<PauseMoves> C, class F>
void describe(C& c, F& f) {
  f("node", c.node);
  f("paused", c.paused);
}

template <Described<HoldMember> C, class F>
void describe(C& c, F& f) {
  f("id", c.id);
  f("hold_ms", c.hold_ms);
  f("members", c.members);
  f("now_ms", c.now);
}

template <Described<ReleaseMember> C, class F>
void describe(C& c, F& f) {
  f("id", c.id);
  f("hold_id", c.hold_id);
}

template <Described<BootstrapCluster> C, class F>
void describe(C& c, F& f) {
  f("cluster_id", c.cluster_id);
}

template <Described<RetryPatch> C, class F>
void describe(C& c, F& f) {
  f("redelivery_backoff_ms", c.redelivery_backoff_ms);
  f("max_deliveries", c.max_deliveries);
  f("dead_letter_topic", c.dead_letter_topic);
  f("redelivery_backoff_percent", c.redelivery_backoff_percent);
  f("redelivery_backoff_max_ms", c.redelivery_backoff_max_ms);
}

template <Described<CreateTopic> C, class F>
void describe(C& c, F& f) {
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
  f.later("strict_schema", c.strict_schema);
  describe(c.retries, f);
  f.later("check_letter_case", c.check_letter_case);
  f.later("replication_factor", c.replication_factor);
  f.later("min_in_sync", c.min_in_sync);
  f.later("local_retention_ms", c.local_retention_ms);
  f.later_objects("annotations", c.annotations);
}

template <Described<NewLink> C, class F>
void describe(C& c, F& f) {
  f("parent", c.parent);
  f.hex("parent_incarnation", c.parent_incarnation);
  f.hex("epoch", c.epoch);
  f("delay_ms", c.delay_ms);
  f("offsets", c.offsets);
  f("owned_by_move", c.owned_by_move);
}

template <Described<AttachChild> C, class F>
void describe(C& c, F& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  describe(c.link, f);
}

template <Described<CreateChild> C, class F>
void describe(C& c, F& f) {
  describe(c.topic, f);
  describe(c.link, f);
  f("replica", c.replica);
  f.later("nodes", c.nodes);
}

template <Described<DetachChild> C, class F>
void describe(C& c, F& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("attach_epoch", c.attach_epoch);
}

template <Described<UpdateTopic> C, class F>
void describe(C& c, F& f) {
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
  f.later_objects("annotations", c.annotations.set);
  f.later("removed_annotations", c.annotations.removed);
}

template <Described<DeleteTopic> C, class F>
void describe(C& c, F& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
}

template <Described<PutSchema> C, class F>
void describe(C& c, F& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("version", c.version);
  f("schema", c.schema);
  f.later("strict", c.strict);
}

template <Described<AssignPartition> C, class F>
void describe(C& c, F& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("partition", c.partition);
  f("node", c.node);
  f("disk", c.disk);
}

template <Described<MarkUsed> C, class F>
void describe(C& c, F& f) {
  f("name", c.name);
  f.hex("incarnation", c.incarnation);
  f("partition", c.partition);
  f("node", c.node);
  f("disk", c.disk);
  f.later_hex("log", c.log);
  f.later("version", c.version);
}

template <Described<RegisterMember> C, class F>
void describe(C& c, F& f) {
  f("id", c.id);
  f("http_addr", c.http_addr);
  f("cluster_addr", c.cluster_addr);
  f("boot_id", c.boot_id);
  f("disks", c.disks);
  f("now_ms", c.now);
  f.later("version", c.version);
  f.later("feature_level", c.feature_level);
  f.later("disk_paths", c.disk_paths);
  f.later("disk_faults", c.disk_faults);
  f.later("zone", c.zone);
}

template <Described<SetDiskDraining> C, class F>
void describe(C& c, F& f) {
  f("node", c.node);
  f("disk", c.disk);
  f("draining", c.draining);
}

template <Described<RaiseFeatureLevel> C, class F>
void describe(C& c, F& f) {
  f("level", c.level);
  f("members", c.members);
}

template <Described<Heartbeats> C, class F>
void describe(C& c, F& f) {
  f("ids", c.ids);
  f("now_ms", c.now);
}

template <Described<MarkDead> C, class F>
void describe(C& c, F& f) {
  f("id", c.id);
  f("stamp", c.stamp);
}

template <Described<SetDraining> C, class F>
void describe(C& c, F& f) {
  f("id", c.id);
  f("draining", c.draining);
  f.later("wal_lost", c.wal_lost);
}

template <Described<Leaving> C, class F>
void describe(C& c, F& f) {
  f("id", c.id);
  f("drain_id", c.drain_id);
  f.later("dead_mark", c.dead_mark);
}

template <Described<RemoveMember> C, class F>
void describe(C& c, F& f) {
  f("id", c.id);
  f("drain_id", c.drain_id);
  f("now_ms", c.now);
}

template <Described<CreateUser> C, class F>
void describe(C& c, F& f) {
  f("username", c.username);
  f("password_hash", c.password_hash);
  f.objects("grants", c.grants);
  f("root", c.root);
  f("now_ms", c.now);
}

template <Described<SetUserGrants> C, class F>
void describe(C& c, F& f) {
  f("username", c.username);
  f("version", c.version);
  f.objects("grants", c.grants);
  f("now_ms", c.now);
}

template <Described<SetUserPassword> C, class F>
void describe(C& c, F& f) {
  f("username", c.username);
  f("version", c.version);
  f("password_hash", c.password_hash);
  f("now_ms", c.now);
}

template <Described<AddAccessKey> C, class F>
void describe(C& c, F& f) {
  f("username", c.username);
  f("version", c.version);
  metastore::describe(c.key, f);
}

template <Described<RemoveAccessKey> C, class F>
void describe(C& c, F& f) {
  f("username", c.username);
  f("id", c.id);
}

template <Described<DeleteUser> C, class F>
void describe(C& c, F& f) {
  f("username", c.username);
  f("version", c.version);
}

// Reads the command if `op` is the one of T. `v` and `op` themselves are fields too.
template <class T>
bool decode_as(json::Value object, std::string_view op, CommandVariant& out) {
  if constexpr (std::is_same_v<T, Unsupported>) {
    return false;
  } else {
    if (op != kOp<T>) return false;
    std::int64_t version = 0;
    std::string name;
    T command;
    FieldReader f(object);
    f("v", version);
    f("op", name);
    describe(command, f);
    if (f.finish()) out = std::move(command);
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
  json::Writer writer;
  writer.begin_object().member("v", kCommandVersion).member("op", op_name(command));
  FieldWriter f(writer);
  std::visit(
      [&](const auto& c) {
        if constexpr (std::is_same_v<std::decay_t<decltype(c)>, Unsupported>) {
          NARAD_ASSERT(false, "an unsupported command has no encoding");
        } else {
          describe(c, f);
        }
      },
      command);
  writer.end_object();
  return writer.take();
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
  switch (result.code) {
    case ResultCode::done:
      break;
    case ResultCode::invalid:
      return Error(Errc::invalid_argument, result.text);
    case ResultCode::not_found:
      return Error(Errc::not_found, result.text);
    case ResultCode::exists:
      return Error(Errc::exists, result.text);
    case ResultCode::conflict:
      return Error(Errc::conflict, result.text);
    case ResultCode::unsupported:
      return Error(Errc::internal, result.text);
  }
  NARAD_ASSERT(false, "a done result is no error");
}

}  // namespace narad::metastore
